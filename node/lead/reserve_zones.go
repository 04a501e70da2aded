package lead

import "github.com/kilonova/kilonova/cluster"

// With Settings.SurviveZone, the reserve also sums its offers by zone. It then follows the state even if it keeps no
// capacity free, because replicas are placed by what each node has promised.

// zoneOffer adds up the offers of a zone.
type zoneOffer struct {
	sum  int // see offer.sum
	open int // nodes
}

// followZones begins anew if zones start or cease to count, or if an aggregate may have changed one.
func (r *reserve) followZones(view *cluster.View) {
	switch on := view.Settings().SurviveZone; {
	case on && r.zones == nil:
		r.zones = map[string]zoneOffer{}
	case !on && r.zones != nil:
		r.zones = nil
	case !on || r.seen == nil || r.seen.AggregatesChanged() == view.AggregatesChanged():
		return
	}
	r.forget()
}

// addToZone adds an offer to its zone, or with -1 takes it out.
func (r *reserve) addToZone(o *offer, n int) {
	if o.zone == "" {
		return
	}
	z := r.zones[o.zone]
	if z.sum += n * o.sum(); o.open {
		z.open += n
	}
	r.zones[o.zone] = z
}

// largestZone returns the most slots that the loss of a zone costs. While only one zone takes instances, no free
// capacity would help, so none is kept.
func (r *reserve) largestZone() (most int) {
	open := 0
	for _, z := range r.zones {
		most, open = max(most, z.sum), open+min(1, z.open)
	}
	if open < 2 {
		return 0
	}
	return most
}

// atLeastAZone raises a sum to what fails over to a node if the worst other zone is lost.
func (r *reserve) atLeastAZone(o *offer, sum cluster.Resources) cluster.Resources {
	for zone := range r.zones {
		if zone != o.zone {
			more := r.boundFrom(o, "", zone)
			sum.VCPUs, sum.MemoryMiB = max(sum.VCPUs, more.VCPUs), max(sum.MemoryMiB, more.MemoryMiB)
		}
	}
	return sum
}

// boundFrom returns what fails over to a node from another node, from a zone, and from the nodes that are lost
// already. The other node or the zone may be "".
func (r *reserve) boundFrom(o *offer, from cluster.NodeID, zone string) (sum cluster.Resources) {
	for node, size := range o.bound {
		if at := r.at[node]; node == from || at != nil && (at.lost || zone != "" && at.zone == zone) {
			sum = sum.Add(size)
		}
	}
	return sum
}

// onceReplicated says how an HA instance counts when the replica that it has or awaits is current. Its capacity
// is thus reserved while the replica is being built, and replicas that are built at once find each other's promises.
func onceReplicated(in *cluster.Instance) haInstance {
	next := in.Replica
	if c := in.UsableThird(); c != nil && c.Third.Replaces {
		next = c
	}
	size := in.Spec.Resources()
	if next == nil || next.State == cluster.ReplicaStale || next.Of != in.Epoch {
		return haInstance{node: in.Node, size: size}
	}
	size.DiskGiB = 0
	return haInstance{node: in.Node, size: size, copy: next.Node}
}
