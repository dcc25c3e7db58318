package cli

import (
	"errors"
	"fmt"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// The kinds of failure that have an exit code of their own in the etcdkit tree
// (docs/scripting.md). Anything else is a plain failure.
var (
	ErrUsage      = errors.New("wrong usage")               // 2: invalid flags, arguments or configuration; nothing was sent
	ErrVerdict    = errors.New("the verdict is bad")        // 3: a command that judges found a problem
	ErrCannotTell = errors.New("not enough data to judge")  // 4: a command that judges could not collect enough data
	ErrGuard      = errors.New("refused to protect a user") // 5: refused by a guard
)

// kindError gives an error a kind without changing its text.
type kindError struct {
	error
	kind error
}

func (e *kindError) Unwrap() []error { return []error{e.error, e.kind} }

func withKind(err, kind error) error {
	if err == nil {
		return nil
	}
	return &kindError{err, kind}
}

// Usage marks err as wrong usage or configuration.
func Usage(err error) error { return withKind(err, ErrUsage) }

// Usagef is Usage of a new error.
func Usagef(format string, args ...any) error { return Usage(fmt.Errorf(format, args...)) }

// Verdict marks err as a problem that a judging command found.
func Verdict(err error) error { return withKind(err, ErrVerdict) }

// Difference is the ordinary result of comparing things that differ. On a terminal, it is not
// labelled as an error.
type Difference struct{ Summary string }

func (d *Difference) Error() string { return d.Summary }

// Pending is a bad verdict that ends without any action, so it is not labelled as an error.
type Pending struct{ Summary string }

func (p *Pending) Error() string { return p.Summary }

// CannotTell marks err as a judging command's lack of data.
func CannotTell(err error) error { return withKind(err, ErrCannotTell) }

// Guard marks err as a refusal that protects the user.
func Guard(err error) error { return withKind(err, ErrGuard) }

// KeepKind returns err with the kind of before, which is the same error in other
// words.
func KeepKind(err, before error) error {
	for _, kind := range []error{ErrUsage, ErrVerdict, ErrCannotTell, ErrGuard} {
		if errors.Is(before, kind) && !errors.Is(err, kind) {
			return withKind(err, kind)
		}
	}
	return err
}

// ChildExit is the exit code of a command that was run for the user. Nothing else is
// printed, because that command has printed its own errors.
type ChildExit struct{ Code int }

func (e *ChildExit) Error() string { return fmt.Sprintf("the command exited with code %d", e.Code) }

// Core returns err without the wrappers that add nothing to its text: its kind, its next step,
// and a join with no other error.
func Core(err error) error {
	err = hint.Without(err)
	switch wrapper := err.(type) { //nolint:errorlint // only the outermost error
	case *kindError:
		return Core(wrapper.error)
	case interface{ Unwrap() []error }:
		if joined := wrapper.Unwrap(); len(joined) == 1 {
			return Core(joined[0])
		}
	}
	return err
}
