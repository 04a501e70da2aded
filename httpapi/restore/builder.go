package restore

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Commit applies a command, and returns a view that has its result.
type Commit = func(cluster.Op) (*cluster.View, error)

// builder creates saved networking in a project, one command at a time. The ID of each new resource
// follows from that of the saved one, so work that was interrupted can be repeated.
type builder struct {
	view    *cluster.View
	commit  Commit
	project cluster.ProjectID
	seed    string // of the IDs

	// isolated gives every network a private one in its place, and connects nothing to the outside.
	isolated bool

	// keepsIDs gives each new resource the ID of the saved one, unless something else has that.
	keepsIDs bool

	// limited gives only the rights of standby_rights.go, because another cluster wrote what is restored.
	limited bool

	tag   string   // of each network; may be empty
	notes []string // what differs from the original

	withheld  []string // the notes about rights that a standby lacks
	addresses []string // the notes about saved addresses that are not kept
	failed    []Item   // what is missing or differs, and no documented limit explains
}

func (b *builder) do(op cluster.Op) error {
	view, err := b.commit(op)
	if err == nil {
		b.view = view
	}
	return err
}

func (b *builder) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(b.notes, text) {
		b.notes = append(b.notes, text)
	}
}

// loseAddress notes a saved address that something does not get.
func (b *builder) loseAddress(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(b.addresses, text) {
		b.addresses = append(b.addresses, text)
		b.note("%s", text)
	}
}

// fail records a failed item, unless err is nil.
func (b *builder) fail(kind, name string, err error) {
	if err != nil && !slices.ContainsFunc(b.failed, func(i Item) bool { return i.Kind == kind && i.Name == name && i.Err.Error() == err.Error() }) {
		b.failed = append(b.failed, Item{Kind: kind, Name: name, Err: err})
	}
}

func derivedID(seed, saved string) string {
	return uuid.NewSHA1(uuid.NameSpaceOID, []byte(seed+"/"+saved)).String()
}

// partID returns the ID of what stands for a saved part of a resource, such as a rule.
func (b *builder) partID(saved string) string {
	if b.keepsIDs {
		return saved
	}
	return derivedID(b.seed, saved)
}

// idOf returns the ID of what stands for a saved resource, and whether that exists. It is the original
// if the project still has that.
func idOf[ID ~string, T any](b *builder, saved ID, find func(ID) (*T, bool), owner func(*T) cluster.ProjectID) (ID, bool) {
	if original, ok := find(saved); ok && owner(original) == b.project || !ok && b.keepsIDs && !b.view.IDIsTaken(string(saved)) {
		return saved, ok
	}
	id := ID(derivedID(b.seed, string(saved)))
	_, exists := find(id)
	return id, exists
}

func (b *builder) networkID(saved cluster.NetworkID) (cluster.NetworkID, bool) {
	return idOf(b, saved, b.view.Network, func(n *cluster.Network) cluster.ProjectID { return n.Project })
}

func (b *builder) subnetID(saved cluster.SubnetID) (cluster.SubnetID, bool) {
	return idOf(b, saved, b.view.Subnet, func(s *cluster.Subnet) cluster.ProjectID { return s.Project })
}

func (b *builder) portID(saved cluster.PortID) (cluster.PortID, bool) {
	return idOf(b, saved, b.view.Port, func(p *cluster.Port) cluster.ProjectID { return p.Project })
}

func (b *builder) routerID(saved cluster.RouterID) (cluster.RouterID, bool) {
	return idOf(b, saved, b.view.Router, func(r *cluster.Router) cluster.ProjectID { return r.Project })
}

func (b *builder) floatingIPID(saved cluster.FloatingIPID) (cluster.FloatingIPID, bool) {
	return idOf(b, saved, b.view.FloatingIP, func(f *cluster.FloatingIP) cluster.ProjectID { return f.Project })
}

func newPortIdentity() cluster.PortIdentity {
	return cluster.PortIdentity{ID: cluster.PortID(rest.NewUUID()), MAC: osapi.RandomMAC()}
}

// projectNameTaken reports whether a project of the default domain has a name, in any case.
func projectNameTaken(view *cluster.View, name string) bool {
	for p := range view.Projects() {
		if p.Domain == "" && strings.EqualFold(p.Name, name) {
			return true
		}
	}
	return false
}

// ensureProject creates the project and gives it a quota, unless it has them.
func (b *builder) ensureProject(p cluster.Project, limits map[cluster.QuotaName]int64) error {
	if _, exists := b.view.Project(p.ID); !exists {
		if err := b.do(&cluster.PutProject{Project: p}); err != nil {
			return err
		}
	}
	if _, has := b.view.Quota(p.ID); has || len(limits) == 0 {
		return nil
	}
	return b.do(&cluster.PutQuota{Quota: cluster.Quota{Project: p.ID, Limits: limits}})
}

// ensureNetwork creates a private network in place of a saved one.
func (b *builder) ensureNetwork(saved *cluster.Network) error {
	id, exists := b.networkID(saved.ID)
	if exists {
		return nil
	}
	n := cluster.Network{ID: id, Project: b.project, Type: cluster.NetworkVXLAN, MTU: b.view.PrivateMTU(), Unmanaged: saved.Unmanaged}
	if b.takeNetwork(&n, saved); b.tag != "" {
		n.Tags = []string{b.tag}
	}
	return b.do(&cluster.PutNetwork{Network: n})
}

// takeNetwork gives a private network the settings of a saved one that a member could choose.
func (b *builder) takeNetwork(n, saved *cluster.Network) {
	n.Name, n.Description, n.Tags, n.Down = saved.Name, saved.Description, saved.Tags, saved.Down
	n.PortSecurity, n.DNSDomain, n.ZoneHints = saved.PortSecurity, saved.DNSDomain, saved.ZoneHints
	if saved.MTU != 0 && saved.MTU != n.MTU {
		n.MTU = min(b.view.PrivateMTU(), saved.MTU)
	}
}

// ensureSubnet creates a saved subnet on the network that ensureNetwork has made.
func (b *builder) ensureSubnet(saved *cluster.Subnet) error {
	id, exists := b.subnetID(saved.ID)
	if exists {
		return nil
	}
	s := *saved
	s.ID, s.Project, s.Revision, s.Pool = id, b.project, 0, ""
	s.Network, _ = b.networkID(saved.Network)
	return b.do(&cluster.PutSubnet{Subnet: s})
}

// ensureNetworksOf creates a private network for each of the ports that has none yet, with nothing but
// what the ports themselves say about their subnets.
func (b *builder) ensureNetworksOf(ports []cluster.SavedPort) error {
	for _, p := range ports {
		network := &cluster.Network{ID: cluster.NetworkID(p.Network.ID), Name: p.Network.Name, PortSecurity: true, Unmanaged: p.Unmanaged}
		if err := b.ensureNetwork(network); err != nil {
			return err
		}
		for _, a := range p.Addresses {
			cidr, err := netip.ParsePrefix(a.CIDR)
			if err != nil {
				continue
			}
			s := &cluster.Subnet{
				ID: cluster.SubnetID(a.Subnet.ID), Network: network.ID, Name: a.Subnet.Name, CIDR: a.CIDR,
				Gateway: cluster.DefaultGateway(cidr), DHCP: true,
			}
			if s.Gateway == a.Address {
				s.Gateway = ""
			}
			if s.Pools = cluster.DefaultPools(cidr, s.Gateway); cidr.Addr().Is6() {
				s.AddressMode, s.RAMode = cluster.DHCPv6Stateful, cluster.DHCPv6Stateful
			}
			if err := b.ensureSubnet(s); err != nil {
				return err
			}
		}
	}
	return nil
}

// withPorts returns a copy of the backup of a server in which change has changed each port.
func withPorts(b *cluster.Backup, change func(*cluster.SavedPort)) *cluster.Backup {
	backup, saved, server := *b, *b.Saved, *b.Saved.Server
	server.Ports = slices.Clone(server.Ports)
	for i := range server.Ports {
		change(&server.Ports[i])
	}
	backup.Saved, saved.Server = &saved, &server
	return &backup
}
