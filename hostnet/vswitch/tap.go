package vswitch

import (
	"errors"
	"fmt"
	"math"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// applyGuest joins a port's tap to the host's end of its veth, and returns the settings that are in
// effect. Neither link comes up before its frames are redirected, so none reaches the host's stack.
func (n *network) applyGuest(id string, have *port, veth netlink.Link, want portSettings) (portSettings, error) {
	tap, err := n.ensureTap(id, want)
	if err != nil {
		return want, err
	}
	if t, ok := tap.(*netlink.Tuntap); ok {
		want.multiQueue = isMultiQueue(t) // if it differs, the next Apply tries again
	}
	if err := setMTU(n.host, tap, want.mtu); err != nil {
		return want, err
	}
	for _, pair := range [][2]netlink.Link{{veth, tap}, {tap, veth}} {
		if err := errors.Join(disableIPv6(n.host, pair[0]), Redirect(n.host, pair[0], pair[1])); err != nil {
			return want, err
		}
	}
	// The limits are on the veth, because libvirt removes the queueing disciplines of a tap.
	if err := limitBoth(n.ns, have.link, veth, want); err != nil {
		return want, err
	}
	return want, errors.Join(setUp(n.host, veth, true), setUp(n.host, tap, true), syncCarrier(n.ns, have.link))
}

func isMultiQueue(tap *netlink.Tuntap) bool { return tap.Flags&netlink.TUNTAP_MULTI_QUEUE != 0 }

// ensureTap creates a persistent tap. The kernel cannot change whether a tap has several queues, so
// one of the wrong kind is replaced, unless a guest may have it open.
func (n *network) ensureTap(id string, want portSettings) (netlink.Link, error) {
	name := spec.TapName(id)
	link, err := findLink(n.host, name)
	if err != nil {
		return nil, err
	}
	if link != nil {
		tap, ok := link.(*netlink.Tuntap)
		closed := isUp(link) && link.Attrs().RawFlags&unix.IFF_LOWER_UP == 0
		if !ok || !closed || isMultiQueue(tap) == want.multiQueue {
			return link, nil
		}
		if err := deleteLink(n.host, name); err != nil {
			return nil, err
		}
	}
	if n.config.GuestVeths {
		veth := netlink.NewVeth(linkAttrs(name, want.mtu))
		veth.PeerName, veth.PeerHardwareAddr = GuestVethName(id), want.mac[:]
		err = n.host.LinkAdd(veth)
	} else {
		tap := &netlink.Tuntap{LinkAttrs: linkAttrs(name, 0), Mode: netlink.TUNTAP_MODE_TAP}
		tap.Flags = netlink.TUNTAP_TUN_EXCL | netlink.TUNTAP_NO_PI | netlink.TUNTAP_VNET_HDR
		if want.multiQueue {
			tap.Flags |= netlink.TUNTAP_MULTI_QUEUE
		}
		// A tap appears in the namespace of the thread that opens /dev/net/tun.
		err = n.host.Do(func() error { return n.host.LinkAdd(tap) })
	}
	if err != nil {
		return nil, fmt.Errorf("create tap %s: %w", name, err)
	}
	return n.host.LinkByName(name)
}

// Redirect sends every frame that arrives on one link out of another. It replaces an earlier
// redirect atomically.
func Redirect(host *netns.Namespace, from, to netlink.Link) error {
	if err := redirectAll(host, from.Attrs().Index, netlink.NewMirredAction(to.Attrs().Index)); err != nil {
		return fmt.Errorf("redirect %s to %s: %w", from.Attrs().Name, to.Attrs().Name, err)
	}
	return nil
}

// ingressHandle is that of a link's ingress queueing discipline, ffff: in the notation of tc.
const ingressHandle = 0xffff0000

func addIngress(ns *netns.Namespace, index int) error {
	err := ns.QdiscAdd(&netlink.Ingress{QdiscAttrs: netlink.QdiscAttrs{LinkIndex: index, Parent: netlink.HANDLE_INGRESS, Handle: ingressHandle}})
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	return err
}

// redirectAll applies actions to every frame that arrives on a link.
func redirectAll(ns *netns.Namespace, index int, actions ...netlink.Action) error {
	const firstFilter = 0x80000800 // 800::800 in the notation of tc
	if err := addIngress(ns, index); err != nil {
		return err
	}
	return ns.FilterReplace(&netlink.U32{
		FilterAttrs: netlink.FilterAttrs{LinkIndex: index, Parent: ingressHandle, Handle: firstFilter, Priority: 1, Protocol: unix.ETH_P_ALL},
		Actions:     actions,
	})
}

// limitBoth puts a port's bandwidth limits on the two ends of its veth.
func limitBoth(ns *netns.Namespace, link, peer netlink.Link, want portSettings) error {
	return errors.Join(limit(ns, link, want.in), limit(want.peerNS, peer, want.out))
}

// limit restricts the rate at which a link sends, or removes the restriction.
func limit(ns *netns.Namespace, link netlink.Link, rate spec.Rate) error {
	const (
		minQueueBytes   = 256 << 10 // a few packets that are not yet segmented
		maxBurstBytes   = 1 << 30
		maxBurstSeconds = 120 // the kernel takes the burst as a time in 32 bits
	)
	attrs := link.Attrs()
	tbf := &netlink.Tbf{QdiscAttrs: netlink.QdiscAttrs{LinkIndex: attrs.Index, Parent: netlink.HANDLE_ROOT, Handle: netlink.MakeHandle(1, 0)}}
	if rate.BytesPerSecond == 0 {
		if err := ns.QdiscDel(tbf); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EINVAL) {
			return fmt.Errorf("remove the bandwidth limit of %s: %w", attrs.Name, err)
		}
		return nil
	}
	tbf.Rate = min(rate.BytesPerSecond, math.MaxInt64/maxBurstSeconds)
	burst := rate.BurstBytes
	if burst == 0 {
		burst = tbf.Rate / 10
	}
	burst = min(max(burst, 2*uint64(attrs.MTU)), maxBurstBytes, tbf.Rate*maxBurstSeconds)
	tbf.Buffer = netlink.Xmittime(tbf.Rate, uint32(burst))
	tbf.Limit = uint32(min(max(tbf.Rate/20, minQueueBytes), maxBurstBytes)) // 50 ms
	if err := ns.QdiscReplace(tbf); err != nil {
		return fmt.Errorf("limit the bandwidth of %s: %w", attrs.Name, err)
	}
	return nil
}

// PruneHostLinks deletes the taps and veths of guest ports that a crash left in the host's
// namespace. keepPort is given the spec.Token of each port's ID. It must also accept the ports that
// a concurrent Apply creates.
func (s *Switches) PruneHostLinks(keepPort func(token string) bool) error {
	host := s.config.Dir.Host()
	links, err := listLinks(host)
	errs := []error{err}
	for _, link := range links {
		name := link.Attrs().Name
		switch {
		case hasToken(name, tapPrefix) && !keepPort(name[len(tapPrefix):]):
			errs = append(errs, releaseTap(host, name))
		case hasToken(name, hostVethPrefix) && !keepPort(name[len(hostVethPrefix):]):
			errs = append(errs, deleteLink(host, name))
		}
	}
	return errors.Join(errs...)
}
