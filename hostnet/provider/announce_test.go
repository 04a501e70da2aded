package provider_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// The site's switch has learned the guests on another of its ports, as it has after a bond's failover.
// The host's link changes. An idle guest is then found again, but not one that is about to migrate here.
func TestAnnounce_LeadsTheSwitchToIdleGuests(t *testing.T) {
	lab := ht.New(t)
	h := lab.AddHost()
	lab.AddHost()
	n := &spec.Network{ID: "flat", MTU: 1500, Uplink: spec.Uplink{Bridge: ht.ProviderBridge}, Ports: []spec.Port{
		{ID: "idle", MAC: spec.MAC{0xfa, 0x16, 0x3e, 0, 0, 1}, Guest: &spec.Guest{}},
		{ID: "standby", MAC: spec.MAC{0xfa, 0x16, 0x3e, 0, 0, 2}, Guest: &spec.Guest{}, Standby: true},
	}}
	h.Apply(n)
	here, there := ht.Link(t, lab.Wire, "x1").Attrs().Index, ht.Link(t, lab.Wire, "x2").Attrs().Index
	for _, p := range n.Ports {
		ht.Must(t, lab.Wire.NeighSet(&netlink.Neigh{
			LinkIndex: there, Family: unix.AF_BRIDGE, Flags: netlink.NTF_MASTER, State: netlink.NUD_REACHABLE, HardwareAddr: p.MAC[:],
		}))
	}
	learnedOn := func(link int, mac spec.MAC) bool {
		entries, err := lab.Wire.NeighList(link, unix.AF_BRIDGE)
		ht.Must(t, err)
		return slices.ContainsFunc(entries, func(e netlink.Neigh) bool { return slices.Equal(e.HardwareAddr, mac[:]) })
	}

	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	host, changed := h.Dir.Host(), false
	ht.Must(t, provider.WatchLinks(ctx, host, func(c provider.LinkChanges) {
		b, err := provider.ReadBridge(host, ht.ProviderBridge)
		ht.Must(t, err)
		if b.PathChanged(provider.LinkChanges{Names: map[string]bool{spec.UplinkPeerName(n.ID): true}}) {
			t.Error("Kilonova's own port counts as a way to the switches")
		}
		if c.All {
			ht.Must(t, host.LinkSetAlias(ht.Link(t, host, "eth1"), "changed"))
		} else if changed = b.PathChanged(c); changed {
			stop()
		}
	}))
	if !changed || !learnedOn(there, n.Ports[0].MAC) {
		t.Fatalf("the change of the link is noticed: %t; the switch must not know the guest yet", changed)
	}
	ns, err := h.Dir.Get(spec.NetworkPrefix + n.ID)
	ht.Must(t, err)
	ht.Must(t, provider.Announce(ns, n))
	eventually(t, "the switch has learned the idle guest", func() bool { return learnedOn(here, n.Ports[0].MAC) })
	if !learnedOn(there, n.Ports[1].MAC) {
		t.Error("the port on standby was announced")
	}
}
