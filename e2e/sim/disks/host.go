package disks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/gossip"
	"github.com/kilonova/kilonova/node"
	"github.com/kilonova/kilonova/node/lease"
	"github.com/kilonova/kilonova/node/simhost"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// A host is a machine with a hypervisor, a pool and at most one daemon. It implements simhost.Host.
// Only the goroutine that takes the steps changes it.
type host struct {
	w       *world
	number  int
	name    string
	address string
	dir     string // has the data directory and the pool
	id      cluster.NodeID
	pool    *pool

	overlays   overlays
	sharedHung atomic.Bool
	clockLead  atomic.Int64

	boots  atomic.Int64
	lives  atomic.Int64               // counts the daemons that have ended
	driver atomic.Pointer[sim.Driver] // nil until a daemon has opened it in this boot
	state  atomic.Pointer[func() *cluster.View]

	confirming atomic.Int64 // commands under way that say that it is off, which keep it so

	stopDaemon func() // nil: none was started
	off        bool
	gone       bool // destroyed or removed, with its disks
	forced     bool // an administrator has tried to remove it by force
}

func (h *host) config() node.Config {
	c := node.DefaultConfig()
	c.Bind, c.Name, c.DataDir = h.address, h.name, filepath.Join(h.dir, "data")
	c.Hypervisor.Driver, c.Hypervisor.HooksDir = "sim", filepath.Join(h.dir, "hooks")
	c.APITLS, c.TokenLife = false, 365*24*time.Hour
	c.Log = slog.New(slog.DiscardHandler)
	if h.w.job.Trace {
		c.Log = slog.New(slog.NewTextHandler(h.w.traceFile, &slog.HandlerOptions{ReplaceAttr: h.w.logTime})).With("host", h.name)
	}
	return c
}

// start switches the host on, and starts its daemon.
func (h *host) start() bool {
	if h.gone || h.stopDaemon != nil || h.confirming.Load() > 0 {
		return false
	}
	h.off = false
	h.w.net.update(func() { delete(h.w.net.silent, h) })
	ctx, cancel := context.WithCancel(simhost.With(context.Background(), h))
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil { // systemd restarts a daemon that fails.
			err := node.Run(ctx, h.config())
			h.w.trace("the daemon of %s has ended: %v", h.name, err)
			if errors.Is(err, node.ErrRemoved) {
				return
			}
			select {
			case <-ctx.Done():
			case <-time.After(2 * time.Second):
			}
		}
	}()
	h.stopDaemon = func() { cancel(); <-done }
	return true
}

// kill ends the daemon. A daemon in this process cannot be killed, so it shuts down while it can
// reach neither its peers nor its hypervisor.
func (h *host) kill(meanwhile func(*sim.Driver)) {
	h.w.net.update(func() {
		h.w.net.silent[h] = true
		h.lives.Add(1)
	})
	driver := h.driver.Load()
	if driver != nil {
		driver.SetDown(true)
		meanwhile(driver)
	}
	if h.stopDaemon != nil {
		h.stopDaemon()
	}
	h.stopDaemon = nil
	if driver != nil {
		driver.SetDown(false)
	}
}

func (h *host) killDaemon() bool {
	if h.stopDaemon == nil {
		return false
	}
	h.kill(func(driver *sim.Driver) { go h.watchdog(driver, h.Boot()) })
	h.w.net.update(func() { delete(h.w.net.silent, h) })
	return true
}

func (h *host) cutPower() bool {
	if h.off {
		return false
	}
	h.off = true
	h.pool.setHung(false)
	h.kill(func(driver *sim.Driver) { h.w.must(driver.PowerCut()) })
	if driver := h.driver.Swap(nil); driver != nil {
		driver.Close()
	}
	h.w.dropUnsynced(h.dir)
	h.boots.Add(1)
	return true
}

// slowDown delays the hypervisor's work on domains, until the host boots again.
func (h *host) slowDown(by time.Duration) {
	if driver := h.driver.Load(); driver != nil {
		for _, op := range []sim.Op{sim.OpBuild, sim.OpStart, sim.OpRemove} {
			driver.SetFault(op, sim.Fault{Slow: by})
		}
	}
}

// destroy takes the host and its disks away for good.
func (h *host) destroy() bool {
	if h.gone {
		return false
	}
	h.cutPower()
	h.w.destroy(h.dir, func() { h.gone = true })
	return true
}

// abandon follows the forced removal of a host that may be alive. Its disks are given up, and so are the guests
// whose servers are left in error. The others keep running, cut off, for as long as its watchdog lets them.
func (h *host) abandon() {
	h.killDaemon()
	h.w.net.update(func() { h.w.net.silent[h] = true })
	h.w.eachGuest(func(on *host, driver *sim.Driver, id cluster.InstanceID) {
		if in, ok := h.w.view().Instance(id); on == h && (!ok || in.Status.VM == cluster.VMError) {
			_, _ = driver.SignalGuests([]cluster.InstanceID{id}, syscall.SIGKILL) // It may have ended by itself.
		}
	})
	h.w.destroy(h.dir, func() { h.gone = true })
}

// watchdog does to simulated guests what lease.Watch does to processes, until the host boots again.
func (h *host) watchdog(driver *sim.Driver, boot string) {
	store, err := lease.OpenStore(filepath.Join(h.config().DataDir, "lease"))
	h.w.must(err)
	freezer := lease.Freezer{Guests: driver, Store: store}
	for ; h.Boot() == boot; time.Sleep(100 * time.Millisecond) {
		n, err := store.Read()
		if err != nil || n.Boot != boot {
			continue
		}
		_, _ = freezer.Enforce(n.Deadlines, h.Uptime()) // It fails only if the power is cut meanwhile.
		var expired []cluster.InstanceID
		if h.Uptime() >= n.Until+n.Grace {
			expired, _ = driver.SignalGuests(n.PoweredOff(), 0)
		}
		if len(expired) > 0 {
			h.w.must(store.Fence(expired))
		}
		_, _ = driver.SignalGuests(slices.Concat(expired, n.Barred), syscall.SIGKILL)
	}
}

func (h *host) Boot() string { return fmt.Sprintf("boot-%d", h.boots.Load()) }

func (h *host) Uptime() time.Duration { return time.Hour + time.Since(h.w.began) }

// ClockLead is called before each proposal, so it is also where a cut holds commands back.
func (h *host) ClockLead() time.Duration {
	h.w.watch.Load().awaitRelease()
	return time.Duration(h.clockLead.Load())
}

// lastingDriver stays open when the daemon ends, as libvirtd does.
type lastingDriver struct {
	*sim.Driver
	host *host
}

func (lastingDriver) Close() error { return nil }

func (h *host) Hypervisor(cfg sim.Config) (virt.Driver, error) {
	if h.driver.Load() == nil {
		cfg.Now, cfg.Changed = time.Now, func() {
			select {
			case h.w.changed <- struct{}{}:
			default:
			}
		}
		driver, err := sim.New(cfg)
		if err != nil {
			return nil, err
		}
		h.driver.Store(driver)
		h.paceCopies()
		driver.SetHung(sharedDir, h.sharedHung.Load())
	}
	return lastingDriver{h.driver.Load(), h}, nil
}

func (h *host) Dial(ctx context.Context, address string, dial func() (net.Conn, error)) (net.Conn, error) {
	for _, to := range h.w.hosts {
		if address == fmt.Sprintf("%s:%d", to.address, node.PeerPort) {
			return h.w.net.dial(ctx, h, to, dial)
		}
	}
	return nil, fmt.Errorf("no simulated host has the address %s", address)
}

func (h *host) Gossip(cfg *gossip.Config) {
	cfg.Transport = h.w.net.gossip.Transport(netip.AddrPortFrom(cfg.Addr, cfg.Port))
}

func (h *host) AwaitDirectory(dir string) {
	for dir == h.pool.dir && h.pool.hung.Load() || dir == sharedDir && h.sharedHung.Load() {
		h.w.sleep(500 * time.Millisecond)
	}
}

func (h *host) Opened(view func() *cluster.View) {
	h.w.view() // It keeps what the last daemon knew.
	h.state.Store(&view)
}

func (h *host) Proposed(op cluster.Op, err error) {
	h.w.client.proposed(op, err)
	h.w.watch.Load().proposed(op)
	if site := h.w.second.Load(); site != nil && site.host == h {
		site.proposed(op, err)
	}
}
