package cli

import (
	"fmt"
	"net/netip"

	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/internal/usertext"
)

func (s *settings) addTunnelFlags(f *pflag.FlagSet) {
	f.StringVar(&s.tunnel, "tunnel-address", "", "IP address of this host for the VXLAN packets of private networks (default: the --bind address)")
	f.IntVar(&s.cfg.TunnelMTU, "tunnel-mtu", 0, "MTU of the path between the hosts' tunnel addresses (default: that of the interface with the address, or 1500 on the loopback interface)")
}

// parseOptionalAddress returns the zero address for an empty setting.
func parseOptionalAddress(flag, text string) (netip.Addr, error) {
	if usertext.Trim(text) == "" {
		return netip.Addr{}, nil
	}
	address, err := usertext.Addr(text)
	if err != nil {
		return address, fmt.Errorf("%s %q is not an IP address, e.g. 10.0.9.11", flag, text)
	}
	return address, nil
}
