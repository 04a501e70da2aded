package hostnet

import (
	"context"
	"errors"
	"net/netip"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

// ObservedAddresses returns vswitch.ObservedAddresses for each port on an unmanaged network. After an
// error the result lacks only what could not be read.
func (h *Host) ObservedAddresses(ctx context.Context) (byPort map[string][]netip.Addr, err error) {
	byPort = map[string][]netip.Addr{}
	for _, n := range h.networks.all() {
		if !n.Unmanaged {
			continue
		}
		for _, p := range n.Ports {
			err = errors.Join(err, h.betweenSyncs(ctx, spec.NetworkPrefix+n.ID, func(ns *netns.Namespace) (err error) {
				byPort[p.ID], err = vswitch.ObservedAddresses(ns, p.ID)
				return err
			}))
		}
	}
	return byPort, err
}
