package network

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// pairBody is an address pair as clients see it.
type pairBody struct {
	MAC     string `json:"mac_address"`
	Address string `json:"ip_address"`
}

func pairBodies(p *cluster.Port) []pairBody {
	all := []pairBody{}
	for _, a := range p.AddressPairs {
		b := pairBody{a.MAC, a.Address}
		if b.MAC == "" {
			b.MAC = p.MAC
		}
		all = append(all, b)
	}
	return all
}

// applyPairs reads the address pairs that a port is to have. What they say is judged with the port.
func applyPairs(a attributes, p *cluster.Port) error {
	if !a.has("allowed_address_pairs") {
		return nil
	}
	var asked []map[string]string
	if err := read(a, "allowed_address_pairs", &asked); err != nil {
		return err
	}
	p.AddressPairs = nil
	for _, one := range asked {
		address, ok := one["ip_address"]
		if !ok {
			return &rest.HTTPError{Status: http.StatusBadRequest, Code: cluster.Invalid, Type: "AllowedAddressPairsMissingIP",
				Message: "AllowedAddressPair must contain ip_address"}
		}
		address, err := pairAddress(address)
		if err != nil {
			return err
		}
		next := cluster.AddressPair{Address: address}
		if mac, ok := one["mac_address"]; ok {
			hw, err := usertext.MAC(mac)
			if err != nil {
				return cluster.Errorf(cluster.Invalid, "'%s' is not a valid MAC address.", clip(mac))
			}
			if next.MAC = hw.String(); next.MAC == p.MAC {
				next.MAC = "" // it goes with the port's
			}
		}
		delete(one, "ip_address")
		delete(one, "mac_address")
		if len(one) > 0 {
			return cluster.Errorf(cluster.Invalid, "Unrecognized attribute(s) '%s'", clip(strings.Join(slices.Sorted(maps.Keys(one)), ", ")))
		}
		p.AddressPairs = append(p.AddressPairs, next)
	}
	return nil
}

// pairAddress returns the address or range of a pair as it was written, as Neutron does. A spelling
// that the state cannot read, such as one with a netmask, is returned in canonical form.
func pairAddress(text string) (string, error) {
	p, err := usertext.Prefix(text)
	switch {
	case err != nil || strings.Contains(text, "%"):
		return text, nil // Apply refuses it.
	case p.Addr().IsMulticast():
		return "", cluster.InvalidInput("allowed_address_pairs", "'%s' is a multicast address, which no port can send from.", clip(text))
	}
	if _, err := (cluster.AddressPair{Address: text}).Prefix(); err == nil {
		return text, nil
	}
	if !strings.Contains(text, "/") {
		return p.Addr().String(), nil
	}
	return p.String(), nil
}
