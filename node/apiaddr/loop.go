package apiaddr

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
)

// All nodes of a cluster must agree on these two times, also during an upgrade.
const (
	// lifetime is how long a holder answers without a confirmation. It outlasts a leader election.
	lifetime = 10 * time.Second

	// takeoverWait covers Lifetime, the lateness of the kernel's timer (a second and an eighth of
	// Lifetime) and clock rates that differ by 5%.
	takeoverWait = 13 * time.Second
)

const (
	renewEvery   = time.Second
	callTimeout  = 3 * time.Second
	failurePause = 15 * time.Second // before a node that failed to hold the address tries again
)

// Address is the virtual address on this host's interface. hostaddr.Address implements it.
type Address interface {
	Hold(lifetime time.Duration) error
	Announce() error
	Release() error
}

// Config holds the dependencies of a Loop.
type Config struct {
	Node    cluster.NodeID
	Cluster loop.Cluster
	Clock   func() time.Duration // monotonic, and counts while the host is suspended
	Log     *slog.Logger

	// Find returns the address if this host is able to hold it.
	Find func(netip.Addr) (Address, error)

	// Listen opens the API's port on an address that the host has. Serve serves the API until the
	// listener is closed.
	Listen func(netip.Addr) (net.Listener, error)
	Serve  func(net.Listener)

	// Silent returns the nodes that gossip does not hear. Answers asks one node directly.
	Silent  func() map[cluster.NodeID]bool
	Answers func(context.Context, cluster.NodeID) bool
}

// Loop is this node's part in holding the address. Create it with New, then call Run.
type Loop struct {
	cfg     Config
	started time.Duration
	serving sync.WaitGroup

	held    *holding // nil while this host does not answer
	hasHeld bool     // this process has answered for the address

	// took is set when this process has committed a TakeAPIAddress since it last proposed a release.
	// That command makes stale any release that is still on its way, also one of an earlier process.
	took bool

	epoch      uint64        // of the holder record that was seen last
	epochSince time.Duration // when it was first seen
	candidate  candidacy
}

// New returns a Loop.
func New(c Config) *Loop {
	now := c.Clock()
	return &Loop{cfg: c, started: now, epochSince: now}
}

// Run takes, renews and releases the address until ctx ends. It then hands the address over.
func (l *Loop) Run(ctx context.Context) {
	defer l.shutDown()
	for ctx.Err() == nil {
		view, _ := l.cfg.Cluster.Latest()
		l.wait(ctx, view, l.pass(ctx, view))
	}
}

// wait returns after a time, or when the address or its holder is no longer as in seen.
func (l *Loop) wait(ctx context.Context, seen *cluster.View, limit time.Duration) {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for {
		view, changed := l.cfg.Cluster.Latest()
		if view.APIHolder() != seen.APIHolder() || view.Settings().APIAddress != seen.Settings().APIAddress {
			return
		}
		select {
		case <-changed:
		case <-timer.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

// pass does the next step that a view asks of this node, and returns the time until the next pass.
func (l *Loop) pass(ctx context.Context, view *cluster.View) time.Duration {
	h, ip := view.APIHolder(), addressOf(view)
	if h.Epoch != l.epoch {
		l.epoch, l.epochSince = h.Epoch, l.cfg.Clock()
	}
	if l.held != nil && !l.mayAnswer(view, l.held.ip) {
		l.drop()
	}
	usable := ip.IsValid() && l.cfg.Clock() >= l.candidate.notBefore && (l.held == nil || l.held.ip == ip)
	switch self := l.cfg.Node; {
	case h.Previous == self && l.isClear(), h.Node == self && !usable && l.isClear():
		l.release(ctx, self, h.Epoch)
	case !ip.IsValid() && h.Node != self && l.held == nil:
		return time.Minute
	case !usable || view.Restored().Held() || !view.MayHoldAPIAddress(self):
	case h.Node != self:
		return l.campaign(ctx, view, ip)
	case !l.took:
		l.take(ctx, h.Epoch)
	case h.Previous != "":
		if left := l.epochSince + takeoverWait - l.cfg.Clock(); left > 0 {
			return min(left, renewEvery)
		}
		l.release(ctx, h.Previous, h.Epoch)
	default:
		return l.renew(ctx, ip)
	}
	return renewEvery
}

// addressOf returns the cluster's virtual API address, or the zero Addr.
func addressOf(view *cluster.View) netip.Addr {
	ip, _ := netip.ParseAddr(view.Settings().APIAddress)
	return ip
}

func (l *Loop) mayAnswer(view *cluster.View, ip netip.Addr) bool {
	n, ok := view.NodeAtAPIAddress()
	return ok && n.ID == l.cfg.Node && l.took && addressOf(view) == ip
}

// isClear reports whether this host certainly does not have the address. A daemon that was killed
// leaves it behind until it expires.
func (l *Loop) isClear() bool {
	return l.held == nil && (l.hasHeld || l.cfg.Clock() >= l.started+takeoverWait)
}

func (l *Loop) take(ctx context.Context, epoch uint64) {
	l.took = l.propose(ctx, &cluster.TakeAPIAddress{Node: l.cfg.Node, Epoch: epoch})
}

func (l *Loop) release(ctx context.Context, node cluster.NodeID, epoch uint64) {
	if node == l.cfg.Node {
		l.took = false
	}
	l.propose(ctx, &cluster.ReleaseAPIAddress{Node: node, Epoch: epoch})
}

// propose reports whether the command was applied. A lost race or a lost quorum needs no warning.
func (l *Loop) propose(ctx context.Context, op cluster.Op) bool {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := loop.Propose(ctx, l.cfg.Cluster, op)
	if err != nil {
		l.cfg.Log.Debug("failed to change the holder of the API address, will retry", "err", err)
	}
	return err == nil
}

// shutDown releases the address, so that another node can take it without waiting.
func (l *Loop) shutDown() {
	l.drop()
	view, _ := l.cfg.Cluster.Latest()
	if h := view.APIHolder(); l.isClear() && (h.Node == l.cfg.Node || h.Previous == l.cfg.Node) {
		l.release(context.Background(), l.cfg.Node, h.Epoch)
	}
	l.serving.Wait()
}
