package vswitch

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"sync"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// Config configures Switches.
type Config struct {
	Dir    *netns.Dir
	Log    *slog.Logger
	Tunnel netip.Addr // this host's address on the underlay; invalid: no VXLAN networks

	// PortConnections limits the tracked connections that a port opens, and those that it accepts.
	// Zero is no limit.
	PortConnections int

	// GuestVeths replaces each tap by a veth pair, for namespaces and Xen guests. The far end is
	// named GuestVethName, has the port's MAC, and is left down in the host's namespace.
	GuestVeths bool
}

// Switches are the networks of one host.
type Switches struct {
	config Config

	mu       sync.Mutex
	networks map[string]*slot
	members  []netip.Addr // sorted; nil until Protect is called

	protection protection
}

// A slot serializes the work on one network.
type slot struct {
	mu      sync.Mutex
	users   int      // protected by Switches.mu
	network *network // nil: the kernel's state is unknown
}

// New returns the switches of a host. It does not touch the kernel.
func New(config Config) *Switches {
	if config.Log == nil {
		config.Log = slog.New(slog.DiscardHandler)
	}
	config.Tunnel = config.Tunnel.Unmap()
	return &Switches{config: config, networks: map[string]*slot{}}
}

// withSlot runs f while no other call works on the network.
func (s *Switches) withSlot(id string, f func(*slot) error) error {
	s.mu.Lock()
	sl := s.networks[id]
	if sl == nil {
		sl = &slot{}
		s.networks[id] = sl
	}
	sl.users++
	s.mu.Unlock()

	sl.mu.Lock()
	defer sl.mu.Unlock()
	err := f(sl)

	s.mu.Lock()
	defer s.mu.Unlock()
	if sl.users--; sl.users == 0 && sl.network == nil {
		delete(s.networks, id)
	}
	return err
}

// Apply creates or changes a network. It sends the kernel only what differs from the last spec, or
// from what it finds there if it remembers none. A port or an uplink that fails does not keep the
// others from being applied. The caller must not change want afterwards.
func (s *Switches) Apply(ctx context.Context, want *spec.Network) error {
	err := s.withSlot(want.ID, func(sl *slot) error {
		if err := validate(want, s.config.Tunnel); err != nil {
			return err
		}
		n := sl.network
		sl.network = nil
		ns, err := s.config.Dir.Ensure(spec.NetworkPrefix + want.ID)
		if err != nil {
			return err
		}
		if n == nil || n.ns != ns {
			if n, err = readNetwork(&s.config, ns); err != nil {
				return err
			}
		}
		if err := n.apply(ctx, want, s.currentMembers()); err != nil {
			return err
		}
		sl.network = n
		return nil
	})
	if err != nil {
		return fmt.Errorf("apply network %s: %w", want.ID, err)
	}
	return nil
}

// Remove deletes a network with the links and taps of its ports. Removing one that does not exist
// is not an error.
func (s *Switches) Remove(_ context.Context, id string) error {
	err := s.withSlot(id, func(sl *slot) error {
		sl.network = nil
		ns, err := s.config.Dir.Get(spec.NetworkPrefix + id)
		if err == nil {
			err = deleteLinks(s.config.Dir.Host(), ns)
		} else if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
		if err != nil {
			return err
		}
		return s.config.Dir.Remove(spec.NetworkPrefix + id)
	})
	if err != nil {
		return fmt.Errorf("remove network %s: %w", id, err)
	}
	return nil
}

// SetTunnel changes the host's address for VXLAN. A network follows when it is forgotten and
// applied again. It must not run concurrently with Apply.
func (s *Switches) SetTunnel(address netip.Addr) {
	s.protection.mu.Lock()
	defer s.protection.mu.Unlock()
	s.config.Tunnel = address.Unmap()
}

// Forget makes the next Apply of the network compare its spec with the kernel, and repair what
// somebody else has changed.
func (s *Switches) Forget(id string) {
	_ = s.withSlot(id, func(sl *slot) error {
		sl.network = nil
		return nil
	})
}

// Close leaves the kernel as it is. Switches keep no goroutines or sockets between calls, so there
// is nothing to end.
func (s *Switches) Close() {}

func (s *Switches) currentMembers() []netip.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.members
}

// The limits of a spec's numbers.
const (
	minMTU  = 68
	maxMTU  = 65535
	maxVNI  = 1<<24 - 1
	maxVLAN = 4094
)

func validate(n *spec.Network, tunnel netip.Addr) error {
	switch u := n.Uplink; {
	case n.MTU < minMTU || n.MTU > maxMTU:
		return fmt.Errorf("the MTU %d is not between %d and %d", n.MTU, minMTU, maxMTU)
	case (u.VNI == 0) == (u.Bridge == ""):
		return errors.New("the uplink needs either a VNI or a provider bridge")
	case u.VNI > maxVNI || u.VLAN > maxVLAN:
		return fmt.Errorf("the VNI %d or the VLAN %d is out of range", u.VNI, u.VLAN)
	case u.VNI != 0 && !tunnel.IsValid():
		return errors.New("this host has no tunnel address")
	}
	owners := make(map[string]string, len(n.Ports))
	for i := range n.Ports {
		p := &n.Ports[i]
		if (p.Guest == nil) == (p.Device == nil) {
			return fmt.Errorf("port %s must belong to either a guest or a device", p.ID)
		}
		token := spec.Token(p.ID)
		if other, ok := owners[token]; ok {
			return fmt.Errorf("ports %s and %s need the same link name", other, p.ID)
		}
		owners[token] = p.ID
	}
	return nil
}
