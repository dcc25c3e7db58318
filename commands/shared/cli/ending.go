package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
)

// EndOn returns a context that ends when a signal arrives, so that the program can
// clean up. Waits for user input end too. Without EndOn a signal kills the process.
func (e *Env) EndOn(parent context.Context) (ctx context.Context, stop context.CancelFunc) {
	ctx, stop = parent, func() {}
	if e.Notify != nil {
		surviveBrokenPipes()
		ctx, stop = e.Notify(parent, endingSignals()...)
	}
	e.ending = ctx
	return ctx, stop
}

// Heed returns a context that ends when one of the signals arrives. It is for single
// commands of a program that signals would otherwise kill.
func (e *Env) Heed(parent context.Context, signals ...os.Signal) (ctx context.Context, stop context.CancelFunc) {
	if e.Notify == nil {
		return parent, func() {}
	}
	return e.Notify(parent, signals...)
}

// Input returns standard input. A signal interrupts a blocked read.
func (e *Env) Input() io.Reader {
	if f, ok := e.In.(*os.File); ok && e.InTTY && e.ending != nil {
		return e.InputFrom(foregroundReader{f})
	}
	return e.InputFrom(e.In)
}

// InputFrom returns a reader like r. A signal interrupts a blocked read.
func (e *Env) InputFrom(r io.Reader) io.Reader { return input{e, r} }

// ReadLine reads one line from standard input and not a byte more.
func (e *Env) ReadLine() (string, error) {
	line, err := readLine(e.Input())
	if errors.Is(err, io.EOF) && line != "" {
		err = nil
	}
	return strings.TrimSuffix(line, "\r"), err
}

type input struct {
	env *Env
	io.Reader
}

func (i input) Read(p []byte) (int, error) {
	buffer := make([]byte, len(p)) // its reader may outlive this call
	n, err := Interruptible(i.env, func() (int, error) { return i.Reader.Read(buffer) })
	copy(p, buffer[:n])
	return n, err
}

// Interruptible returns the result of wait, or an error if a signal arrives first.
// In that case wait keeps running, because the process is about to end.
func Interruptible[T any](e *Env, wait func() (T, error)) (T, error) {
	if e.ending == nil {
		return wait()
	}
	return until(e.ending, wait)
}

func until[T any](ctx context.Context, wait func() (T, error)) (T, error) {
	type outcome struct {
		value T
		err   error
	}
	done := make(chan outcome, 1)
	go func() {
		value, err := wait()
		done <- outcome{value, err}
	}()
	select {
	case o := <-done:
		return o.value, o.err
	case <-ctx.Done():
		var none T
		return none, context.Cause(ctx)
	}
}
