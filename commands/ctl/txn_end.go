package ctl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
	"unicode"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// txnLayout describes the text of a transaction, for hints.
const txnLayout = "exactly one empty line ends each list: the conditions, the success requests and the failure requests"

// pipeGrace is how long txn looks for more text in a pipe after the third list. A shell writes line by line,
// but a program may keep the pipe open until it has read the result.
const pipeGrace = 250 * time.Millisecond

// mayEnd reports whether err is the end of an input that lacks only its last empty line, which editors and shells remove.
// On a terminal, the end of the input cancels the transaction.
func (p *txnParser) mayEnd(err error) bool {
	return errors.Is(err, io.EOF) && p.lists == 2 && !p.t.upstream() && !p.t.InTTY && !p.typed
}

// unfinished returns the error for an input that ends before its third list does. rest follows its last line break.
func (p *txnParser) unfinished(rest string) error {
	open := []string{"conditions", "success requests", "failure requests"}[p.lists:]
	missing := output.Count(len(open), "empty line")
	if strings.TrimSpace(rest) != "" {
		missing = "a line break and " + missing
	}
	return hint.With(fmt.Errorf("missing empty line after the %s: add %s at the end", open[0], missing), txnLayout)
}

// refuseSurplus returns an error for text after the third list. Such text usually means that a doubled empty
// line has moved the success requests into the failure list.
func (p *txnParser) refuseSurplus(ctx context.Context) error {
	buffered, _ := p.in.Peek(p.in.Buffered()) // never fails
	var giveUp <-chan time.Time
	if len(bytes.TrimSpace(buffered)) == 0 && !readsFile(p.t.In) {
		giveUp = time.After(pipeGrace)
	}
	result := make(chan error, 1)
	go func() { result <- p.readSurplus() }()
	select {
	case err := <-result:
		return cmp.Or(context.Cause(ctx), err)
	case <-giveUp:
		return nil
	}
}

// readSurplus reads up to the next text, or to the end of the input. The error omits the text, which may contain a secret.
func (p *txnParser) readSurplus() error {
	for line := p.lines + 1; ; {
		switch r, _, err := p.in.ReadRune(); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return errInput(err)
		case r == '\n':
			line++
		case !unicode.IsSpace(r):
			return hint.With(errInput(fmt.Errorf("line %d: unexpected text after the third list; nothing was sent", line)), txnLayout)
		}
	}
}

// readsFile reports whether in is a regular file, which is certain to end.
func readsFile(in io.Reader) bool {
	f, ok := in.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular()
}
