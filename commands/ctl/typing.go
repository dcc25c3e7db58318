package ctl

import (
	"io"

	"github.com/etcdkit/etcdkit/internal/output"
)

// editor returns lines that a person types, with line editing and a history. Until
// restore is called, output appears above the line that is being typed. It returns nil if
// nobody types, or under upstream's name.
func (t *tree) editor() (lines io.Reader, restore func()) {
	if t.upstream() || t.Editor == nil {
		return nil, func() {}
	}
	editor, err := t.Editor("> ")
	if err != nil {
		return nil, func() {}
	}
	out, errs := t.Out, t.Err
	t.Out = output.Guard(editor)
	if t.Live { // otherwise messages go to a file or a pipe
		t.Err = t.Out
	}
	return t.InputFrom(editor), func() {
		t.Out, t.Err = out, errs
		_ = editor.Close()
	}
}
