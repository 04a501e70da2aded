package fence

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

const (
	claimInterval = time.Second

	// A new address is announced with the first claims, in case a frame is lost. After that it is
	// announced now and then, in case a former holder with another MAC had the last answer.
	firstAnnouncements = 3
	announceEvery      = 30

	confirmTimeout = 5 * time.Second
)

// holding is an exclusive port that this host holds, whether or not it is silenced.
type holding struct {
	port      string
	link      string
	mac       spec.MAC
	addresses []netip.Addr
	router    bool
	epoch     uint64

	claims int  // how many rounds of claims were sent since it was acquired
	logged bool // its silence was logged
}

// network is the fence of one network.
type network struct {
	config Config
	id     string
	log    *slog.Logger
	stop   context.CancelFunc
	loops  sync.WaitGroup

	mu      sync.Mutex
	ns      *netns.Namespace
	wire    wire
	inSync  bool                // the table matches held and allowed
	held    map[string]*holding // by link
	allowed map[string]bool     // the links of the devices that may send
}

func startNetwork(c Config, id string, interval time.Duration) *network {
	ctx, stop := context.WithCancel(context.Background())
	n := &network{config: c, id: id, log: c.Log.With("network", id), stop: stop}
	// There are two loops because Confirm blocks without quorum, when claims must continue.
	n.loops.Go(func() { n.repeat(ctx, interval, "failed to send claims, will retry", n.claimAll) })
	n.loops.Go(func() { n.repeat(ctx, interval/2, "failed to check silenced ports, will retry", n.confirmSilenced) })
	return n
}

// repeat runs a step until ctx ends, and logs the first of each series of errors.
func (n *network) repeat(ctx context.Context, interval time.Duration, warning string, step func(context.Context) error) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	failing := false
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		err := step(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			n.log.Warn(warning, "err", err)
		}
		failing = err != nil
	}
}

func (n *network) close() {
	n.stop()
	n.loops.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.wire.close()
}

func (n *network) apply(ctx context.Context, want *spec.Network) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	ns, err := n.config.Dir.Get(spec.NetworkPrefix + n.id)
	if err != nil {
		return err
	}
	if ns != n.ns {
		n.wire.close()
		n.ns, n.inSync, n.held, n.allowed = ns, false, nil, nil
	}
	var t transaction
	epochs := map[string]uint64{}
	if !n.inSync {
		if epochs, err = t.reset(ns); err != nil {
			return err
		}
	}
	held, allowed, fresh := n.plan(want, epochs)
	if n.inSync {
		t.change(n.held, held, n.allowed, allowed)
	} else {
		t.change(nil, held, nil, allowed)
	}
	for link, h := range held {
		if _, adopted := epochs[link]; !adopted && n.held[link] == nil {
			t.unsilence(h.link) // the port was acquired, perhaps for a second time
		}
	}
	if err := n.commit(ctx, &t); err != nil {
		return err
	}
	n.inSync, n.held, n.allowed = true, held, allowed
	return n.claim(fresh)
}

// plan returns the ports that this host holds, the devices that may send, and the ports that must
// be announced at once. Epochs are those found in the kernel.
func (n *network) plan(want *spec.Network, epochs map[string]uint64) (held map[string]*holding, allowed map[string]bool, fresh []*holding) {
	held, allowed = map[string]*holding{}, map[string]bool{}
	for _, p := range want.Ports {
		if p.Device == nil || p.Standby || p.Down {
			continue
		}
		link := p.LinkName()
		if allowed[link] = true; !p.Device.Exclusive {
			continue
		}
		old := n.held[link]
		if old != nil && old.mac == p.MAC && slices.Equal(old.addresses, p.Addresses) {
			held[link] = old
			continue
		}
		h := &holding{
			port: p.ID, link: link, mac: p.MAC, addresses: p.Addresses,
			router: strings.HasPrefix(p.Device.Namespace, spec.RouterPrefix),
		}
		switch epoch, adopted := epochs[link]; {
		case old != nil:
			h.epoch = old.epoch
		case adopted:
			h.epoch = epoch
		default:
			h.epoch = n.config.Epoch()
		}
		held[link], fresh = h, append(fresh, h)
	}
	return held, allowed, fresh
}

func (n *network) commit(ctx context.Context, t *transaction) error {
	if t.Len() == 0 {
		return nil
	}
	_, err := n.ns.Nft(ctx, t.String())
	if err != nil {
		n.inSync = false
	}
	return err
}

func (n *network) claimAll(context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := make([]*holding, 0, len(n.held))
	for _, h := range n.held {
		all = append(all, h)
	}
	return n.claim(all)
}

// claim sends the claims of those ports that are not silenced, and the announcements that are due.
func (n *network) claim(ports []*holding) error {
	if len(ports) == 0 {
		return nil
	}
	if err := n.wire.open(n.ns); err != nil {
		return err
	}
	link, err := n.ns.LinkByName(spec.UplinkLink)
	if err != nil {
		return fmt.Errorf("find uplink: %w", err)
	}
	uplink, bridge := link.Attrs().Index, link.Attrs().MasterIndex
	// These frames do not pass the bridge, so the table cannot stop them.
	silenced, err := silencedLinks(n.ns)
	if err != nil {
		return err
	}
	for _, h := range ports {
		if silenced[h.link] {
			continue
		}
		errs := []error{n.wire.send(uplink, h.claimFrames())}
		if h.claims < firstAnnouncements || h.claims%announceEvery == 0 {
			errs = append(errs, n.wire.send(uplink, h.announcements()))
		}
		if h.claims == 0 {
			errs = append(errs, n.wire.sendLocally(bridge, h.announcements()))
		}
		h.claims++
		if err == nil {
			err = errors.Join(errs...)
		}
	}
	return err
}

// confirmSilenced asks about each silenced port, and lifts the silence of those still held here.
func (n *network) confirmSilenced(ctx context.Context) error {
	ports, err := n.silencedPorts()
	if err != nil {
		return err
	}
	for _, h := range ports {
		limited, cancel := context.WithTimeout(ctx, confirmTimeout)
		epoch, held, err := n.config.Confirm(limited, n.id, h.port)
		cancel()
		if err == nil && held {
			err = n.reclaim(ctx, h, epoch)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (n *network) silencedPorts() ([]*holding, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.held) == 0 {
		return nil, nil
	}
	silenced, err := silencedLinks(n.ns)
	var ports []*holding
	for link := range silenced {
		h := n.held[link]
		if h == nil {
			continue
		}
		if ports = append(ports, h); !h.logged {
			h.logged = true
			n.log.Info("another host claims an external address, the port is silent until the cluster confirms it",
				"port", h.port, "addresses", h.addresses, "epoch", h.epoch)
		}
	}
	return ports, err
}

// reclaim gives a confirmed port its new epoch and lets it speak again.
func (n *network) reclaim(ctx context.Context, old *holding, epoch uint64) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.held[old.link] != old {
		return nil // Apply has changed the port since the question
	}
	h := *old
	h.epoch, h.claims, h.logged = max(epoch, old.epoch), 0, false
	var t transaction
	t.release(old)
	t.hold(&h)
	t.unsilence(h.link)
	if err := n.commit(ctx, &t); err != nil {
		return err
	}
	n.held[h.link] = &h
	n.log.Warn("a false claim silenced an external address that this host holds, will announce it again",
		"port", h.port, "addresses", h.addresses, "epoch", h.epoch)
	return n.claim([]*holding{&h})
}
