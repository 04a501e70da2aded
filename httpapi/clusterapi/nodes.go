package clusterapi

import (
	"slices"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// Overview is the cluster as the node that answers sees it.
type Overview struct {
	ClusterID string         `json:"cluster_id"`
	Node      cluster.NodeID `json:"node"`
	Leader    cluster.NodeID `json:"leader"` // "": none is known
	Nodes     int            `json:"nodes"`
	Instances int            `json:"instances"`
	Index     uint64         `json:"index"`
	Version   string         `json:"version"`

	InRecycleBin int `json:"in_recycle_bin"` // of Instances

	LeaderName string `json:"leader_name"` // "": none is known

	APIAddress       string `json:"api_address"`        // "": the cluster has no virtual API address
	APIAddressHolder string `json:"api_address_holder"` // the node's name; "": none holds it

	Restored *Restoration `json:"restored,omitempty"` // the cluster was made of another one's backup
}

// Node is a node with what is known of it at the moment.
type Node struct {
	ID        cluster.NodeID    `json:"id"`
	Name      string            `json:"name"`
	Address   string            `json:"address"`
	Zone      string            `json:"zone"`
	RoundTrip float64           `json:"round_trip_ms,omitempty"` // from the node that answers
	State     string            `json:"state"`                   // up, down
	SilentFor string            `json:"silent_for,omitempty"`
	Status    string            `json:"status"` // enabled, disabled, draining, not ready
	Why       string            `json:"why,omitempty"`
	Instances int               `json:"instances"`
	Used      cluster.Resources `json:"used"`
	Limit     cluster.Resources `json:"limit"`
	Found     []string          `json:"quarantine,omitempty"`
	Warnings  []string          `json:"warnings,omitempty"`  // protections that this host lacks
	Encrypted bool              `json:"encrypted,omitempty"` // its data directory is
	Version   string            `json:"version"`
	Enrolled  time.Time         `json:"enrolled"`
	Drain     *Drain            `json:"drain,omitempty"` // while it is draining
	Membership
	Hardware
	Networks
	Lease
}

// Hardware is what a node's guests can have.
type Hardware struct {
	KVM    bool     `json:"kvm"`
	Traits []string `json:"traits,omitempty"` // that flavors can ask for

	Architecture string `json:"architecture,omitempty"` // x86_64 or aarch64

	Hypervisor  string            `json:"hypervisor,omitempty"`  // QEMU, Xen or fake
	Unsupported []cluster.Feature `json:"unsupported,omitempty"` // what its hypervisor lacks

	Platform *Platform `json:"platform,omitempty"` // absent until the host has reported it

	BMC *BMC `json:"bmc,omitempty"`

	MissingPools []string `json:"missing_pools,omitempty"` // pools of local disks that it has no directory of
}

// Membership is a node's part in the cluster.
type Membership struct {
	Role string `json:"role"` // hypervisor, witness
	Part string `json:"raft"` // leader, voter, spare, stream, none

	Rebooting bool `json:"rebooting,omitempty"` // in a roll, so that it is expected to be down
}

// Networks are what a node's guests can be on.
type Networks struct {
	Bridges map[string]string `json:"bridges,omitempty"`
	Open    []string          `json:"open_networks,omitempty"` // members may make networks there

	Problems []string `json:"network_problems,omitempty"` // that make guests lose packets

	TunnelAddress string         `json:"tunnel_address,omitempty"`
	TunnelMTU     int            `json:"tunnel_mtu,omitempty"`
	BridgeMTUs    map[string]int `json:"bridge_mtus,omitempty"` // by physical network

	Links
}

func networksOf(n *cluster.Node) Networks {
	host := &n.Host.Network
	shown := Networks{Bridges: n.Bridges, Open: n.Open, Problems: host.Problems, BridgeMTUs: host.BridgeMTUs}
	if host.Ready {
		shown.TunnelAddress, shown.TunnelMTU = n.TunnelAddress(), host.MTU
	}
	return shown
}

// Lease is what hangs on a node's lease.
type Lease struct {
	Lost        *Loss `json:"lost,omitempty"` // while it is taken for dead
	Terms       Terms `json:"lease"`
	HAProtected int   `json:"ha_protected"` // instances that are started elsewhere when it dies
	Replicated  int   `json:"replicated"`   // instances of which another node has a current replica

	// AwaitingFencing are instances, by ID, that may run there and so are started nowhere else before the node is back, or an operator has said that it is
	// off. Only while it is down, and the first few.
	AwaitingFencing []string `json:"awaiting_fencing,omitempty"`

	Servers
}

// Terms are those of a node's lease, with times as Go writes them. Dead is never less than what Formula gives.
type Terms struct {
	Stop    string `json:"stop"`
	Kill    string `json:"kill"`
	Dead    string `json:"dead"`
	Formula string `json:"formula"`
	Freeze  string `json:"freeze,omitempty"` // Stop for the guests that are frozen; "": none is
}

// Loss is that a node was taken for dead.
type Loss struct {
	At        time.Time `json:"at"`
	Confirmed bool      `json:"confirmed"` // by an operator or the host's BMC
}

var ShowOverview = route("GET /", forAdmins, classRead, (*call).show,
	spec{summary: "Show the cluster", doc: "#cluster"})

func (c *call) show() (Overview, error) {
	o := Overview{Node: c.Self, Index: c.view.Index(), Version: c.Version, Restored: restoration(c.view.Restored())}
	if a := c.view.Authority(); a != nil {
		o.ClusterID = a.ClusterID
	}
	o.APIAddress = c.view.Settings().APIAddress
	if n, ok := c.view.NodeAtAPIAddress(); ok {
		o.APIAddressHolder = n.Name
	}
	members := c.Members.Members()
	for n := range c.view.Nodes() {
		o.Nodes++
		if members[n.ID].Leader {
			o.Leader, o.LeaderName = n.ID, n.Name
		}
	}
	counts, states := c.view.CountInstances()
	o.Instances, o.InRecycleBin = counts.All, states[cluster.VMSoftDeleted]
	return o, nil
}

var ListNodes = route("GET /nodes", forAdmins, classRead, (*call).listNodes,
	spec{reply: "nodes", summary: "List the nodes", doc: "#nodes"})

func (c *call) listNodes() ([]Node, error) {
	out := []Node{}
	members, withoutReplica := c.Members.Members(), firstWithoutReplica(c.view)
	for n := range c.view.Nodes() {
		out = append(out, c.renderWith(c.view, n, members[n.ID], withoutReplica))
	}
	slices.SortFunc(out, func(a, b Node) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

var ShowNode = route("GET /nodes/{node}", forAdmins, classRead, (*call).showNode,
	spec{reply: "node", summary: "Show a node", doc: "#nodes"})

func (c *call) showNode() (Node, error) {
	n, err := c.pathNode()
	if err != nil {
		return Node{}, err
	}
	return c.render(c.view, n, c.Members.Members()[n.ID]), nil
}

// pathNode looks the node of the path up, by ID or by name.
func (c *call) pathNode() (*cluster.Node, error) { return findNode(c.view, chi.URLParam(c.r, "node")) }

func findNode(view *cluster.View, name string) (*cluster.Node, error) {
	if n, ok := view.Node(cluster.NodeID(name)); ok {
		return n, nil
	}
	if n, ok := view.NodeNamed(name); ok {
		return n, nil
	}
	if found := withShortID(name, view.Nodes(), func(n *cluster.Node) string { return string(n.ID) }); len(found) == 1 {
		return found[0], nil
	}
	return nil, cluster.Errorf(cluster.NotFound, "Node %s could not be found.", name)
}

func (s *server) render(view *cluster.View, n *cluster.Node, m Member) Node {
	return s.renderWith(view, n, m, firstWithoutReplica(view))
}

// renderWith takes the result of firstWithoutReplica, which a list needs only once.
func (s *server) renderWith(view *cluster.View, n *cluster.Node, m Member, withoutReplica map[cluster.NodeID][]cluster.InstanceID) Node {
	out := Node{
		ID: n.ID, Name: n.Name, Address: n.Address, Zone: view.ZoneOf(n),
		State: "up", Membership: Membership{role(n), part(m), n.ExpectedAway()}, Used: view.Reserved(n.ID), Limit: n.Capacity.Limit(),
		Hardware: Hardware{KVM: n.Host.KVM, Traits: n.Host.Traits, Architecture: n.Host.Arch, Platform: platformOf(n)}, Networks: networksOf(n),
		Warnings: exposed(&n.Host), Found: n.Host.Quarantine, Version: n.Version, Enrolled: n.Enrolled.Std(),
	}
	out.Hypervisor, out.Unsupported, out.Encrypted = n.Host.Type, n.Host.Capabilities.Missing(), n.Host.Encrypted
	out.Links, out.RoundTrip = linksOf(view, n.ID, m.Up), float64(m.RoundTrip.Microseconds())/1000
	if !m.Up {
		out.State = "down"
		out.SilentFor = m.SilentFor.Round(time.Second).String()
		for in := range view.Awaiting(n.ID) {
			if len(out.AwaitingFencing) < maxNamed {
				out.AwaitingFencing = append(out.AwaitingFencing, string(in.ID))
			}
		}
	}
	if out.Status, out.Why = status(n); view.WasRemoved(n.ID) {
		// tidy: the status is a value that clients compare.
		out.Status, out.Why = "given up", "the cluster was recovered without this node, and it cannot rejoin"
	}
	out.BMC, out.MissingPools = bmcOf(view, n.ID), missingPools(view, n)
	counts, states := view.CountInstancesOn(n.ID)
	out.Instances, out.HAProtected, out.Replicated = counts.All, counts.Protected, counts.Replicated
	out.Servers = Servers{VMStates: states, WithoutReplica: withoutReplica[n.ID]}
	l := view.Settings().Lease
	out.Terms = Terms{Stop: l.Stop.String(), Kill: l.Kill.String(), Dead: l.Dead.String(), Formula: "dead >= (stop + kill) x 1.05 + stop / 10 = " + l.Least().String()}
	if !l.PowerOff {
		out.Terms.Freeze = l.Short().Stop.String()
	}
	if n.Lost != nil {
		out.Lost = &Loss{n.Lost.At.Std(), n.Lost.Confirmed}
	}
	if n.Service.Draining {
		out.Drain = s.drainOf(view, n)
	}
	return out
}

const guestsStartAtBoot = "libvirt-guests starts guests at boot: a guest that has failed over to another node would run twice " +
	"and corrupt its disks (set ON_BOOT=ignore in /etc/default/libvirt-guests)"

// exposed returns all warnings about a host's set-up.
func exposed(h *cluster.HostFacts) []string {
	out := missingProtections(h)
	if slices.Contains(h.Traits, cluster.TraitGuestsAtBoot) {
		out = append(out, guestsStartAtBoot)
	}
	return out
}

// missingProtections says what a host does without, in the operator's words. A simulated host has no guests to protect, and of one that was not
// looked at nothing is known.
func missingProtections(h *cluster.HostFacts) []string {
	if h.Type == "" || h.Type == simulated {
		return nil
	}
	var out []string
	if !h.KVM && h.Capabilities.Bus == "" { // Any other hypervisor does not run its guests in QEMU.
		out = append(out, "no KVM: guests run under slow emulation, which QEMU does not treat as a security boundary")
	}
	if h.Confinement == "none" && h.Capabilities.Bus != "" {
		out = append(out, "the QEMU that serves a guest's disks and devices runs as root without confinement: a guest that escapes from it controls the host")
	} else if h.Confinement == "none" {
		out = append(out, "no AppArmor or SELinux confines QEMU: a guest that escapes from QEMU has the privileges of libvirt's QEMU user")
	}
	if slices.Contains(h.Traits, cluster.TraitGuestsAsRoot) {
		out = append(out, `QEMU runs as root: a guest that escapes from QEMU controls the host (set user = "libvirt-qemu" in /etc/libvirt/qemu.conf)`)
	}
	if slices.Contains(h.Traits, cluster.TraitNoSeccomp) {
		out = append(out, "QEMU has no seccomp sandbox: a guest that escapes from QEMU can make any system call (remove seccomp_sandbox = 0 from /etc/libvirt/qemu.conf)")
	}
	if !h.Watchdog && h.Capabilities.Has(cluster.FeatureHA) {
		out = append(out, "no hardware watchdog, or another program uses it: if the kernel hangs and then resumes, a guest that has failed over to another node may briefly run twice")
	}
	return out
}

// simulated is what the simulated hypervisor calls itself.
const simulated = "fake"

func part(m Member) string {
	switch {
	case m.Leader:
		return "leader"
	case m.Voter:
		return "voter"
	case m.InRaft:
		return "spare"
	case m.Streams:
		return "stream"
	}
	return "none"
}

func role(n *cluster.Node) string {
	if n.Witness {
		return "witness"
	}
	return "hypervisor"
}

func status(n *cluster.Node) (status, why string) {
	switch {
	case n.Lost != nil:
		return "lost", "declared dead"
	case n.Service.Draining:
		return "draining", n.Service.Reason
	case n.Service.Disabled:
		return "disabled", n.Service.Reason
	case !n.Host.Ready && !n.Witness:
		return "not ready", n.Host.Trouble
	}
	return "enabled", n.Host.Trouble
}
