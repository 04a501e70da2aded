package cluster

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/tidwall/btree"
)

// LoadBalancerID identifies a load balancer.
type LoadBalancerID string

// LoadBalancer spreads the connections to a virtual IP over the members of its pools. It runs on
// one node, where it is attached to its network through Port.
type LoadBalancer struct {
	ID       LoadBalancerID `json:"id"`
	Revision uint64         `json:"revision"` // of the last change by a user
	Project  ProjectID      `json:"project"`
	BalancerAttributes
	Provider string `json:"provider,omitempty"` // as the user named it; it has no effect
	Flavor   string `json:"flavor,omitempty"`

	Network  NetworkID `json:"network"`
	Subnet   SubnetID  `json:"subnet,omitempty"`
	Address  string    `json:"address,omitempty"`   // the virtual IP
	Port     PortID    `json:"port"`                // holds the virtual IP
	KeepPort bool      `json:"keep_port,omitempty"` // the user supplied Port, so it outlives the load balancer

	BalancerParts

	Node   NodeID   `json:"node,omitempty"`   // empty while no node is suitable
	Failed []string `json:"failed,omitempty"` // the sorted IDs of the members that fail their health checks
	Fault  string   `json:"fault,omitempty"`  // why its node cannot apply this revision; see ReportBalancerFault
}

// BalancerAttributes are the attributes that a load balancer and all its parts have.
type BalancerAttributes struct {
	Name        string   `json:"name,omitempty"`
	Description string   `json:"description,omitempty"`
	Down        bool     `json:"down,omitempty"` // admin_state_up is false
	Tags        []string `json:"tags,omitempty"`
	Created     Time     `json:"created,omitempty"`
	Updated     Time     `json:"updated,omitempty"`
}

// BalancerParts are the parts of a load balancer. Policies are in the order of their positions, and
// the others in the order of their creation.
type BalancerParts struct {
	Listeners []BalancerListener `json:"listeners,omitempty"`
	Pools     []BalancerPool     `json:"pools,omitempty"`
	Members   []BalancerMember   `json:"members,omitempty"`
	Monitors  []BalancerMonitor  `json:"monitors,omitempty"`
	Policies  []BalancerPolicy   `json:"policies,omitempty"`
	Rules     []BalancerRule     `json:"rules,omitempty"`
}

// BalancerPart is what every part of a load balancer has. Its ID is unique in the cluster.
type BalancerPart struct {
	ID       string `json:"id"`
	Revision uint64 `json:"revision"`
	BalancerAttributes
}

func (p *BalancerPart) part() *BalancerPart { return p }

// The protocols of listeners and pools, the algorithms of pools and the types of health monitors,
// in Octavia's spelling.
const (
	BalanceTCP = "TCP"
	BalanceUDP = "UDP"

	BalanceRoundRobin   = "ROUND_ROBIN"
	BalanceSourceIP     = "SOURCE_IP"
	BalanceSourceIPPort = "SOURCE_IP_PORT"

	MonitorTCP   = "TCP"
	MonitorUDP   = "UDP-CONNECT"
	MonitorHTTP  = "HTTP"
	MonitorHTTPS = "HTTPS"
	MonitorTLS   = "TLS-HELLO"
	MonitorPing  = "PING"
)

// BalancerListener accepts connections on one port of the virtual IP.
type BalancerListener struct {
	BalancerPart
	Protocol        string   `json:"protocol"`
	Port            int      `json:"port"`
	Pool            string   `json:"pool,omitempty"`    // empty: connections are refused
	Allowed         []string `json:"allowed,omitempty"` // the prefixes of clients; empty: all
	ConnectionLimit int      `json:"connection_limit"`  // -1 or 0: none

	// These apply to TCP. Zero means no timeout.
	ClientTimeoutMillis  int `json:"client_timeout"`
	MemberTimeoutMillis  int `json:"member_timeout"`
	ConnectTimeoutMillis int `json:"connect_timeout"`

	// Replace them, never write into them.
	Headers map[string]string `json:"headers,omitempty"` // "true" or "false" as the user wrote it; see Inserts
	TLS     *ListenerTLS      `json:"tls,omitempty"`

	// These are only shown, and need command set 16.
	UnusedTLS            *TLSOptions `json:"unused_tls,omitempty"`
	InspectTimeoutMillis int         `json:"inspect_timeout,omitempty"`
}

// BalancerPool is a group of members and the way to choose among them.
type BalancerPool struct {
	BalancerPart
	Protocol   string `json:"protocol"`
	Algorithm  string `json:"algorithm"`
	Persistent bool   `json:"persistent,omitempty"` // a client's address always leads to the same member

	Cookie     string `json:"cookie,omitempty"`      // PersistHTTPCookie, PersistAppCookie or empty
	CookieName string `json:"cookie_name,omitempty"` // for PersistAppCookie

	UnusedTLS *TLSOptions `json:"unused_tls,omitempty"`
}

// BalancerMember is a destination of a pool's connections.
type BalancerMember struct {
	BalancerPart
	Pool           string   `json:"pool"`
	Address        string   `json:"address"`
	Port           int      `json:"port"`
	Subnet         SubnetID `json:"subnet,omitempty"`
	Weight         int      `json:"weight"`                    // 0: it gets no new connections
	Backup         bool     `json:"backup,omitempty"`          // it is used only while no other member is
	MonitorAddress string   `json:"monitor_address,omitempty"` // empty: Address
	MonitorPort    int      `json:"monitor_port,omitempty"`    // 0: Port

	Server MemberServer `json:"server,omitzero"` // if it was given as a server

	// These are the two addresses as the user wrote them, if that differs. They are only shown, and
	// need command set 15.
	WrittenAddress        string `json:"written_address,omitempty"`
	WrittenMonitorAddress string `json:"written_monitor_address,omitempty"`
}

// BalancerMonitor checks the health of a pool's members. A pool has at most one.
type BalancerMonitor struct {
	BalancerPart
	Pool           string `json:"pool"`
	Type           string `json:"type"`
	DelaySeconds   int    `json:"delay"`
	TimeoutSeconds int    `json:"timeout"`
	Rise           int    `json:"rise"` // successes in a row after which a failed member is used again
	Fall           int    `json:"fall"` // failures in a row after which a member has failed

	// These are for HTTP and HTTPS. With command set 16, other types may store the last two.
	Method      string `json:"method,omitempty"`
	Path        string `json:"path,omitempty"`
	Codes       string `json:"codes,omitempty"`        // "200", "200,202" or "200-204"
	HTTPVersion string `json:"http_version,omitempty"` // empty: 1.0
	Domain      string `json:"domain,omitempty"`
}

// Clone returns a copy whose lists may be changed. It shares the lists inside the parts.
func (b *LoadBalancer) Clone() *LoadBalancer {
	c := *b
	c.Tags, c.Failed = slices.Clone(b.Tags), slices.Clone(b.Failed)
	c.Listeners, c.Pools = slices.Clone(b.Listeners), slices.Clone(b.Pools)
	c.Members, c.Monitors = slices.Clone(b.Members), slices.Clone(b.Monitors)
	c.Policies, c.Rules = slices.Clone(b.Policies), slices.Clone(b.Rules)
	return &c
}

// TerminatesTLS reports whether a listener has certificates.
func (b *LoadBalancer) TerminatesTLS() bool {
	return slices.ContainsFunc(b.Listeners, func(l BalancerListener) bool { return l.TLS != nil })
}

// HasFailed reports whether a member fails its health checks.
func (b *LoadBalancer) HasFailed(member string) bool {
	_, found := slices.BinarySearch(b.Failed, member)
	return found
}

// balancerPartOf is the pointer to one kind of part.
type balancerPartOf[T any] interface {
	*T
	part() *BalancerPart
}

func findPart[T any, P balancerPartOf[T]](parts []T, id string) (T, bool) {
	for i := range parts {
		if P(&parts[i]).part().ID == id {
			return parts[i], true
		}
	}
	var none T
	return none, false
}

// Listener finds a listener by ID.
func (p *BalancerParts) Listener(id string) (BalancerListener, bool) {
	return findPart(p.Listeners, id)
}

// Pool finds a pool by ID.
func (p *BalancerParts) Pool(id string) (BalancerPool, bool) { return findPart(p.Pools, id) }

// Member finds a member by ID.
func (p *BalancerParts) Member(id string) (BalancerMember, bool) { return findPart(p.Members, id) }

// Monitor finds a health monitor by ID.
func (p *BalancerParts) Monitor(id string) (BalancerMonitor, bool) { return findPart(p.Monitors, id) }

// MonitorOf finds the health monitor of a pool.
func (p *BalancerParts) MonitorOf(pool string) (BalancerMonitor, bool) {
	if i := slices.IndexFunc(p.Monitors, func(m BalancerMonitor) bool { return m.Pool == pool }); i >= 0 {
		return p.Monitors[i], true
	}
	return BalancerMonitor{}, false
}

// MembersOf yields the members of a pool.
func (p *BalancerParts) MembersOf(pool string) iter.Seq[BalancerMember] {
	return partsWhere(p.Members, func(m *BalancerMember) bool { return m.Pool == pool })
}

// All returns what the listeners, the pools, the members, the monitors, the policies and the rules have in
// common, in that order and in place.
func (p *BalancerParts) All() []*BalancerPart {
	all := appendParts(appendParts(appendParts(nil, p.Listeners), p.Pools), p.Members)
	return appendParts(appendParts(appendParts(all, p.Monitors), p.Policies), p.Rules)
}

func appendParts[T any, P balancerPartOf[T]](all []*BalancerPart, parts []T) []*BalancerPart {
	for i := range parts {
		all = append(all, P(&parts[i]).part())
	}
	return all
}

// loadBalancerTables holds load balancers.
type loadBalancerTables struct {
	loadBalancers     btree.Map[LoadBalancerID, *LoadBalancer]
	loadBalancersOn   btree.Map[string, LoadBalancerID] // network, load balancer
	loadBalancersOf   btree.Map[string, LoadBalancerID] // project, load balancer
	loadBalancersAt   btree.Map[string, LoadBalancerID] // node or "", load balancer
	loadBalancersWith btree.Map[string, LoadBalancerID] // part
}

func (loadBalancerTables) commands() []commandDef {
	return []commandDef{
		op("CreateLoadBalancer", transactional(networkState.createLoadBalancer)).
			guards(commandSet12, keepsCopies, ignoresLock),
		op("ChangeLoadBalancer", networkState.changeLoadBalancer).
			guards(ungated, keepsCopies, ignoresLock),
		op("DeleteLoadBalancer", transactional(networkState.deleteLoadBalancer)).
			guards(ungated, keepsCopies, noServer),
		op("ReportMemberHealth", networkState.reportMemberHealth).
			guards(ungated, keepsCopies, noServer),
		op("PlaceLoadBalancers", networkState.placeLoadBalancers).
			guards(ungated, keepsCopies, noServer),
		op("FailOverLoadBalancer", networkState.failOverLoadBalancer).
			guards(commandSet15, keepsCopies, noServer),
		op("ReportBalancerFault", networkState.reportBalancerFault).
			guards(commandSet15, keepsCopies, noServer),
	}
}

func (loadBalancerTables) tables() []tableDef {
	type index = btree.Map[string, LoadBalancerID]
	return []tableDef{
		stored(130, func(t *tables) *btree.Map[LoadBalancerID, *LoadBalancer] { return &t.loadBalancers },
			networkState.putLoadBalancer),
		derived("load balancers of networks", func(t *tables) *index { return &t.loadBalancersOn }),
		derived("load balancers of projects", func(t *tables) *index { return &t.loadBalancersOf }),
		derived("load balancers of nodes", func(t *tables) *index { return &t.loadBalancersAt }),
		derived("parts of load balancers", func(t *tables) *index { return &t.loadBalancersWith }),
	}
}

func (s networkState) putLoadBalancer(b *LoadBalancer) {
	if old, ok := s.t.loadBalancers.Get(b.ID); ok {
		s.dropLoadBalancer(old)
	}
	s.t.loadBalancers.Set(b.ID, b)
	s.t.loadBalancersOn.Set(key(string(b.Network), string(b.ID)), b.ID)
	s.t.loadBalancersOf.Set(key(string(b.Project), string(b.ID)), b.ID)
	s.t.loadBalancersAt.Set(key(string(b.Node), string(b.ID)), b.ID)
	for _, p := range b.All() {
		s.t.loadBalancersWith.Set(p.ID, b.ID)
	}
	s.networkChanged(b.Network)
}

func (s networkState) dropLoadBalancer(b *LoadBalancer) {
	s.t.loadBalancers.Delete(b.ID)
	s.t.loadBalancersOn.Delete(key(string(b.Network), string(b.ID)))
	s.t.loadBalancersOf.Delete(key(string(b.Project), string(b.ID)))
	s.t.loadBalancersAt.Delete(key(string(b.Node), string(b.ID)))
	for _, p := range b.All() {
		s.t.loadBalancersWith.Delete(p.ID)
	}
	s.networkChanged(b.Network)
}

// balancerDevicePrefix precedes the ID of a load balancer in the Device of its port, as in Octavia.
const balancerDevicePrefix = "lb-"

// loadBalancerOfPort finds the load balancer whose virtual IP is on a port.
func (t *tables) loadBalancerOfPort(p *Port) (*LoadBalancer, bool) {
	id, _ := strings.CutPrefix(p.Device, balancerDevicePrefix)
	b, ok := t.loadBalancers.Get(LoadBalancerID(id))
	return b, ok && b.Port == p.ID
}

// LoadBalancer finds a load balancer by ID.
func (v *View) LoadBalancer(id LoadBalancerID) (*LoadBalancer, bool) {
	return tablesOf(v).loadBalancers.Get(id)
}

// LoadBalancerWith finds the load balancer that has a part.
func (v *View) LoadBalancerWith(part string) (*LoadBalancer, bool) {
	return named(&tablesOf(v).loadBalancersWith, &tablesOf(v).loadBalancers, part)
}

// LoadBalancers yields every load balancer, by ID.
func (v *View) LoadBalancers() iter.Seq[*LoadBalancer] { return values(&tablesOf(v).loadBalancers) }

// LoadBalancersOn yields the load balancers that have their virtual IP on a network, by ID.
func (v *View) LoadBalancersOn(id NetworkID) iter.Seq[*LoadBalancer] {
	return resolved(&tablesOf(v).loadBalancersOn, &tablesOf(v).loadBalancers, string(id)+sep)
}

// LoadBalancersOf yields the load balancers of a project, by ID.
func (v *View) LoadBalancersOf(id ProjectID) iter.Seq[*LoadBalancer] {
	return resolved(&tablesOf(v).loadBalancersOf, &tablesOf(v).loadBalancers, string(id)+sep)
}

func (t *tables) describeBalancerPart(id string) eventObject {
	if b, ok := named(&t.loadBalancersWith, &t.loadBalancers, id); ok {
		for _, part := range b.BalancerParts.All() {
			if part.ID == id {
				return eventObject{id: id, name: cmp.Or(part.Name, t.balancerPartLabel(id)), owner: b.Project, found: true}
			}
		}
	}
	return eventObject{}
}
