package rest

import (
	"sync"

	"github.com/kilonova/kilonova/httpapi/rest/admission"
)

// A reply is in memory until its client has read it. These limit that memory.
const (
	smallReply    = 64 << 10 // is not counted
	unsentPerLane = 32 << 20
	unsentPerNode = 128 << 20
)

// unsentReplies counts the bytes of the large replies that are being sent. It is safe for concurrent use.
type unsentReplies struct {
	mu     sync.Mutex
	total  int
	byLane map[string]int
}

// hold counts a reply until release is called, or returns admission's error. A client that has no
// other reply may exceed the limits with one, so that no list is too large to be read.
func (u *unsentReplies) hold(client admission.Client, bytes int) (release func(), err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch held := u.byLane[client.Lane]; {
	case held > 0 && held+bytes > unsentPerLane:
		return nil, admission.ErrLane
	case u.total >= unsentPerNode && (held > 0 || !client.Privileged):
		return nil, admission.ErrFull
	case u.byLane == nil:
		u.byLane = map[string]int{}
	}
	u.total += bytes
	u.byLane[client.Lane] += bytes
	return func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.total -= bytes
		u.byLane[client.Lane] -= bytes
		if u.byLane[client.Lane] == 0 {
			delete(u.byLane, client.Lane)
		}
	}, nil
}
