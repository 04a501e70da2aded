package gossip

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/time/rate"
)

const (
	// announceEvery is how often a node may send a changed advert, in the long run.
	announceEvery = 10 * time.Second
	// announceBurst is how many it may send at once after a quiet time.
	announceBurst = 3
	// announceWithin bounds the wait for the library to pass an advert on. It goes out later all the same.
	announceWithin = time.Second

	// In a cluster of more than promptMembers, an advert waits for up to announceSpread for each member.
	promptMembers  = 32
	announceSpread = 200 * time.Millisecond
)

// announcer keeps the own advert and sends it when a level changed. It is memberlist's Delegate.
type announcer struct {
	limit  *rate.Limiter
	wake   chan struct{} // holds one token when there is something new
	urgent chan struct{} // holds one token when that must not wait for announceDelay
	sent   atomic.Uint64

	mu      sync.Mutex
	last    Advert // rounded
	current []byte // last, encoded
}

func newAnnouncer(a Advert) (*announcer, error) {
	n := &announcer{
		limit:  rate.NewLimiter(rate.Every(announceEvery), announceBurst),
		wake:   make(chan struct{}, 1),
		urgent: make(chan struct{}, 1),
	}
	if err := n.set(a); err != nil {
		return nil, err
	}
	select { // the first advert goes out with the join
	case <-n.wake:
	default:
	}
	return n, nil
}

// set rounds and encodes an advert, and wakes the loop if it is another one than before.
func (n *announcer) set(a Advert) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	a.Load = a.Load.settled(n.last.Load)
	if n.current != nil && a == n.last {
		return nil
	}
	b, err := a.encode()
	if err != nil {
		return err
	}
	if !onlyLevelsDiffer(a, n.last) && n.current != nil {
		select {
		case n.urgent <- struct{}{}:
		default:
		}
	}
	n.last, n.current = a, b
	select {
	case n.wake <- struct{}{}:
	default:
	}
	return nil
}

// run sends the advert whenever it changed and the limit allows.
func (n *announcer) run(ctx context.Context, list *memberlist.Memberlist) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.wake:
		}
		if n.limit.Wait(ctx) != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-n.urgent:
		case <-time.After(announceDelay(list.NumMembers())):
		}
		select { // what came while waiting is sent now
		case <-n.wake:
		default:
		}
		n.sent.Add(1)
		// An error only says that nobody took it yet; it stays queued, and push-pull carries it anyway.
		_ = list.UpdateNode(announceWithin)
	}
}

// onlyLevelsDiffer reports whether two adverts differ in nothing that rules a node in or out.
func onlyLevelsDiffer(a, b Advert) bool {
	a.Load, b.Load = Load{DiskFull: a.Load.DiskFull}, Load{DiskFull: b.Load.DiskFull}
	return a == b
}

// announceDelay returns a random wait for new levels of load. They often change on many hosts at once,
// as when those share slow storage, and every member has to pass on every advert several times.
func announceDelay(members int) time.Duration {
	if members <= promptMembers {
		return 0
	}
	return rand.N(time.Duration(members) * announceSpread)
}

// NodeMeta gives the advert to memberlist.
func (n *announcer) NodeMeta(int) []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.current
}

// NotifyMsg ignores messages of users: there are none.
func (n *announcer) NotifyMsg([]byte) {}

// GetBroadcasts has none to give.
func (n *announcer) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState adds nothing to a push-pull.
func (n *announcer) LocalState(bool) []byte { return nil }

// MergeRemoteState finds nothing in a push-pull.
func (n *announcer) MergeRemoteState([]byte, bool) {}
