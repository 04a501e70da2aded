package spec

import (
	"net/netip"
	"time"
)

// Balancer is a load balancer that runs on this host. Its port is also a Port of a Network, whose
// switch creates the link; see Device. It has only those parts that are administratively up.
type Balancer struct {
	ID       string
	Revision uint64 // of its record; it is only handed back with faults
	Project  string // its load balancers share a limit on concurrent work
	Port     string
	Address  netip.Prefix // the virtual IP, with the length of its subnet
	Gateway  netip.Addr   // of that subnet; invalid: none
	Routes   []Route      // the host routes of that subnet

	Second *Attachment // for members of the other IP version; nil: none

	Listeners []Listener
	Pools     []Pool

	// These size its HAProxy. Zero stands for the default.
	Threads, MaxConnections int
}

// Attachment is an address of a load balancer with the routes of its subnet.
type Attachment struct {
	Address netip.Prefix
	Gateway netip.Addr
	Routes  []Route
}

// Attachments returns that of the virtual IP, and the second one if there is one.
func (b *Balancer) Attachments() []Attachment {
	all := []Attachment{{b.Address, b.Gateway, b.Routes}}
	if b.Second != nil {
		all = append(all, *b.Second)
	}
	return all
}

// Listener accepts connections on one port of the virtual IP.
type Listener struct {
	ID              string
	UDP             bool
	Port            uint16
	Pool            string         // the ID of one of Pools; otherwise connections are refused
	Allowed         []netip.Prefix // the clients; empty: all
	ConnectionLimit int            // 0: none

	// These apply to TCP. Zero means no timeout.
	IdleTimeout    time.Duration
	ConnectTimeout time.Duration

	Proxy *Proxy // nil: the kernel forwards
}

// Proxy is the part of a listener that only HAProxy has.
type Proxy struct {
	HTTP                         bool          // otherwise it passes bytes on
	ClientTimeout, MemberTimeout time.Duration // in place of IdleTimeout

	// These are for HTTP. The first three add the X-Forwarded headers of their names.
	ForwardedFor, ForwardedPort, ForwardedProto bool
	TLS                                         *TLS // nil: plain text
	Policies                                    []Policy
}

// TLS says how a listener terminates TLS.
type TLS struct {
	Certificates   []KeyPair // the first is for clients that ask for no other's name
	Ciphers        []string  // in OpenSSL's spelling
	Versions, ALPN []string
}

// KeyPair is a certificate chain and its private key, in PEM.
type KeyPair []byte

// String hides the key from logs.
func (KeyPair) String() string { return "(key pair)" }

// Policy is what happens to the requests that match all its conditions. Without Pool and URL they
// are rejected.
type Policy struct {
	Conditions []Condition
	Pool       string
	URL        string // a user's text
	Prefix     bool   // the request's path follows URL
	Code       int    // the status of a redirect
}

// Condition is an L7 rule. Type and Compare are in Octavia's spelling. Key and Value are a user's text.
type Condition struct {
	Type, Compare string
	Key, Value    string
	Invert        bool
}

// Traffic is what has passed a listener since this host began to serve it.
type Traffic struct {
	BytesIn, BytesOut int64 // of IP packets from and to clients
	Total, Active     int64 // connections
	RequestErrors     int64 // since HAProxy last loaded its configuration
}

// Algorithm is how a pool chooses the member for a new connection.
type Algorithm int

// The algorithms. All respect the members' weights.
const (
	RoundRobin Algorithm = iota
	HashSourceIP
	HashSourceIPPort
	LeastConnections // only with a Proxy
)

// Pool is a group of members.
type Pool struct {
	ID        string
	Algorithm Algorithm
	Members   []Member
	Monitor   *Monitor // nil: all members count as healthy

	// These apply only to listeners with a Proxy.
	HTTP          bool   // its members speak HTTP
	ProxyProtocol int    // the version of the PROXY header that members get; 0: none
	SetCookie     bool   // the load balancer sets a cookie that names the member
	AppCookie     string // or it remembers which member set this one; a user's text
}

// Member is a destination of a pool's connections.
type Member struct {
	ID      string
	Address netip.AddrPort
	Probe   netip.AddrPort // where its health is checked
	Weight  int            // 0: it keeps its connections and gets no new ones
	Backup  bool           // it gets new connections only while no other member can
	Failed  bool           // as last committed; its health checks start from this

	ProbeHeader int // the version of the PROXY header that its checks begin with; 0: none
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
