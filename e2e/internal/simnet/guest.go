package simnet

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync/atomic"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/hostnet/spec"
)

const (
	// WaitingLinkPrefix begins the name of a guest's end of a veth pair in the host's namespace.
	WaitingLinkPrefix = "kng"

	nic = "eth0" // the name of that end in a Guest
)

// Port is a Neutron port, as far as a guest needs to know it.
type Port struct {
	ID        string
	Network   string
	Server    string
	MAC       net.HardwareAddr
	Addresses []netip.Prefix // each with the length of its subnet, whose first address is the gateway
}

// Address returns the port's IPv4 address.
func (p Port) Address() netip.Addr { return p.address(true) }

// Address6 returns the port's IPv6 address.
func (p Port) Address6() netip.Addr { return p.address(false) }

func (p Port) address(v4 bool) netip.Addr {
	for _, a := range p.Addresses {
		if a.Addr().Is4() == v4 {
			return a.Addr()
		}
	}
	return netip.Addr{}
}

// Guest is a network stack that stands in for a server's operating system.
type Guest struct {
	*Endpoint
	Port
	Host *lab.Host // where it was last attached

	ns namespace
}

// NewGuest returns a guest that has no NIC yet. The caller must close it.
func NewGuest(name string, port Port) (*Guest, error) {
	ns, err := newNamespace()
	if err != nil {
		return nil, fmt.Errorf("create guest %s: %w", name, err)
	}
	g := &Guest{Endpoint: &Endpoint{Name: name, do: ns.do}, Port: port, ns: ns}
	err = ns.do(func() error {
		return errors.Join(
			os.WriteFile("/proc/sys/net/ipv6/conf/default/accept_dad", []byte("0"), 0),
			os.WriteFile("/proc/sys/net/ipv6/conf/default/accept_ra", []byte("0"), 0),
			netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1}}),
		)
	})
	if err == nil {
		err = g.serve(netip.IPv4Unspecified(), netip.IPv6Unspecified())
	}
	if err != nil {
		g.Close()
		return nil, fmt.Errorf("create guest %s: %w", name, err)
	}
	return g, nil
}

// Close ends the guest. Its NIC goes with it.
func (g *Guest) Close() {
	g.Endpoint.Close()
	_ = g.ns.Close() // nothing was written to it
}

// Attach takes the link of the guest's port from a host, and configures it. It replaces the NIC that
// the guest had before. It fails if the host has not built the port.
func (g *Guest) Attach(host *lab.Host) error {
	name := WaitingLinkPrefix + spec.Token(g.ID)
	err := onHost(host, func() error {
		link, err := netlink.LinkByName(name)
		if err != nil {
			return err
		}
		return netlink.LinkSetNsFd(link, int(g.ns.Fd()))
	})
	if err == nil {
		err = g.do(func() error { return g.configure(name, true) })
	}
	if err != nil {
		return fmt.Errorf("attach guest %s on %s: %w", g.Name, host.Name, err)
	}
	g.Host = host
	return nil
}

// bridged numbers the links that AttachToBridge creates.
var bridged atomic.Int32

// AttachToBridge connects the guest directly to a host's provider bridge, without Kilonova.
func (g *Guest) AttachToBridge(host *lab.Host) error { return g.attachTo(host, host.Bridge()) }

func (g *Guest) attachTo(host *lab.Host, bridgeName string) error {
	name := fmt.Sprintf("plain%d", bridged.Add(1))
	err := onHost(host, func() error {
		bridge, err := netlink.LinkByName(bridgeName)
		if err != nil {
			return err
		}
		attrs := netlink.NewLinkAttrs()
		attrs.Name, attrs.MasterIndex, attrs.Flags, attrs.MTU = name, bridge.Attrs().Index, net.FlagUp, bridge.Attrs().MTU
		veth := netlink.NewVeth(attrs)
		veth.PeerName, veth.PeerNamespace = name, netlink.NsFd(g.ns.Fd())
		return netlink.LinkAdd(veth)
	})
	if err == nil {
		err = g.do(func() error { return g.configure(name, false) })
	}
	if err != nil {
		return fmt.Errorf("attach guest %s to the bridge of %s: %w", g.Name, host.Name, err)
	}
	g.Host = host
	return nil
}

// configure makes a link the guest's NIC, with default routes if it is routed.
func (g *Guest) configure(name string, routed bool) error {
	if old, err := netlink.LinkByName(nic); err == nil {
		_ = netlink.LinkDel(old) // it may be vanishing with its host; otherwise the rename fails
	}
	link, err := netlink.LinkByName(name)
	if err != nil {
		return err
	}
	if err := errors.Join(netlink.LinkSetDown(link), netlink.LinkSetName(link, nic), netlink.LinkSetUp(link)); err != nil {
		return err
	}
	for _, a := range g.Addresses {
		if err := netlink.AddrAdd(link, linkAddress(a)); err != nil {
			return fmt.Errorf("add address %s: %w", a, err)
		}
		if !routed {
			continue
		}
		gateway := a.Masked().Addr().Next()
		if err := netlink.RouteReplace(&netlink.Route{LinkIndex: link.Attrs().Index, Gw: gateway.AsSlice()}); err != nil {
			return fmt.Errorf("add default route via %s: %w", gateway, err)
		}
	}
	return nil
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

func linkAddress(p netip.Prefix) *netlink.Addr {
	return &netlink.Addr{IPNet: ipNet(p), Flags: unix.IFA_F_NODAD}
}

// withNIC runs f in the guest's namespace.
func (g *Guest) withNIC(f func(netlink.Link) error) error {
	return g.do(func() error {
		link, err := netlink.LinkByName(nic)
		if err != nil {
			return err
		}
		return f(link)
	})
}

// HasNIC reports whether the guest's NIC exists. It vanishes when its host removes the port.
func (g *Guest) HasNIC() bool { return g.withNIC(func(netlink.Link) error { return nil }) == nil }

// TakeAddress adds an IPv4 address and announces it by gratuitous ARP, as keepalived does.
func (g *Guest) TakeAddress(a netip.Addr) error {
	return g.withNIC(func(link netlink.Link) error {
		if err := netlink.AddrAdd(link, linkAddress(netip.PrefixFrom(a, a.BitLen()))); err != nil {
			return err
		}
		return sendARP(nic, a, a)
	})
}

// DropAddress removes an address that TakeAddress added.
func (g *Guest) DropAddress(a netip.Addr) error {
	return g.withNIC(func(link netlink.Link) error {
		return netlink.AddrDel(link, linkAddress(netip.PrefixFrom(a, a.BitLen())))
	})
}
