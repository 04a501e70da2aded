package lead

import (
	"maps"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// Slots do not count named pools, because a disk in one fails over to a replica, which already has its
// space. So the reserve checks that a new HA instance can get a replica, and that the pools stay usable.

// withinPoolReserve takes back the decisions for new HA instances whose pools no second node offers.
func (c *Chooser) withinPoolReserve(view *cluster.View, requests []placement.Request, decisions []placement.Decision) {
	for i := range decisions {
		d, r := &decisions[i], &requests[i]
		if d.Node == "" || !r.NeedsPools() {
			continue
		}
		if in, ok := view.Instance(r.Instance); ok && in.Node != "" {
			continue
		}
		defer c.reserve.touch(d.Node)
		second := []placement.Request{r.PoolsElsewhere(d.Node)}
		found := c.index.ChooseMany(second)[0]
		if found.Node != "" {
			defer c.reserve.touch(found.Node)
			defer c.index.ReleaseRequest(found.Node, &second[0])
			continue
		}
		c.index.ReleaseRequest(d.Node, r)
		e, reasons := c.reserve.refusal(d.Explanation), found.Explanation.Reasons
		e.Reasons = append(e.Reasons, reasons[:min(len(reasons), 5)]...)
		*d = placement.Decision{Explanation: e}
	}
}

// poolLosses has the requests of the HA instances with disks in named pools.
func (c *Chooser) poolLosses(view *cluster.View) losses {
	all := losses{}
	if len(slices.Collect(view.StoragePools())) == 0 {
		return all
	}
	for _, id := range slices.Sorted(maps.Keys(c.reserve.held)) {
		if in, ok := view.Instance(id); ok && view.VolumeNeeds(id).Storage != "" {
			all[in.Node] = append(all[in.Node], placement.ForLoss(view, in))
		}
	}
	return all
}
