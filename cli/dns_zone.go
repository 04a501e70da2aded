package cli

import (
	"context"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const dnsZoneUsage = "domain in which every node answers DNS queries for SERVER.PROJECT.ZONE"

var dnsNameColumn = column[serverRow]{"DNS name", "dns_name", func(s serverRow) any { return s.dnsName }}

// dnsNameOf returns a server's name in the cluster's zone if that resolves, and else "".
func (c *cloud) dnsNameOf(ctx context.Context, id string) string {
	l, err := c.cluster()
	if err != nil {
		return ""
	}
	dns, _ := call(ctx, l, clusterapi.ShowServerDNS.At(id)) // The server can be shown without it.
	if len(dns.Addresses) == 0 {
		return ""
	}
	return dns.Name
}
