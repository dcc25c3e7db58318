package progress

import (
	"io"
	"sync"

	"github.com/etcdkit/etcdkit/internal/output"
)

// A Line is a terminal with a line of text below everything that is written to it.
type Line struct {
	w io.Writer

	mu   sync.Mutex
	text string
}

// NewLine returns a Line on the terminal w. It shows nothing before the first call of Show.
func NewLine(w io.Writer) *Line { return &Line{w: w} }

// Show replaces the text. "" removes the line.
func (l *Line) Show(text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.erase()
	l.text = text
	_, _ = io.WriteString(l.w, text)
}

// Write writes whole lines above the text.
func (l *Line) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.erase()
	n, err := l.w.Write(p)
	_, _ = io.WriteString(l.w, l.text)
	return n, err
}

func (l *Line) erase() {
	if l.text != "" {
		output.Raw(l.w, EraseLine)
	}
}
