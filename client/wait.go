package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// A wait polls soon at first, and then more rarely.
const (
	firstPoll   = 50 * time.Millisecond
	slowestPoll = 2 * time.Second
)

// Wait says how to wait for work that the cluster does in the background.
type Wait struct {
	For   string        // names the work in errors, as in "server web"
	Limit time.Duration // 0 means none
	Every time.Duration // between polls; by default it grows

	// Outage is how long the cluster may fail to answer. The default outlasts an election and a
	// restart of the node.
	Outage time.Duration

	// Changed, if set, is called with each new state.
	Changed func(state string)
}

// Poll asks once how far some work has come. Its state may be empty.
type Poll func(context.Context) (state string, done bool, err error)

// Until polls until the work is done. An error of poll ends the wait, unless it says that the
// cluster is unavailable.
func (w Wait) Until(ctx context.Context, poll Poll) error {
	bounded, cancel := context.WithCancel(ctx)
	defer cancel()
	if w.Limit > 0 {
		defer time.AfterFunc(w.Limit, cancel).Stop()
	}
	last, answered := "", time.Now()
	for every := firstPoll; bounded.Err() == nil; every = min(every*3/2, slowestPoll) {
		state, done, err := poll(bounded)
		switch {
		case err == nil:
			if state != last && state != "" && w.Changed != nil {
				w.Changed(state)
			}
			if done {
				return nil
			}
			last, answered = cmp.Or(state, last), time.Now()
		case bounded.Err() != nil:
		case !isUnavailable(err):
			return err
		case time.Since(answered) >= cmp.Or(w.Outage, writeRetryTimeout):
			return fmt.Errorf("%w; the wait for %s has ended, but the operation may continue", err, w.For)
		}
		_ = Sleep(bounded, cmp.Or(w.Every, every)) // The loop's condition sees why it has ended.
	}
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("interrupted while waiting for %s; the operation continues: %w", w.For, ctx.Err())
	case last == "":
		return limitError(fmt.Sprintf("%s has not finished after %s", w.For, w.Limit))
	}
	return limitError(fmt.Sprintf("%s is still %s after %s", w.For, last, w.Limit))
}

// ErrLimit matches the error of a wait that has reached its limit.
var ErrLimit = errors.New("the operation continues in the background")

func limitError(text string) error { return fmt.Errorf("%s; %w", text, ErrLimit) }

// Sleep waits for a time, or until ctx ends.
func Sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}
