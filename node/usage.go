package node

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/lead"
	"github.com/kilonova/kilonova/node/usage"
	"github.com/kilonova/kilonova/virt"
)

// usageFile holds the usage history, in the data directory.
const usageFile = "usage.bin"

// capacityFile holds the history of the cluster, its nodes, its projects and its pools, on a voter.
const capacityFile = "capacity.bin"

// simUsageInterval is the time between samples of simulated guests, which cost almost nothing.
const simUsageInterval = 5 * time.Second

// newUsageRecorder returns the sampler of this node's host and guests.
func (n *node) newUsageRecorder() *usage.Recorder {
	cfg := usage.Config{
		Node: n.id.Node, Cluster: n.state, Peers: n.transport.client, Log: n.cfg.Log,
		Guests: noGuests{}, Host: usage.Machine{Proc: procDir, Sys: "/sys", DataDir: n.dir.path, Address: n.cfg.Bind},
		File: n.dir.file(usageFile), Interval: usage.Interval,
	}
	if n.cfg.Witness { // its driver is a placeholder, and its host is real
		return usage.NewRecorder(cfg)
	}
	if guests, ok := n.host.driver.(virt.UsageReporter); ok {
		cfg.Guests = guests
	}
	cfg.Agents, _ = n.host.driver.(virt.FileSystemReporter)
	if sender := n.host.replicas.sender; sender != nil {
		cfg.Replicas = sender
	}
	if host, ok := n.host.driver.(virt.HostUsageReporter); ok {
		cfg.Host, cfg.Interval = host, simUsageInterval
	}
	return usage.NewRecorder(cfg)
}

// measure returns the latest usage of all hosts and guests.
func (n *node) measure(ctx context.Context) lead.Sample {
	if reader := n.usage.Load(); reader != nil {
		return reader.Sample(ctx)
	}
	return nil
}

// movePlanner implements clusterapi.MovePlanner.
type movePlanner struct{ *node }

func (p movePlanner) SuggestMoves(ctx context.Context) []cluster.RebalanceMove {
	return p.state.chooser.SuggestMoves(p.measure(ctx))
}

// noGuests is the virt.UsageReporter of a node without a hypervisor.
type noGuests struct{}

func (noGuests) GuestUsage(context.Context) (map[cluster.InstanceID]virt.Usage, error) {
	return nil, nil
}
