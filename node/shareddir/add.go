package shareddir

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	stepTimeout     = hungAfter + 2*time.Second
	withdrawTimeout = 3 * time.Second
	usableWithin    = 8 * time.Second // AddPool waits this long for the nodes' first reports
)

// Peers reaches the Pools of other nodes.
type Peers interface {
	ProbePool(ctx context.Context, node cluster.NodeID, q peer.PoolProbe) ([]string, error)
}

// candidate is a directory that one node is asked about.
type candidate struct {
	node *cluster.Node
	peer.PoolProbe
	sees []string // the IDs that were offered in it
}

// AddPool implements clusterapi.PoolAdder. The nodes mark their directories only when they see the
// pool in the state, so a crash at any point leaves at most a small temporary file.
func (p *Pools) AddPool(ctx context.Context, op *cluster.AddStoragePool, nodes []*cluster.Node, commit func() error) error {
	pool := &cluster.StoragePool{Name: op.Name, Kind: op.PoolKind, Directories: op.Directories}
	shared := pool.Backend().ClusterWide()
	var all, extra []*candidate // The offers of extra only test that their nodes can write.
	for i, n := range nodes {
		d, _ := pool.DirectoryOn(n.ID)
		c := &candidate{node: n, PoolProbe: peer.PoolProbe{Pool: op.Name, Path: d.Path, ID: d.ID, Alone: !shared || len(nodes) == 1}}
		if all = append(all, c); shared && i > 0 {
			c.ID, extra = uuid.NewString(), append(extra, c)
		}
	}
	if err := p.ask(ctx, all, stepInspect); err != nil {
		return err
	}
	if err := p.checkSharing(ctx, all, shared); err != nil {
		p.withdraw(ctx, all)
		return err
	}
	p.withdraw(ctx, extra)
	err := commit()
	if err == nil {
		p.awaitReports(ctx, pool.Backend(), nodes)
	} else if !loop.Unknown(err) {
		p.withdraw(ctx, all)
	}
	return err
}

// checkSharing has each node write a file, and checks that the others see it only in a shared pool.
func (p *Pools) checkSharing(ctx context.Context, all []*candidate, shared bool) error {
	for _, step := range []string{stepOffer, stepList} {
		if err := p.ask(ctx, all, step); err != nil {
			return err
		}
	}
	for i, c := range all {
		if shared && !slices.Contains(c.sees, all[0].ID) {
			return cluster.Errorf(cluster.Invalid, "The directory %s is not shared: node %s does not see a file that node %s wrote there. "+
				"Mount the same file system on all nodes", c.Path, c.node.Name, all[0].node.Name).WithHint(", or use --dir.")
		}
		for _, other := range all[:i] {
			if !shared && slices.Contains(c.sees, other.ID) {
				return cluster.Errorf(cluster.Invalid, "The nodes %s and %s share the directory %s.", other.node.Name, c.node.Name, c.Path).
					WithHint(" Use --shared-dir.")
			}
		}
	}
	return nil
}

// ask runs one step on all nodes at once, and returns the first error.
func (p *Pools) ask(ctx context.Context, all []*candidate, step string) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, c := range all {
		wg.Go(func() {
			var err error
			if c.Step = step; c.node.ID == p.cfg.Node {
				c.sees, err = p.ProbePool(ctx, c.PoolProbe)
			} else {
				c.sees, err = p.cfg.Peers.ProbePool(ctx, c.node.ID, c.PoolProbe)
			}
			switch {
			case err == nil:
			case cluster.CodeOf(err) == cluster.Invalid:
				errs[i] = cluster.Errorf(cluster.Invalid, "The pool cannot be added on node %s: %v.", c.node.Name, err)
			default:
				errs[i] = cluster.Errorf(cluster.Conflict, "The node %s did not answer, so its directory could not be checked.", c.node.Name)
				p.cfg.Log.Warn("failed to ask a node about a pool's directory, abandoning the request", "node", c.node.ID, "err", err)
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

func (p *Pools) withdraw(ctx context.Context, all []*candidate) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	if err := p.ask(ctx, all, stepWithdraw); err != nil {
		p.cfg.Log.Warn("failed to remove a temporary file from a pool's directory, leaving it there", "err", err)
	}
}

// awaitReports waits a short time until the nodes use a new pool, so that the next request can.
func (p *Pools) awaitReports(ctx context.Context, b cluster.VolumeBackend, nodes []*cluster.Node) {
	ctx, cancel := context.WithTimeout(ctx, usableWithin)
	defer cancel()
	for {
		view, changed := p.cfg.Cluster.Latest()
		pending := slices.ContainsFunc(nodes, func(n *cluster.Node) bool {
			now, member := view.Node(n.ID)
			status, reported := view.PoolStatus(b, n.ID)
			return member && (!reported || status.Problem == "" && !now.ReachesBackend(b))
		})
		if !pending || !backoff.SleepOrWake(ctx, usableWithin, changed) {
			return
		}
	}
}
