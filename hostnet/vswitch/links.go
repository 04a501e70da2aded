package vswitch

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// The prefixes of the names of links in the host's namespace. A token follows.
const (
	tapPrefix       = "knt" // as in spec.TapName
	hostVethPrefix  = "knv" // the host's end of a guest port's veth
	guestVethPrefix = "kng" // the guest's end of the veth that replaces a tap
	uplinkPrefix    = "knu" // the end of a flat network's uplink that is in the provider bridge

	releasedTapPrefix = "knr" // a removed port's tap that a guest has open; the token is its index
)

// linkGroup is the group of the ports and the uplink in a network's namespace. The kernel deletes
// a group in the time that it needs for one link.
const linkGroup = 0x6b6e

// GuestVethName returns the name of the guest's end of a port; see Config.GuestVeths.
func GuestVethName(port string) string { return guestVethPrefix + spec.Token(port) }

// hasToken reports whether name is prefix followed by a result of spec.Token.
func hasToken(name, prefix string) bool {
	token, ok := strings.CutPrefix(name, prefix)
	return ok && len(token) == 12 && strings.Trim(token, "0123456789abcdef") == ""
}

func linkAttrs(name string, mtu int) netlink.LinkAttrs {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU, attrs.NumTxQueues, attrs.NumRxQueues = name, mtu, 1, 1
	return attrs
}

// newVeth describes a veth pair from a network's namespace to another one.
func newVeth(name string, mtu int, peer string, peerNS *netns.Namespace) *netlink.Veth {
	veth := netlink.NewVeth(linkAttrs(name, mtu))
	veth.Group, veth.PeerName, veth.PeerNamespace = linkGroup, peer, peerNS.Fd()
	return veth
}

// addVeth creates a pair. It replaces a link that has the peer's name, which a deleted namespace
// keeps for a while.
func addVeth(ns, peerNS *netns.Namespace, veth *netlink.Veth) error {
	err := ns.LinkAdd(veth)
	if errors.Is(err, unix.EEXIST) {
		if err = deleteLink(peerNS, veth.PeerName); err == nil {
			err = ns.LinkAdd(veth)
		}
	}
	if err != nil {
		return fmt.Errorf("create veth %s: %w", veth.Name, err)
	}
	return nil
}

// findLink returns nil if there is no such link.
func findLink(ns *netns.Namespace, name string) (netlink.Link, error) {
	link, err := ns.LinkByName(name)
	if _, missing := errors.AsType[netlink.LinkNotFoundError](err); missing {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("find link %s: %w", name, err)
	}
	return link, nil
}

// findPeer returns the other end of a veth, or nil if that is not the named link.
func findPeer(link netlink.Link, peerNS *netns.Namespace, name string) (netlink.Link, error) {
	peer, err := findLink(peerNS, name)
	if peer == nil || link.Type() != "veth" || peer.Attrs().Index != link.Attrs().ParentIndex || peer.Attrs().ParentIndex != link.Attrs().Index {
		return nil, err
	}
	return peer, nil
}

// deleteLink deletes a link if it exists.
func deleteLink(ns *netns.Namespace, name string) error {
	link, err := findLink(ns, name)
	if link == nil {
		return err
	}
	if err := ns.LinkDel(link); err != nil && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("delete link %s: %w", name, err)
	}
	return nil
}

func deleteLinkGroup(ns *netns.Namespace) error {
	req := nl.NewNetlinkRequest(unix.RTM_DELLINK, unix.NLM_F_ACK)
	req.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	req.AddData(nl.NewRtAttr(unix.IFLA_GROUP, nl.Uint32Attr(linkGroup)))
	if _, err := ns.Execute(unix.NETLINK_ROUTE, req); err != nil && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("delete links: %w", err)
	}
	return nil
}

func listLinks(ns *netns.Namespace) ([]netlink.Link, error) {
	links, err := ns.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	return links, nil
}

func setMTU(ns *netns.Namespace, link netlink.Link, mtu int) error {
	if link.Attrs().MTU == mtu {
		return nil
	}
	if err := ns.LinkSetMTU(link, mtu); err != nil {
		return fmt.Errorf("set the MTU of %s to %d: %w", link.Attrs().Name, mtu, err)
	}
	link.Attrs().MTU = mtu
	return nil
}

func isUp(link netlink.Link) bool { return link.Attrs().Flags&net.FlagUp != 0 }

func setUp(ns *netns.Namespace, link netlink.Link, up bool) error {
	if isUp(link) == up {
		return nil
	}
	set := ns.LinkSetDown
	if up {
		set = ns.LinkSetUp
	}
	if err := set(link); err != nil {
		return fmt.Errorf("change the state of %s: %w", link.Attrs().Name, err)
	}
	link.Attrs().Flags ^= net.FlagUp
	return nil
}

// syncCarrier makes the kernel act on a change of a link's carrier, which it otherwise does in the
// background. Recent kernels do so when the link is read.
func syncCarrier(ns *netns.Namespace, link netlink.Link) error {
	_, err := ns.LinkByIndex(link.Attrs().Index)
	return err
}

// disableIPv6 keeps the host from giving a link an address and from sending on it.
func disableIPv6(host *netns.Namespace, link netlink.Link) error {
	err := host.Sysctl("ipv6/conf/" + link.Attrs().Name + "/disable_ipv6=1")
	if errors.Is(err, fs.ErrNotExist) { // the kernel has no IPv6, or the MTU is too small for it
		return nil
	}
	return err
}

func boolAttr(on bool) []byte {
	if on {
		return []byte{1}
	}
	return []byte{0}
}
