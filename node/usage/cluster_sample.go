package usage

import (
	"context"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/lead"
)

// Sample asks all nodes for the latest samples of their hosts and guests, for rebalancing. It leaves
// out a node that does not give both.
func (r *Reader) Sample(ctx context.Context) lead.Sample {
	var mu sync.Mutex
	sample := lead.Sample{}
	askAll(r.local.cfg.Cluster.Local(), r.members, func(n *cluster.Node) {
		ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
		defer cancel()
		host, err := r.ask(ctx, n)
		var guests map[cluster.InstanceID]peer.GuestLoad
		if n.ID == r.local.cfg.Node {
			guests = r.local.GuestLoads()
		} else if err == nil {
			guests, err = r.local.cfg.Peers.GuestLoads(ctx, n.ID)
		}
		if err != nil {
			return
		}
		s := lead.HostSample{CPU: host.CPU, MemoryBytes: host.Memory, Guests: make(map[cluster.InstanceID]lead.GuestSample, len(guests))}
		for id, g := range guests {
			if g.CPU != nil {
				s.Guests[id] = lead.GuestSample{CPU: *g.CPU, MemoryBytes: g.Memory}
			}
		}
		mu.Lock()
		defer mu.Unlock()
		sample[n.ID] = s
	})
	return sample
}
