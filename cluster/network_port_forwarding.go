package cluster

import (
	"cmp"
	"slices"
)

func badForwardingRequest(format string, args ...any) *Error {
	return Errorf(Invalid, format+".", args...).WithLabel("Bad port_forwarding request: ").WithReason("BadRequest")
}

func (r PortRange) overlaps(o PortRange) bool { return r.First <= o.Last && o.First <= r.Last }

// Forwarding finds a forwarding of the floating IP by ID.
func (f *FloatingIP) Forwarding(id string) (PortForwarding, bool) {
	i := slices.IndexFunc(f.Forwardings, func(x PortForwarding) bool { return x.ID == id })
	if i < 0 {
		return PortForwarding{}, false
	}
	return f.Forwardings[i], true
}

func checkForwarding(x *PortForwarding) *Error {
	for _, r := range []PortRange{x.External, x.Internal} {
		if r.First == 0 || r.Last < r.First {
			return badForwardingRequest("%d:%d is not a range of ports between 1 and 65535", r.First, r.Last)
		}
	}
	if more := x.Internal.Last - x.Internal.First; more != 0 && more != x.External.Last-x.External.First {
		return badForwardingRequest("The internal range must have one port, or as many as the external range")
	}
	return firstOf(checkID("Port forwarding", x.ID), checkLines("The description", x.Description, maxText),
		oneOf("The protocol", x.Protocol, "tcp", "udp"))
}

func (s networkState) savePortForwarding(o *PutPortForwarding) ([]string, *Error) {
	old, ok := s.t.floatingIPs.Get(o.FloatingIP)
	if !ok {
		return nil, missingFloatingIP(o.FloatingIP)
	}
	x := o.Forwarding
	if err := firstOf(checkForwarding(&x), revised("Floating IP", string(old.ID), cmp.Or(o.Revision, old.Revision), old.Revision, true)); err != nil {
		return nil, err
	}
	if old.Target != "" {
		return nil, Errorf(Conflict, "Floating IP %s is associated with port %s, so it cannot have port forwardings.", old.ID, old.Target).
			WithReason("FloatingIPPortAlreadyAssociated")
	}
	ip, err := s.floatingTarget(x.Target, x.FixedAddress)
	if err != nil {
		return nil, err
	}
	x.FixedAddress = ip.Address
	router, err := s.routerBetween(old.Project, old.Network, x.Target, ip.Subnet)
	if err != nil {
		return nil, badForwardingRequest("External network %s is not reachable from subnet %s", old.Network, ip.Subnet).
			Plainly("%s", err.Advice.Plain)
	}
	f := old.Clone()
	f.Forwardings = slices.DeleteFunc(f.Forwardings, func(other PortForwarding) bool { return other.ID == x.ID })
	if len(f.Forwardings) > 0 && f.Router != router {
		return nil, badForwardingRequest("Floating IP %s forwards through router %s, and port %s is behind another router", f.ID, f.Router, x.Target)
	}
	if err := s.checkForwardingFree(f, &x); err != nil {
		return nil, err
	}
	f.Router, f.Forwardings = router, append(f.Forwardings, x)
	s.storeFloatingIP(f)
	return []string{x.ID}, nil
}

// checkForwardingFree refuses a forwarding whose external or internal ports are in use. f does not
// have the forwarding yet.
func (s networkState) checkForwardingFree(f *FloatingIP, x *PortForwarding) *Error {
	if len(f.Forwardings) >= maxPortForwardings {
		return badForwardingRequest("A floating IP can have at most %d port forwardings", maxPortForwardings)
	}
	shifted := x.shiftedPorts()
	for _, other := range f.Forwardings {
		shifted += other.shiftedPorts()
	}
	if shifted > maxShiftedPorts {
		return badForwardingRequest("A floating IP can forward at most %d ports in ranges whose internal and external numbers differ", maxShiftedPorts)
	}
	for _, other := range f.Forwardings {
		if other.Protocol == x.Protocol && other.External.overlaps(x.External) {
			return badForwardingRequest("A duplicate port forwarding entry with the same external ports already exists: %s", other.ID).
				Plainly("Another port forwarding has the same external ports.")
		}
	}
	for other := range resolved(&s.t.floatingIPsTo, &s.t.floatingIPs, string(x.Target)+sep) {
		if other.FixedAddress == x.FixedAddress {
			return Errorf(Conflict, "Cannot create port forwarding to floating IP %s (%s) with port %s using fixed IP %s, as that "+
				"port already has a binding floating IP.", f.Address, f.ID, x.Target, x.FixedAddress).WithReason("PortHasBindingFloatingIP").
				Plainly("%s has a floating IP of its own.", x.FixedAddress)
		}
		if slices.ContainsFunc(other.Forwardings, func(y PortForwarding) bool {
			return y.ID != x.ID && y.Target == x.Target && y.FixedAddress == x.FixedAddress && y.Protocol == x.Protocol && y.Internal.overlaps(x.Internal)
		}) {
			return badForwardingRequest("A duplicate port forwarding entry with the same internal address and ports already exists").
				Plainly("Another port forwarding has the same internal address and ports.")
		}
	}
	return nil
}

func (s networkState) deletePortForwarding(o *DeletePortForwarding) ([]string, *Error) {
	old, ok := s.t.floatingIPs.Get(o.FloatingIP)
	if !ok {
		return nil, missingFloatingIP(o.FloatingIP)
	}
	if _, ok := old.Forwarding(o.ID); !ok {
		return nil, missing("Port Forwarding", o.ID)
	}
	f := old.Clone()
	f.Forwardings = slices.DeleteFunc(f.Forwardings, func(x PortForwarding) bool { return x.ID == o.ID })
	s.storeFloatingIP(f)
	return []string{o.ID}, nil
}

// maxShiftedPorts bounds shiftedPorts for a floating IP, because each such port is an entry in the kernel.
const maxShiftedPorts = 1024

// shiftedPorts returns the size of a range that is forwarded to a range with other numbers, or 0.
func (x *PortForwarding) shiftedPorts() int {
	if x.Internal.First == x.Internal.Last || x.Internal.First == x.External.First {
		return 0
	}
	return int(x.External.Last-x.External.First) + 1
}
