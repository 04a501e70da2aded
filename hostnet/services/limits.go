package services

import (
	"fmt"
	"net"
	"sync"

	"golang.org/x/time/rate"
)

// rateLimit is a limit for one port.
type rateLimit struct{ perSecond, burst int }

// The rates that one port may send. nftables enforces those of packets before they reach a queue
// that the ports share. The server enforces them again, because a change of the rules resets the
// kernel's counters.
var (
	controlRate = rateLimit{20, 100}    // ARP, neighbour and router solicitations, DHCP, pings
	queryRate   = rateLimit{500, 250}   // DNS queries
	connectRate = rateLimit{100, 200}   // new TCP connections
	segmentRate = rateLimit{2000, 2000} // TCP segments
	requestRate = rateLimit{50, 200}    // metadata requests; those beyond it wait
)

// Further limits for one port.
const (
	maxConnections = 32   // open TCP connections, for DNS and metadata together
	maxForwarded   = 64   // DNS queries that wait for a forwarder
	maxOtherMACs   = 256  // source addresses behind the port that have a MAC of their own
	maxFrameBytes  = 2048 // of a request that is not TCP
)

func (l rateLimit) limiter() *rate.Limiter { return rate.NewLimiter(rate.Limit(l.perSecond), l.burst) }

// exceeded returns the nftables expression that matches the packets beyond the limit.
func (l rateLimit) exceeded() string {
	return fmt.Sprintf("limit rate over %d/second burst %d packets", l.perSecond, l.burst)
}

// usage is what one port uses of its limits.
type usage struct {
	control, queries, requests *rate.Limiter
	forwarded                  chan struct{} // a semaphore

	mu    sync.Mutex
	conns map[net.Conn]bool // nil once the port is gone
}

func newUsage() *usage {
	return &usage{
		control: controlRate.limiter(), queries: queryRate.limiter(), requests: requestRate.limiter(),
		forwarded: make(chan struct{}, maxForwarded), conns: map[net.Conn]bool{},
	}
}

// admit counts a connection, and reports false if the port may not have another.
func (u *usage) admit(c net.Conn) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.conns == nil || len(u.conns) >= maxConnections {
		return false
	}
	u.conns[c] = true
	return true
}

func (u *usage) release(c net.Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.conns, c)
}

// close ends the port's connections and admits no more.
func (u *usage) close() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for c := range u.conns {
		c.Close()
	}
	u.conns = nil
}
