package network

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet"
	"github.com/kilonova/kilonova/hostnet/haproxy"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	// tick is how often the loop retries what failed.
	tick = 2 * time.Second

	// Every recheckEvery, the loop compares recheckCount resources of each kind with the kernel, and
	// restores the host's tunnel filter.
	recheckEvery = 30 * time.Second
	recheckCount = 10
)

// Config is the configuration of a Loop.
type Config struct {
	Node    cluster.NodeID
	Cluster loop.Cluster
	Log     *slog.Logger

	Dir        *netns.Dir // from hostnet.Open; the Loop closes it
	Tunnel     TunnelSettings
	Bridges    map[string]string // provider network -> Linux bridge, as configured
	GuestVeths bool              // see hostnet.Config
	Metadata   func(port string) http.Handler
	DNS        DNS

	PortConnections int // see hostnet.Config

	// Up reports whether another node is alive.
	Up func(cluster.NodeID) bool

	// Changed is called when Facts may have another answer. It must not block.
	Changed func()
}

// Loop keeps the kernel in line with the state. Create it with New.
type Loop struct {
	Config
	host    *hostnet.Host
	health  *memberHealth
	current chan struct{} // closed when the first current view was applied

	mu      sync.Mutex
	planner *planner

	filter     tunnelFilter
	encryption encryption
	usage      usageReport

	faults    atomic.Pointer[[]string] // what diagnose has found
	addresses atomic.Pointer[[]string] // of this host

	links linkState

	problems []string // the last that Run logged
}

// linkState is what a Loop knows about the host's own links.
type linkState struct {
	changed     chan struct{}                               // holds one; Run should sync
	pathChanged chan struct{}                               // holds one; the ports should be announced
	bridges     atomic.Pointer[map[string]*provider.Bridge] // by physical network
	tunnelMu    sync.Mutex                                  // orders changes of the tunnel address
}

// New returns a Loop. It raises the limits of the kernel's shared tables.
func New(c Config) *Loop {
	l := &Loop{Config: c, current: make(chan struct{}), planner: newPlanner(c.Node), health: newMemberHealth(c)}
	l.planner.bridges = c.Bridges
	l.host = hostnet.New(hostnet.Config{
		Dir: c.Dir, Tunnel: c.Tunnel.Bind, GuestVeths: c.GuestVeths, Log: c.Log, Metadata: c.Metadata, Names: names{c.Cluster},
		ForwardDNS: l.forwardDNS, Confirm: l.confirm, UplinksChanged: c.Changed, ReportHealth: l.health.report,
		ReportFault:     l.health.reportFault,
		PortConnections: hostnet.RaiseLimits(c.Dir, c.PortConnections, c.Log),
		AnswersOthers:   l.answersOthers,
	})
	l.links.changed, l.links.pathChanged = make(chan struct{}, 1), make(chan struct{}, 1)
	l.readBridges()
	return l
}

// Close stops the services for guests. Call it after Run has returned.
func (l *Loop) Close() { l.host.Close() }

// Run follows the state until ctx ends.
func (l *Loop) Run(ctx context.Context) {
	context.AfterFunc(ctx, l.host.Abort)
	if !l.start(ctx) {
		return
	}
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { l.health.run(ctx) })
	background.Go(func() { l.diagnose(ctx) })
	background.Go(func() { l.restoreFilter(ctx) })
	background.Go(func() { l.watchUsage(ctx) })
	background.Go(func() { l.followLinks(ctx) })
	background.Go(func() { l.announcePorts(ctx) })
	background.Go(func() { l.reportAddresses(ctx) })
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	rechecked := time.Now()
	for {
		_, changed := l.Cluster.Latest()
		if l.sync(ctx) != nil {
			return
		}
		l.report()
		select {
		case <-changed:
		case <-l.links.changed:
		case <-ticker.C:
			if time.Since(rechecked) < recheckEvery {
				l.host.Recheck(0)
				continue
			}
			rechecked = time.Now()
			l.host.Recheck(recheckCount)
			l.filterTunnels(ctx, true)
			l.encryptTunnels(true)
			if err := l.host.PruneReleasedTaps(); err != nil {
				l.Log.Warn("failed to delete the taps of removed ports, will retry", "err", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

// start waits for a current view, applies it, and removes what a former daemon left.
func (l *Loop) start(ctx context.Context) bool {
	for {
		if _, err := l.Cluster.Read(ctx); err == nil {
			break
		}
		if !backoff.Sleep(ctx, 100*time.Millisecond) {
			return false
		}
	}
	l.plan()
	if l.followTunnel(ctx) != nil {
		return false
	}
	l.filterTunnels(ctx, false)
	l.encryptTunnels(false)
	if err := l.host.RemoveLeftovers(ctx); err != nil && ctx.Err() == nil {
		l.Log.Warn("failed to remove unused network devices, they stay until the next restart", "err", err)
	}
	close(l.current)
	return true
}

// plan brings the plan up to the latest view.
func (l *Loop) plan() {
	l.mu.Lock()
	defer l.mu.Unlock()
	view, _ := l.Cluster.Latest()
	l.host.Set(l.planner.Update(view), view.Index())
}

// sync makes the kernel match the latest view.
func (l *Loop) sync(ctx context.Context) error {
	l.plan()
	if err := l.followTunnel(ctx); err != nil {
		return err
	}
	l.filterTunnels(ctx, false)
	l.encryptTunnels(false)
	return l.host.Sync(ctx)
}

// report logs new problems and has the node's record updated.
func (l *Loop) report() {
	problems := l.allProblems()
	if slices.Equal(problems, l.problems) {
		return
	}
	for _, problem := range problems {
		if !slices.Contains(l.problems, problem) {
			l.Log.Warn("networking has a problem, will check again", "problem", problem)
		}
	}
	l.problems = problems
	l.Changed()
}

func (l *Loop) allProblems() []string {
	var problems []string
	if faults := l.faults.Load(); faults != nil {
		problems = slices.Clone(*faults)
	}
	return slices.Concat(problems, l.filter.problems(), l.encryption.problems(), l.host.Problems(), l.usage.problems())
}

// Facts returns what the node should report about its networking.
func (l *Loop) Facts() cluster.HostNetwork {
	view, _ := l.Cluster.Latest()
	tunnel := l.tunnelState(view)
	facts := cluster.HostNetwork{Ready: true, MTU: tunnel.mtu, Problems: l.allProblems(), DeadUplinks: l.deadUplinks(view)}
	facts.HAProxy = haproxy.Installed()
	if self, ok := view.Node(l.Node); ok {
		facts.BridgeMTUs, facts.Unreachable = l.bridgeMTUs(), l.unreachable(view, self)
		if tunnel.address != l.Tunnel.Bind {
			facts.Tunnel = tunnel.address.String()
		}
		facts.Addresses = l.hostAddresses(self)
		facts.EncryptionStep, facts.EncryptionEpoch = self.Host.Network.EncryptionStep, self.Host.Network.EncryptionEpoch
		l.encryption.report(&facts)
	}
	return facts
}

// Traffic returns the counters of the listeners of one of this node's load balancers, by ID.
func (l *Loop) Traffic(ctx context.Context, id cluster.LoadBalancerID) (map[string]spec.Traffic, error) {
	traffic, err := l.host.Traffic(ctx, string(id))
	if err != nil {
		return nil, cluster.Errorf(cluster.Unavailable, "%v", err)
	}
	return traffic, nil
}

// deadUplinks returns the external networks whose gateway does not answer the routers here.
func (l *Loop) deadUplinks(view *cluster.View) (networks []cluster.NetworkID) {
	for _, id := range l.host.DeadUplinks() {
		if r, ok := view.Router(cluster.RouterID(id)); ok && r.Gateway.Network != "" {
			networks = append(networks, r.Gateway.Network)
		}
	}
	slices.Sort(networks)
	return slices.Compact(networks)
}

// confirm tells from a current view whether this host holds a port on a provider network.
func (l *Loop) confirm(ctx context.Context, network, port string) (epoch uint64, held bool, err error) {
	if _, err := l.Cluster.Read(ctx); err != nil {
		return 0, false, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	view, _ := l.Cluster.Latest()
	l.host.Set(l.planner.Update(view), view.Index())
	plan := l.planner.networks[cluster.NetworkID(network)]
	held = plan != nil && slices.ContainsFunc(plan.Ports, func(p spec.Port) bool { return p.ID == port && !p.Standby })
	return view.Index(), held, nil
}
