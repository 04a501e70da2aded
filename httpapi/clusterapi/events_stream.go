package clusterapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Limits of event streams on one node.
const (
	maxStreamsPerUser = 32
	maxStreams        = 1024 // administrators may exceed it

	streamBatchBytes = 64 << 10
	streamWriteTime  = 30 * time.Second

	// streamPause is the least time between two looks at the log. It limits what a stream costs
	// while the state changes thousands of times a second.
	streamPause = 25 * time.Millisecond

	// keepAliveEvery is also the longest time for which an idle stream outlives its token.
	keepAliveEvery = 5 * time.Second
)

// watcher is a rest.Backend that tells of changes. Streams need one.
type watcher interface {
	// Latest returns the newest view, and a channel that is closed when there is a newer one.
	Latest() (*cluster.View, <-chan struct{})
}

// streamCounts counts the open streams. The zero value is ready for use.
type streamCounts struct {
	mu     sync.Mutex
	byUser map[cluster.UserID]int
	total  int
}

// open counts a new stream, or returns false if there are too many.
func (c *streamCounts) open(user cluster.UserID, admin bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byUser[user] >= maxStreamsPerUser || c.total >= maxStreams && !admin {
		return false
	}
	if c.byUser == nil {
		c.byUser = map[cluster.UserID]int{}
	}
	c.byUser[user]++
	c.total++
	return true
}

func (c *streamCounts) close(user cluster.UserID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total--
	if c.byUser[user]--; c.byUser[user] == 0 {
		delete(c.byUser, user)
	}
}

// streamEvents sends events as Server-Sent Events until the client, its token or the node ends the
// stream. It returns an error only if it has sent nothing.
//
// A stream has no queue: it reads the log from its own position, so a slow client delays nobody.
// The request's admission slot is released when the response begins.
func (c *call) streamEvents(q *eventQuery) error {
	log, ok := c.Backend.(watcher)
	if !ok {
		return cluster.Errorf(cluster.Unsupported, "This node cannot stream events.")
	}
	user := c.user
	if !c.streams.open(user, q.admin) {
		return &rest.HTTPError{Status: http.StatusTooManyRequests, Code: cluster.Unavailable,
			Message: fmt.Sprintf("Too many event streams are open. A user may have %d on each node.", maxStreamsPerUser)}
	}
	defer c.streams.close(user)
	c.w.Header().Set("Content-Type", "text/event-stream")
	c.w.Header().Set("Cache-Control", "no-store")
	c.w.Header().Set("X-Accel-Buffering", "no") // for nginx
	c.w.WriteHeader(http.StatusOK)

	keepAlive := time.NewTicker(keepAliveEvery)
	defer keepAlive.Stop()
	q.sent = math.MaxUint64
	for idle := true; ; {
		view, changed := log.Latest()
		if !c.mayStream(c.r, q, view) {
			return nil
		}
		frames, more := q.nextFrames(view)
		if idle && len(frames) == 0 {
			frames = q.keepAlive()
		}
		if len(frames) > 0 && send(c.w, frames) != nil {
			return nil
		}
		if idle = false; more {
			continue
		}
		time.Sleep(streamPause)
		select {
		case <-changed:
		case <-keepAlive.C:
			idle = true
		case <-c.r.Context().Done():
			return nil
		case <-c.Stopping:
			return nil
		}
	}
}

// mayStream reports whether the caller still has the rights that the stream began with.
func (s *server) mayStream(r *http.Request, q *eventQuery, view *cluster.View) bool {
	caller, err := rest.Revalidate(r, s.Backend, s.Verifier, view)
	if err == nil && q.only != nil {
		q.only = caller.Servers
		return caller.OnlyServers()
	}
	return err == nil && (s.socket || caller.RequireReader() == nil && caller.Admin() == q.admin)
}

// nextFrames encodes the next events and advances q.after. more says that the view has further ones.
func (q *eventQuery) nextFrames(view *cluster.View) (frames []byte, more bool) {
	var b bytes.Buffer
	for e := range view.Events(q.project, q.after) {
		if b.Len() >= streamBatchBytes {
			return b.Bytes(), true
		}
		if q.after = e.ID; q.matches(view, e) {
			data, _ := json.Marshal(q.render(view, e)) // it has only strings, a number and a valid time
			fmt.Fprintf(&b, "id: %d\ndata: %s\n\n", e.ID, data)
			q.sent = e.ID
		}
	}
	q.after = max(q.after, view.LastEventID())
	return b.Bytes(), false
}

// keepAlive returns a frame without an event. It has an ID if the stream has advanced, so that a
// client can resume from here even if no event has passed its filters.
func (q *eventQuery) keepAlive() []byte {
	if q.sent == q.after {
		return []byte(": keep-alive\n\n")
	}
	q.sent = q.after
	return fmt.Appendf(nil, ": keep-alive\nid: %d\n\n", q.after)
}

// send writes and flushes frames. Only the write has a deadline, not the stream.
func send(w http.ResponseWriter, frames []byte) error {
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Now().Add(streamWriteTime)) // a test's recorder has no deadlines
	if _, err := w.Write(frames); err != nil {
		return err
	}
	if err := control.Flush(); err != nil {
		return err
	}
	_ = control.SetWriteDeadline(time.Time{})
	return nil
}
