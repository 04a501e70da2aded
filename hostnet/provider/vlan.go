package provider

import (
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// VLANs are the VLANs that a VLAN-aware bridge lets through one of its ports.
type VLANs []VLANRange

// VLANRange is consecutive VLANs with the same flags.
type VLANRange struct {
	First, Last uint16
	Untagged    bool // frames leave without a tag
	PVID        bool // frames that arrive without a tag belong to it
}

func vlansOf(data []byte) (all VLANs) {
	attrs, _ := nl.ParseRouteAttr(data)
	for _, a := range attrs {
		if a.Attr.Type != nl.IFLA_BRIDGE_VLAN_INFO || len(a.Value) < nl.SizeofBridgeVlanInfo {
			continue
		}
		info := nl.DeserializeBridgeVlanInfo(a.Value)
		if info.Flags&nl.BRIDGE_VLAN_INFO_RANGE_END != 0 && len(all) > 0 {
			all[len(all)-1].Last = info.Vid
		} else {
			all = append(all, VLANRange{First: info.Vid, Last: info.Vid, Untagged: info.EngressUntag(), PVID: info.PortVID()})
		}
	}
	return all
}

func (v VLANs) find(id uint16) (VLANRange, bool) {
	if i := slices.IndexFunc(v, func(r VLANRange) bool { return r.First <= id && id <= r.Last }); i >= 0 {
		return v[i], true
	}
	return VLANRange{}, false
}

// carries reports whether a VLAN passes in both directions.
func (v VLANs) carries(id uint16) bool {
	r, ok := v.find(id)
	return ok && (!r.Untagged || r.PVID)
}

// native returns the VLAN that passes without a tag in both directions, or 0.
func (v VLANs) native() uint16 {
	if i := slices.IndexFunc(v, func(r VLANRange) bool { return r.Untagged && r.PVID }); i >= 0 {
		return v[i].First
	}
	return 0
}

// Carries reports whether the VLAN filter of the bridge lets a network through a physical port.
func (b *Bridge) Carries(n *spec.Network) bool {
	id := n.Uplink.VLAN
	if id == 0 {
		port := b.Port(spec.UplinkPeerName(n.ID))
		if port == nil {
			return true // the filter is not at fault
		}
		id = port.VLANs.native()
	}
	ports := b.physical()
	return !b.VLANAware || len(ports) == 0 || slices.ContainsFunc(ports, func(p Port) bool { return p.VLANs.carries(id) })
}

// vlanChange adds a VLAN to the bridge device or to a port.
type vlanChange struct {
	link     int
	id       uint16
	native   bool
	replaces uint16 // the former native VLAN; 0: none
}

// changesFor returns what a network lacks in the VLAN filter. Which of several physical ports is
// the trunk is for the operator to say, and so is any change to a VLAN that a physical port has.
func (b *Bridge) changesFor(n *spec.Network) (changes []vlanChange) {
	if !b.VLANAware {
		return nil
	}
	id, ports := n.Uplink.VLAN, b.physical()
	if _, ok := b.VLANs.find(id); id != 0 && !ok {
		changes = append(changes, vlanChange{link: b.Index, id: id})
	}
	if b.Carries(n) || len(ports) != 1 {
		return changes
	}
	trunk := ports[0]
	if _, ok := trunk.VLANs.find(id); id != 0 && !ok {
		changes = append(changes, vlanChange{link: trunk.Index, id: id})
	}
	if native := trunk.VLANs.native(); id == 0 && native != 0 {
		own := b.Port(spec.UplinkPeerName(n.ID))
		changes = append(changes, vlanChange{link: own.Index, id: native, native: true, replaces: own.VLANs.native()})
	}
	return changes
}

// Admits reports whether Admit has nothing to change.
func (b *Bridge) Admits(n *spec.Network) bool { return len(b.changesFor(n)) == 0 }

// Admit lets a network through the filter of a VLAN-aware bridge. A VLAN is added to the bridge
// and to its only physical port. A flat network joins that port's untagged VLAN.
func (b *Bridge) Admit(host *netns.Namespace, n *spec.Network) error {
	if own, ok := b.VLANs.find(n.Uplink.VLAN); b.VLANAware && ok && own.Untagged {
		return fmt.Errorf("VLAN %d is the untagged VLAN of bridge %s, which the host itself may use: create a flat network instead", n.Uplink.VLAN, b.Name)
	}
	for _, c := range b.changesFor(n) {
		link, self := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: c.link}}, c.link == b.Index
		err := host.BridgeVlanAdd(link, c.id, c.native, c.native, self, !self)
		if err == nil && c.replaces != 0 {
			err = host.BridgeVlanDel(link, c.replaces, false, false, false, true)
		}
		if err != nil {
			return fmt.Errorf("add VLAN %d to provider bridge %s: %w", c.id, b.Name, err)
		}
	}
	return nil
}
