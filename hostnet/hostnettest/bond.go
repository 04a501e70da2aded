package hostnettest

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// Bond is a host's way to the provider network through one of two switches below the lab's own.
type Bond struct {
	Real bool // false if the kernel has no bonding; the second cable is then plugged in when the first is pulled

	host     *Host
	master   netlink.Link // of the host's two links
	switches [2]*netns.Namespace
}

func cableName(cable int) string { return fmt.Sprint("eno", cable+1) }

// Bond replaces the host's link to the provider network by an active-backup bond. A lab can have one.
func (h *Host) Bond() *Bond {
	t, host, wire := h.lab.t, h.Dir.Host(), h.lab.Wire
	t.Helper()
	b := &Bond{host: h, master: Link(t, host, ProviderBridge)}
	Must(t, host.LinkDel(Link(t, host, "eth1")))
	for cable := range b.switches {
		ns, name := h.lab.Namespace(), cableName(cable)
		h.lab.addBridge(ns, "switch")
		for i, to := range []*netns.Namespace{wire, host} {
			veth := netlink.NewVeth(netlink.LinkAttrs{Name: fmt.Sprint("port", i), Flags: net.FlagUp, MasterIndex: Link(t, ns, "switch").Attrs().Index})
			veth.PeerName, veth.PeerNamespace = name, to.Fd()
			Must(t, ns.LinkAdd(veth))
		}
		Must(t, errors.Join(wire.LinkSetMaster(Link(t, wire, name), Link(t, wire, "provider")), wire.LinkSetUp(Link(t, wire, name))))
		b.switches[cable] = ns
	}
	bond := netlink.NewLinkBond(netlink.LinkAttrs{Name: "bond0"})
	bond.Mode, bond.Miimon = netlink.BOND_MODE_ACTIVE_BACKUP, 100
	if b.Real = host.LinkAdd(bond) == nil; b.Real {
		Must(t, errors.Join(host.LinkSetMaster(bond, b.master), host.LinkSetUp(bond)))
		b.master = bond
	}
	b.plug(0)
	return b
}

// PlugSecondCable gives a real bond its backup. Call it when the first link is active.
func (b *Bond) PlugSecondCable() {
	if b.Real {
		b.plug(1)
	}
}

func (b *Bond) plug(cable int) {
	t, host := b.host.lab.t, b.host.Dir.Host()
	link := Link(t, host, cableName(cable))
	Must(t, errors.Join(host.LinkSetMaster(link, b.master), host.LinkSetUp(link)))
}

// PullFirstCable takes the carrier from the link that is active at first.
func (b *Bond) PullFirstCable() {
	t := b.host.lab.t
	if Must(t, b.switches[0].LinkSetDown(Link(t, b.switches[0], "port1"))); !b.Real {
		b.plug(1)
	}
}

// LeadsTo reports whether the lab's switch has learned an address behind the switch of cable 0 or 1.
func (b *Bond) LeadsTo(cable int, mac spec.MAC) bool {
	t, wire := b.host.lab.t, b.host.lab.Wire
	entries, err := wire.NeighList(Link(t, wire, cableName(cable)).Attrs().Index, unix.AF_BRIDGE)
	Must(t, err)
	return slices.ContainsFunc(entries, func(e netlink.Neigh) bool { return slices.Equal(e.HardwareAddr, mac[:]) })
}
