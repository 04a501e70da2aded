package sanpools

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/san"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	// holdWithin outlasts the time for which another node keeps a map that it no longer uses.
	holdWithin = 25 * time.Second

	releaseWithin = 10 * time.Second
)

// hold takes a hold, or changes its mode. It waits for other nodes for at most patience.
func (p *Pool) hold(ctx context.Context, name string, mode cluster.SANMode, patience time.Duration) (cluster.SANHold, error) {
	return p.holdFor(ctx, "", name, mode, patience)
}

// holdFor is hold for a layer of a volume.
func (p *Pool) holdFor(ctx context.Context, volume cluster.VolumeID, name string, mode cluster.SANMode, patience time.Duration) (cluster.SANHold, error) {
	for began := time.Now(); ; {
		want := cluster.SANHold{Pool: p.name, Name: name, Node: p.Node, Mode: mode, Volume: volume}
		_, changed := p.Cluster.Latest()
		view, err := p.Cluster.Read(ctx)
		if err != nil {
			return want, unavailable("take %s in the pool %s: %v", name, p.name, err)
		}
		if have, ok := view.SANHold(p.name, name, p.Node); ok {
			if want.Revision = have.Revision; volume == "" || view.SANArriving(have) { // Clones share a layer.
				want.Volume = have.Volume
			}
		}
		why, lost := view.SANWait(&want)
		if why == "" || lost != "" { // A hold that is there already is renewed, which outdates a late release.
			res, err := loop.Submit(ctx, p.Cluster, cluster.Command{Op: &cluster.HoldSAN{Hold: want}})
			switch code := cluster.CodeOf(err); {
			case err == nil && len(res.IDs) > 0:
				want.Revision = res.Index
				return want, nil
			case err != nil && code != cluster.Conflict && code != cluster.Stale:
				return want, unavailable("take %s in the pool %s: %v", name, p.name, err)
			case err != nil:
				why = err.Error()
			}
		}
		fenced := p.fence(view) == cluster.CephFenceActive // Its fence is lifted only when nothing is under way.
		if fenced || time.Since(began) >= patience || !backoff.Sleep(ctx, 20*time.Millisecond) || !backoff.SleepOrWake(ctx, time.Second, changed) {
			return want, unavailable("%s", why)
		}
	}
}

func (p *Pool) client(view *cluster.View, node cluster.NodeID) (*cluster.CephClient, bool) {
	return view.CephClient((&cluster.StoragePool{Name: p.name, Kind: cluster.PoolSAN}).FenceDomain(), node)
}

func (p *Pool) fence(view *cluster.View) cluster.CephFenceState {
	if c, ok := p.client(view, p.Node); ok {
		return c.Fence.State
	}
	return ""
}

// release ends a hold, also after ctx has ended. The sweep repeats what fails.
func (p *Pool) release(ctx context.Context, op *cluster.ReleaseSAN) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseWithin)
	defer cancel()
	return loop.Propose(ctx, p.Cluster, op)
}

// withLock lets change run LVM commands that write the metadata.
func (p *Pool) withLock(ctx context.Context, lun *san.LUN, formats bool, change func(san.Group) error) error {
	select {
	case p.metadata <- struct{}{}:
		defer func() { <-p.metadata }()
	case <-ctx.Done():
		return ctx.Err()
	}
	guard, err := p.guard("lvm")
	if err != nil {
		return unavailable("change the pool %s: %v", p.name, err)
	}
	defer guard.Close()
	lock, err := p.hold(ctx, cluster.SANMetadata, cluster.SANAlone, holdWithin)
	if err != nil {
		return err
	}
	g := p.group(lun.Device)
	g.Guard = guard
	err = change(g)
	p.mu.Lock()
	p.health.measured = time.Time{}
	p.mu.Unlock()
	if late := p.release(ctx, &cluster.ReleaseSAN{Hold: lock, Formatted: formats && err == nil}); formats && err == nil {
		return late
	}
	return err
}

// releaseIdleLock releases the lock if a crash or an outage has left it to this node.
func (p *Pool) releaseIdleLock(ctx context.Context, lock *cluster.SANHold) error {
	select {
	case p.metadata <- struct{}{}:
		defer func() { <-p.metadata }()
	default:
		return nil
	}
	guard, err := p.guard("lvm")
	if err != nil {
		return err
	}
	defer guard.Close()
	return p.release(ctx, &cluster.ReleaseSAN{Hold: *lock})
}
