package vswitch

import (
	"context"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// tunnelTableName names the table, of the inet family, that protects the host's VXLAN socket.
const tunnelTableName = "kilonova_tunnel"

// hostFilter is what the rules in the host's own namespace are made from.
type hostFilter struct {
	tunnel    netip.Addr
	port      int
	members   []netip.Addr // sorted, and of the tunnel's IP version
	exempt    []uint32     // the VNIs of the operator's own devices
	encrypted bool
}

func (s *Switches) protectHost(ctx context.Context, want Filter) error {
	if !s.config.Tunnel.IsValid() {
		return nil
	}
	host, p := s.config.Dir.Host(), &s.protection
	f := hostFilter{tunnel: s.config.Tunnel.WithZone(""), port: want.Port.Number(), encrypted: want.Encrypted}
	for _, m := range want.Members {
		if m.Is4() == f.tunnel.Is4() {
			f.members = append(f.members, m)
		}
	}
	foreign, err := foreignVNIs(host, f.port, f.tunnel.Is6())
	if err != nil {
		return err
	}
	p.foreign = foreign
	f.exempt = slices.DeleteFunc(slices.Clone(foreign), func(vni uint32) bool { return want.UsesVNI != nil && want.UsesVNI(vni) })
	if err := s.loadTunnelTable(ctx, f.script()); err != nil {
		return err
	}
	// The table does the same work, so a kernel without IPsec support is no reason to fail.
	err = f.syncPolicies(host)
	if err != nil && !p.policiesFailed {
		s.config.Log.Warn("failed to set the IPsec policies of the tunnel port, so only nftables protects it", "err", err)
	}
	p.policiesFailed = err != nil
	return nil
}

func (s *Switches) loadTunnelTable(ctx context.Context, script string) (err error) {
	host, p := s.config.Dir.Host(), &s.protection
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

// script replaces the rules of the host's table. Its sets are anonymous, so nobody can change them
// without changing a rule.
func (f hostFilter) script() string {
	t, header := newTable(), familyOf(f.tunnel).header
	var addresses []string
	for _, m := range f.members {
		addresses = append(addresses, m.String())
	}
	members := "{ " + strings.Join(addresses, ", ") + " }"
	toMember := fmt.Sprintf("udp dport %d %s daddr %s", f.port, header, members)

	// The source port differs for each flow of a guest, so guests could fill the host's connection table.
	const raw = -300
	t.baseChain("untrack_received", "prerouting", raw, "accept").add("udp dport %d %s daddr %s notrack", f.port, header, f.tunnel)
	t.baseChain("untrack_sent", "output", raw, "accept").add("%s notrack", toMember)

	version := strings.TrimSuffix(familyOf(f.tunnel).addressType, "_addr")
	t.baseChain("input", "input", -10, "accept").add("udp dport %d meta nfproto %s goto tunnel", f.port, version)
	received := f.exempting(t.chain("tunnel"))
	if f.encrypted {
		received.add("meta ipsec missing drop")
		t.baseChain("encrypted", "output", -10, "accept").add("udp dport %d meta nfproto %s rt ipsec missing goto plain", f.port, version)
		f.exempting(t.chain("plain")).add("drop")
	}
	received.add("%s daddr %s goto sender", header, f.tunnel)
	received.add("drop")

	// Masquerading would give a container's packet this host's address. Hosts may route for each other.
	t.baseChain("forward", "forward", -10, "accept").add("%s goto forwarded", toMember)
	f.exempting(t.chain("forwarded")).add("goto sender")

	// An encapsulated packet keeps the socket of the inner one. That is the guest's tap, which libvirt
	// opens as root, or a socket of another namespace, which has no user here.
	t.baseChain("output", "output", -10, "accept").add("%s meta skuid != 0 goto from_user", toMember)
	f.exempting(t.chain("from_user")).add("drop")

	// Such a link leads to guests or containers, unless the route to the sender uses it.
	sender := t.chain("sender")
	for _, kind := range []string{"bridge", "veth", "tun"} {
		sender.add("meta iifkind %q fib saddr . iif oif missing drop", kind)
	}
	sender.add("%s saddr %s accept", header, members)
	sender.add("drop")
	const name = "inet " + tunnelTableName
	return "add table " + name + "\nflush table " + name + "\n" + tableScript(name, nil, t)
}

// exempting begins a chain with the rule that accepts the operator's own VNIs.
func (f hostFilter) exempting(c *chain) *chain {
	var vnis []string
	for _, vni := range f.exempt {
		vnis = append(vnis, strconv.Itoa(int(vni)))
	}
	if len(vnis) > 0 {
		c.add("@th,96,24 { %s } accept", strings.Join(vnis, ", "))
	}
	return c
}

func readTunnelTable(host *netns.Namespace) ([]object, error) {
	rules, err := listObjects(host, unix.NFPROTO_INET, tunnelTableName, unix.NFT_MSG_GETRULE)
	if err != nil || len(rules) == 0 {
		return nil, err
	}
	tables, err := listObjects(host, unix.NFPROTO_INET, tunnelTableName, unix.NFT_MSG_GETTABLE) // it may be dormant
	return append(rules, tables...), err
}

// foreignVNIs returns the sorted VNIs of the operator's own VXLAN devices on a port. A device of the
// other IP version has a socket of its own, whose packets the filter does not see.
func foreignVNIs(host *netns.Namespace, port int, ipv6 bool) ([]uint32, error) {
	req := nl.NewNetlinkRequest(unix.RTM_GETLINK, unix.NLM_F_DUMP)
	req.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(unix.IFLA_INFO_KIND, nl.NonZeroTerminated("vxlan"))
	req.AddData(info)
	replies, err := host.Execute(unix.NETLINK_ROUTE, req)
	if err != nil {
		return nil, fmt.Errorf("list VXLAN devices: %w", err)
	}
	var vnis []uint32
	for _, reply := range replies {
		link, err := netlink.LinkDeserialize(nil, reply)
		if err != nil {
			return nil, fmt.Errorf("list VXLAN devices: %w", err)
		}
		v, ok := link.(*netlink.Vxlan)
		if ok && v.Port == port && !v.FlowBased && ipv6 == (len(v.SrcAddr) == 16 || len(v.Group) == 16) {
			vnis = append(vnis, uint32(v.VxlanId))
		}
	}
	slices.Sort(vnis)
	return slices.Compact(vnis), nil
}
