package mirror

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
)

// prepareWait is how long a peer's request waits for a disk before it is told to ask again.
const prepareWait = 10 * time.Second

func isPreparing(err error) bool { return cluster.CauseOf(err) == cluster.CausePreparing }

// preparation creates one disk of a replica. It outlasts requests, because fetching a base image, and
// checking and resetting an old copy, take longer the larger they are.
type preparation struct {
	place  uint64 // of a volume's copy
	cancel context.CancelFunc
	done   chan struct{}
	reused bool
	err    error
}

func placeOf(in *cluster.Instance, c peer.Copy) uint64 {
	copied, _ := in.Replica.Copy(cluster.VolumeID(c.Disk))
	return copied.Place
}

// Prepare implements peer.ReplicaPreparer. A repeated request joins the first, whose ranges include its own.
func (r *Receiver) Prepare(ctx context.Context, c peer.Copy, unmirrored []peer.Extent) (bool, error) {
	c.Anew = true
	_, in, err := r.allowed(ctx, c)
	if err != nil {
		return false, err
	}
	r.mu.Lock()
	p := r.preparing[c]
	if p == nil && !r.closed {
		own, cancel := context.WithCancel(context.WithoutCancel(ctx))
		p = &preparation{place: placeOf(in, c), cancel: cancel, done: make(chan struct{})}
		r.preparing[c] = p
		r.workers.Go(func() {
			defer close(p.done)
			defer cancel()
			p.reused, p.err = r.prepare(own, c, unmirrored)
		})
	}
	r.mu.Unlock()
	if p == nil || p.place != placeOf(in, c) {
		return false, cluster.Errorf(cluster.Unavailable, "The replica cannot be created now.")
	}
	backoff.SleepOrWake(ctx, prepareWait, p.done)
	select {
	case <-p.done:
	default:
		return false, cluster.Errorf(cluster.Unavailable, "The disk of the replica is still being prepared.").Because(cluster.CausePreparing)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.preparing[c] == p {
		delete(r.preparing, c)
	}
	return p.reused, p.err
}

// endPreparations cancels those whose disks are no longer needed, or all once the Receiver is closed.
func (r *Receiver) endPreparations() {
	r.mu.Lock()
	defer r.mu.Unlock()
	view, _ := r.Cluster.Latest()
	for c, p := range r.preparing {
		in, ok := view.Instance(c.Instance)
		if ok {
			in = r.keeps(view, in, c.Epoch, c.Asker)
		}
		if r.closed || in == nil || placeOf(in, c) != p.place {
			p.cancel()
			delete(r.preparing, c)
		}
	}
}
