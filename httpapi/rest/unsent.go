package rest

import (
	"net/http"
	"sync"

	"github.com/kilonova/kilonova/httpapi/rest/admission"
)

// A reply is in memory until its client has read it, and a body until its request has ended. These limit
// the memory of each of the two.
const (
	smallMessage  = 64 << 10 // is not counted as a reply, and is never refused as a client's only body
	memoryPerLane = 32 << 20
	memoryPerNode = 128 << 20 // administrators may take as much again
)

// memoryBudget counts the bytes of replies or of bodies. It is safe for concurrent use.
type memoryBudget struct {
	mu     sync.Mutex
	total  int
	byLane map[string]int
}

// hold counts a message until release is called, or returns admission's error. A client that has no
// other may exceed the limits with one, so that no list is too large to be read.
func (u *memoryBudget) hold(client admission.Client, bytes int) (release func(), err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch held := u.byLane[client.Lane]; {
	case held > 0 && held+bytes > memoryPerLane:
		return nil, admission.ErrLane
	case u.total < memoryPerNode, held == 0 && bytes <= smallMessage:
	case held > 0 || !client.Privileged || u.total >= 2*memoryPerNode:
		return nil, admission.ErrFull
	}
	return u.add(client, bytes), nil
}

// holdAnyway counts the reply to a request that may have had an effect, and so cannot be refused.
func (u *memoryBudget) holdAnyway(client admission.Client, bytes int) (release func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.add(client, bytes)
}

// exceeded reports whether a client holds more than its share.
func (u *memoryBudget) exceeded(client admission.Client) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.byLane[client.Lane] > memoryPerLane
}

// add needs the lock.
func (u *memoryBudget) add(client admission.Client, bytes int) (release func()) {
	if u.byLane == nil {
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
	}
}

// holdBody counts the memory of a request's body in place of what was counted for it before.
func (x *exchange) holdBody(r *http.Request, bytes int) (err error) {
	if x.dropBody(); x.admission == nil {
		return nil
	}
	const requestBytes = 16 << 10 // for its goroutine and its headers, which no slot limits while the body is late
	if x.releaseBody, err = x.admission.bodies.hold(x.admission.client(r), requestBytes+bytes); err != nil {
		x.shed = true
		return rejection(err)
	}
	return nil
}

// dropBody stops counting the request's body.
func (x *exchange) dropBody() {
	if x.releaseBody != nil {
		x.releaseBody()
		x.releaseBody = nil
	}
}
