package placement

import "github.com/kilonova/kilonova/cluster"

// PreferringReplica returns a request that tries the node of the instance's replica before r. The
// space that the replica takes there counts as free. A node that r names, and a server group with a
// soft policy, come first.
func (r Request) PreferringReplica(v *cluster.View, in *cluster.Instance) Request {
	n, ok := v.Node(in.Replica.Node)
	if !ok || r.Host != "" && r.Host != n.Name {
		return r
	}
	if w := r.wishes; r.Host == "" && w != nil && w.group != nil && w.group.of.Policy != cluster.Affinity && w.group.of.Policy != cluster.AntiAffinity {
		return r
	}
	first := r
	first.Host, first.Otherwise = n.Name, &r
	first.setSpace(r.space().Beyond(in.Replica.Space()))
	return first
}
