package hostnet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/hostnet/balancer"
	"github.com/kilonova/kilonova/hostnet/droplog"
	"github.com/kilonova/kilonova/hostnet/fence"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/hostnet/routing"
	"github.com/kilonova/kilonova/hostnet/services"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

// syncTimeout bounds one Sync. What it did not reach counts as failed and is retried.
const syncTimeout = 5 * time.Minute

var errAborted = errors.New("the daemon is stopping")

// Config is the configuration of a Host.
type Config struct {
	Dir        *netns.Dir // the Host closes it
	Tunnel     netip.Addr // the host's address for VXLAN
	GuestVeths bool       // guests are on veths, not on taps
	Log        *slog.Logger

	PortConnections int // see vswitch.Config and RaiseLimits

	Metadata   func(port string) http.Handler
	Names      services.Names
	ForwardDNS services.Forward

	// Confirm tells from a current view whether this host holds a port, and that view's index.
	Confirm func(ctx context.Context, network, port string) (epoch uint64, held bool, err error)

	// UplinksChanged is called when DeadUplinks or Gateways may have another answer.
	UplinksChanged func()

	// AnswersOthers reports whether the gateway of a provider network answers another host.
	AnswersOthers func(network string) bool

	// ReportHealth receives the failed members of a load balancer. See balancer.Config.Report.
	ReportHealth func(balancer string, down []string)

	// ReportFault receives the outcome of applying a load balancer. See balancer.Config.Fault.
	ReportFault func(balancer string, revision uint64, err error)
}

// Host is the networking of one machine. Create it with New.
type Host struct {
	dir       *netns.Dir
	switches  *vswitch.Switches
	routing   *routing.Routers
	gateways  *provider.Gateways
	balancing *balancer.Balancers
	queue     *balancerQueue
	networks  *resources[spec.Network]
	routers   *resources[spec.Router]
	balancers *resources[spec.Balancer]

	mu    sync.Mutex // makes a plan and its index one step
	index uint64

	work  context.Context // of every Sync
	abort context.CancelCauseFunc

	syncing chan struct{} // holds a value during Sync
	epoch   atomic.Uint64 // the index of the plan that Sync applies
	tunnel  atomic.Pointer[netip.Addr]
}

// New returns a Host. It changes nothing in the kernel until Sync.
func New(c Config) *Host {
	h := &Host{dir: c.Dir, syncing: make(chan struct{}, 1)}
	h.work, h.abort = context.WithCancelCause(context.Background())
	h.switches = vswitch.New(vswitch.Config{Dir: c.Dir, Log: c.Log, Tunnel: c.Tunnel, GuestVeths: c.GuestVeths, PortConnections: c.PortConnections})
	h.routing = routing.New(routing.Config{Dir: c.Dir, Log: c.Log, Tunnel: c.Tunnel, Changed: c.UplinksChanged, Settling: h.settling})
	h.gateways = provider.NewGateways(provider.Config{
		Dir: c.Dir, Log: c.Log, Changed: c.UplinksChanged, AnswersOthers: c.AnswersOthers, Settling: h.settling,
	})
	h.tunnel.Store(&c.Tunnel)
	h.networks = newResources[spec.Network]("network", spec.NetworkPrefix,
		h.switches,
		fence.New(fence.Config{Dir: c.Dir, Log: c.Log, Epoch: h.epoch.Load, Confirm: c.Confirm}),
		services.New(services.Config{Dir: c.Dir, Log: c.Log, Metadata: c.Metadata, Names: c.Names, Forward: c.ForwardDNS}),
		h.gateways,
		droplog.New(c.Dir, c.Log),
	)
	h.routers = newResources[spec.Router]("router", spec.RouterPrefix, h.routing)
	h.balancing = balancer.New(balancer.Config{Dir: c.Dir, Log: c.Log, Report: c.ReportHealth, Fault: c.ReportFault})
	h.queue = newBalancerQueue(h.work, h.balancing, runtime.NumCPU())
	h.balancers = newResources[spec.Balancer]("load balancer", spec.BalancerPrefix, h.queue)
	return h
}

// Set records changes of what the host should have, as planned from the view at a log index.
func (h *Host) Set(changes spec.Changes, index uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.index = index
	h.networks.set(changes.Networks)
	h.routers.set(changes.Routers)
	h.balancers.set(changes.Balancers)
}

// Sync makes the kernel match all that was set before the call. It fails only if ctx ends while it
// waits for another Sync. Problems tells which resources could not be built. Load balancers are only
// queued, and are applied in the background.
func (h *Host) Sync(ctx context.Context) error {
	select {
	case h.syncing <- struct{}{}:
		defer func() { <-h.syncing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	h.mu.Lock()
	networks, routers, balancers := h.networks.take(), h.routers.take(), h.balancers.take()
	subports := h.subportNetworks(networks)
	h.epoch.Store(h.index)
	h.mu.Unlock()
	// The batch holds the changes of other callers too, so one caller must not cancel it.
	ctx, cancel := context.WithTimeout(h.work, syncTimeout)
	defer cancel()
	h.networks.apply(ctx, networks) // first, because the switches create the links of the others
	h.networks.apply(ctx, subports) // now that the links of their parents exist
	h.routers.apply(ctx, routers)
	h.balancers.apply(ctx, balancers)
	h.networks.remove(ctx, networks)
	h.routers.remove(ctx, routers)
	h.balancers.remove(ctx, balancers)
	return nil
}

// subportNetworks returns the networks with a subport whose own or parent's network is in a batch.
func (h *Host) subportNetworks(batch map[string]*spec.Network) map[string]*spec.Network {
	if len(batch) == 0 {
		return nil
	}
	chosen := map[string]*spec.Network{}
	for _, n := range h.networks.all() {
		for i := range n.Ports {
			if p := &n.Ports[i]; p.IsSubport() && (batch[n.ID] != nil || batch[p.Guest.Parent.Network] != nil) {
				chosen[n.ID] = n
			}
		}
	}
	return chosen
}

// Abort makes the present and all later calls of Sync leave the rest of their work to the next daemon.
func (h *Host) Abort() { h.abort(errAborted) }

// Schedule has the next Sync apply a network again, although its plan is the same.
func (h *Host) Schedule(network string) { h.networks.schedule(network) }

// Recheck has the next Sync retry what failed, and compare up to count further resources of each
// kind with the kernel, so that all get their turn.
func (h *Host) Recheck(count int) {
	h.networks.recheck(count)
	h.routers.recheck(count)
	h.balancers.recheck(count)
	h.balancers.repair(slices.Collect(maps.Keys(h.queue.failures())))
}

// PruneReleasedTaps deletes the taps of removed ports that their guests have closed since.
func (h *Host) PruneReleasedTaps() error { return h.switches.PruneReleasedTaps() }

// RemoveLeftovers removes what a former daemon built and the plan does not have. Call it only after
// a whole plan was set, and not concurrently with Set.
func (h *Host) RemoveLeftovers(ctx context.Context) error {
	err := errors.Join(scheduleAll(h.dir, h.networks), scheduleAll(h.dir, h.routers), scheduleAll(h.dir, h.balancers), h.Sync(ctx))
	tokens := map[string]bool{}
	for _, n := range h.networks.all() {
		tokens[spec.Token(n.ID)] = true
		for _, p := range n.Ports {
			tokens[spec.Token(p.ID)] = true
		}
	}
	return errors.Join(err, h.switches.PruneHostLinks(func(token string) bool { return tokens[token] }))
}

func scheduleAll[T any](dir *netns.Dir, r *resources[T]) error {
	ids, err := dir.List(r.prefix)
	r.schedule(ids...)
	return err
}

// Network returns the plan of a network, or nil, and why the last Sync could not build it.
func (h *Host) Network(id string) (*spec.Network, error) { return h.networks.get(id) }

// Problems describes the resources that the last Sync could not build or remove, in a stable order.
func (h *Host) Problems() []string {
	return slices.Concat(describe(h.networks.kind, h.networks.failures()), describe(h.routers.kind, h.routers.failures()),
		describe(h.balancers.kind, h.balancers.failures()), describe(h.balancers.kind, h.queue.failures()))
}

func describe(kind string, failed map[string]error) []string {
	var problems []string
	for _, id := range slices.Sorted(maps.Keys(failed)) {
		problems = append(problems, fmt.Sprintf("%s %s could not be set up: %v", kind, id, failed[id]))
	}
	return problems
}

// Protect decides who may send VXLAN packets. See vswitch.Switches.Protect.
func (h *Host) Protect(ctx context.Context, f vswitch.Filter) error {
	return h.switches.Protect(ctx, f)
}

// WatchFilter calls changed whenever Protect may have something to restore, until ctx ends.
func (h *Host) WatchFilter(ctx context.Context, changed func()) error {
	return h.switches.WatchFilter(ctx, changed)
}

// ForeignVNIs returns the VNIs of the operator's own VXLAN devices on the tunnel port.
func (h *Host) ForeignVNIs() []uint32 { return h.switches.ForeignVNIs() }

// DeadUplinks returns the routers whose gateway port is here and whose upstream router is silent.
func (h *Host) DeadUplinks() []string { return h.routing.DeadUplinks() }

// Traffic returns the counters of a load balancer's listeners, by ID.
func (h *Host) Traffic(ctx context.Context, balancer string) (map[string]spec.Traffic, error) {
	return h.balancing.Traffic(ctx, balancer)
}

// Connections exports the tracked connections of some addresses of a network.
func (h *Host) Connections(network string, addresses []netip.Addr) ([]byte, error) {
	return h.switches.Connections(network, addresses)
}

// AddConnections imports what Connections returned on another host.
func (h *Host) AddConnections(network string, data []byte) error {
	return h.switches.AddConnections(network, data)
}

// Close stops the services and probes. The kernel keeps forwarding.
func (h *Host) Close() {
	h.Abort()
	h.syncing <- struct{}{} // waits for a Sync, and admits no other
	h.balancers.close()
	h.routers.close()
	h.networks.close()
	h.dir.Close()
}
