package jobs

import "errors"

// The kinds of errors that a caller can tell apart.
var (
	ErrInvalid   = errors.New("invalid settings of a job")
	ErrRefused   = errors.New("refused to change or run a job")
	ErrUnhealthy = errors.New("a health job has found a lasting problem")
)

// kindError gives an error a kind without changing its text.
type kindError struct {
	error
	kind error
}

func (e kindError) Unwrap() []error { return []error{e.error, e.kind} }

func invalid(err error) error { return kindError{err, ErrInvalid} }

func refused(err error) error { return kindError{err, ErrRefused} }
