package vswitch

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// The priorities of the tunnel's IPsec policies, by which they are also recognised. The kernel
// prefers lower numbers, so the policies of an operator who encrypts the tunnel come first.
const (
	allowPriority = 0x7fff6b6e
	blockPriority = allowPriority + 1
)

// policy allows or blocks the packets from a range of addresses to a UDP port of this host.
type policy struct {
	source netip.Prefix
	port   int
	block  bool
}

// policies repeats the check of a packet's sender as IPsec policies that encrypt nothing. Unlike the
// table, they outlast "nft flush ruleset". They cannot match a VNI, so there are none while the
// operator's own tunnels share the port.
func (f hostFilter) policies() []policy {
	if len(f.exempt) > 0 {
		return nil
	}
	var all []policy
	for _, m := range f.members {
		all = append(all, policy{source: hostPrefix(m), port: f.port})
	}
	return append(all, policy{source: anyAddress(f.tunnel), port: f.port, block: true})
}

// anyAddress returns the prefix of all addresses in the IP version of a.
func anyAddress(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, 0).Masked() }

// syncPolicies makes the kernel's policies match. If the port cannot be opened to every member, the
// policies block nobody.
func (f hostFilter) syncPolicies(host *netns.Namespace) error {
	return host.Do(func() error {
		have, err := listPolicies()
		if err != nil {
			return err
		}
		want := map[policy]bool{}
		for _, p := range f.policies() { // the one that blocks is the last
			if !have[p] {
				// An operator's policy with the same selector stays.
				if err = netlink.XfrmPolicyAdd(p.entry()); errors.Is(err, unix.EEXIST) {
					err = nil
				} else if err != nil {
					err = fmt.Errorf("add the policy for %s: %w", p.source, err)
					break
				}
			}
			want[p] = true
		}
		for _, block := range []bool{true, false} {
			for p := range have {
				if !want[p] && p.block == block {
					err = errors.Join(err, netlink.XfrmPolicyDel(p.entry()))
				}
			}
		}
		return err
	})
}

// listPolicies returns the tunnel's policies in the calling thread's namespace.
func listPolicies() (map[policy]bool, error) {
	entries, err := netns.Dump(func() ([]netlink.XfrmPolicy, error) { return netlink.XfrmPolicyList(netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list policies: %w", err)
	}
	policies := map[policy]bool{}
	for _, e := range entries {
		if e.Dir == netlink.XFRM_DIR_IN && (e.Priority == allowPriority || e.Priority == blockPriority) {
			address, _ := netip.AddrFromSlice(e.Src.IP)
			bits, size := e.Src.Mask.Size()
			if size == 32 {
				address = address.Unmap()
			}
			policies[policy{netip.PrefixFrom(address, bits), e.DstPort, e.Priority == blockPriority}] = true
		}
	}
	return policies, nil
}

func (p policy) entry() *netlink.XfrmPolicy {
	ipNet := func(p netip.Prefix) *net.IPNet {
		return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
	}
	e := &netlink.XfrmPolicy{
		Dir: netlink.XFRM_DIR_IN, Src: ipNet(p.source), Dst: ipNet(anyAddress(p.source.Addr())),
		Proto: unix.IPPROTO_UDP, DstPort: p.port, Priority: allowPriority,
	}
	if p.block {
		e.Action, e.Priority = netlink.XFRM_POLICY_BLOCK, blockPriority
	}
	return e
}
