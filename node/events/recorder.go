package events

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	// batchDelay is how long events are collected before they are committed together.
	batchDelay = 200 * time.Millisecond

	// finalCommitTime is how long a node that stops tries to commit the remaining events.
	finalCommitTime = time.Second

	// limitWindow is the period to which the rate limits apply.
	limitWindow = 10 * time.Second

	maxQueued = 2048
)

// Counter counts for a metric.
type Counter interface{ Inc() }

// A class is a kind of events with its own rate limits, so that a flood of one kind does not
// suppress the others.
type class struct {
	name             string
	perClient, total int // in one limitWindow
}

var (
	loginClass   = class{"login", 10, 50}
	sessionClass = class{"successful login", 200, 1000}
	refusedClass = class{"refused", 50, 500}
	otherClass   = class{"other", 200, 1000}
)

// classify returns the class of an event, and the client that it counts against.
func classify(e *cluster.ReportedEvent) (class, string) {
	a := &e.Audit
	client := cmp.Or(string(a.Project), string(a.User), a.UserName)
	switch {
	case !e.Failed && a.Action == cluster.ActionLogin:
		return sessionClass, client
	case !e.Failed:
		return otherClass, client
	case a.Project == "" && !a.Admin:
		return loginClass, rest.Site("[" + a.Source + "]:0")
	}
	return refusedClass, client
}

// Recorder commits events in the background. It implements rest.Auditor. Events that are still
// queued when the process dies are lost.
type Recorder struct {
	cluster    loop.Replica
	self       cluster.NodeID
	suppressed Counter
	log        *slog.Logger
	wake       chan struct{} // holds one

	mu          sync.Mutex
	queue       []cluster.ReportedEvent
	windowStart time.Time
	counts      map[[2]string]int // in this window, by class and client; the class's total has no client
	unreported  int               // suppressed events that no notice has counted yet
}

// NewRecorder returns a Recorder for the node self. Call Run.
func NewRecorder(c loop.Replica, self cluster.NodeID, suppressed Counter, log *slog.Logger) *Recorder {
	return &Recorder{cluster: c, self: self, suppressed: suppressed, log: log, wake: make(chan struct{}, 1), counts: map[[2]string]int{}}
}

// Node implements rest.Auditor.
func (r *Recorder) Node() (name string, recording bool) {
	view, _ := r.cluster.Latest()
	self, ok := view.Node(r.self)
	if !ok {
		return "", false
	}
	return self.Name, true
}

// Report implements rest.Auditor. It suppresses an event that exceeds a limit.
func (r *Recorder) Report(e cluster.ReportedEvent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now := time.Now(); now.Sub(r.windowStart) >= limitWindow {
		r.windowStart = now
		clear(r.counts)
	}
	c, client := classify(&e)
	own, total := [2]string{c.name, "client " + client}, [2]string{c.name}
	if r.counts[own] >= c.perClient || r.counts[total] >= c.total || len(r.queue) >= maxQueued {
		r.unreported++
		r.suppressed.Inc()
	} else {
		r.counts[own]++
		r.counts[total]++
		r.queue = append(r.queue, e)
	}
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// take removes the next batch from the queue. With notice set, the batch also says how many events
// were suppressed. more reports whether anything is left to commit.
func (r *Recorder) take(notice bool) (batch []cluster.ReportedEvent, noticed, more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := min(len(r.queue), cluster.MaxReportedEvents-1)
	batch, r.queue = r.queue[:n:n], r.queue[n:]
	if noticed = notice && r.unreported > 0; noticed {
		node, _ := r.Node()
		batch = append(batch, cluster.ReportedEvent{
			Audit: cluster.Audit{Action: "events.suppressed", Admin: true, Node: node, Request: "req-" + uuid.NewString()}, Failed: true,
			Message: fmt.Sprintf("%d events exceeded the rate limits and were not recorded. The node's log has their requests.", r.unreported),
		})
		r.unreported = 0
	}
	return batch, noticed, len(r.queue) > 0 || r.unreported > 0
}

// Run commits events until ctx ends, and then tries briefly to commit the remaining ones.
func (r *Recorder) Run(ctx context.Context) {
	commitCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(finalCommitTime, cancel) })()
	var lastNotice time.Time
	for more := false; ; {
		if !more {
			select {
			case <-r.wake:
			case <-ctx.Done():
			}
		}
		stopping := !backoff.Sleep(ctx, batchDelay)
		batch, noticed, left := r.take(stopping || time.Since(lastNotice) >= limitWindow)
		if more = left; noticed {
			lastNotice = time.Now()
		}
		if len(batch) > 0 {
			if err := loop.Commit(commitCtx, r.cluster, &cluster.RecordEvents{Events: batch}); err != nil {
				r.log.Warn("failed to record events, they may be missing from the event log", "events", len(batch), "err", err)
			}
		}
		if stopping && (!more || commitCtx.Err() != nil) {
			return
		}
	}
}
