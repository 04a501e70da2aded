// Package events is a node's part of the event log, beyond what commands carry and Apply stores.
//
// On every node, a Recorder commits the events of requests that proposed no command. On the leader,
// WatchNodes records which nodes stop and resume answering, and a Dispatcher delivers events to
// webhooks.
//
// Nothing here makes a request wait. The Recorder limits what it accepts and records how many
// events it suppressed. Each webhook has its own goroutine and reads the log from its own position.
//
// Recorder is safe for concurrent use. The Run functions return when their context ends, after
// their goroutines have ended.
package events

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// Cluster is the replicated state.
type Cluster interface {
	// Propose commits a command. It returns a refusal as an error.
	Propose(ctx context.Context, c cluster.Command) (cluster.Result, error)

	// Latest returns the newest view, and a channel that is closed when there is a newer one.
	Latest() (*cluster.View, <-chan struct{})
}

// Counter counts for a metric.
type Counter interface{ Inc() }

// sleep waits, or returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
