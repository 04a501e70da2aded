package network

import (
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// extension is a part of Neutron's API that is served.
type extension struct {
	Name        string   `json:"name"`
	Alias       string   `json:"alias"`
	Description string   `json:"description"`
	Updated     string   `json:"updated"`
	Links       []string `json:"links"`
}

// extensions are those that this service has, and no others: clients ask before they use one.
var extensions = []extension{
	{"Address group", "address-group", "Named lists of IP prefixes.", "2020-07-15T10:00:00-00:00", []string{}},
	{"Address scope", "address-scope", "Sets of subnet pools whose prefixes do not overlap.", "2015-07-26T10:00:00-00:00", []string{}},
	{"Default Subnetpools", "default-subnetpools", "A subnet can come from the default subnet pool.", "2016-02-18T10:00:00-00:00", []string{}},
	{"DHCP Agent Scheduler", "dhcp_agent_scheduler", "The nodes that serve DHCP for a network.", "2013-02-07T10:00:00-00:00", []string{}},
	{"DNS Integration", "dns-integration", "DNS names of ports and DNS domains of networks.", "2015-08-15T10:00:00-00:00", []string{}},
	{"Neutron Extra DHCP options", "extra_dhcp_opt", "Further DHCP options for a port.", "2013-03-17T10:00:00-00:00", []string{}},
	{"Network IP Availability", "network-ip-availability", "The numbers of used and of all addresses of a network.", "2015-09-24T10:00:00-00:00", []string{}},
	{"RBAC Policies", "rbac-policies", "Networks can be shared with chosen projects.", "2015-06-17T10:00:00-00:00", []string{}},
	{"Add address_group type to RBAC", "rbac-address-group", "Address groups can be shared.", "2021-01-20T10:00:00-00:00", []string{}},
	{"Add security_group type to network RBAC", "rbac-security-groups", "Security groups can be shared.", "2019-02-14T10:00:00-00:00", []string{}},
	{"Remote address group id field for security group rules", "security-groups-remote-address-group", "Rules can name an address group.", "2020-08-25T10:00:00-00:00", []string{}},
	{"Neutron Service Type Management", "service-type", "The providers of each service.", "2013-01-20T10:00:00-00:00", []string{}},
	{"Subnet Allocation", "subnet_allocation", "Subnets can come from subnet pools.", "2015-03-30T10:00:00-00:00", []string{}},
	{"Subnet belonging to an external network", "subnet-external-network", "Every project that sees an external network sees its subnets.", "2024-02-05T18:00:00-00:00", []string{}},
	{"Subnet Pool Prefix Operations", "subnetpool-prefix-ops", "Prefixes can be added to and removed from a subnet pool.", "2019-02-08T10:00:00-00:00", []string{}},
	{"Quality of Service", "qos", "Policies that limit and mark the traffic of ports and networks.", "2015-06-08T10:00:00-00:00", []string{}},
	{"Direction for QoS bandwidth limit rule", "qos-bw-limit-direction", "Bandwidth limits apply to ingress or egress.", "2017-04-10T10:00:00-00:00", []string{}},
	{"QoS default policy", "qos-default", "New networks get their project's default policy.", "2017-04-06T10:00:00-00:00", []string{}},
	{"Floating IP QoS", "qos-fip", "Floating IPs can have a QoS policy.", "2017-07-20T00:00:00-00:00", []string{}},
	{"QoS port network policy", "qos-port-network-policy", "Ports show the policy of their network.", "2019-11-01T10:00:00-00:00", []string{}},
	{"Details of QoS rule types", "qos-rule-type-details", "The parameters of each type of rule.", "2017-06-22T10:00:00-00:00", []string{}},
	{"Trunk Extension", "trunk", "Ports can carry the traffic of other ports with VLAN tags.", "2016-01-01T10:00:00-00:00", []string{}},
	{"Trunk port details", "trunk-details", "A parent port shows its trunk.", "2016-01-01T10:00:00-00:00", []string{}},
	{"Logging API Extension", "logging", "Logs of what security groups drop.", "2017-01-01T10:00:00-00:00", []string{}},
	{"agent", "agent", "The nodes of the cluster, as agents.", "2013-02-03T10:00:00-00:00", []string{}},
	{"Allowed Address Pairs", "allowed-address-pairs", "Addresses that a port may send from besides its own.", "2013-07-23T10:00:00-00:00", []string{}},
	{"Availability Zone", "availability_zone", "The availability zones of the nodes.", "2015-01-01T10:00:00-00:00", []string{}},
	{"Availability Zone Filter Extension", "availability_zone_filter", "Availability zones can be filtered.", "2018-06-22T10:00:00-00:00", []string{}},
	{"Port Binding", "binding", "The host to which a port is bound.", "2014-02-03T10:00:00-00:00", []string{}},
	{"Empty String Filtering Extension", "empty-string-filtering", "A filter matches an empty string.", "2018-05-01T10:00:00-00:00", []string{}},
	{"Neutron external network", "external-net", "The attribute router:external.", "2013-01-14T10:00:00-00:00", []string{}},
	{"IP address substring filtering", "ip-substring-filtering", "Ports can be listed by a part of their address.", "2017-11-28T09:00:00-00:00", []string{}},
	{"Network MTU", "net-mtu", "The MTU of a network.", "2015-03-25T10:00:00-00:00", []string{}},
	{"Network MTU (writable)", "net-mtu-writable", "The MTU of a network can be changed.", "2017-07-12T00:00:00-00:00", []string{}},
	{"Pagination support", "pagination", "Lists can be read in pages, in both directions.", "2016-06-12T00:00:00-00:00", []string{}},
	{"Neutron Port MAC address regenerate", "port-mac-address-regenerate", "A null mac_address gives a port a new one.", "2018-05-03T10:00:00-00:00", []string{}},
	{"Port filtering on security groups", "port-security-groups-filtering", "Ports can be listed by security group.", "2018-01-09T09:00:00-00:00", []string{}},
	{"Port Security", "port-security", "Anti-spoofing filters can be disabled.", "2012-07-23T10:00:00-00:00", []string{}},
	{"project_id field enabled", "project-id", "project_id beside tenant_id.", "2016-09-09T09:09:09-09:09", []string{}},
	{"Provider Network", "provider", "The physical network of a network.", "2012-09-07T10:00:00-00:00", []string{}},
	{"Quota engine limit check", "quota-check-limit", "A quota limit below the current usage can be rejected.", "2021-09-08T16:00:00-00:00", []string{}},
	{"Quota management support", "quotas", "Limits for each project.", "2012-07-29T10:00:00-00:00", []string{}},
	{"Quota details management support", "quota_details", "The usage of each quota.", "2017-02-10T10:00:00-00:00", []string{}},
	{"If-Match constraints based on revision_number", "revision-if-match", "Updates and deletes can require a revision number.", "2016-12-11T00:00:00-00:00", []string{}},
	{"security-group", "security-group", "Firewall rules for the ports of a project.", "2012-10-05T10:00:00-00:00", []string{}},
	{"Normalized CIDR field for security group rules", "security-groups-normalized-cidr", "Remote IP prefixes with the host bits cleared.", "2019-05-03T10:00:00-00:00", []string{}},
	{"Security group filtering on the shared field", "security-groups-shared-filtering", "Security groups can be filtered by shared.", "2021-10-05T09:00:00-00:00", []string{}},
	{"Sorting support", "sorting", "Lists can be sorted by their attributes.", "2016-06-12T00:00:00-00:00", []string{}},
	{"standard-attr-description", "standard-attr-description", "A description of each resource.", "2016-02-10T10:00:00-00:00", []string{}},
	{"standard-attr-revisions", "standard-attr-revisions", "A revision number of each resource.", "2016-04-11T10:00:00-00:00", []string{}},
	{"standard-attr-timestamp", "standard-attr-timestamp", "Creation and update times of each resource.", "2016-09-12T10:00:00-00:00", []string{}},
	{"Stateful security group", "stateful-security-group", "Security groups can be stateful or stateless.", "2019-11-26T09:00:00-00:00", []string{}},
	{"Tag support for resources with standard attribute", "standard-attr-tag", "Tags of networks, subnets, ports and security groups.", "2017-01-01T00:00:00-00:00", []string{}},
}

var allExtensions = slices.Concat(extensions, l3Extensions)

func (s *server) listExtensions(*http.Request) (any, error) {
	return map[string]any{"extensions": allExtensions}, nil
}

func (s *server) showExtension(r *http.Request) (any, error) {
	alias := chi.URLParam(r, "alias")
	i := slices.IndexFunc(allExtensions, func(e extension) bool { return e.Alias == alias })
	if i < 0 {
		return nil, cluster.Errorf(cluster.NotFound, "Extension with alias %s does not exist", clip(alias))
	}
	return map[string]any{"extension": allExtensions[i]}, nil
}

// listServiceProviders lists the one implementation of routers.
func (s *server) listServiceProviders(r *http.Request) (any, error) {
	if _, _, err := s.reader(r); err != nil {
		return nil, err
	}
	provider := map[string]any{"service_type": "L3_ROUTER_NAT", "name": "kilonova", "default": true}
	return list(r, "service_providers", []item{plainItem("kilonova", provider, nil)})
}

func (s *server) listZones(r *http.Request) (any, error) {
	v, _, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	var items []item
	for _, z := range zones(v) {
		items = append(items, item{id: z, body: map[string]string{"name": z, "resource": "network", "state": "available"},
			values: map[string][]string{"name": one(z)}})
	}
	return list(r, "availability_zones", items)
}
