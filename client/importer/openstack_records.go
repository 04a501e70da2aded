package importer

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// This file has the records of OpenStack's APIs that both kinds of import read.

// sourceDetails are the attributes of a server that gophercloud does not decode.
type sourceDetails struct {
	Description string
	Locked      bool
	LockReason  string          `json:"locked_reason"`
	UserData    []byte          `json:"OS-EXT-SRV-ATTR:user_data"`
	Hostname    string          `json:"OS-EXT-SRV-ATTR:hostname"`
	Kernel      string          `json:"OS-EXT-SRV-ATTR:kernel_id"`
	DiskConfig  string          `json:"OS-DCF:diskConfig"`
	Ramdisk     string          `json:"OS-EXT-SRV-ATTR:ramdisk_id"`
	ConfigDrive string          `json:"config_drive"`
	Addresses   json.RawMessage // in the order of its NICs, which a map would lose
}

// neutronRecord has the attributes that all of Neutron's and Octavia's resources share.
type neutronRecord struct {
	ID, Name, Description string
	Tags                  []string
	Project               string `json:"project_id"`
	Enabled               bool   `json:"admin_state_up"`
	QoSPolicy             string `json:"qos_policy_id"`
}

func (r neutronRecord) label() string { return cmp.Or(r.Name, r.ID) }

type neutronAddress struct {
	Subnet  string `json:"subnet_id"`
	Address string `json:"ip_address"`
}

type neutronPort struct {
	neutronRecord
	MAC       string           `json:"mac_address"`
	Network   string           `json:"network_id"`
	Device    string           `json:"device_id"`
	Owner     string           `json:"device_owner"`
	Model     string           `json:"kilonova:nic_model"`
	VNICType  string           `json:"binding:vnic_type"`
	DNSName   string           `json:"dns_name"`
	Created   string           `json:"created_at"`
	Filtered  *bool            `json:"port_security_enabled"` // nil without that extension
	Groups    []string         `json:"security_groups"`
	Addresses []neutronAddress `json:"fixed_ips"`
	Trunk     any              `json:"trunk_details"`
	Pairs     []struct {
		Address string `json:"ip_address"`
		MAC     string `json:"mac_address"`
	} `json:"allowed_address_pairs"`
	Options []struct {
		Name      string `json:"opt_name"`
		Value     string `json:"opt_value"`
		IPVersion int    `json:"ip_version"`
	} `json:"extra_dhcp_opts"`
}

func (p *neutronPort) filtered() bool { return p.Filtered == nil || *p.Filtered }

type neutronGroup struct {
	neutronRecord
	Stateful *bool
	Rules    []neutronRule `json:"security_group_rules"`
}

type neutronRule struct {
	ID, Description, Direction, EtherType, Protocol string

	PortRangeMin         *int   `json:"port_range_min"`
	PortRangeMax         *int   `json:"port_range_max"`
	RemoteIPPrefix       string `json:"remote_ip_prefix"`
	RemoteGroupID        string `json:"remote_group_id"`
	RemoteAddressGroupID string `json:"remote_address_group_id"`
}

type novaGroup struct {
	ID, Name, Policy string
	Policies         []string // before microversion 2.64
	Members          []string
	Project          string `json:"project_id"`
	User             string `json:"user_id"`
	Rules            struct {
		MaxPerHost json.Number `json:"max_server_per_host"`
	}
}

func (g *novaGroup) policy() string { return cmp.Or(g.Policy, strings.Join(g.Policies, "")) }

type neutronFloatingIP struct {
	neutronRecord
	Address string `json:"floating_ip_address"`
	Network string `json:"floating_network_id"`
	Router  string `json:"router_id"`
	Target  string `json:"port_id"`
	Fixed   string `json:"fixed_ip_address"`
	DNSName string `json:"dns_name"`
}

type neutronNetwork struct {
	neutronRecord
	MTU       int
	Shared    bool
	External  bool   `json:"router:external"`
	Filtered  *bool  `json:"port_security_enabled"`
	Type      string `json:"provider:network_type"`
	DNSDomain string `json:"dns_domain"`
	Unmanaged bool   `json:"kilonova:unmanaged"`
}

func (n *neutronNetwork) filtered() bool { return n.Filtered == nil || *n.Filtered }

type neutronSubnet struct {
	neutronRecord
	CIDR        string
	Gateway     string                `json:"gateway_ip"`
	Pools       []cluster.AddressPool `json:"allocation_pools"`
	DNS         []string              `json:"dns_nameservers"`
	Routes      []cluster.Route       `json:"host_routes"`
	DHCP        bool                  `json:"enable_dhcp"`
	AddressMode cluster.IPv6Mode      `json:"ipv6_address_mode"`
	RAMode      cluster.IPv6Mode      `json:"ipv6_ra_mode"`
	Pool        string                `json:"subnetpool_id"`
}

// glanceFields are the attributes of an image that are strings, and not properties.
var glanceFields = strings.Fields(`id name status visibility owner disk_format container_format checksum os_hash_algo os_hash_value
	created_at updated_at self file schema direct_url stores`)

type glanceImage struct {
	ID, Name, Status, Owner string
	Visibility              cluster.Visibility
	Size                    int64
	Protected               bool
	Tags                    []string
	Hidden                  bool   `json:"os_hidden"`
	Disk                    string `json:"disk_format"`
	Container               string `json:"container_format"`
	Algorithm               string `json:"os_hash_algo"`
	Hash                    string `json:"os_hash_value"`
	MinDisk                 int64  `json:"min_disk"`
	MinRAM                  int64  `json:"min_ram"`
	properties              map[string]string
}

func (g *glanceImage) UnmarshalJSON(text []byte) error {
	type plain glanceImage
	var all map[string]any
	err := errors.Join(json.Unmarshal(text, (*plain)(g)), json.Unmarshal(text, &all))
	g.properties = map[string]string{}
	for key, value := range all {
		if s, ok := value.(string); ok && !slices.Contains(glanceFields, key) {
			g.properties[key] = s
		}
	}
	return err
}
