// Package hostaddr gives the host a second, temporary IP address beside one that it already has.
//
// The address has a lifetime (valid_lft in ip-address(8)), after which the kernel removes it even
// if this process is stopped or gone. It is added as a /32 or /128 and as deprecated, so the kernel
// does not choose it as the source of connections to other hosts.
//
// The package works in the calling thread's network namespace and never changes a permanent
// address. It leaves the loopback interface alone, because all of 127.0.0.0/8 is local anyway.
// An Address is not safe for concurrent use. The tests need root.
package hostaddr

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/fence"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// Address is an address that this host is able to hold.
type Address struct {
	ip   netip.Addr
	link netlink.Link // nil for a loopback address
}

// Find returns ip as an address of the interface that has the address bind. Its error says, in
// words for an operator, why this host cannot hold ip. It changes nothing.
func Find(bind, ip netip.Addr) (*Address, error) {
	switch {
	case ip == bind:
		return nil, fmt.Errorf("%s is the node's own address", ip)
	case ip.Is4() && ip.IsLoopback() && bind.Is4() && bind.IsLoopback():
		return &Address{ip: ip}, nil
	}
	all, err := netns.Dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("list the host's addresses: %w", err)
	}
	at := slices.IndexFunc(all, func(a netlink.Addr) bool { return netns.Addr(a.IP) == bind })
	if at < 0 {
		return nil, fmt.Errorf("no interface has the node's address %s", bind)
	}
	bits, _ := all[at].Mask.Size()
	if err := checkSubnet(netip.PrefixFrom(bind, bits).Masked(), ip); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(all, func(a netlink.Addr) bool { return netns.Addr(a.IP) == ip && !isTemporary(a) }) {
		return nil, fmt.Errorf("%s is already configured on the host", ip)
	}
	link, err := netlink.LinkByIndex(all[at].LinkIndex)
	if err != nil {
		return nil, fmt.Errorf("find the interface of %s: %w", bind, err)
	}
	routes, err := netns.Dump(func() ([]netlink.Route, error) { return netlink.RouteList(link, netlink.FAMILY_ALL) })
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("list the routes of %s: %w", link.Attrs().Name, err)
	}
	if slices.ContainsFunc(routes, func(r netlink.Route) bool { return netns.Addr(r.Gw) == ip }) {
		return nil, fmt.Errorf("%s is the address of a gateway", ip)
	}
	if !isPrivileged() {
		return nil, errors.New("the node lacks CAP_NET_ADMIN or CAP_NET_RAW: run it as root")
	}
	return &Address{ip: ip, link: link}, nil
}

func checkSubnet(subnet netip.Prefix, ip netip.Addr) error {
	hostBits := ip.BitLen() - subnet.Bits()
	switch {
	case !subnet.Contains(ip):
		return fmt.Errorf("%s is outside the node's subnet %s", ip, subnet)
	case hostBits > 1 && ip == subnet.Addr():
		return fmt.Errorf("%s is the network address of %s", ip, subnet)
	case hostBits > 1 && ip.Is4() && !subnet.Contains(ip.Next()):
		return fmt.Errorf("%s is the broadcast address of %s", ip, subnet)
	}
	return nil
}

// isTemporary reports whether an address looks like one that Hold added.
func isTemporary(a netlink.Addr) bool {
	ones, bits := a.Mask.Size()
	return ones == bits && a.Flags&unix.IFA_F_PERMANENT == 0 && a.PreferedLft == 0
}

func isPrivileged() bool {
	const needed = 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW
	var sets [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0])
	return err == nil && sets[0].Effective&needed == needed
}

func (a *Address) netlinkAddr() *netlink.Addr {
	bits := a.ip.BitLen()
	return &netlink.Addr{IPNet: &net.IPNet{IP: a.ip.AsSlice(), Mask: net.CIDRMask(bits, bits)}}
}

// Hold adds the address, or renews it. The lifetime is rounded down to seconds and must be at least
// one. The kernel's timer may remove the address up to a second and an eighth of the lifetime late.
func (a *Address) Hold(lifetime time.Duration) error {
	if lifetime < time.Second { // netlink would make the address permanent
		return fmt.Errorf("add address %s: the lifetime %v is less than a second", a.ip, lifetime)
	}
	if a.link == nil {
		return nil
	}
	addr := a.netlinkAddr()
	addr.ValidLft = int(lifetime / time.Second)
	if a.ip.Is6() {
		addr.Flags = unix.IFA_F_NODAD | unix.IFA_F_NOPREFIXROUTE
	}
	if err := netlink.AddrReplace(a.link, addr); err != nil {
		return fmt.Errorf("add address %s to %s: %w", a.ip, a.link.Attrs().Name, err)
	}
	return nil
}

// Announce updates the ARP or neighbour caches of the other machines on the link.
func (a *Address) Announce() error {
	if a.link == nil {
		return nil
	}
	link, err := netlink.LinkByIndex(a.link.Attrs().Index) // a bridge's MAC can change
	if err != nil {
		return fmt.Errorf("find interface %s: %w", a.link.Attrs().Name, err)
	}
	mac := link.Attrs().HardwareAddr
	if len(mac) != len(spec.MAC{}) {
		return nil // not Ethernet
	}
	return fence.Announce(link.Attrs().Index, spec.MAC(mac), a.ip)
}

// Release removes the address. It is no error if the host does not have it.
func (a *Address) Release() error {
	if a.link == nil {
		return nil
	}
	err := netlink.AddrDel(a.link, a.netlinkAddr())
	if err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("remove address %s from %s: %w", a.ip, a.link.Attrs().Name, err)
	}
	return nil
}
