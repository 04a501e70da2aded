package repository

import "context"

// Throttle limits a rate of bytes. A *rate.Limiter with a burst of at least MaxTransfer is one.
type Throttle interface {
	WaitN(ctx context.Context, bytes int) error
}

// MaxTransfer is the most bytes that a Throttle is asked for at once.
const MaxTransfer = bufferBytes

type throttleKey struct{}

// WithThrottle returns a context in which the chunks that are read from or written to a store pass t.
// A copy counts only what it writes.
func WithThrottle(ctx context.Context, t Throttle) context.Context {
	return context.WithValue(ctx, throttleKey{}, t)
}

func throttle(ctx context.Context, bytes int) error {
	if t, ok := ctx.Value(throttleKey{}).(Throttle); ok {
		return t.WaitN(ctx, bytes)
	}
	return nil
}
