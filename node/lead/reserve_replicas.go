package lead

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// bind has the node of a replica keep room for its instance, or, with -1, not any more.
func (r *reserve) bind(g haInstance, n int64) {
	r.add(g.copy, 0)
	o := r.at[g.copy]
	r.change(o, func() {
		now := o.bound[g.node].Add(cluster.Resources{VCPUs: n * g.size.VCPUs, MemoryMiB: n * g.size.MemoryMiB, DiskGiB: n * g.size.DiskGiB})
		if o.bound == nil {
			o.bound = map[cluster.NodeID]cluster.Resources{}
		}
		if o.bound[g.node] = now; now == (cluster.Resources{}) {
			delete(o.bound, g.node)
		}
		r.appraise(g.copy, o)
	})
}

// promised is the most that instances take which go on from their replicas on a node, when any so many others or a zone are lost, and those that are lost already.
func (r *reserve) promised(o *offer) (sum cluster.Resources) {
	var left []cluster.Resources
	for node, size := range o.bound {
		if at := r.at[node]; at != nil && at.lost {
			sum = sum.Add(size)
		} else {
			left = append(left, size)
		}
	}
	for _, of := range []func(*cluster.Resources) *int64{
		func(a *cluster.Resources) *int64 { return &a.VCPUs },
		func(a *cluster.Resources) *int64 { return &a.MemoryMiB },
		func(a *cluster.Resources) *int64 { return &a.DiskGiB },
	} {
		slices.SortFunc(left, func(a, b cluster.Resources) int { return cmp.Compare(*of(&b), *of(&a)) })
		for i := range min(r.nodes, len(left)) {
			*of(&sum) += *of(&left[i])
		}
	}
	return r.atLeastAZone(o, sum)
}

// crowded tells whether a node lacks the room for what would go on from a replica there.
func (r *reserve) crowded(id cluster.NodeID) bool {
	o := r.at[id]
	return o != nil && o.short
}

// crowdedBy lists the nodes that would lack that room if they took so much.
func (r *reserve) crowdedBy(size cluster.Resources) (all []cluster.NodeID) {
	for id, o := range r.at {
		if free, open := r.index.Room(id); open && len(o.bound) > 0 {
			free = free.Sub(size).Sub(r.promised(o))
			if min(free.VCPUs, free.MemoryMiB, free.DiskGiB) < 0 {
				all = append(all, id)
			}
		}
	}
	return all
}

// besideReplicas chooses again when a choice uses the room that its node keeps for what would go on from a replica there: another node may have more.
func (c *Chooser) besideReplicas(request placement.Request, d *placement.Decision) {
	r, at := c.reserve, d.Explanation.At
	if d.Node == "" || !r.crowded(d.Node) {
		return
	}
	c.index.ReleaseRequest(d.Node, &request)
	r.touch(d.Node)
	request.Avoid = append(slices.Clone(request.Avoid), r.crowdedBy(request.Resources)...)
	if *d = c.index.ChooseMany([]placement.Request{request})[0]; d.Node == "" {
		d.Explanation = r.refusal(d.Explanation)
	}
	d.Explanation.At = at
	r.touch(d.Node)
}
