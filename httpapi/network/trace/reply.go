package trace

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// clientPort stands for the port that a connection comes from. Linux and Windows both use it.
const clientPort = 50000

// translation is a change of a packet's addresses that a router or a load balancer remembers.
type translation struct {
	device           string
	source, to       netip.Addr
	newSource, newTo netip.Addr
}

// translate has a device change the packet's addresses.
func (t *tracer) translate(device string, source, to netip.Addr) {
	t.translations = append(slices.Clip(t.translations), translation{device, t.source, t.To, source, to})
	t.source, t.To = source, to
}

// untranslate restores the addresses of a reply, if it is the device's turn to do that.
func (t *tracer) untranslate(device string) bool {
	if !t.isReply || len(t.translations) == 0 {
		return false
	}
	last := t.translations[len(t.translations)-1]
	if last.device != device || last.newTo != t.source || last.newSource != t.To {
		return false
	}
	t.source, t.To, t.translations = last.to, last.source, t.translations[:len(t.translations)-1]
	return true
}

// reply returns the reply to the packet. Its steps are not shown.
func (t *tracer) reply() *tracer {
	back := *t
	back.isReply, back.source, back.To, back.Port = true, t.To, t.source, clientPort
	back.steps, back.routers, back.Target = nil, 0, nil
	return &back
}

// withReply is the result of a packet that has arrived, given that of its reply.
func withReply(reply Result, format string, args ...any) Result {
	arrival := fmt.Sprintf(format, args...)
	switch reply.Verdict {
	case Delivered:
		return end(Delivered, "%s.", arrival)
	case Leaves:
		return end(Leaves, "%s, and the reply takes another way. %s", arrival, reply.Reason)
	}
	return end(Dropped, "%s, but the reply is lost. %s", arrival, reply.Reason)
}

// sendReply starts a reply at a server.
func (t *tracer) sendReply(in *cluster.Instance) Result {
	if slices.ContainsFunc(t.view.PortsWithSubports(in), func(port *cluster.Port) bool { return hasAddress(port, t.To) }) {
		return end(Dropped, "The server has the address %s itself.", t.To)
	}
	best := t.guestRoute(in, t.To)
	if !best.found {
		return end(Dropped, "The server has no route back to %s: its subnet has no gateway.", t.To)
	}
	port := best.port
	paired := slices.ContainsFunc(port.AddressPairs, func(pair cluster.AddressPair) bool {
		p, err := pair.Prefix()
		return err == nil && p.Contains(t.source)
	})
	if port.PortSecurity && !paired && !hasAddress(port, t.source) && !t.isUnmanaged(port) {
		return end(Dropped, "The server's route to %s is by its NIC with the address %s, which may not send from %s.", t.To, best.from, t.source)
	}
	if result, passes := t.filter(port, cluster.Egress, t.To); !passes {
		return result
	}
	t.sender = port.ID
	return t.cross(port.Network, best.next)
}

// receiveReply ends a reply at a server's port.
func (t *tracer) receiveReply(port *cluster.Port) Result {
	switch {
	case len(t.translations) > 0:
		return end(Dropped, "It bypasses the device that has changed the packet's addresses.")
	case port.ID != t.first:
		return end(Dropped, "It goes to %s, which has the address %s on another network.", t.holder(port), t.To)
	}
	return Result{Verdict: Delivered}
}
