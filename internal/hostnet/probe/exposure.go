package probe

import (
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/internal/hostnet/netns"
)

// checkExposure finds the bridges through which guests reach the host, although the operator has
// given it no address there. Linux gives a bridge a link-local IPv6 address by itself, and accepts
// IPv4 packets for any of the host's addresses on every link.
func checkExposure(host *netns.Namespace, bridges []string) (findings []Finding) {
	for _, name := range bridges {
		bridge, err := host.LinkByName(name)
		if err != nil {
			continue // the node reports a missing bridge
		}
		addresses, err := host.AddrList(bridge, netlink.FAMILY_ALL)
		configured := func(a netlink.Addr) bool { return a.IP.To4() != nil || !a.IP.IsLinkLocalUnicast() }
		if err != nil || slices.ContainsFunc(addresses, configured) {
			continue
		}
		if len(addresses) > 0 {
			findings = append(findings, Finding{HostExposedIPv6, name})
		}
		// On a link without an address, the loose mode drops as much as the strict one.
		if setting(host, "ipv4/conf/all/rp_filter") == "0" && setting(host, "ipv4/conf/"+name+"/rp_filter") == "0" {
			findings = append(findings, Finding{HostExposedIPv4, name})
		}
	}
	return findings
}

// setting returns a value below /proc/sys/net, or "" if there is none.
func setting(ns *netns.Namespace, path string) string {
	var value []byte
	_ = ns.Do(func() (err error) {
		value, err = os.ReadFile("/proc/sys/net/" + path)
		return err
	})
	return strings.TrimSpace(string(value))
}
