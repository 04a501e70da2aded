package cli

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/usertext"
	"github.com/kilonova/kilonova/node"
)

const apiAddressUsage = "virtual IP address of the API, which one live node holds; an unused address in the nodes' subnet"

// addAPIFlags adds the settings that say how clients reach the API.
func addAPIFlags(f *pflag.FlagSet, a *node.APIAccess) {
	f.StringVar(&a.CertFile, "api-cert", "", "PEM file with your own certificate chain for the API; reloaded when it changes")
	f.StringVar(&a.KeyFile, "api-key", "", "PEM file with the private key of --api-cert (default: the --api-cert file)")
	f.StringArrayVar(&a.Names, "api-name", nil, "DNS name or IP address to add to the API certificate that the cluster issues; may be given more than once")
	f.StringArrayVar(&a.TrustedProxies, "trusted-proxy", nil, "address or CIDR range of a reverse proxy whose X-Forwarded headers are trusted; may be given more than once")
}

// firstAPIAddress reads the flag --api-address of "node init".
func firstAPIAddress(value, backup string) (netip.Addr, error) {
	ip, err := usertext.Addr(value)
	switch {
	case value == "":
		return netip.Addr{}, nil
	case err != nil:
		return netip.Addr{}, fmt.Errorf("--api-address %q is not an IP address without a prefix length, e.g. 192.0.2.10", value)
	case backup != "":
		return netip.Addr{}, errors.New("--api-address cannot be used with --restore: the backup has the cluster's settings")
	}
	return ip, nil
}

// apiAddressLine describes the virtual API address for "cluster show".
func apiAddressLine(o clusterapi.Overview) string {
	switch {
	case o.APIAddressHolder != "":
		return o.APIAddress + " on " + o.APIAddressHolder
	case o.Restored != nil && !o.Restored.Confirmed:
		return o.APIAddress + " (unused until \"kilonova cluster confirm-restore\")"
	}
	return o.APIAddress + " (no node holds it at the moment)"
}
