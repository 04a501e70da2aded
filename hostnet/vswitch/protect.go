package vswitch

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// Filter says who may send VXLAN packets.
type Filter struct {
	Members []netip.Addr // the tunnel addresses of the cluster's hosts
	Port    spec.UDPPort

	// Tunnels says that the cluster uses VXLAN. Otherwise the host's own namespace is left alone, where
	// other software may use the port.
	Tunnels bool

	// Encrypted drops the tunnels' packets that IPsec does not protect, in both directions. That holds
	// also while a policy of package ipsec is missing.
	Encrypted bool

	// UsesVNI reports whether a network or a router has a VNI, on any host. It may be nil.
	UsesVNI func(uint32) bool
}

// protection is what Protect loaded last.
type protection struct {
	mu             sync.Mutex
	script         string
	loaded         []object     // the table as the kernel showed it afterwards
	foreign        []uint32     // see ForeignVNIs
	spread         []netip.Addr // the members that all provider networks have
	policiesFailed bool
}

// Protect keeps everybody but the cluster's members from sending VXLAN packets into this host's
// networks. It also keeps this host's unprivileged processes, its containers, and the guests and
// routers of its provider networks from sending any to a member. It runs nft only if the filter has
// changed or the host's table is not as it left it, so it can be called periodically.
//
// The kernel accepts VXLAN on every address of the host, so packets for other addresses than the
// tunnel address are dropped too. The VNIs of VXLAN devices in the host's own namespace are exempt,
// unless the cluster uses them.
func (s *Switches) Protect(ctx context.Context, f Filter) (err error) {
	s.protection.mu.Lock()
	defer s.protection.mu.Unlock()
	sorted := []netip.Addr{}
	for _, m := range append([]netip.Addr{s.config.Tunnel}, f.Members...) {
		if m.IsValid() {
			sorted = append(sorted, m.Unmap().WithZone(""))
		}
	}
	slices.SortFunc(sorted, netip.Addr.Compare)
	if f.Members = slices.Compact(sorted); f.Tunnels {
		err = s.protectHost(ctx, f)
	}
	if err := errors.Join(err, s.protectSwitches(ctx, f.Members)); err != nil {
		return fmt.Errorf("protect the tunnel port: %w", err)
	}
	return nil
}

// ForeignVNIs returns the sorted VNIs of the operator's own devices on the tunnel port, as Protect
// last found them.
func (s *Switches) ForeignVNIs() []uint32 {
	s.protection.mu.Lock()
	defer s.protection.mu.Unlock()
	return slices.Clone(s.protection.foreign)
}

// protectSwitches gives the members to the provider networks that have been applied. Apply gives
// them to the others.
func (s *Switches) protectSwitches(ctx context.Context, members []netip.Addr) error {
	s.mu.Lock()
	s.members = members
	ids := sortedKeys(s.networks)
	s.mu.Unlock()
	if s.protection.spread != nil && slices.Equal(s.protection.spread, members) {
		return nil
	}
	s.protection.spread = nil
	var errs []error
	for _, id := range ids {
		errs = append(errs, s.withSlot(id, func(sl *slot) error {
			if n := sl.network; n != nil && n.applied.Uplink.Bridge != "" {
				return n.applyRules(ctx, n.applied, members) // a script that fails changes nothing
			}
			return nil
		}))
	}
	err := errors.Join(errs...)
	if err == nil {
		s.protection.spread = members
	}
	return err
}
