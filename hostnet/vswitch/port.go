package vswitch

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// port is a port's link in the network's namespace.
type port struct {
	link    netlink.Link
	applied portSettings // zero: unknown
}

// portSettings is the part of a spec that decides on a port's links.
type portSettings struct {
	peerNS     *netns.Namespace // where the other end of the veth is
	mac        spec.MAC
	mtu        int
	down       bool
	secured    bool
	learning   bool
	multiQueue bool
	in, out    spec.Rate

	parent      spec.Parent
	parentIndex int // of the parent's link in peerNS; 0: it does not exist yet
}

// usesOtherMACs reports whether frames for other MACs than the port's own may be meant for it.
func usesOtherMACs(p *spec.Port) bool {
	return p.Guest != nil && (!p.Guest.PortSecurity || len(portMACs(p)) > 1)
}

// portMACs returns the MAC of a guest port, followed by the other MACs of its address pairs.
func portMACs(p *spec.Port) []spec.MAC {
	macs := []spec.MAC{p.MAC}
	for _, pair := range p.Guest.Pairs {
		if pair.MAC != (spec.MAC{}) && !slices.Contains(macs, pair.MAC) {
			macs = append(macs, pair.MAC)
		}
	}
	return macs
}

// applyPorts reports whether it changed any link.
func (n *network) applyPorts(want *spec.Network) (changed bool, err error) {
	var errs []error
	for i := range want.Ports {
		p := &want.Ports[i]
		settings, err := n.settingsOf(p, want.MTU)
		if have := n.ports[p.LinkName()]; err == nil && (have == nil || have.applied != settings) {
			changed, err = true, n.applyPort(p, settings)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("set up port %s: %w", p.ID, err))
		}
	}
	return changed, errors.Join(errs...)
}

func (n *network) settingsOf(p *spec.Port, mtu int) (s portSettings, err error) {
	s = portSettings{peerNS: n.host, mac: p.MAC, mtu: mtu, down: p.Down, secured: isSecured(p), learning: usesOtherMACs(p)}
	switch g := p.Guest; {
	case p.IsSubport():
		s.parent, s.in, s.out = g.Parent, g.In, g.Out
		err = n.findParent(g.Parent, &s)
	case g != nil:
		s.multiQueue, s.in, s.out = g.MultiQueue, g.In, g.Out
	default:
		s.in, s.out = p.Device.In, p.Device.Out
		s.peerNS, err = n.config.Dir.Ensure(p.Device.Namespace)
	}
	return s, err
}

func (n *network) applyPort(p *spec.Port, want portSettings) error {
	have, peer, err := n.ensureVeth(p, want)
	if err != nil {
		return err
	}
	if err := errors.Join(setMTU(n.ns, have.link, want.mtu), setMTU(want.peerNS, peer, want.mtu)); err != nil {
		return err
	}
	// What the bridge learned before a port was secured may be forged.
	flush := want.secured && (!want.learning || have.applied.learning && !have.applied.secured)
	if err := n.attach(have.link, portMode{learning: want.learning, flush: flush}); err != nil {
		return err
	}
	// This end comes up first. In the other order the bridge can take a second to see the carrier.
	if err := setUp(n.ns, have.link, !want.down); err != nil {
		return err
	}
	switch {
	case p.IsSubport():
		err = n.applySubport(have, peer, want)
	case p.Guest != nil:
		want, err = n.applyGuest(p.ID, have, peer, want)
	default:
		if err = limitBoth(n.ns, have.link, peer, want); err == nil && !bytes.Equal(peer.Attrs().HardwareAddr, p.MAC[:]) {
			err = want.peerNS.LinkSetHardwareAddr(peer, p.MAC[:])
		}
	}
	if err == nil {
		have.applied = want
	}
	return err
}

// ensureVeth returns a port and the other end of its veth.
func (n *network) ensureVeth(p *spec.Port, want portSettings) (*port, netlink.Link, error) {
	name, peerName := p.LinkName(), spec.PeerName(p.ID)
	if p.IsSubport() {
		peerName = subportPeerName(p)
	} else if p.Guest != nil {
		peerName = hostVethPrefix + spec.Token(p.ID)
	}
	if have := n.ports[name]; have != nil {
		if peer, err := findPeer(have.link, want.peerNS, peerName); peer != nil || err != nil {
			return have, peer, err
		}
		if err := n.deleteVeth(name); err != nil {
			return nil, nil, err
		}
	}
	veth := newVeth(name, want.mtu, peerName, want.peerNS)
	if p.Device != nil {
		veth.Index, veth.PeerHardwareAddr = n.deviceIndex(), p.MAC[:]
	}
	if err := addVeth(n.ns, want.peerNS, veth); err != nil {
		return nil, nil, err
	}
	peer, err := want.peerNS.LinkByName(peerName)
	if err != nil {
		return nil, nil, err
	}
	veth.ParentIndex = peer.Attrs().Index
	n.ports[name] = &port{link: veth}
	return n.ports[name], peer, nil
}

// deviceIndex returns a free interface index far above those of a device's own namespace. If both
// ends of a veth had the same index, the bridge could take a second to see the device come up,
// because the kernel's link watch does not treat such a link as urgent.
func (n *network) deviceIndex() int {
	highest := 1 << 20
	for _, p := range n.ports {
		highest = max(highest, p.link.Attrs().Index)
	}
	return highest + 1
}

func (n *network) deleteVeth(name string) error {
	n.fdb.forgetLink(n.ports[name].link.Attrs().Index)
	delete(n.ports, name)
	return deleteLink(n.ns, name)
}

func (n *network) deleteOldPorts(want *spec.Network) error {
	wanted := make(map[string]bool, len(want.Ports))
	for i := range want.Ports {
		wanted[want.Ports[i].LinkName()] = true
	}
	for name := range n.ports {
		if wanted[name] {
			continue
		}
		// The tap is released first, because after a crash only the veth leads to it.
		if token, ok := strings.CutPrefix(name, spec.GuestLinkPrefix); ok {
			if err := releaseTap(n.host, tapPrefix+token); err != nil {
				return err
			}
		}
		if err := n.deleteVeth(name); err != nil {
			return err
		}
	}
	return nil
}
