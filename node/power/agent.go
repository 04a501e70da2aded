package power

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

const (
	passEvery   = 500 * time.Millisecond
	tidyEvery   = 5 * time.Second
	callTimeout = 10 * time.Second // A call about a frozen guest may hang.
)

// Hypervisor is the part of virt.Driver that an Agent uses.
type Hypervisor interface {
	Domains(ctx context.Context) ([]virt.Domain, error)
	Stop(ctx context.Context, id cluster.InstanceID, how virt.StopMode) error
}

// Config is what an Agent needs.
type Config struct {
	Node      cluster.NodeID
	ClusterID string
	Cluster   loop.Cluster
	Driver    Hypervisor
	Ask       func(context.Context, cluster.NodeID) (peer.PowerStatus, error)
	PowerOff  func(context.Context) error // powers the host off; nil: it stays on
	File      string                      // holds the record
	Boot      string                      // identifies this boot of the host
	LastBoot  string                      // is assumed for the record if there is none
	Timeout   time.Duration               // for guests without their own time limit
	Log       *slog.Logger
}

// Agent stops one node's guests, and decides when they may start.
type Agent struct {
	Config
	peers peers
	wake  chan struct{}
	left  chan struct{} // see Leaving
	calls sync.WaitGroup

	mu       sync.Mutex
	record   record
	unsaved  bool
	informed bool              // a linearizable read has succeeded
	site     *cluster.Shutdown // as such a read has confirmed it
	leaving  bool              // the host is going down
	stop     *shutdown         // nil unless there is a site or the host is leaving
	start    startup
	starting int                  // starts that the hypervisor has not answered
	forced   []cluster.InstanceID // not reported yet
}

// New returns an agent that continues from its record.
func New(c Config) *Agent {
	a := &Agent{Config: c, peers: peers{ask: c.Ask, answers: map[cluster.NodeID]answer{}}, wake: make(chan struct{}, 1), left: make(chan struct{}, 1)}
	a.load()
	return a
}

// Run returns when ctx has ended and all calls have returned.
func (a *Agent) Run(ctx context.Context) {
	defer a.calls.Wait()
	a.calls.Go(func() { a.follow(ctx) })
	for {
		a.mu.Lock()
		stop, starts := a.stop, a.informed && len(a.record.Pending) > 0
		wait := passEvery
		if a.start.next > cluster.Unordered { // All may start, and some may never manage to.
			wait = tidyEvery
		}
		a.mu.Unlock()
		switch {
		case stop != nil:
			a.stopGuests(ctx, stop)
		case starts:
			a.releaseGuests(ctx)
		default:
			wait = time.Hour
		}
		if a.save(); !backoff.SleepOrWake(ctx, wait, a.wake) {
			return
		}
	}
}

func (a *Agent) poke() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// ShutDownHost makes the node shut its guests down, and start none for as long as this process
// runs. It returns what the host has to wait for, or "" when it may go down.
func (a *Agent) ShutDownHost() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.leaving {
		a.leaving = true
		a.left <- struct{}{}
	}
	a.switchMode()
	return a.stop.waitsFor
}

// Leaving returns a channel that gets one value when the host begins to go down.
func (a *Agent) Leaving() <-chan struct{} { return a.left }

// switchMode begins or ends the node's shutdown. The caller holds mu.
func (a *Agent) switchMode() {
	switch wanted := a.leaving || a.site != nil; {
	case wanted && a.stop == nil:
		a.Log.Info("shutting down all guests of this host")
		a.stop, a.start = &shutdown{began: time.Now(), waitsFor: "the hypervisor"}, startup{}
		a.poke()
	case !wanted && a.stop != nil:
		a.Log.Info("the shutdown has ended, starting the guests again")
		a.stop = nil
		a.poke()
	}
}

// PowerStatus implements peer.PowerReporter.
func (a *Agent) PowerStatus() (status peer.PowerStatus) {
	a.mu.Lock()
	defer a.mu.Unlock()
	view, _ := a.Cluster.Latest()
	if a.stop != nil {
		status = a.stop.status
	}
	status.StartOrder = a.startOrder(view)
	return status
}

// domains lists the domains of this cluster that have a guest.
func (a *Agent) domains(ctx context.Context) (map[cluster.InstanceID]virt.Domain, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	all, err := a.Driver.Domains(ctx)
	on := map[cluster.InstanceID]virt.Domain{}
	for _, d := range all {
		if d.Stamp.Cluster == a.ClusterID && d.Power != virt.PowerOff && d.Power != virt.PowerCrashed {
			on[d.ID] = d
		}
	}
	return on, err
}
