package lead

import (
	"maps"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// Slots cannot count devices and cells, so the reserve tries the loss of each node that has HA
// instances with dedicated hardware. That covers the loss of one node at a time.

// losses has the requests of each node's instances after that node's loss.
type losses map[cluster.NodeID][]placement.Request

func (c *Chooser) hardwareLosses(view *cluster.View) losses {
	all := losses{}
	for claim := range view.HardwareClaims() {
		if c.reserve.held[claim.Instance].node != claim.Node {
			continue
		}
		if in, ok := view.Instance(claim.Instance); ok && in.Node == claim.Node && in.Held.Epoch == claim.Epoch {
			all[in.Node] = append(all[in.Node], placement.ForLoss(view, in))
		}
	}
	return all
}

// unplaced counts the instances that would find no node.
func (c *Chooser) unplaced(all losses) (count int) {
	for _, node := range slices.Sorted(maps.Keys(all)) {
		requests := all[node]
		for i, d := range c.index.ChooseMany(requests) {
			if d.Node == "" {
				count++
			} else {
				c.index.ReleaseRequest(d.Node, &requests[i])
			}
		}
	}
	return count
}

// sparesHardware reports whether the last of the decisions leaves no further HA instance without the
// hardware for a failover. With asks, the decided instances are among those.
func (c *Chooser) sparesHardware(view *cluster.View, requests []placement.Request, decisions []placement.Decision, asks bool) bool {
	last := len(requests) - 1
	if !requests[last].NeedsHardware() {
		return true
	}
	missing := func(decided int) int {
		all := c.hardwareLosses(view)
		for i, d := range decisions[:decided] {
			if r := requests[i]; asks && d.Node != "" {
				r.Host, r.Forced, r.Avoid = "", false, []cluster.NodeID{d.Node}
				all[d.Node] = append(all[d.Node], r)
			}
		}
		return c.unplaced(all)
	}
	with := missing(last + 1)
	if with == 0 {
		return true
	}
	c.index.ReleaseRequest(decisions[last].Node, &requests[last])
	defer c.index.Reclaim(decisions[last].Node, &requests[last])
	return with <= missing(last)
}
