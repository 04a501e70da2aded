package cli

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/usertext"
)

// parsePrefixes reads blocks of addresses. One address is a block, too.
func parsePrefixes(texts []string) (all []netip.Prefix, err error) {
	for _, text := range texts {
		p, err := usertext.Prefix(text)
		if err != nil {
			return nil, fmt.Errorf("--import-from %q is not an IP address or CIDR range, e.g. 10.0.5.0/24", text)
		}
		all = append(all, p.Masked())
	}
	return all, nil
}

// parseForwarders reads the addresses of DNS servers, each with an optional port.
func parseForwarders(texts []string) (all []netip.AddrPort, err error) {
	const dnsPort = 53
	for _, text := range texts {
		server, err := usertext.AddrPort(text, dnsPort)
		if err != nil {
			return nil, fmt.Errorf("--dns-forwarder %q is not an IP address with an optional port, e.g. 10.0.0.1 or 10.0.0.1:5353", text)
		}
		all = append(all, server)
	}
	return all, nil
}

// openBridge is what stands behind a bridge that members may make networks on.
const openBridge = "open"

// parseBridges reads LABEL=BRIDGE[,open] pairs: the bridges, and the labels that are open.
func parseBridges(pairs []string) (bridges map[string]string, open []string, err error) {
	for _, pair := range pairs {
		label, rest, ok := strings.Cut(pair, "=")
		bridge, option, optioned := strings.Cut(rest, ",")
		if !ok || label == "" || bridge == "" || len(bridge) > 15 || strings.ContainsAny(bridge, "/ ") || optioned && option != openBridge {
			return nil, nil, fmt.Errorf("--bridge %q is not NETWORK=BRIDGE or NETWORK=BRIDGE,open, e.g. lan=br0", pair)
		}
		if bridges == nil {
			bridges = map[string]string{}
		}
		if old, twice := bridges[label]; twice && (old != bridge || optioned != slices.Contains(open, label)) {
			return nil, nil, fmt.Errorf("--bridge has conflicting values for %s: %s and %s", label, old, rest)
		}
		bridges[label] = bridge
		if optioned && !slices.Contains(open, label) {
			open = append(open, label)
		}
	}
	slices.Sort(open)
	return bridges, open, nil
}
