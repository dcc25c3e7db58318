package cli

import (
	"io"
	"slices"
	"strings"
	"sync"
)

// Unattended returns the Env of a command that runs inside the command of outer. It has the same machine and variables,
// but its own streams. It has no input and no terminal, and does not handle signals.
func Unattended(outer *Env, out, errs io.Writer) *Env {
	return &Env{
		In: strings.NewReader(""), Out: out, Err: errs, Witness: &Witness{},
		Environ: outer.Environ, Now: outer.Now, Machine: outer.Machine, GCPercent: outer.GCPercent, LowerPriority: outer.LowerPriority,
		TTY:    func() (Terminal, error) { return nil, ErrNoTerminal },
		ending: outer.ending, isProcess: outer.isProcess, HasTestTimeouts: outer.HasTestTimeouts,
	}
}

// Outcome is what a command has reported, as values. Its caller need not read the text that it has printed.
type Outcome struct {
	Err      error
	Message  string // of Err, as it was printed
	Next     string // the next step after Err, as it was printed
	Warnings []string
	Result   any // what -o json prints; nil if the command has ended without a result
}

// Witness collects the Outcome of a command, which may still run while it is read. A nil Witness collects nothing.
type Witness struct {
	mu      sync.Mutex
	outcome Outcome
}

// Note changes the outcome.
func (w *Witness) Note(change func(*Outcome)) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.outcome)
}

// Outcome returns what was noted so far.
func (w *Witness) Outcome() (o Outcome) {
	w.Note(func(own *Outcome) {
		o = *own
		o.Warnings = slices.Clone(own.Warnings)
	})
	return o
}
