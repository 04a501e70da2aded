package placement

import "github.com/kilonova/kilonova/cluster"

// PreferringOutside returns a request that tries each of its choices outside a zone first. So a node there wins over an
// equally suitable one, but not over one that suits better, or that the request names. The zone "" changes nothing.
func (r Request) PreferringOutside(zone string) Request {
	if zone == "" || r.needs.zone != "" {
		return r
	}
	if r.Otherwise != nil {
		r.Otherwise = new(r.Otherwise.PreferringOutside(zone))
	}
	if r.Host != "" {
		return r
	}
	first := r.OnlyOutside(zone)
	first.Otherwise = &r
	return first
}

// OnlyOutside returns the request's first choice that names no node, for the nodes outside a zone and with no
// other choice.
func (r Request) OnlyOutside(zone string) Request {
	for r.Host != "" && r.Otherwise != nil {
		r = *r.Otherwise
	}
	r.Otherwise = nil
	return r.demanding(nil, func(n *needs) { n.notZone = zone })
}

// ForCopyInOtherZone makes the request of a node outside an instance's zone that could take its replica and run it.
// The members of an affinity group can fail over only together, so that node must have space for all that follow.
func ForCopyInOtherZone(v *cluster.View, in *cluster.Instance) Request {
	r := ForReplica(v, in).OnlyOutside(v.ZoneToAvoid(in.Node))
	if g, ok := v.GroupOf(in); ok && g.Policy == cluster.Affinity {
		for other := range v.GroupMembers(g.ID) {
			if other.ID != in.ID && other.Node == in.Node && other.Replica != nil && v.SharesZone(other, other.Replica.Node) {
				size := other.Spec.Resources()
				r.Resources.VCPUs, r.Resources.MemoryMiB = r.Resources.VCPUs+size.VCPUs, r.Resources.MemoryMiB+size.MemoryMiB
				r.addSpace(v.ReplicaSpace(other))
			}
		}
	}
	return r
}
