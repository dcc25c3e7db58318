package app

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// UpstreamFormats are the values of --write-out under upstream's names.
func UpstreamFormats() []string { return []string{"fields", "json", "protobuf", "simple", "table"} }

// CodeError is an error with the exit code of upstream's program.
type CodeError struct {
	Code  int
	Err   error
	Usage bool // it is a usage error in the native dialect
}

func (e *CodeError) Error() string { return e.Err.Error() }

// Unwrap also returns the kind of the error, for the native exit code.
func (e *CodeError) Unwrap() []error {
	if e.Usage {
		return []error{e.Err, cli.ErrUsage}
	}
	return []error{e.Err}
}

// ReportUpstream prints an error like upstream's programs, unless it has been printed
// already, and returns the exit code.
func (a *App) ReportUpstream(err error, printed bool) int {
	if err == nil {
		return ExitOK
	}
	if child, ok := errors.AsType[*cli.ChildExit](err); ok {
		return child.Code
	}
	if s := cli.Signal(err); s != 0 {
		return exitSignal + int(s)
	}
	if !printed {
		fmt.Fprintln(a.Err, "Error:", err)
	}
	if coded, ok := errors.AsType[*CodeError](err); ok {
		return coded.Code
	}
	return ExitFailed
}

// Unread maps EPIPE, which means that the reader has closed the pipe, to the exit code
// of SIGPIPE.
func Unread(err error) error {
	if errors.Is(err, syscall.EPIPE) {
		return &cli.ChildExit{Code: exitSignal + int(syscall.SIGPIPE)}
	}
	return err
}
