package embedded

import (
	"fmt"
	"runtime"
	"sync"

	"go.uber.org/zap/zapcore"
)

// Failure stores the first fatal error of a member, for example a full disk. etcd would
// exit or panic. Here only the goroutine ends, because the process runs the user's
// command.
type Failure struct {
	once sync.Once
	done chan struct{} // closed when err is set
	err  error
}

// NewFailure returns a failure that has not happened. It is a hook for fatal lines
// and panics of a logger.
func NewFailure() *Failure { return &Failure{done: make(chan struct{})} }

// askedAfterRemoval is the panic of a member that is asked for its status in the second between its removal and its
// stop. That member ends anyway, and the others are sound, so only the request fails.
const askedAfterRemoval = "failed to find local ID in cluster members"

// OnWrite runs after a line of level fatal or panic was logged.
func (f *Failure) OnWrite(line *zapcore.CheckedEntry, fields []zapcore.Field) {
	if line.Message == askedAfterRemoval {
		runtime.Goexit()
	}
	f.once.Do(func() {
		f.err = fmt.Errorf("etcd: %s", line.Message)
		for _, field := range fields {
			if cause, ok := field.Interface.(error); ok && field.Type == zapcore.ErrorType {
				f.err = fmt.Errorf("etcd: %s: %w", line.Message, cause)
			}
		}
		close(f.done)
	})
	runtime.Goexit()
}

// Guard runs a call in its own goroutine, because a fatal error in etcd ends that.
// Members share a Failure, so the failure of one member can end the call of another.
// discard receives what that call still returns.
func Guard[T any](f *Failure, call func() (T, error), discard func(T)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result)
	go func() {
		value, err := call()
		select {
		case done <- result{value, err}:
		case <-f.done:
			if err == nil {
				discard(value)
			}
		}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-f.done:
		var none T
		return none, f.err
	}
}
