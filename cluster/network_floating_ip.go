package cluster

import (
	"iter"
	"slices"

	"github.com/tidwall/btree"
)

// FloatingIPID identifies a floating IP.
type FloatingIPID string

// FloatingIP is an address on an external network that a router translates to a fixed address. It
// has either a Target or Forwardings, never both.
type FloatingIP struct {
	ID          FloatingIPID `json:"id"`
	Revision    uint64       `json:"revision"`
	Project     ProjectID    `json:"project"`
	Description string       `json:"description,omitempty"`
	Tags        []string     `json:"tags,omitempty"`
	Created     Time         `json:"created"`
	Updated     Time         `json:"updated"`

	Network NetworkID `json:"network"` // the external network
	Port    PortID    `json:"port"`    // holds Address and the MAC on the external network
	Address string    `json:"address"`

	QoSPolicy QoSPolicyID `json:"qos_policy,omitempty"`

	// DNSName is a label under which the cluster's DNS zone publishes Address.
	DNSName string `json:"dns_name,omitempty" since:"20"`

	Router       RouterID         `json:"router,omitempty"` // set while there is a Target or a forwarding
	Target       PortID           `json:"target,omitempty"`
	FixedAddress string           `json:"fixed_address,omitempty"` // an IPv4 address of Target
	Forwardings  []PortForwarding `json:"forwardings,omitempty"`
}

// PortForwarding sends a range of TCP or UDP ports of a floating IP to a fixed address.
type PortForwarding struct {
	ID           string    `json:"id"`
	Description  string    `json:"description,omitempty"`
	Protocol     string    `json:"protocol"` // "tcp" or "udp"
	External     PortRange `json:"external"`
	Internal     PortRange `json:"internal"` // one port, or as many as External
	Target       PortID    `json:"target"`
	FixedAddress string    `json:"fixed_address"`
}

// PortRange is an inclusive range of TCP or UDP ports.
type PortRange struct {
	First uint16 `json:"first"`
	Last  uint16 `json:"last"`
}

// Clone returns a copy that may be changed.
func (f *FloatingIP) Clone() *FloatingIP {
	c := *f
	c.Tags, c.Forwardings = slices.Clone(f.Tags), slices.Clone(f.Forwardings)
	return &c
}

// DeleteCommand returns the command that deletes the floating IP, or a Conflict while it has port
// forwardings. The command is Stale if the floating IP changes in between.
func (f *FloatingIP) DeleteCommand() (Op, error) {
	if len(f.Forwardings) > 0 {
		return nil, Errorf(Conflict, "Floating IP %s in use by Port Forwarding resources. Delete them first.", f.ID).
			WithReason("FipInUseByPortForwarding")
	}
	return &DeleteFloatingIP{ID: f.ID, Revision: f.Revision}, nil
}

// targets returns the ports that receive the floating IP's traffic.
func (f *FloatingIP) targets() []PortID {
	if f.Target != "" {
		return []PortID{f.Target}
	}
	var ports []PortID
	for _, forwarding := range f.Forwardings {
		ports = append(ports, forwarding.Target)
	}
	return ports
}

// floatingIPTables holds floating IPs.
type floatingIPTables struct {
	floatingIPs    btree.Map[FloatingIPID, *FloatingIP]
	floatingIPsVia btree.Map[string, FloatingIPID] // router, floating IP
	floatingIPsTo  btree.Map[string, FloatingIPID] // target port, floating IP
}

func (floatingIPTables) commands() []commandDef {
	return []commandDef{
		op("PutFloatingIP", transactional(networkState.saveFloatingIP)).
			guards(commandSet12, keepsCopies, ignoresLock),
		op("DeleteFloatingIP", networkState.deleteFloatingIP).
			guards(ungated, keepsCopies, ignoresLock),
		op("PutPortForwarding", networkState.savePortForwarding).
			guards(ungated, keepsCopies, noServer),
		op("DeletePortForwarding", networkState.deletePortForwarding).
			guards(ungated, keepsCopies, noServer),
	}
}

func (floatingIPTables) tables() []tableDef {
	return []tableDef{
		stored(111, func(t *tables) *btree.Map[FloatingIPID, *FloatingIP] { return &t.floatingIPs }, networkState.putFloatingIP),
		derived("floating IPs of routers", func(t *tables) *btree.Map[string, FloatingIPID] { return &t.floatingIPsVia }),
		derived("floating IPs of ports", func(t *tables) *btree.Map[string, FloatingIPID] { return &t.floatingIPsTo }),
	}
}

func (s networkState) putFloatingIP(f *FloatingIP) {
	if old, ok := s.t.floatingIPs.Get(f.ID); ok {
		s.dropFloatingIP(old)
	}
	s.t.floatingIPs.Set(f.ID, f)
	if f.Router != "" {
		s.t.floatingIPsVia.Set(key(string(f.Router), string(f.ID)), f.ID)
	}
	for _, target := range f.targets() {
		s.t.floatingIPsTo.Set(key(string(target), string(f.ID)), f.ID)
	}
	s.quota().use(f.Project, Usage{FloatingIPs: 1})
	s.quota().remeterFloatingIP(f)
	s.floatingIPChanged(f)
}

func (s networkState) dropFloatingIP(f *FloatingIP) {
	s.t.floatingIPs.Delete(f.ID)
	s.t.floatingIPsVia.Delete(key(string(f.Router), string(f.ID)))
	for _, target := range f.targets() {
		s.t.floatingIPsTo.Delete(key(string(target), string(f.ID)))
	}
	s.quota().use(f.Project, Usage{FloatingIPs: -1})
	s.quota().remeterFloatingIP(f)
	s.floatingIPChanged(f)
}

// FloatingIP finds a floating IP by ID.
func (v *View) FloatingIP(id FloatingIPID) (*FloatingIP, bool) {
	return tablesOf(v).floatingIPs.Get(id)
}

// FloatingIPs yields every floating IP, by ID.
func (v *View) FloatingIPs() iter.Seq[*FloatingIP] { return values(&tablesOf(v).floatingIPs) }

// FloatingIPsVia yields the floating IPs that a router translates, by ID.
func (v *View) FloatingIPsVia(id RouterID) iter.Seq[*FloatingIP] {
	return resolved(&tablesOf(v).floatingIPsVia, &tablesOf(v).floatingIPs, string(id)+sep)
}

// FloatingIPsTo yields the floating IPs that are associated with a port or forward to it, by ID.
func (v *View) FloatingIPsTo(id PortID) iter.Seq[*FloatingIP] {
	return resolved(&tablesOf(v).floatingIPsTo, &tablesOf(v).floatingIPs, string(id)+sep)
}
