package placement

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// hostHardware is a node's dedicated hardware, and who has claimed it.
type hostHardware struct {
	node      *cluster.Node
	committed []*cluster.HardwareClaim
	decided   []*cluster.HardwareClaim // and not yet released; Apply will make its own

	free   *cluster.FreeHardware // nil until it is needed
	labels []string
}

// update follows a change of the node or of the claims.
func (h *hostHardware) update(n *cluster.Node) {
	h.node, h.free, h.labels = n, nil, nil
	dedicates := func(c cluster.HostCell) bool { return len(c.Cores)+len(c.Pages) > 0 }
	if len(n.Offers) > 0 || slices.ContainsFunc(n.Host.Inventory.Cells, dedicates) {
		h.free = cluster.NewFreeHardware(n, h.claims(), "")
		h.labels = h.free.Labels()
	}
}

// claims returns the committed claims, and the decided ones that Apply has not replaced yet.
func (h *hostHardware) claims() []*cluster.HardwareClaim {
	all := slices.Clip(h.committed)
	for _, c := range h.decided {
		if !h.isCommitted(c.Instance) {
			all = append(all, c)
		}
	}
	return all
}

func (h *hostHardware) isCommitted(id cluster.InstanceID) bool {
	return slices.ContainsFunc(h.committed, func(c *cluster.HardwareClaim) bool { return c.Instance == id })
}

// freeFor returns what a request can have.
func (h *hostHardware) freeFor(r *Request) *cluster.FreeHardware {
	switch {
	case r.ifEmpty:
		return cluster.NewFreeHardware(h.node, nil, "")
	case h.isCommitted(r.Instance):
		return cluster.NewFreeHardware(h.node, h.claims(), r.Instance)
	case h.free == nil:
		h.free = cluster.NewFreeHardware(h.node, h.claims(), "")
	}
	return h.free
}

// SetClaims replaces the committed hardware claims of a node. An unknown node is left alone.
func (x *Index) SetClaims(id cluster.NodeID, claims []*cluster.HardwareClaim) {
	if slot, ok := x.ids[id]; ok && !slices.Equal(x.hosts[slot].hardware.committed, claims) {
		x.hosts[slot].hardware.committed = claims
		x.hardwareChanged(slot)
	}
}

// hardwareChanged moves a node to another class if it has run out of a kind of hardware, or has it again.
func (x *Index) hardwareChanged(slot int32) {
	h := &x.hosts[slot]
	if h.hardware.update(h.node); !slices.Equal(h.hardware.labels, h.facts.free) {
		x.take(slot)
		x.setFacts(slot, h.node)
		x.settle(slot)
	}
}

func (x *Index) claimHardware(slot int32, r *Request) {
	if r.hardware == nil || r.ifEmpty {
		return
	}
	h := &x.hosts[slot].hardware
	if c := h.freeFor(r).Fit(r.hardware); c != nil {
		c.Instance, h.decided = r.Instance, append(h.decided, c)
		x.hardwareChanged(slot)
	}
}

func (x *Index) releaseHardware(id cluster.NodeID, r *Request) {
	slot, ok := x.ids[id]
	if !ok || r.hardware == nil || r.ifEmpty {
		return
	}
	h := &x.hosts[slot].hardware
	if i := slices.IndexFunc(h.decided, func(c *cluster.HardwareClaim) bool { return c.Instance == r.Instance }); i >= 0 {
		h.decided = slices.Delete(h.decided, i, i+1)
		x.hardwareChanged(slot)
	}
}

// Reclaim takes again what ReleaseRequest gave back.
func (x *Index) Reclaim(id cluster.NodeID, r *Request) {
	if slot, ok := x.ids[id]; ok {
		x.claimFor(slot, r)
	}
}

// NeedsHardware reports whether the request asks for NUMA cells, dedicated CPUs, huge pages or devices.
func (r *Request) NeedsHardware() bool { return r.hardware != nil }

// needHardware sets the hardware of a request. With mayStay, its own node is among the candidates,
// which may have nothing free but what the instance has.
func (r *Request) needHardware(needs *cluster.HardwareNeeds, mayStay bool) {
	if r.hardware == nil && needs == nil {
		return
	}
	if r.hardware, r.needs.free = needs, nil; needs != nil && !mayStay {
		r.needs.free = needs.Labels()
	}
	r.key = r.needs.encode()
}

func whyHardware(r *Request, s subject) string {
	if r.hardware == nil {
		return ""
	}
	return s.hardware.freeFor(r).Shortage(r.hardware)
}

func whyNoneFree(r *Request, s subject) string {
	for _, label := range r.needs.free {
		if !has(s.facts.free, label) {
			return "has no free " + label
		}
	}
	return ""
}
