package placement

import "github.com/kilonova/kilonova/cluster"

// traitVolumesElsewhere is a trait that no node has. It stands for volumes that no node can bring together, or not where the
// request has to go.
const traitVolumesElsewhere = "CUSTOM_KILONOVA_LOCAL_VOLUMES_OF_SEVERAL_NODES"

// withVolumes returns the request with what the instance's volumes ask: the node that has the local ones, the directory of the shared ones, and
// room for those whose file is not made yet. Bringing files to another node costs much, so that is only Otherwise.
func (r Request) withVolumes(v *cluster.View, n cluster.VolumeNeeds) Request {
	if n == (cluster.VolumeNeeds{}) {
		return r
	}
	r.addSpace(cluster.Space{DiskGiB: n.DiskGiB, Pools: n.NewInPools})
	r.requireBackends(n)
	if !n.Split && n.Node == "" {
		return r
	}
	node, ok := v.Node(n.Node)
	there := ok && !n.Split && (r.Host == "" || r.Host == node.Name)
	if !n.Bound {
		elsewhere := r
		elsewhere.addSpace(cluster.Space{DiskGiB: n.ComeGiB, Pools: n.ComeToPools})
		if !there {
			return elsewhere
		}
		r.Otherwise = &elsewhere
	}
	if there {
		r.Host = node.Name
	} else {
		r.require(traitVolumesElsewhere)
	}
	return r
}

// requireBackends asks for a node that reaches the backends of an instance's volumes.
func (r *Request) requireBackends(n cluster.VolumeNeeds) {
	for _, b := range n.Backends() {
		r.require(b.Trait())
	}
}

// require asks for one more trait.
func (r *Request) require(trait string) {
	r.needs.traits = append(r.needs.traits[:len(r.needs.traits):len(r.needs.traits)], trait)
	r.needs.sort()
	r.key = r.needs.encode()
}

// ForVolume makes the request of a volume's file that shall leave its node, or be copied: room in its pool, in the zone that the volume was made for. A node that has a copy
// will not do as long as that is of use.
func ForVolume(vol *cluster.Volume) Request {
	spec := cluster.Spec{Scheduling: cluster.Scheduling{Zone: vol.Traits.Zone}}
	r := newRequest(&spec, nil, nil).demanding(nil, func(n *needs) { n.arch = "" })
	r.setSpace(cluster.SpaceIn(vol.Backend(), vol.SizeGiB))
	r.copies = true
	r.Avoid = []cluster.NodeID{vol.File.Node, vol.File.Next.Node, vol.File.Copy.Next.Node}
	if vol.File.Copy.Serves() {
		r.Avoid = append(r.Avoid, vol.File.Copy.Node)
	}
	if vol.File.Copy.By != "" { // it could not make one
		r.Avoid = append(r.Avoid, vol.File.Copy.By)
	}
	return r
}
