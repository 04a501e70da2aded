package network

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/kilonova/kilonova/internal/usertext"
)

// listQuery returns the query of a list, with each filter's value in the form in which the same
// value in a body is stored. The value that created a resource therefore finds it. A value that
// cannot be converted stays as it is, and matches nothing.
func listQuery(r *http.Request) url.Values {
	q := r.URL.Query()
	etherType := etherTypeOf(q.Get("ethertype"))
	for key, values := range q {
		for i, text := range values {
			if key == "protocol" {
				values[i] = protocolOf(text, etherType)
			} else if convert, ok := filterConverters[key]; ok {
				values[i] = convert(text)
			}
		}
	}
	return q
}

// filterConverters has the attributes that are not stored as they were sent. Booleans are not among
// them, because matches knows them by their values.
var filterConverters = map[string]func(string) string{
	"gateway_ip": canonicalAddress, "floating_ip_address": canonicalAddress, "fixed_ip_address": canonicalAddress,
	"internal_ip_address": canonicalAddress, "fixed_ips": canonicalFixedIP, "mac_address": canonicalMAC,
	"cidr": canonicalNetwork, "normalized_cidr": canonicalNetwork, "remote_ip_prefix": canonicalPrefix,
	"external_port_range": canonicalPortRange, "internal_port_range": canonicalPortRange,
	"dns_name": strings.ToLower, "dns_domain": strings.ToLower,
	"ethertype": func(text string) string { return string(etherTypeOf(text)) },

	"mtu": canonicalNumber, "ip_version": canonicalNumber, "revision_number": canonicalNumber,
	"provider:segmentation_id": canonicalNumber, "port_range_min": canonicalNumber, "port_range_max": canonicalNumber,
	"external_port": canonicalNumber, "internal_port": canonicalNumber, "default_quota": canonicalNumber,
	"min_prefixlen": canonicalNumber, "max_prefixlen": canonicalNumber, "default_prefixlen": canonicalNumber,
}

var (
	canonicalAddress = usertext.Canonical(usertext.Addr)
	canonicalPrefix  = usertext.Canonical(usertext.Prefix)
	canonicalMAC     = usertext.Canonical(usertext.MAC)
	canonicalNumber  = usertext.Canonical(usertext.Int)

	canonicalNetwork = usertext.Canonical(func(text string) (netip.Prefix, error) {
		p, err := usertext.Prefix(text)
		return p.Masked(), err
	})
	canonicalPortRange = usertext.Canonical(func(text string) (string, error) {
		first, last, err := usertext.PortRange(text)
		return fmt.Sprintf("%d:%d", first, last), err
	})
)

// canonicalFixedIP converts the addresses in a filter such as "subnet_id=ID,ip_address=FD00::1".
func canonicalFixedIP(text string) string {
	parts := strings.Split(text, ",")
	for i, part := range parts {
		switch name, value, _ := strings.Cut(part, "="); name {
		case "ip_address":
			parts[i] = name + "=" + canonicalAddress(value)
		case "ip_address_substr":
			parts[i] = strings.ToLower(part)
		}
	}
	return strings.Join(parts, ",")
}
