package routing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"sync"

	"github.com/kilonova/kilonova/hostnet/neighbors"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// Config is the configuration of Routers.
type Config struct {
	Dir    *netns.Dir
	Log    *slog.Logger
	Tunnel netip.Addr // the host's address for VXLAN

	// Changed is called when DeadUplinks has another answer. It may be nil, and must not block.
	Changed func()

	// Settling reports whether spanning tree still blocks this host's new link to a network. It may
	// be nil.
	Settling func(network string) bool
}

// Routers is the routers of one host. Create it with New.
type Routers struct {
	config  Config
	uplinks *uplinkMonitor

	mu      sync.Mutex
	routers map[string]*router
}

// router is what is known about one router's namespace.
type router struct {
	mu    sync.Mutex
	ns    *netns.Namespace // nil before the first Apply and after Remove
	links map[string]link
	have  *state // nil: unknown
	rules string // the nftables script in effect; valid if have is set
	guard neighbors.Guard
}

// New returns Routers that know no router yet, and starts the probes of upstream gateways.
func New(c Config) *Routers {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return &Routers{config: c, uplinks: startUplinkMonitor(c.Log, c.Changed), routers: map[string]*router{}}
}

// Close stops the probes. The routers keep forwarding.
func (rs *Routers) Close() { rs.uplinks.close() }

// SetTunnel changes the host's address for VXLAN, from each router's next Apply on. It must not run
// concurrently with Apply.
func (rs *Routers) SetTunnel(address netip.Addr) { rs.config.Tunnel = address }

// DeadUplinks returns the sorted IDs of the routers whose gateway port is on this host and whose
// upstream gateway has not answered for about three seconds. An upstream gateway that has not yet
// answered this host gets more time.
func (rs *Routers) DeadUplinks() []string { return rs.uplinks.deadRouters() }

// lock returns a router with its mutex held.
func (rs *Routers) lock(id string) *router {
	for {
		rs.mu.Lock()
		r := rs.routers[id]
		if r == nil {
			r = &router{}
			rs.routers[id] = r
		}
		rs.mu.Unlock()
		r.mu.Lock()
		rs.mu.Lock()
		current := rs.routers[id] == r
		rs.mu.Unlock()
		if current {
			return r
		}
		r.mu.Unlock() // it was removed in the meantime
	}
}

// Forget makes the next Apply of a router compare it with the kernel.
func (rs *Routers) Forget(id string) {
	r := rs.lock(id)
	defer r.mu.Unlock()
	r.have = nil
}

// Apply makes the kernel match a router. If the link of a port is missing, it builds the rest and
// returns an error.
func (rs *Routers) Apply(ctx context.Context, want *spec.Router) error {
	r := rs.lock(want.ID)
	defer r.mu.Unlock()
	if err := rs.apply(ctx, r, want); err != nil {
		r.have = nil
		return fmt.Errorf("apply router %s: %w", want.ID, err)
	}
	return nil
}

func (rs *Routers) apply(ctx context.Context, r *router, want *spec.Router) error {
	ns, err := rs.config.Dir.Ensure(spec.RouterPrefix + want.ID)
	if err != nil {
		return err
	}
	known := r.have != nil && r.ns == ns
	if r.ns = ns; !known {
		r.guard = neighbors.Guard{}
		if err := enableForwarding(ns); err != nil {
			return err
		}
	}
	links, err := listLinks(ns)
	if err != nil {
		return err
	}
	transitErr := rs.syncTransit(ns, want, links)
	l, missingErr := newLayout(want, links)
	if err := l.disableUnusedLinks(ns, links); err != nil {
		return err
	}
	// The rules come first, so that no packet passes a new link unfiltered or untranslated.
	replaced, err := r.syncRules(ctx, l.script(), known)
	if err != nil {
		return err
	}
	if !known || !maps.Equal(links, r.links) {
		r.have = nil
	}
	next := l.state()
	guardErr := r.guard.Apply(ctx, ns, l.knownHops(next))
	upErr := l.enableLinks(ns, links)
	r.links = links
	rerouted, syncErr := r.sync(next)
	if replaced || rerouted && r.rules != "" {
		syncErr = errors.Join(syncErr, deleteStaleConnections(ns, l))
	}
	rs.uplinks.watch(want.ID, l.probe(r, &rs.config))
	return errors.Join(transitErr, missingErr, guardErr, upErr, syncErr)
}

// Remove deletes a router's namespace. Removing a router that does not exist is not an error.
func (rs *Routers) Remove(_ context.Context, id string) error {
	r := rs.lock(id)
	defer r.mu.Unlock()
	rs.uplinks.watch(id, nil)
	r.ns, r.have = nil, nil
	ns, err := rs.config.Dir.Get(spec.RouterPrefix + id)
	if err == nil {
		err = deleteTransit(ns) // at once, because the kernel would free its VNI only later
	}
	if err == nil || errors.Is(err, os.ErrNotExist) {
		err = rs.config.Dir.Remove(spec.RouterPrefix + id)
	}
	if err != nil {
		return fmt.Errorf("remove router %s: %w", id, err)
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	delete(rs.routers, id)
	return nil
}
