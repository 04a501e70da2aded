package usage

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/peer"
)

const (
	// peerTimeout is how long another node may take to send or accept histories.
	peerTimeout = 5 * time.Second

	// A survey asks all nodes for their latest samples, some at a time.
	surveyTimeout = 2 * time.Second
	surveyCalls   = 32
	surveyLife    = 2 * time.Second
)

// A Reader reads the usage of any node. It implements clusterapi.UsageReader.
type Reader struct {
	local   *Recorder
	members clusterapi.Members

	mu       sync.Mutex // held during a survey, so that concurrent clients share one
	survey   []clusterapi.NodeUsage
	surveyed time.Time
	silent   map[cluster.NodeID]time.Time // since when each node has missed all surveys
}

// NewReader returns a Reader that uses the dependencies of this node's Recorder.
func NewReader(local *Recorder, members clusterapi.Members) *Reader {
	return &Reader{local: local, members: members}
}

// History implements clusterapi.UsageReader. Its errors do not name the node, which members of a
// project may not know.
func (r *Reader) History(ctx context.Context, node cluster.NodeID, id cluster.InstanceID, span string) (clusterapi.Usage, error) {
	if node == r.local.cfg.Node {
		h, err := r.local.History(id, span)
		return clusterapi.Usage(h), err
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	h, err := r.local.cfg.Peers.UsageHistory(ctx, node, id, span)
	host := "The node"
	if id != "" {
		host = "The host of instance " + string(id)
	}
	var coded *cluster.Error
	if err != nil && !errors.As(err, &coded) {
		err = cluster.Errorf(cluster.Unavailable, "%s is not responding, so its usage is not available.", host)
	}
	return clusterapi.Usage(h), err
}

// Details implements clusterapi.UsageReader.
func (r *Reader) Details(ctx context.Context, in *cluster.Instance, span string, from, to time.Time) (clusterapi.UsageDetails, error) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	var d peer.UsageDetails
	var err error
	if in.Node == r.local.cfg.Node {
		d, err = r.local.Details(in.ID, span, from.Unix(), to.Unix())
	} else {
		d, err = r.local.cfg.Peers.UsageDetails(ctx, in.Node, in.ID, span, from.Unix(), to.Unix())
	}
	out := clusterapi.UsageDetails{MountPoint: d.MountPoint, Neighbors: map[cluster.InstanceID]clusterapi.Load{}}
	for id, load := range d.Neighbors {
		out.Neighbors[id] = clusterapi.Load(load)
	}
	return out, err
}

// Latest implements clusterapi.UsageReader. It does not ask nodes that gossip reports as down.
func (r *Reader) Latest(ctx context.Context) []clusterapi.NodeUsage {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refresh(ctx)
	return r.survey
}

// Silent implements clusterapi.Prober. It finds nothing in a cluster that is too large to ask all
// nodes at once, because there a node can miss a survey by waiting for its turn.
func (r *Reader) Silent(ctx context.Context) map[cluster.NodeID]time.Time {
	if r.local.cfg.Cluster.Local().CountNodes() > surveyCalls {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refresh(ctx)
	return r.silent
}

// refresh makes a survey unless there is a recent one. The caller holds r.mu.
func (r *Reader) refresh(ctx context.Context) {
	began := time.Now()
	if began.Sub(r.surveyed) < surveyLife {
		return
	}
	if began.Sub(r.surveyed) > maxAge { // a node may have come back and failed again since
		r.silent = nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), surveyTimeout) // other clients use the result
	defer cancel()
	var (
		mu     sync.Mutex
		survey []clusterapi.NodeUsage
		silent = map[cluster.NodeID]time.Time{}
	)
	askAll(r.local.cfg.Cluster.Local(), r.members, func(n *cluster.Node) {
		u, err := r.ask(ctx, n)
		mu.Lock()
		defer mu.Unlock()
		var refusal *cluster.Error
		switch {
		case err == nil:
			survey = append(survey, clusterapi.NodeUsage{
				ID: n.ID, Name: n.Name, CPU: u.CPU, Memory: u.Memory, MemoryTotal: u.MemoryTotal, DiskUsed: u.DiskUsed, DiskTotal: u.DiskTotal,
			})
		case !errors.As(err, &refusal):
			silent[n.ID] = cmp.Or(r.silent[n.ID], began)
		}
	})
	r.survey, r.silent, r.surveyed = survey, silent, time.Now()
}

func (r *Reader) ask(ctx context.Context, n *cluster.Node) (peer.HostUsage, error) {
	if n.ID == r.local.cfg.Node {
		return r.local.Latest()
	}
	return r.local.cfg.Peers.LatestUsage(ctx, n.ID)
}

// askAll calls ask for each node that gossip reports as up, some at a time, and waits for the calls.
func askAll(view *cluster.View, members clusterapi.Members, ask func(*cluster.Node)) {
	var calls errgroup.Group
	calls.SetLimit(surveyCalls)
	known := members.Members()
	for n := range view.Nodes() {
		if known[n.ID].Up {
			calls.Go(func() error { ask(n); return nil })
		}
	}
	_ = calls.Wait() // no call returns an error
}
