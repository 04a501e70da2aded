package placement

import (
	"cmp"

	"github.com/kilonova/kilonova/cluster"
)

// hostPools is the space in a node's named pools. It is not in the cell set, so a request for such
// space asks each candidate, and other requests pay nothing for it.
type hostPools struct {
	committed cluster.NodePools
	claimed   cluster.PoolSpace // decided and not yet committed

	claimedDefaultGiB int64 // the part of claimed that is on the file system of the default pool
}

func (p *hostPools) setClaimed(space cluster.PoolSpace) {
	p.claimed, p.claimedDefaultGiB = space, p.committed.DefaultGiB(space)
}

func (p *hostPools) claim(space cluster.PoolSpace) {
	if p != nil && space != "" {
		p.setClaimed(p.claimed.Add(space))
	}
}

func (x *Index) releasePools(id cluster.NodeID, space cluster.PoolSpace) {
	if space == "" {
		return
	}
	if slot, ok := x.ids[id]; ok && x.hosts[slot].pools != nil {
		p := x.hosts[slot].pools
		p.setClaimed(p.claimed.Beyond(space))
	}
}

// SetPools replaces what is known of a node's named pools. An unknown node is left alone.
func (x *Index) SetPools(id cluster.NodeID, pools cluster.NodePools) {
	slot, ok := x.ids[id]
	if !ok || pools.Empty() && x.hosts[slot].pools == nil {
		return
	}
	if delete(x.drained, id); pools.DefaultDrained(1) != "" {
		if x.drained == nil {
			x.drained = map[cluster.NodeID]bool{}
		}
		x.drained[id] = true
	}
	h := &x.hosts[slot]
	if h.pools == nil {
		h.pools = &hostPools{}
	}
	before := h.free()
	h.pools.committed = pools
	if h.pools.setClaimed(h.pools.claimed); h.free() != before {
		x.settle(slot)
	}
}

// asksPools reports whether the pools of each candidate have to be asked for a request.
func (x *Index) asksPools(r *Request) bool {
	return r.pools != "" || len(x.drained) > 0 && r.Resources.DiskGiB > 0
}

func whyPools(r *Request, s subject) string {
	if r.pools == "" && s.pools == nil {
		return ""
	}
	var p hostPools
	if s.pools != nil {
		p = *s.pools
	}
	if r.copies {
		p.committed = p.committed.ForCopies()
	}
	return cmp.Or(p.committed.DefaultDrained(r.Resources.DiskGiB), p.committed.Shortage(r.space(), p.claimed, s.free.DiskGiB))
}

func (r *Request) space() cluster.Space {
	return cluster.Space{DiskGiB: r.Resources.DiskGiB, Pools: r.pools}
}

func (r *Request) setSpace(s cluster.Space) { r.Resources.DiskGiB, r.pools = s.DiskGiB, s.Pools }

func (r *Request) addSpace(s cluster.Space) { r.setSpace(r.space().Add(s)) }

// NeedsPools reports whether the request has disks in a cluster.StoragePool.
func (r *Request) NeedsPools() bool {
	for _, trait := range r.needs.traits {
		if _, ok := cluster.PoolWithTrait(trait); ok {
			return true
		}
	}
	return r.pools != ""
}

// PoolsElsewhere returns a request for only the pools of r, on a suitable node other than the given one.
func (r *Request) PoolsElsewhere(node cluster.NodeID) Request {
	for r.Otherwise != nil { // The last one counts the volumes that would have to be copied.
		r = r.Otherwise
	}
	return Request{Avoid: []cluster.NodeID{node}, needs: r.needs, key: r.key, pools: r.pools}
}
