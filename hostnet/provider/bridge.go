package provider

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// Bridge is a provider bridge as the kernel showed it at one moment.
type Bridge struct {
	Name  string
	Index int
	MAC   net.HardwareAddr
	MTU   int
	Up    bool

	// PortDelay is how long spanning tree blocks a new port. It is 0 without spanning tree.
	PortDelay time.Duration

	VLANAware bool
	VLANs     VLANs // of the bridge device itself
	Ports     []Port
}

// Port is a port of a Bridge.
type Port struct {
	Name     string
	Index    int
	MTU      int
	Physical bool // it may lead to the physical network: it is neither Kilonova's nor a guest's tap
	Carrier  bool
	Blocked  bool // by spanning tree
	VLANs    VLANs
}

// The states of a bridge port in which spanning tree keeps it from forwarding (linux/if_bridge.h).
const stateListening, stateLearning, stateBlocking = 1, 2, 4

// clockTick is the unit of a bridge's timers in netlink (USER_HZ).
const clockTick = 10 * time.Millisecond

// ReadBridge describes a bridge in the host's namespace.
func ReadBridge(host *netns.Namespace, name string) (*Bridge, error) {
	var device, ports [][]byte
	err := host.Do(func() (err error) {
		if device, err = getLinks(unix.AF_UNSPEC, unix.NLM_F_ACK, nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(name))); err != nil {
			return err
		}
		ports, err = getLinks(unix.AF_BRIDGE, unix.NLM_F_DUMP, nl.NewRtAttr(unix.IFLA_EXT_MASK, nl.Uint32Attr(nl.RTEXT_FILTER_BRVLAN_COMPRESSED)))
		return err
	})
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return nil, fmt.Errorf("read bridge %s: %w", name, err)
	}
	var b *Bridge
	if len(device) == 1 {
		b = bridgeOf(device[0])
	}
	if b == nil {
		return nil, fmt.Errorf("this host has no bridge named %q", name)
	}
	for _, message := range ports {
		b.addPort(host, message)
	}
	return b, nil
}

// getLinks sends a request that the netlink package lacks. It repeats a dump that was interrupted.
func getLinks(family, flags int, attr *nl.RtAttr) ([][]byte, error) {
	req := nl.NewNetlinkRequest(unix.RTM_GETLINK, flags)
	req.AddData(nl.NewIfInfomsg(family))
	req.AddData(attr)
	return netns.Dump(func() ([][]byte, error) { return req.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWLINK) })
}

// attributes are netlink attributes from the kernel, by type. Those that are missing read as zero.
type attributes map[uint16][]byte

func attributesOf(data []byte) attributes {
	list, _ := nl.ParseRouteAttr(data)
	all := make(attributes, len(list))
	for _, a := range list {
		all[a.Attr.Type&nl.NLA_TYPE_MASK] = a.Value
	}
	return all
}

func (a attributes) text(kind uint16) string { return unix.ByteSliceToString(a[kind]) }

func (a attributes) number(kind uint16) int {
	switch value := a[kind]; len(value) {
	case 1:
		return int(value[0])
	case 4:
		return int(binary.NativeEndian.Uint32(value))
	}
	return 0
}

// bridgeOf returns nil if the link is no bridge.
func bridgeOf(message []byte) *Bridge {
	header, attrs := nl.DeserializeIfInfomsg(message), attributesOf(message[unix.SizeofIfInfomsg:])
	info := attributesOf(attrs[unix.IFLA_LINKINFO])
	if info.text(unix.IFLA_INFO_KIND) != "bridge" {
		return nil
	}
	options := attributesOf(info[unix.IFLA_INFO_DATA])
	b := &Bridge{
		Name: attrs.text(unix.IFLA_IFNAME), Index: int(header.Index), MAC: attrs[unix.IFLA_ADDRESS], MTU: attrs.number(unix.IFLA_MTU),
		Up: header.Flags&unix.IFF_UP != 0, VLANAware: options.number(unix.IFLA_BR_VLAN_FILTERING) != 0,
	}
	if options.number(unix.IFLA_BR_STP_STATE) != 0 { // a port listens and then learns, each for the forward delay
		b.PortDelay = 2 * time.Duration(options.number(unix.IFLA_BR_FORWARD_DELAY)) * clockTick
	}
	return b
}

// addPort takes what a message of the bridge family says about this bridge.
func (b *Bridge) addPort(host *netns.Namespace, message []byte) {
	header, attrs := nl.DeserializeIfInfomsg(message), attributesOf(message[unix.SizeofIfInfomsg:])
	if int(header.Index) == b.Index {
		b.VLANs = vlansOf(attrs[unix.IFLA_AF_SPEC])
		return
	}
	// Some NIC drivers add a message about their own switch, which has no port state.
	options := attributesOf(attrs[unix.IFLA_PROTINFO])
	if attrs.number(unix.IFLA_MASTER) != b.Index || options[unix.IFLA_BRPORT_STATE] == nil {
		return
	}
	state := options.number(unix.IFLA_BRPORT_STATE)
	p := Port{
		Name: attrs.text(unix.IFLA_IFNAME), Index: int(header.Index), MTU: attrs.number(unix.IFLA_MTU),
		Carrier: header.Flags&unix.IFF_LOWER_UP != 0, VLANs: vlansOf(attrs[unix.IFLA_AF_SPEC]),
		Blocked: b.PortDelay > 0 && (state == stateListening || state == stateLearning || state == stateBlocking),
	}
	// Kilonova's links have a prefix and a token, and so do the taps that libvirt makes for it.
	if ours := len(p.Name) >= 14 && (strings.HasPrefix(p.Name, "kn") || strings.HasPrefix(p.Name, "tap")); !ours {
		link, err := host.LinkByIndex(p.Index)
		p.Physical = err == nil && link.Type() != "tuntap"
	}
	b.Ports = append(b.Ports, p)
}

// Port returns the port with a name, or nil.
func (b *Bridge) Port(name string) *Port {
	if i := slices.IndexFunc(b.Ports, func(p Port) bool { return p.Name == name }); i >= 0 {
		return &b.Ports[i]
	}
	return nil
}

func (b *Bridge) physical() []Port {
	return slices.DeleteFunc(slices.Clone(b.Ports), func(p Port) bool { return !p.Physical })
}

// Unplugged reports whether the bridge has physical ports, and none of them has a carrier.
func (b *Bridge) Unplugged() bool {
	ports := b.physical()
	return len(ports) > 0 && !slices.ContainsFunc(ports, func(p Port) bool { return p.Carrier })
}

func (b *Bridge) physicalMTU() (largest int) {
	for _, p := range b.physical() {
		largest = max(largest, p.MTU)
	}
	return largest
}

// UsableMTU returns the largest MTU that a network on the bridge can have.
func (b *Bridge) UsableMTU() int {
	if mtu := b.physicalMTU(); mtu > 0 {
		return min(b.MTU, mtu)
	}
	return b.MTU
}

// PortMTU returns the MTU for a port that Kilonova adds. A bridge takes the smallest MTU of its
// ports, so a port with the bridge's present MTU would keep it from following a NIC to a larger one.
func (b *Bridge) PortMTU() int { return max(b.MTU, b.physicalMTU()) }
