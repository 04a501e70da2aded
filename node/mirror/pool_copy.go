package mirror

import (
	"context"
	"errors"
	"maps"
	"math"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
	files "github.com/kilonova/kilonova/virt/disk"
)

// poolCopy copies one disk of a replica to its new file in another pool of this node; see cluster.ReplicaMove.
type poolCopy struct {
	copier
	receiver *Receiver
	in       *cluster.Instance
	move     *cluster.DiskMove
	stop     context.CancelFunc
	begun    chan struct{} // closed when the state has given the copy to this daemon
	done     chan struct{} // closed when the new file is closed, and the state no longer counts on it unless it was stopped

	mu     sync.Mutex
	dirty  regions
	holds  bool                    // a write is acknowledged only after the new file has it
	failed context.CancelCauseFunc // ends the copy with a report
}

// poolCopyOf returns the copy that a disk move in the view needs of this node, and starts it if necessary. It returns
// nil if there is none. The caller holds the lock.
func (r *Receiver) poolCopyOf(view *cluster.View, id cluster.InstanceID) *poolCopy {
	m, moves := view.MovingDisk(id)
	in, ok := view.Instance(id)
	if !moves || !ok || r.closed || m.Run.Replica.Node != r.Node || m.Run.Replica.Place == 0 {
		return nil
	}
	if p := r.poolCopies[m.ID]; p != nil {
		return p
	}
	ctx, stop := context.WithCancel(context.Background())
	copying, fail := context.WithCancelCause(ctx)
	p := &poolCopy{receiver: r, in: in, move: m, stop: stop, done: make(chan struct{}), failed: fail, begun: make(chan struct{})}
	p.copier = newCopier(p.connect)
	r.poolCopies[m.ID] = p
	r.workers.Go(func() {
		p.run(ctx, copying)
		<-ctx.Done() // Until then a view may still ask for it.
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.poolCopies, m.ID)
	})
	return p
}

// followMoves starts the copies that the state asks for, and stops the others.
func (r *Receiver) followMoves() {
	r.mu.Lock()
	defer r.mu.Unlock()
	view, _ := r.Cluster.Latest()
	for m := range view.PendingDiskMoves() {
		r.poolCopyOf(view, m.Instance)
	}
	for _, p := range r.poolCopies {
		if r.poolCopyOf(view, p.in.ID) != p {
			p.stop()
		}
	}
}

// endPoolCopies returns when those copies of an instance have closed their files that the state no longer asks for.
func (r *Receiver) endPoolCopies(ctx context.Context, id cluster.InstanceID) {
	r.mu.Lock()
	view, _ := r.Cluster.Latest()
	copies, wanted := slices.Collect(maps.Values(r.poolCopies)), r.poolCopyOf(view, id)
	r.mu.Unlock()
	for _, p := range copies {
		if p.in.ID == id && p != wanted {
			p.stop()
			backoff.SleepOrWake(ctx, dialTimeout, p.done)
		}
	}
}

// copiesToPool reports whether a new file of a volume may be written to here.
func (r *Receiver) copiesToPool(id cluster.VolumeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Values(r.poolCopies)), func(p *poolCopy) bool { return p.move.Volume == id })
}

// run makes the copy and keeps it up to date. copying ends with the cause of a failure.
func (p *poolCopy) run(ctx, copying context.Context) {
	defer close(p.done)
	if err := p.fill(copying); err != nil {
		p.failed(err)
	}
	<-copying.Done()
	p.close()
	for ctx.Err() == nil {
		why := context.Cause(copying)
		if err := p.report(ctx, cluster.ReportReplicaMove{Error: cluster.OneLine(why.Error())}); err == nil || loop.Superseded(err) {
			p.receiver.Log.Warn("failed to copy a disk of the replica to its new pool", "instance", p.in.ID, "disk", p.move.Disk, "err", why)
			return
		}
		backoff.Sleep(ctx, retryPause)
	}
}

func (p *poolCopy) report(ctx context.Context, r cluster.ReportReplicaMove) error {
	r.ID, r.Node = p.move.ID, p.receiver.Node
	return loop.Commit(ctx, p.receiver.Cluster, &r)
}

// fill creates the new file, copies the disk to it, and reports it as ready.
func (p *poolCopy) fill(ctx context.Context) error {
	if p.receiver.can.forwarder == nil {
		return virt.ErrUnsupported
	}
	if err := p.report(ctx, cluster.ReportReplicaMove{}); loop.Superseded(err) {
		return errors.New("its node has restarted during the copy")
	} else if err != nil {
		return err
	}
	close(p.begun)
	if err := p.receiver.Volumes.MakeCopy(ctx, p.volume(), p.move.ReplicaCopy()); err != nil {
		return err
	}
	var unread []virt.Extent
	err := p.step(ctx, beginWithin+time.Duration(p.move.SizeGiB)*scanPerGiB, func(c virt.ReplicaCopier) (err error) {
		unread, err = c.Used(ctx)
		return err
	})
	if err != nil {
		return err
	}
	// The guest's writes wait for the new file only during the last pass, which is short.
	for _, last := range []bool{false, true} {
		if err := p.send(ctx, unread); err != nil {
			return err
		}
		p.mu.Lock()
		unread, p.holds = p.dirty.take(0, math.MaxInt64), last
		p.mu.Unlock()
	}
	if err := p.send(ctx, unread); err != nil {
		return err
	}
	return p.report(ctx, cluster.ReportReplicaMove{Ready: true})
}

// volume describes the volume that the disk will be. A server's own disk has no record of one yet.
func (p *poolCopy) volume() *cluster.Volume {
	v := &cluster.Volume{ID: p.move.Volume}
	view, _ := p.receiver.Cluster.Latest()
	if stored, ok := view.Volume(v.ID); ok {
		v = stored.Clone()
	}
	v.SetBackend(p.move.Backend())
	return v
}

// send copies ranges within the move's speed limit.
func (p *poolCopy) send(ctx context.Context, unread []virt.Extent) error {
	for len(unread) > 0 {
		began := time.Now()
		step, rest := nextStep(unread)
		if err := p.step(ctx, callTimeout, func(c virt.ReplicaCopier) error { return c.Patch(step) }); err != nil {
			return err
		}
		if speed := p.move.BytesPerSecond; speed > 0 {
			backoff.Sleep(ctx, time.Duration(files.Length(step)*int64(time.Second)/speed)-time.Since(began))
		}
		unread = rest()
	}
	return nil
}

// step repeats a call a few times, because each new connection of the guest's node ends the copier's.
func (p *poolCopy) step(ctx context.Context, limit time.Duration, do func(virt.ReplicaCopier) error) (err error) {
	for range 3 {
		bounded, cancel := context.WithTimeout(ctx, limit)
		err = p.use(bounded, nil, do)
		if cancel(); err == nil || !backoff.Sleep(ctx, restartGrace) {
			break
		}
	}
	return err
}

func (p *poolCopy) connect(ctx context.Context, replica net.Conn) (*copierLink, error) {
	r, l := p.receiver, &copierLink{}
	path, err := r.Volumes.CopyPath(p.volume(), p.move.ReplicaCopy())
	if err == nil && replica == nil {
		replica, err = r.borrow(ctx, p.in, virt.DiskID(p.move.Disk))
	}
	if err == nil {
		l.replica, err = r.Driver.ServeReplica(ctx, p.in.ID, virt.ReplicaDisk{ID: virt.DiskID(p.move.Volume), Epoch: p.move.Run.Replica.Epoch, Path: path})
	}
	if err != nil {
		return nil, err
	}
	if r.can.resyncer != nil {
		l.differences, err = r.can.resyncer.ServeDifferences(ctx, l.replica)
	}
	if err == nil {
		l.ReplicaCopier, err = r.can.forwarder.OpenCopier(ctx, replica, l.replica, l.differences)
	}
	if err != nil {
		l.pair.close()
		return nil, err
	}
	return l, nil
}

// written is called before writes to the replica's disk are acknowledged. After an error they must not be.
func (p *poolCopy) written(ctx context.Context, view *cluster.View, replica net.Conn, ranges []virt.Extent) error {
	if m, _ := view.DiskMove(p.move.ID); m.Run.Replica.Begun { // An earlier daemon may have begun it, and have reported it as ready.
		select {
		case <-p.begun:
		case <-p.done:
			return p.awaitEnd(ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if !p.mark(ranges) {
		return nil
	}
	err := p.forward(ctx, replica, ranges)
	if err == nil || ctx.Err() != nil { // The guest's node sends them again.
		return err
	}
	p.failed(err)
	return p.awaitEnd(ctx)
}

// awaitEnd returns nil when the state no longer counts on the new file.
func (p *poolCopy) awaitEnd(ctx context.Context) error {
	select {
	case <-p.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	p.receiver.mu.Lock()
	defer p.receiver.mu.Unlock()
	if p.receiver.closed { // The report may not have been made.
		return net.ErrClosed
	}
	return nil
}

// mark notes ranges that the new file may lack, and reports whether writes have to wait for it.
func (p *poolCopy) mark(ranges []virt.Extent) (holds bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dirty.mark(ranges)
	return p.holds
}
