package network

import "github.com/kilonova/kilonova/cluster"

// handover says that a guest already runs at the destination of its live migration. The two ends
// know this before the state does.
type handover struct {
	operation cluster.OperationID
	to        cluster.NodeID
}

// GuestAt tells the planner where a guest runs during its live migration. It holds until that
// migration ends in the state.
func (p *planner) GuestAt(view *cluster.View, id cluster.InstanceID, node cluster.NodeID) {
	in, ok := view.Instance(id)
	if !ok {
		return
	}
	delete(p.handovers, id)
	if node != "" && node == in.LiveDestination() {
		p.handovers[id] = handover{in.Op.ID, node}
	}
	for _, port := range view.PortsWithSubports(in) {
		p.touched[port.Network] = true
	}
}

// forgetHandovers drops those whose migration has ended.
func (p *planner) forgetHandovers(view *cluster.View) {
	for id, h := range p.handovers {
		if in, ok := view.Instance(id); !ok || in.LiveDestination() != h.to || in.Op.ID != h.operation {
			delete(p.handovers, id)
		}
	}
}
