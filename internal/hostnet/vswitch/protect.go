package vswitch

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/hostnet/netns"
	"github.com/kilonova/kilonova/internal/hostnet/spec"
)

// tunnelTableName names the table, of the inet family, that protects the host's VXLAN socket.
const tunnelTableName = "kilonova_tunnel"

// protection is what Protect loaded last.
type protection struct {
	mu     sync.Mutex
	script string
	loaded []object     // the table as the kernel showed it afterwards
	spread []netip.Addr // the members that all provider networks have
}

// Protect keeps everybody but the cluster's members, given by their tunnel addresses, from sending
// VXLAN packets into this host's networks. It also keeps the guests and routers of this host's
// provider networks from sending any to a member. It runs nft only if the members have changed or
// the host's table is not as it left it, so it can be called periodically.
//
// The kernel accepts VXLAN on every address of the host, so packets for other addresses than the
// tunnel address are dropped too. The VNIs of VXLAN devices in the host's own namespace are exempt.
func (s *Switches) Protect(ctx context.Context, members []netip.Addr) error {
	return s.protect(ctx, members, true)
}

// ProtectMembers is Protect for a host without tunnels. It leaves the host's own namespace alone,
// where other software may use the tunnel port.
func (s *Switches) ProtectMembers(ctx context.Context, members []netip.Addr) error {
	return s.protect(ctx, members, false)
}

func (s *Switches) protect(ctx context.Context, members []netip.Addr, tunnels bool) (err error) {
	s.protection.mu.Lock()
	defer s.protection.mu.Unlock()
	sorted := []netip.Addr{}
	for _, m := range append([]netip.Addr{s.config.Tunnel}, members...) {
		if m.IsValid() {
			sorted = append(sorted, m.Unmap().WithZone(""))
		}
	}
	slices.SortFunc(sorted, netip.Addr.Compare)
	sorted = slices.Compact(sorted)
	if tunnels {
		err = s.protectHost(ctx, sorted)
	}
	if err := errors.Join(err, s.protectSwitches(ctx, sorted)); err != nil {
		return fmt.Errorf("protect the tunnel port: %w", err)
	}
	return nil
}

func (s *Switches) protectHost(ctx context.Context, members []netip.Addr) error {
	if !s.config.Tunnel.IsValid() {
		return nil
	}
	host, p := s.config.Dir.Host(), &s.protection
	foreign, err := foreignVNIs(host)
	if err != nil {
		return err
	}
	script := tunnelScript(s.config.Tunnel.WithZone(""), members, foreign)
	if script == p.script {
		if found, err := readTunnelTable(host); err != nil || reflect.DeepEqual(found, p.loaded) {
			return err
		}
		s.config.Log.Warn("the nftables table that protects the tunnel port was changed, will restore it", "table", tunnelTableName)
	}
	p.script = ""
	if _, err := host.Nft(ctx, script); err != nil {
		return err
	}
	if p.loaded, err = readTunnelTable(host); err != nil {
		return err
	}
	if len(p.loaded) > 0 { // or else it was removed again already
		p.script = script
	}
	return nil
}

// tunnelScript replaces the rules of the host's table. Its sets are anonymous, so nobody can change
// them without changing a rule. A bridge that the route to the sender does not use is a provider
// bridge, on which the source address proves nothing.
func tunnelScript(tunnel netip.Addr, members []netip.Addr, foreignVNIs []string) string {
	f := familyOf(tunnel)
	var sources []string
	for _, m := range members {
		if familyOf(m) == f {
			sources = append(sources, m.String())
		}
	}
	t := newTable()
	version := strings.TrimSuffix(f.addressType, "_addr")
	t.baseChain("input", "input", -10, "accept").add("udp dport %d meta nfproto %s goto tunnel", spec.TunnelPort, version)
	c := t.chain("tunnel")
	if len(foreignVNIs) > 0 {
		c.add("@th,96,24 { %s } accept", strings.Join(foreignVNIs, ", "))
	}
	c.add(`meta iifkind "bridge" fib saddr . iif oif missing drop`)
	c.add("%s daddr %s %[1]s saddr { %[3]s } accept", f.header, tunnel, strings.Join(sources, ", "))
	c.add("drop")
	const name = "inet " + tunnelTableName
	return "add table " + name + "\nflush table " + name + "\n" + tableScript(name, nil, t)
}

func readTunnelTable(host *netns.Namespace) ([]object, error) {
	rules, err := listObjects(host, unix.NFPROTO_INET, tunnelTableName, unix.NFT_MSG_GETRULE)
	if err != nil || len(rules) == 0 {
		return nil, err
	}
	tables, err := listObjects(host, unix.NFPROTO_INET, tunnelTableName, unix.NFT_MSG_GETTABLE) // it may be dormant
	return append(rules, tables...), err
}

// foreignVNIs returns the VNIs of the operator's own VXLAN devices on the tunnel port. The kernel
// gives a VNI to one device only, so these lead into none of our networks.
func foreignVNIs(host *netns.Namespace) ([]string, error) {
	req := nl.NewNetlinkRequest(unix.RTM_GETLINK, unix.NLM_F_DUMP)
	req.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(unix.IFLA_INFO_KIND, nl.NonZeroTerminated("vxlan"))
	req.AddData(info)
	replies, err := execute(host, unix.NETLINK_ROUTE, req)
	if err != nil {
		return nil, fmt.Errorf("list VXLAN devices: %w", err)
	}
	var vnis []string
	for _, reply := range replies {
		link, err := netlink.LinkDeserialize(nil, reply)
		if err != nil {
			return nil, fmt.Errorf("list VXLAN devices: %w", err)
		}
		if v, ok := link.(*netlink.Vxlan); ok && v.Port == spec.TunnelPort && !v.FlowBased {
			vnis = append(vnis, strconv.Itoa(v.VxlanId))
		}
	}
	slices.Sort(vnis)
	return slices.Compact(vnis), nil
}

// protectSwitches gives the members to the provider networks that have been applied. Apply gives
// them to the others.
func (s *Switches) protectSwitches(ctx context.Context, members []netip.Addr) error {
	s.mu.Lock()
	s.members = members
	ids := sortedKeys(s.networks)
	s.mu.Unlock()
	if s.protection.spread != nil && slices.Equal(s.protection.spread, members) {
		return nil
	}
	s.protection.spread = nil
	var errs []error
	for _, id := range ids {
		errs = append(errs, s.withSlot(id, func(sl *slot) error {
			if n := sl.network; n != nil && n.applied.Uplink.Bridge != "" {
				return n.applyRules(ctx, n.applied, members) // a script that fails changes nothing
			}
			return nil
		}))
	}
	err := errors.Join(errs...)
	if err == nil {
		s.protection.spread = members
	}
	return err
}
