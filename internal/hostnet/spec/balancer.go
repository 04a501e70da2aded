package spec

import (
	"net/netip"
	"time"
)

// Balancer is a load balancer that runs on this host. Its port is also a Port of a Network, whose
// switch creates the link; see Device. It has only those parts that are administratively up, and
// all its addresses are of one IP version.
type Balancer struct {
	ID      string
	Port    string
	Address netip.Prefix // the virtual IP, with the length of its subnet
	Gateway netip.Addr   // of that subnet; invalid: none
	Routes  []Route      // the host routes of that subnet

	Listeners []Listener
	Pools     []Pool
}

// Listener accepts connections on one port of the virtual IP.
type Listener struct {
	UDP             bool
	Port            uint16
	Pool            string         // the ID of one of Pools; otherwise connections are refused
	Allowed         []netip.Prefix // the clients; empty: all
	ConnectionLimit int            // 0: none

	// These apply to TCP. Zero means no timeout.
	IdleTimeout    time.Duration
	ConnectTimeout time.Duration
}

// Algorithm is how a pool chooses the member for a new connection.
type Algorithm int

// The algorithms. All respect the members' weights.
const (
	RoundRobin Algorithm = iota
	HashSourceIP
	HashSourceIPPort
)

// Pool is a group of members.
type Pool struct {
	ID        string
	Algorithm Algorithm
	Members   []Member
	Monitor   *Monitor // nil: all members count as healthy
}

// Member is a destination of a pool's connections.
type Member struct {
	ID      string
	Address netip.AddrPort
	Probe   netip.AddrPort // where its health is checked
	Weight  int            // 0: it keeps its connections and gets no new ones
	Backup  bool           // it gets new connections only while no other member can
	Failed  bool           // as last committed; its health checks start from this
}

// ProbeType is a kind of health check.
type ProbeType string

// The kinds of health check, in Octavia's spelling.
const (
	ProbeTCP   ProbeType = "TCP"
	ProbeUDP   ProbeType = "UDP-CONNECT"
	ProbeHTTP  ProbeType = "HTTP"
	ProbeHTTPS ProbeType = "HTTPS"
	ProbeTLS   ProbeType = "TLS-HELLO"
	ProbePing  ProbeType = "PING"
)

// Monitor says how the health of a pool's members is checked.
type Monitor struct {
	Type           ProbeType
	Delay, Timeout time.Duration
	Rise, Fall     int // the successes, and the failures, in a row that change a member's health

	// These are for HTTP and HTTPS. Method, Path and Domain are a user's text.
	Method, Path string
	Domain       string // for the Host header and TLS; empty: the member's address
	HTTP11       bool   // otherwise the request is HTTP/1.0
	Codes        []int
}
