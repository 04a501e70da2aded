package vswitch

import (
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// A subport has no tap. Its veth ends in the namespace of its parent's network, where tc filters
// move frames between that end and the parent's link, and add or remove the tag. The parent's
// bridge never sees those frames, and they pass the bandwidth limits of both ports.

// subportPeerName names the end of a subport's veth that is beside its parent. The name changes with
// the parent and the tag, so the veth is replaced then, and the old filter leads nowhere.
func subportPeerName(p *spec.Port) string {
	return "s" + spec.Token(fmt.Sprint(p.ID, p.Guest.Parent))
}

// findParent fills in the settings that depend on a subport's parent. Its link may not exist yet,
// because networks are applied in any order.
func (n *network) findParent(parent spec.Parent, s *portSettings) (err error) {
	if s.peerNS, err = n.config.Dir.Ensure(spec.NetworkPrefix + parent.Network); err != nil {
		return err
	}
	link, err := findLink(s.peerNS, spec.GuestLinkPrefix+spec.Token(parent.Port))
	if link != nil {
		s.parentIndex = link.Attrs().Index
	}
	return err
}

// applySubport joins the far end of a subport's veth to its parent's link, once that exists.
func (n *network) applySubport(have *port, peer netlink.Link, want portSettings) error {
	if want.parentIndex == 0 {
		return nil
	}
	ns, vlan, push, pop := want.peerNS, want.parent.VLAN, netlink.NewVlanAction(), netlink.NewVlanAction()
	push.Action, push.VlanID, pop.Action = netlink.TCA_VLAN_ACT_PUSH, vlan, netlink.TCA_VLAN_ACT_POP
	tagged := &netlink.Flower{
		FilterAttrs: netlink.FilterAttrs{LinkIndex: want.parentIndex, Parent: ingressHandle, Handle: uint32(vlan), Priority: 1, Protocol: unix.ETH_P_8021Q},
		EthType:     unix.ETH_P_8021Q, VlanId: vlan,
		Actions: []netlink.Action{pop, netlink.NewMirredAction(peer.Attrs().Index)},
	}
	err := errors.Join(redirectAll(ns, peer.Attrs().Index, push, netlink.NewMirredAction(want.parentIndex)), addIngress(ns, want.parentIndex))
	if err == nil {
		err = ns.FilterReplace(tagged)
	}
	if errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("add VLAN %d to the parent port: the kernel lacks the module act_vlan or cls_flower: %w", vlan, err)
	} else if err != nil {
		return fmt.Errorf("add VLAN %d to the parent port: %w", vlan, err)
	}
	return errors.Join(limitBoth(n.ns, have.link, peer, want), setUp(ns, peer, true), syncCarrier(n.ns, have.link))
}
