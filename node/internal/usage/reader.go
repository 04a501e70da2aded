package usage

import (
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
	switch {
	case errors.Is(err, peer.ErrNoUsage):
		err = cluster.Errorf(cluster.Conflict, "%s runs an older version that does not record usage.", host)
	case err != nil && !errors.As(err, &coded):
		err = cluster.Errorf(cluster.Unavailable, "%s is not responding, so its usage is not available.", host)
	}
	return clusterapi.Usage(h), err
}

// Latest implements clusterapi.UsageReader. It does not ask nodes that gossip reports as down.
func (r *Reader) Latest(ctx context.Context) []clusterapi.NodeUsage {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.surveyed) < surveyLife {
		return r.survey
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), surveyTimeout) // other clients use the result
	defer cancel()
	members := r.members.Members()
	answers := make(chan clusterapi.NodeUsage)
	go func() {
		defer close(answers)
		var calls errgroup.Group
		calls.SetLimit(surveyCalls)
		for n := range r.local.cfg.Cluster.Local().Nodes() {
			if members[n.ID].Up {
				calls.Go(func() error { return r.ask(ctx, n, answers) })
			}
		}
		_ = calls.Wait() // a node that fails is left out
	}()
	r.survey = nil
	for a := range answers {
		r.survey = append(r.survey, a)
	}
	r.surveyed = time.Now()
	return r.survey
}

func (r *Reader) ask(ctx context.Context, n *cluster.Node, answers chan<- clusterapi.NodeUsage) (err error) {
	var u peer.HostUsage
	if n.ID == r.local.cfg.Node {
		u, err = r.local.Latest()
	} else {
		u, err = r.local.cfg.Peers.LatestUsage(ctx, n.ID)
	}
	if err == nil {
		answers <- clusterapi.NodeUsage{
			ID: n.ID, Name: n.Name, CPU: u.CPU, Memory: u.Memory, MemoryTotal: u.MemoryTotal, DiskUsed: u.DiskUsed, DiskTotal: u.DiskTotal,
		}
	}
	return err
}
