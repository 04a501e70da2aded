package network

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	// healthEvery is how often changes of health are committed. It limits what members that keep
	// failing and recovering cost the cluster. Forwarding does not wait for the commit.
	healthEvery = time.Second

	healthTimeout = 10 * time.Second // of one commit
)

// memberHealth commits what the health checks of this node's load balancers find, and their faults.
type memberHealth struct {
	node    cluster.NodeID
	cluster loop.Cluster
	log     *slog.Logger

	mu      sync.Mutex
	pending map[string][]string // the failed members, by load balancer
	faults  map[string]cluster.ReportBalancerFault
}

func newMemberHealth(c Config) *memberHealth {
	return &memberHealth{
		node: c.Node, cluster: c.Cluster, log: c.Log, pending: map[string][]string{}, faults: map[string]cluster.ReportBalancerFault{},
	}
}

// report records the failed members of a load balancer. It does not block.
func (h *memberHealth) report(balancer string, down []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pending[balancer] = down
}

// run commits the reports until ctx ends.
func (h *memberHealth) run(ctx context.Context) {
	ticker := time.NewTicker(healthEvery)
	defer ticker.Stop()
	for warned := false; ; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		err := cmp.Or(h.commit(ctx), h.commitFaults(ctx))
		if err != nil && !warned && ctx.Err() == nil {
			h.log.Warn("failed to record the health of load balancers, will retry", "err", err)
		}
		warned = err != nil
	}
}

// commit proposes the pending reports that differ from the state. After an error, those that it
// did not finish stay pending.
func (h *memberHealth) commit(ctx context.Context) error {
	h.mu.Lock()
	reports := maps.Clone(h.pending)
	h.mu.Unlock()
	for id, down := range reports {
		view, _ := h.cluster.Latest()
		b, ok := view.LoadBalancer(cluster.LoadBalancerID(id))
		if ok && b.Node == h.node && !slices.Equal(b.Failed, b.Monitored(down)) {
			limited, cancel := context.WithTimeout(ctx, healthTimeout)
			err := loop.Propose(limited, h.cluster, &cluster.ReportMemberHealth{ID: b.ID, Node: h.node, Failed: down})
			cancel()
			if err != nil {
				return err
			}
		}
		h.mu.Lock()
		if slices.Equal(h.pending[id], down) {
			delete(h.pending, id)
		}
		h.mu.Unlock()
	}
	return nil
}

// reportFault records why a revision of a load balancer could not be applied, or that it was.
func (h *memberHealth) reportFault(balancer string, revision uint64, err error) {
	report := cluster.ReportBalancerFault{ID: cluster.LoadBalancerID(balancer), Node: h.node, Revision: revision}
	if err != nil {
		report.Fault = cluster.OneLine(err.Error())
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.faults[balancer] = report
}

// commitFaults is like commit, for faults.
func (h *memberHealth) commitFaults(ctx context.Context) error {
	h.mu.Lock()
	reports := maps.Clone(h.faults)
	h.mu.Unlock()
	for id, report := range reports {
		view, _ := h.cluster.Latest()
		b, ok := view.LoadBalancer(report.ID)
		if ok && b.Node == h.node && b.Revision == report.Revision && b.Fault != report.Fault {
			limited, cancel := context.WithTimeout(ctx, healthTimeout)
			err := loop.Propose(limited, h.cluster, &report)
			cancel()
			if err != nil {
				return err
			}
		}
		h.mu.Lock()
		if h.faults[id] == report {
			delete(h.faults, id)
		}
		h.mu.Unlock()
	}
	return nil
}
