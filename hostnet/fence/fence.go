package fence

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// Config is the configuration of a Fence.
type Config struct {
	Dir *netns.Dir
	Log *slog.Logger

	// Epoch returns the log index of the view from which the networks given to Apply were planned.
	Epoch func() uint64

	// Confirm tells from a linearizable read whether this host holds a port, and that read's log
	// index. It fails without quorum, and must return when ctx ends.
	Confirm func(ctx context.Context, network, port string) (epoch uint64, held bool, err error)
}

// Fence announces and fences the exclusive ports of one host. Create it with New.
type Fence struct {
	config   Config
	interval time.Duration // between claims; tests shorten it

	mu       sync.Mutex
	networks map[string]*network
}

// New returns a Fence that knows no network yet.
func New(c Config) *Fence {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return &Fence{config: c, interval: claimInterval, networks: map[string]*network{}}
}

// Apply fences a network whose switch exists, and announces the ports that this host has newly
// acquired. Networks that are not provider networks need nothing.
func (f *Fence) Apply(ctx context.Context, want *spec.Network) error {
	f.mu.Lock()
	n := f.networks[want.ID]
	if n == nil && (want.Uplink.Bridge != "" || slices.ContainsFunc(want.Ports, isExclusive)) {
		n = startNetwork(f.config, want.ID, f.interval)
		f.networks[want.ID] = n
	}
	f.mu.Unlock()
	if n == nil {
		return nil
	}
	if err := n.apply(ctx, want); err != nil {
		return fmt.Errorf("fence network %s: %w", want.ID, err)
	}
	return nil
}

func isExclusive(p spec.Port) bool { return p.Device != nil && p.Device.Exclusive }

// Forget makes the next Apply of a network compare it with the kernel. Claims continue meanwhile.
func (f *Fence) Forget(id string) {
	f.mu.Lock()
	n := f.networks[id]
	f.mu.Unlock()
	if n != nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.inSync = false
	}
}

// Remove ends the claims of a network. Its rules stay until the switch deletes the namespace, so
// that a silenced port cannot speak in between.
func (f *Fence) Remove(_ context.Context, id string) error {
	f.mu.Lock()
	n := f.networks[id]
	delete(f.networks, id)
	f.mu.Unlock()
	if n != nil {
		n.close()
	}
	return nil
}

// Close ends all claims. The kernel still silences ports when it hears the claims of other hosts.
func (f *Fence) Close() {
	f.mu.Lock()
	networks := f.networks
	f.networks = map[string]*network{}
	f.mu.Unlock()
	for _, n := range networks {
		n.close()
	}
}
