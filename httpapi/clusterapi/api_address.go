package clusterapi

import (
	"net/netip"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// AddressChecker knows this node's network interfaces.
type AddressChecker interface {
	// CheckAPIAddress returns why this node could not hold a virtual API address.
	CheckAPIAddress(netip.Addr) error
}

// apiAddress checks a requested virtual API address, and returns it in canonical form. Apply checks
// what the state knows, such as the addresses of the other nodes.
func (s *server) apiAddress(view *cluster.View, text string) (string, error) {
	if text = strings.TrimSpace(text); text == "" || text == view.Settings().APIAddress {
		return text, nil
	}
	ip, err := usertext.Addr(text)
	if err != nil {
		return "", badSetting("api_address", "%.80q", "an IP address without a prefix length, such as 192.0.2.10", text)
	}
	ip = ip.Unmap()
	for n := range view.Nodes() {
		if n.Address == ip.String() {
			return "", cluster.Errorf(cluster.Conflict, "The address %s belongs to the node %s: choose an unused address", ip, n.Name)
		}
	}
	if s.Addresses != nil {
		if err := s.Addresses.CheckAPIAddress(ip); err != nil {
			return "", cluster.Errorf(cluster.Invalid, "The API address cannot be used: %v", err)
		}
	}
	return ip.String(), nil
}
