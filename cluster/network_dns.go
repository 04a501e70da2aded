package cluster

import (
	"cmp"
	"strings"
)

// defaultDNSDomain is the domain of the ports of a network that has none of its own.
const defaultDNSDomain = "openstack.internal"

// Domain returns the DNS domain of the network's ports, in lower case and without a final dot.
func (n *Network) Domain() string {
	return cmp.Or(strings.TrimSuffix(n.DNSDomain, "."), defaultDNSDomain)
}

// PortName returns the name of a port within its network's domain, as one DNS label in lower case.
// It is the port's dns_name, or else the host name of its instance. It is empty if the port has
// neither.
func (v *View) PortName(p *Port) string {
	name := p.DNSName
	if in, ok := tablesOf(v).instances.Get(InstanceID(p.Device)); ok && name == "" {
		name = in.Spec.Hostname
	}
	label, _, _ := strings.Cut(name, ".")
	return strings.ToLower(label)
}

// AddressNamePrefix begins every result of AddressName.
const AddressNamePrefix = "host-"

var addressSeparators = strings.NewReplacer(".", "-", ":", "-")

// AddressName returns the DNS label of an address of a port that has no name, such as host-10-0-0-5.
func AddressName(address string) string {
	return AddressNamePrefix + addressSeparators.Replace(address)
}

// The limits on DNS names, in characters (RFC 1035, section 2.3.4).
const (
	maxDNSLabel = 63
	maxDNSName  = 253
)

// checkDNSName accepts an empty name, or labels of lower-case letters, digits and inner hyphens with
// an optional final dot.
func checkDNSName(attribute, name string) *Error {
	if name == "" {
		return nil
	}
	labels := strings.TrimSuffix(name, ".")
	valid := len(labels) <= maxDNSName
	for label := range strings.SplitSeq(labels, ".") {
		valid = valid && label != "" && len(label) <= maxDNSLabel && strings.Trim(label, "-") == label &&
			strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
	}
	if !valid {
		return InvalidInput(attribute, "'%.80s' is not a valid DNS name.", name)
	}
	return nil
}

// checkDNSLabel is checkDNSName for a single label.
func checkDNSLabel(attribute, label string) *Error {
	if strings.Contains(label, ".") {
		return InvalidInput(attribute, "'%.80s' must be one label, without dots.", label)
	}
	return checkDNSName(attribute, label)
}

// maxDNSZone leaves room for the labels of a server and its project.
const maxDNSZone = maxDNSName - 2*(maxDNSLabel+1)

// checkDNSZone accepts an empty zone. The last label of any other has a letter, unlike an address.
func checkDNSZone(zone string) *Error {
	last := zone[strings.LastIndex(zone, ".")+1:]
	if zone != "" && (checkDNSName("dns_zone", zone) != nil || len(zone) > maxDNSZone || strings.Trim(last, "0123456789") == "") {
		return Errorf(Invalid, "The DNS zone %.80q is not a domain name such as cloud.example.com. It may have letters, digits, "+
			"hyphens and dots, and at most %d characters.", zone, maxDNSZone)
	}
	return nil
}
