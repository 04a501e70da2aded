package eventtext

import "strings"

// refusals stand for the message of a request whose event has only its status.
var refusals = map[string]string{
	"400": "The request was not valid.", "401": "The credentials were not accepted.", "403": "That was not allowed.",
	"404": "Something that the request names was not found.", "409": "That conflicted with something that exists.",
	"413": "The request was too large.", "429": "There were too many requests.", "503": "The cluster was not available.",
}

// ownNames replaces the names that the cluster gives to the network and the router that it creates.
var ownNames = strings.NewReplacer("auto_allocated_network", "Private network", "auto_allocated_router", "Private router")

// units are by the suffix of a field.
var units = map[string]string{"_gib": " GiB", "_mib": " MiB", ".mibps": " MiB/s"}

// opposites are the labels of the switches that people know the other way round.
var opposites = map[string]string{
	"down": "enabled", "disabled": "enabled", "no_groups": "uses security groups", "no_reserve": "keeps spare capacity",
}

// listFields are shown by what they gain and lose.
var listFields = strings.Fields("volumes media security_groups floating_ips hosts roles projects access implies interfaces")

// constantFields have values such as ROUND_ROBIN.
var constantFields = strings.Fields("algorithm persistent action status")

// structuredFields are lists whose items have members.
var structuredFields = strings.Fields(`pools routes fixed_ips address_pairs dhcp_options forwardings rules subports members
	mappings access_rules`)

// fieldLabels are for the fields, and the parts of their paths, whose names are not people's words.
var fieldLabels = map[string]string{
	"calendar": "schedule", "of": "saves", "cidr": "address range", "dns": "DNS servers", "key_name": "SSH key",
	"allowed": "allowed clients", "rise": "successes before return", "fall": "failures before removal",
	"port_min": "first port", "port_max": "last port", "ethertype": "IP version", "ra_mode": "router advertisements",
	"min_bits": "shortest prefix", "max_bits": "longest prefix", "default_bits": "default prefix length",
	"persistent": "session persistence", "media": "CDs", "pack": "fill hosts in turn", "verify_days": "days between verifications",
	"snat": "source NAT", "floatingip": "floating IPs", "subnetpool": "subnet pools", "loadbalancer": "load balancers",
	"healthmonitor": "health monitors", "l7policy": "L7 policies", "l7rule": "L7 rules", "instances": "servers", "cores": "vCPUs",
	"ram": "memory in MiB", "blob": "content", "neutron_defaults": "Neutron's defaults", "reserve_nodes": "spare hosts",
	"forced_down": "marked as failed", "disabled": "out of service",
}

// fieldWords are the spellings of single words.
var fieldWords = map[string]string{
	"api": "API", "ca": "CA", "cert": "certificate", "dhcp": "DHCP", "dn": "DN", "dns": "DNS", "ha": "HA", "id": "ID", "ip": "IP",
	"ips": "IPs", "ipv4": "IPv4", "ipv6": "IPv6", "mac": "MAC", "max": "maximum", "min": "minimum", "mtu": "MTU", "qos": "QoS",
	"rbac": "RBAC", "s3": "S3", "tls": "TLS", "ttl": "lifetime", "url": "URL", "urls": "URLs", "vcpus": "vCPUs", "vni": "VNI",
	"wwid": "WWID", "dir": "directory", "node": "host",
}
