package command

import "context"

type clientKey struct{}

// WithClient returns a context for the requests of a client. left reports whether the client has stopped waiting for their results, and may
// be called from any goroutine; nil = it never does.
//
// Unlike a cancellation, this interrupts nothing. It only keeps changes from starting, and it works while nobody reads the connection.
func WithClient(ctx context.Context, left func() bool) context.Context {
	return context.WithValue(ctx, clientKey{}, left)
}

// Abandoned reports whether a change must no longer start, because its time is over or its client has left. It may make a system call.
func Abandoned(ctx context.Context) bool {
	left, _ := ctx.Value(clientKey{}).(func() bool)
	return ctx.Err() != nil || left != nil && left()
}
