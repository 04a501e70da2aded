package services

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// Config is what the services need. The functions and Names are called concurrently, for each
// request.
type Config struct {
	Dir *netns.Dir
	Log *slog.Logger

	// Metadata returns the handler for the requests of the guest at a port. If it is nil, every
	// request gets a 404.
	Metadata func(port string) http.Handler

	// Names resolves the names of servers. If it is nil, there are none.
	Names Names

	// Forward answers the queries for all other names. If it is nil, they are refused.
	Forward Forward
}

// Names resolves the names of the servers on a network, on whichever host they are.
type Names interface {
	// Lookup returns the addresses of a name, which is one lower-case label without the domain.
	Lookup(network, name string) []netip.Addr

	// Reverse returns the name that has an address, as one label.
	Reverse(network string, a netip.Addr) (name string, ok bool)
}

// Services serves the guests of all networks on this host. Calls for different networks may be
// concurrent.
type Services struct {
	cfg Config

	mu       sync.Mutex
	networks map[string]*network
}

// network is the state of one network between calls.
type network struct {
	mu      sync.Mutex
	server  *server // nil if it has no guests
	applied applied
}

// applied is what the kernel is known to have. The zero value means that nothing is known.
type applied struct {
	empty bool   // no rules and no addresses
	rules string // the script that was loaded last
	mtu   int    // at which the bridge was configured; Linux drops IPv6 addresses below 1280
}

// New returns services that serve no network yet.
func New(cfg Config) *Services {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Services{cfg: cfg, networks: map[string]*network{}}
}

// lock returns the state of a network with its mutex held.
func (s *Services) lock(id string) *network {
	s.mu.Lock()
	n, ok := s.networks[id]
	if !ok {
		n = &network{}
		s.networks[id] = n
	}
	s.mu.Unlock()
	n.mu.Lock()
	return n
}

// Apply serves the guest ports of a network, whose switch must exist. If the link of one port is
// missing, it serves the others and returns an error.
func (s *Services) Apply(ctx context.Context, want *spec.Network) error {
	n := s.lock(want.ID)
	defer n.mu.Unlock()
	var err error
	if slices.ContainsFunc(want.Ports, isServed) {
		err = s.serve(ctx, n, want)
	} else {
		err = s.clear(ctx, n, want.ID)
	}
	if err != nil {
		n.applied = applied{}
		return fmt.Errorf("apply the services of network %s: %w", want.ID, err)
	}
	return nil
}

func isServed(p spec.Port) bool { return p.Guest != nil && !p.Down }

func (s *Services) serve(ctx context.Context, n *network, want *spec.Network) error {
	ns, err := s.cfg.Dir.Get(spec.NetworkPrefix + want.ID)
	if err != nil {
		return err
	}
	links, err := linksByName(ns)
	if err != nil {
		return err
	}
	bridge, ok := links[spec.BridgeLink]
	if !ok {
		return errors.New("the bridge does not exist")
	}
	if n.server != nil && (n.server.ns != ns || n.server.bridge != bridge.Attrs().Index) {
		n.stop()
	}
	guests, missing := planGuests(want, links)
	configure := n.applied.mtu != bridge.Attrs().MTU
	if configure {
		if err := addAddresses(ns, bridge); err != nil {
			return err
		}
	}
	if n.server == nil {
		if n.server, err = listen(&s.cfg, want.ID, ns, bridge.Attrs().Index); err != nil {
			return err
		}
	}
	n.server.update(guests)
	rules := renderRules(guests)
	if rules != n.applied.rules {
		if _, err := ns.Nft(ctx, rules); err != nil {
			return err
		}
	}
	if configure { // The routes come last, so the kernel cannot answer before the rules exist.
		if err := addRoutes(ns, bridge); err != nil {
			return err
		}
	}
	n.applied = applied{rules: rules, mtu: bridge.Attrs().MTU}
	return missing
}

func linksByName(ns *netns.Namespace) (map[string]netlink.Link, error) {
	all, err := ns.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	links := make(map[string]netlink.Link, len(all))
	for _, l := range all {
		links[l.Attrs().Name] = l
	}
	return links, nil
}

// clear stops serving a network and removes its rules and addresses.
func (s *Services) clear(ctx context.Context, n *network, id string) error {
	if n.applied.empty {
		return nil
	}
	n.stop()
	ns, err := s.cfg.Dir.Get(spec.NetworkPrefix + id)
	if err == nil {
		err = clearNamespace(ctx, ns)
	} else if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	n.applied.empty = err == nil
	return err
}

func (n *network) stop() {
	if n.server != nil {
		n.server.close()
	}
	n.server, n.applied = nil, applied{}
}

// Remove stops serving a network and removes what Apply added to its namespace. Removing a network
// that is not served is not an error.
func (s *Services) Remove(ctx context.Context, id string) error {
	n := s.lock(id)
	defer n.mu.Unlock()
	if err := s.clear(ctx, n, id); err != nil {
		return fmt.Errorf("remove the services of network %s: %w", id, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.networks, id)
	return nil
}

// Forget makes the next Apply of a network write its rules, addresses and routes again. Its guests
// are still served in the meantime.
func (s *Services) Forget(id string) {
	s.mu.Lock()
	n, ok := s.networks[id]
	s.mu.Unlock()
	if ok {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.applied = applied{}
	}
}

// Close closes all sockets and waits for the requests in progress. The rules stay, so requests go
// unanswered and still do not leave the host. It must not overlap with Apply.
func (s *Services) Close() {
	s.mu.Lock()
	networks := s.networks
	s.networks = map[string]*network{}
	s.mu.Unlock()
	var wg sync.WaitGroup
	for _, n := range networks {
		wg.Go(func() { // Closing a packet socket waits for an RCU grace period.
			n.mu.Lock()
			defer n.mu.Unlock()
			n.stop()
		})
	}
	wg.Wait()
}
