package clusterapi

import (
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/dnsnames"
	"github.com/kilonova/kilonova/internal/usertext"
)

// ServerDNS is what the cluster's DNS zone has for a server.
type ServerDNS struct {
	Name      string   `json:"name"`      // empty if there is no zone, or the server is never published
	Addresses []string `json:"addresses"` // without any, the name does not resolve
}

var ShowServerDNS = route("GET /instances/{instance}/dns", forGrantees, classRead, (*call).showServerDNS,
	spec{reply: "dns", summary: "Show a server's name in the cluster's DNS zone", doc: "../operations/dns.md"})

func (c *call) showServerDNS() (ServerDNS, error) {
	out, zone := ServerDNS{Addresses: []string{}}, c.view.Settings().DNSZone
	in, err := c.visibleInstance()
	if err != nil || zone == "" {
		return out, err
	}
	name, records := dnsnames.OfServer(c.view, in)
	if name != "" {
		out.Name = name + "." + zone
	}
	for _, r := range records {
		out.Addresses = append(out.Addresses, r.Address.String())
	}
	return out, nil
}

// changeDNSZone returns the cluster's zone with the requested change. Apply checks it.
func (s *Settings) changeDNSZone(v *cluster.View) string {
	if s.DNSZone == nil {
		return v.Settings().DNSZone
	}
	zone := strings.ToLower(usertext.Trim(*s.DNSZone))
	if zone == "off" {
		return ""
	} else if zone == "." { // It would turn the zone off.
		return zone
	}
	return strings.TrimSuffix(zone, ".")
}

// checkDNS reports the nodes that cannot answer for the zone.
func (r *statusReport) checkDNS() {
	var failing []Ref
	problem := ""
	for n := range r.view.Nodes() {
		if n.Host.DNSProblem != "" && r.view.Settings().DNSZone != "" {
			failing, problem = append(failing, Ref{ID: string(n.ID), Name: n.Name}), n.Host.DNSProblem
		}
	}
	if len(failing) > 0 {
		r.add("networks", levelProblem, "", "").naming("dns_unavailable", "node", "The DNS zone is not served by ",
			": "+problem+". Another program must not use port 53 on a node's address.", failing)
	}
}
