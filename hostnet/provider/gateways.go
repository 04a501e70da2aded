package provider

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/backoff"
)

// Config is the configuration of Gateways. Its functions must be set.
type Config struct {
	Dir *netns.Dir
	Log *slog.Logger

	Changed       func()                    // Statuses has another answer; it must not block
	AnswersOthers func(network string) bool // the network's gateway answers another host
	Settling      func(network string) bool // spanning tree still blocks this host's link to it
}

// Gateways probes the gateway of each provider network on this host. Create it with NewGateways.
type Gateways struct {
	config Config
	round  time.Duration // tests shorten it

	mu       sync.Mutex
	monitors map[string]*monitor
}

// monitor probes the gateway of one network.
type monitor struct {
	gateway netip.Addr
	urgent  atomic.Bool // this host holds external addresses on the network
	status  atomic.Pointer[Status]
	stop    func() // waits for the end of its goroutine
}

// NewGateways returns Gateways that know no network yet.
func NewGateways(c Config) *Gateways {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return &Gateways{config: c, round: time.Second, monitors: map[string]*monitor{}}
}

// Statuses returns what is known about the gateways, by network.
func (g *Gateways) Statuses() map[string]Status {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := make(map[string]Status, len(g.monitors))
	for id, m := range g.monitors {
		all[id] = *m.status.Load()
	}
	return all
}

// Apply starts, adjusts or ends the probes of a network. Calls for one network must not overlap.
func (g *Gateways) Apply(ctx context.Context, want *spec.Network) error {
	gateway := gatewayOf(want)
	g.mu.Lock()
	m := g.monitors[want.ID]
	g.mu.Unlock()
	if m == nil || m.gateway != gateway {
		if err := g.Remove(ctx, want.ID); err != nil || !gateway.IsValid() {
			return err
		}
		m = g.start(want.ID, gateway)
	}
	m.urgent.Store(slices.ContainsFunc(want.Ports, func(p spec.Port) bool { return p.Device != nil && p.Device.Exclusive }))
	return nil
}

// gatewayOf returns a gateway that lies behind a provider network's uplink, preferably IPv4's.
func gatewayOf(n *spec.Network) (gateway netip.Addr) {
	for _, s := range n.Subnets {
		local := func(p spec.Port) bool {
			return slices.Contains(p.Addresses, s.Gateway) ||
				p.Guest != nil && slices.ContainsFunc(p.Guest.Pairs, func(pair spec.AddressPair) bool { return pair.Prefix.Contains(s.Gateway) })
		}
		if n.Uplink.Bridge == "" || !s.Gateway.IsValid() || s.RouterMAC != (spec.MAC{}) || slices.ContainsFunc(n.Ports, local) {
			continue
		}
		if !gateway.IsValid() || gateway.Is6() && s.Gateway.Is4() {
			gateway = s.Gateway
		}
	}
	return gateway
}

func (g *Gateways) start(id string, gateway netip.Addr) *monitor {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	m := &monitor{gateway: gateway, stop: func() {
		cancel()
		running.Wait()
	}}
	m.status.Store(&Status{Gateway: gateway})
	running.Go(func() { g.probe(ctx, id, m) })
	g.mu.Lock()
	defer g.mu.Unlock()
	g.monitors[id] = m
	return m
}

// probe runs rounds until ctx ends. An uplink that cannot be used counts as no answer.
func (g *Gateways) probe(ctx context.Context, id string, m *monitor) {
	v := verdict{Status: Status{Gateway: m.gateway}}
	var mac net.HardwareAddr
	for {
		e := exchange{gateway: m.gateway, to: mac, wait: g.round, send: v.maySend() || g.config.AnswersOthers(id)}
		if v.Silent && v.streak == 0 {
			e.wait *= silentRound
		}
		began := time.Now()
		var o outcome
		ns, err := g.config.Dir.Get(spec.NetworkPrefix + id)
		if err == nil {
			o, err = e.run(ctx, ns)
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			g.config.Log.Debug("failed to probe the gateway of a provider network, will retry", "network", id, "err", err)
		}
		if mac = o.from; mac != nil || v.Known || !g.config.Settling(id) {
			v.count(mac != nil, o.heard)
		}
		if status := v.Status; *m.status.Swap(&status) != status {
			g.config.Changed()
		}
		// While all is well and no address here depends on it, most rounds are left out.
		for waited := 1; ; waited++ {
			if !backoff.Sleep(ctx, time.Until(began.Add(time.Duration(waited)*g.round))) {
				return
			}
			if mac == nil || v.Silent || m.urgent.Load() || waited >= idleRound {
				break
			}
		}
	}
}

// Remove ends the probes of a network.
func (g *Gateways) Remove(_ context.Context, id string) error {
	g.mu.Lock()
	m := g.monitors[id]
	delete(g.monitors, id)
	g.mu.Unlock()
	if m != nil {
		m.stop()
		g.config.Changed()
	}
	return nil
}

// Forget does nothing, because the probes keep nothing in the kernel.
func (g *Gateways) Forget(string) {}

// Close ends all probes.
func (g *Gateways) Close() {
	g.mu.Lock()
	monitors := g.monitors
	g.monitors = map[string]*monitor{}
	g.mu.Unlock()
	for _, m := range monitors {
		m.stop()
	}
}
