package progress

import "context"

// A WaitFunc is called when a wait begins. It decides whether the wait is long enough to be explained.
type WaitFunc func(what string) (done func())

type waitKey struct{}

// WithWaits returns a context in which Waiting calls explain.
func WithWaits(ctx context.Context, explain WaitFunc) context.Context {
	return context.WithValue(ctx, waitKey{}, explain)
}

// Waiting reports that the caller waits for something until it calls done. what follows the words "waiting for".
func Waiting(ctx context.Context, what string) (done func()) {
	if explain, ok := ctx.Value(waitKey{}).(WaitFunc); ok {
		return explain(what)
	}
	return func() {}
}
