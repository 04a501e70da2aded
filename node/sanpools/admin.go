package sanpools

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/printable"
)

// This file has what an administrator's request does on all hypervisors. It implements clusterapi.SAN.

const (
	stepWithin   = 2 * time.Minute
	usableWithin = 30 * time.Second
	maxReason    = 200 // bytes
	minLUNBytes  = 2 << 30
)

// Peers reaches the Pools of other nodes.
type Peers interface {
	SANStep(ctx context.Context, node cluster.NodeID, q peer.SANStep) (peer.SANAnswer, error)
}

func each(n int, do func(i int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { do(i) })
	}
	wg.Wait()
}

// ask runs a step on one node. Its error begins with the node's name.
func (ps *Pools) ask(ctx context.Context, n *cluster.Node, q peer.SANStep) (a peer.SANAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepWithin)
	defer cancel()
	if n.ID == ps.cfg.Node {
		a, err = ps.SANStep(ctx, q)
	} else {
		a, err = ps.cfg.Peers.SANStep(ctx, n.ID, q)
	}
	switch {
	case err == nil:
		return a, nil
	case cluster.CodeOf(err) == cluster.Invalid && ctx.Err() == nil:
		return a, cluster.Errorf(cluster.Invalid, "node %s: %v", n.Name, err).Because(cluster.CauseOf(err))
	}
	ps.cfg.Log.Warn("a node did not finish a step on the SAN, the request fails", "node", n.ID, "step", q.Step, "lun", q.WWID, "err", err)
	return a, cluster.Errorf(cluster.Conflict, "node %s: it or the array did not answer", n.Name)
}

// askAll runs a step on nodes at once, and returns the first error as a sentence that begins with failed.
func (ps *Pools) askAll(ctx context.Context, nodes []*cluster.Node, q peer.SANStep, failed string) ([]peer.SANAnswer, error) {
	answers, errs := make([]peer.SANAnswer, len(nodes)), make([]error, len(nodes))
	each(len(nodes), func(i int) { answers[i], errs[i] = ps.ask(ctx, nodes[i], q) })
	if err := cmp.Or(errs...); err != nil {
		return nil, cluster.Errorf(cluster.CodeOf(err), "%s on %v.", failed, err)
	}
	return answers, nil
}

// Survey asks each node for its initiator's name and its LUNs.
func (ps *Pools) Survey(ctx context.Context, nodes []*cluster.Node) []clusterapi.SANHost {
	hosts := make([]clusterapi.SANHost, len(nodes))
	each(len(nodes), func(i int) {
		a, err := ps.ask(ctx, nodes[i], peer.SANStep{Step: stepList})
		hosts[i] = clusterapi.SANHost{Name: nodes[i].Name, Initiator: a.Initiator, LUNs: []clusterapi.SANLUN{}}
		if err != nil {
			_, hosts[i].Problem, _ = strings.Cut(err.Error(), ": ")
		}
		for _, l := range a.LUNs {
			hosts[i].LUNs = append(hosts[i].LUNs, clusterapi.SANLUN{WWID: l.WWID, Model: l.Model, Bytes: l.Bytes, Paths: clusterapi.RenderPaths(l.Paths)})
		}
	})
	return hosts
}

// Login has the nodes log in at iSCSI portals.
func (ps *Pools) Login(ctx context.Context, nodes []*cluster.Node, portals []cluster.ISCSIPortal) error {
	_, err := ps.askAll(ctx, nodes, peer.SANStep{Step: stepLogin, Portals: portals}, "The login failed")
	return err
}

// Inspect checks that all nodes see a blank LUN, and tries its fence. It changes no byte of it.
func (ps *Pools) Inspect(ctx context.Context, nodes []*cluster.Node, wwid string) (lun cluster.PoolLUN, err error) {
	var answers []peer.SANAnswer
	for _, step := range []string{stepFind, stepInspect} {
		if answers, err = ps.askAll(ctx, nodes, peer.SANStep{Step: step, WWID: wwid}, "The LUN cannot be used"); err != nil {
			return lun, err
		}
	}
	first := answers[0].LUNs[0]
	for i, a := range answers {
		if a.LUNs[0].Bytes != first.Bytes {
			return lun, cluster.Errorf(cluster.Invalid, "The nodes %s and %s see different sizes of the LUN. Rescan it on both.", nodes[0].Name, nodes[i].Name)
		}
	}
	if first.Bytes < minLUNBytes {
		return lun, cluster.Errorf(cluster.Invalid, "A LUN needs at least %d GiB.", minLUNBytes>>30)
	}
	lun.WWID, lun.NoFence = first.WWID, "the proof needs two hosts"
	if len(nodes) > 1 {
		lun.NoFence, err = ps.prove(ctx, nodes[0], nodes[1], lun.WWID)
	}
	return lun, err
}

// prove has one node shut another out. It returns why that failed, or an error if the array was not asked.
func (ps *Pools) prove(ctx context.Context, survivor, victim *cluster.Node, wwid string) (why string, err error) {
	kept, lost := newKey(proofKeyPrefix), newKey(proofKeyPrefix)
	defer func() {
		_, left := ps.askAll(context.WithoutCancel(ctx), []*cluster.Node{victim, survivor}, peer.SANStep{Step: stepUnregister, WWID: wwid}, "The proof was not undone")
		if why == "" { // A node's own key replaces that of the proof. Without a fence, the first write shows a leftover.
			err = cmp.Or(err, left)
		}
	}()
	for _, s := range []struct {
		on *cluster.Node
		peer.SANStep
	}{
		{victim, peer.SANStep{Step: stepRegister, Key: lost}}, // The reservation must outlast its holder.
		{survivor, peer.SANStep{Step: stepRegister, Key: kept}},
		{victim, peer.SANStep{Step: stepWrite}},
		{survivor, peer.SANStep{Step: stepPreempt, Key: kept, Victim: lost}},
		{victim, peer.SANStep{Step: stepShutOut}},
		{survivor, peer.SANStep{Step: stepWrite}},
	} {
		s.WWID = wwid
		switch _, err := ps.ask(ctx, s.on, s.SANStep); {
		case err == nil:
		case cluster.CodeOf(err) != cluster.Invalid || cluster.CauseOf(err) == cluster.CauseNotInstalled:
			return "", cluster.Errorf(cluster.CodeOf(err), "The fence could not be tried on %v.", err)
		default:
			return printable.Text(err.Error(), maxReason), nil
		}
	}
	return "", nil
}

// Grow has all nodes notice that a pool's LUN is larger, and then extends the volume group.
func (ps *Pools) Grow(ctx context.Context, nodes []*cluster.Node, pool *cluster.StoragePool) error {
	_, err := ps.askAll(ctx, nodes, peer.SANStep{Step: stepResize, WWID: pool.LUN.WWID}, "The LUN cannot be rescanned")
	if err == nil {
		_, err = ps.askAll(ctx, nodes[:1], peer.SANStep{Step: stepGrow, WWID: pool.LUN.WWID}, "The pool cannot be extended")
	}
	return err
}

// AwaitUsable waits a short time until the nodes use a new pool, so that the next request can.
func (ps *Pools) AwaitUsable(ctx context.Context, nodes []*cluster.Node, b cluster.VolumeBackend) {
	ctx, cancel := context.WithTimeout(ctx, usableWithin)
	defer cancel()
	for {
		view, changed := ps.cfg.Cluster.Latest()
		pending := slices.ContainsFunc(nodes, func(n *cluster.Node) bool {
			now, member := view.Node(n.ID)
			status, reported := view.PoolStatus(b, n.ID)
			return member && (!reported || status.Problem != "" || !now.ReachesBackend(b))
		})
		if !pending || !backoff.SleepOrWake(ctx, usableWithin, changed) {
			return
		}
	}
}
