package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// How often a command asks while it waits: soon at first, then more rarely. Tests ask sooner.
var (
	firstPoll   = 50 * time.Millisecond
	slowestPoll = 2 * time.Second
)

// wait asks until poll says that it is done, and tells each new state. What poll gives as an error ends it.
func (c *cloud) wait(ctx context.Context, what string, limit time.Duration, poll func(context.Context) (state string, done bool, err error)) error {
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	last, answered := "", time.Now()
	for every := firstPoll; ; every = min(every*3/2, slowestPoll) {
		state, done, err := poll(bounded)
		state = plainState(state)
		if no := new(apiError); errors.As(err, &no) && no.status == http.StatusServiceUnavailable && time.Since(answered) < writeRetryTimeout {
			state, err = last, nil // The cluster may be electing a leader.
		} else {
			answered = time.Now()
		}
		if err == nil && state != last && state != "" {
			c.note("%s: %s", what, state)
			last = state
		}
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("interrupted while waiting for %s; the operation continues: %w", what, ctx.Err())
		case bounded.Err() != nil:
			return fmt.Errorf("%s is still %s after %s; the operation continues in the background", what, last, limit)
		case err != nil || done:
			return err
		}
		_ = sleep(bounded, every) // the next turn sees why it ended
	}
}
