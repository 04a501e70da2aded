package network

import (
	"cmp"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/dnsnames"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// portDNSBody is the DNS attributes of a port.
type portDNSBody struct {
	DNSName    string           `json:"dns_name"`
	Assignment []assignmentBody `json:"dns_assignment"`
}

type assignmentBody struct {
	Address  string `json:"ip_address"`
	Hostname string `json:"hostname"`
	FQDN     string `json:"fqdn"`
}

// portDNS returns the name of a port, and the records that the DNS service has for it.
func portDNS(v *cluster.View, p *cluster.Port) portDNSBody {
	name := v.PortName(p)
	b := portDNSBody{DNSName: cmp.Or(p.DNSName, name), Assignment: []assignmentBody{}}
	if n, ok := v.Network(p.Network); ok {
		for _, ip := range rest.ShownAddresses(p) {
			host := name
			if host == "" {
				host = cluster.AddressName(ip.Address)
			}
			b.Assignment = append(b.Assignment, assignmentBody{ip.Address, host, host + "." + n.Domain() + "."})
		}
	}
	return b
}

// applyDNSName reads the name of a port: one label, which the domain of its network may follow.
func applyDNSName(v *cluster.View, a attributes, p *cluster.Port) error {
	before := p.DNSName
	if err := a.text("dns_name", &p.DNSName, maxName); err != nil {
		return err
	}
	if p.DNSName = strings.ToLower(p.DNSName); p.DNSName == before {
		return nil
	}
	n, ok := v.Network(p.Network)
	if _, domain, dotted := strings.Cut(p.DNSName, "."); ok && dotted && strings.TrimSuffix(domain, ".") != n.Domain() {
		return cluster.InvalidInput("dns_name", "'%s' is neither one label nor a name directly in %s.",
			clip(p.DNSName), n.Domain())
	}
	return nil
}

// applyDNSDomain reads the domain of a network.
func applyDNSDomain(a attributes, n *cluster.Network) error {
	before := n.DNSDomain
	if err := a.text("dns_domain", &n.DNSDomain, maxName); err != nil {
		return err
	}
	if n.DNSDomain = strings.ToLower(n.DNSDomain); n.DNSDomain == before {
		return nil
	}
	if n.DNSDomain != "" && !strings.HasSuffix(n.DNSDomain, ".") {
		return cluster.InvalidInput("dns_domain", "'%s' is not a FQDN: it must end with a dot.", clip(n.DNSDomain))
	}
	return nil
}

// floatingDomain returns the domain in which the cluster publishes a floating IP's name, or "".
func floatingDomain(v *cluster.View, f *cluster.FloatingIP) string {
	if zone := v.Settings().DNSZone; zone != "" && f.DNSName != "" {
		return dnsnames.ProjectLabel(v, f.Project) + "." + zone + "."
	}
	return ""
}

// applyFloatingDNS reads the name of a floating IP. Its domain is always that of its project.
func applyFloatingDNS(v *cluster.View, a attributes, f *cluster.FloatingIP) error {
	before, domain := f.DNSName, ""
	if err := firstError(a.text("dns_name", &f.DNSName, maxName), a.text("dns_domain", &domain, maxName)); err != nil {
		return err
	}
	f.DNSName = strings.ToLower(f.DNSName)
	own := floatingDomain(v, f)
	switch {
	case f.DNSName != "" && f.DNSName != before && own == "":
		return cluster.InvalidInput("dns_name", "The cluster has no DNS zone. An administrator sets one with `kilonova cluster settings --dns-zone`.")
	case domain != "" && !strings.EqualFold(strings.TrimSuffix(domain, ".")+".", own):
		return cluster.InvalidInput("dns_domain", "It needs a dns_name, and can only be the project's domain in the cluster's DNS zone. Leave it out.")
	}
	return nil
}
