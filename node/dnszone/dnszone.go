// Package dnszone serves the cluster's DNS zone on this node while the settings name one.
//
// It answers from the node's own view, so it needs no quorum. Run is one goroutine, and Problem may
// be called from any other.
package dnszone

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/zone"
	"github.com/kilonova/kilonova/httpapi/dnsnames"
	"github.com/kilonova/kilonova/internal/backoff"
)

const (
	// The zone is rebuilt at most every minPause, and with at most one part in pausePerBuild of a core.
	minPause      = 500 * time.Millisecond
	pausePerBuild = 50

	retryEvery = 2 * time.Second

	// maxNameServers keeps the NS records and their addresses within one datagram.
	maxNameServers = 5
)

// A Publisher keeps the DNS server of one node current.
type Publisher struct {
	Address netip.AddrPort
	Latest  func() (*cluster.View, <-chan struct{})
	Log     *slog.Logger

	server  *zone.Server // nil while the port is closed
	problem atomic.Value // a string

	mu    sync.Mutex
	zone  *zone.Zone // see current
	index uint64     // of the view that it was built from
	keep  time.Time  // until when it is not built again
}

// Problem says why the node does not answer although it should, or returns "".
func (p *Publisher) Problem() string {
	text, _ := p.problem.Load().(string)
	return text
}

// Run serves until ctx ends.
func (p *Publisher) Run(ctx context.Context) {
	defer p.close()
	for {
		view, changed := p.Latest()
		problem, wait := "", time.Hour
		if err := p.publish(view); err != nil {
			problem, wait = err.Error(), retryEvery
			if problem != p.Problem() {
				p.Log.Warn("failed to serve the DNS zone, will retry", "err", err)
			}
		}
		p.problem.Store(problem)
		if !backoff.Sleep(ctx, minPause) || !backoff.SleepOrWake(ctx, wait, changed) {
			return
		}
	}
}

func (p *Publisher) publish(view *cluster.View) (err error) {
	switch {
	case view.Settings().DNSZone == "":
		p.close()
	case p.server == nil:
		p.server, err = zone.Listen(p.Address, p.current)
	}
	return err
}

// current returns the zone for a query. Only a query causes a build, because most nodes get none.
func (p *Publisher) current() *zone.Zone {
	p.mu.Lock()
	defer p.mu.Unlock()
	view, _ := p.Latest()
	if view.Settings().DNSZone == "" { // The port is about to close.
		return zone.New("invalid", 0)
	}
	if began := time.Now(); view.Index() != p.index && began.After(p.keep) {
		p.zone, p.index = zoneOf(view), view.Index()
		p.keep = time.Now().Add(max(minPause, pausePerBuild*time.Since(began)))
	}
	return p.zone
}

func (p *Publisher) close() {
	if p.server != nil {
		p.server.Close()
		p.server = nil
	}
}

func zoneOf(view *cluster.View) *zone.Zone {
	z := zone.New(view.Settings().DNSZone, uint32(view.Index()))
	servers := 0
	for _, n := range slices.SortedFunc(view.Nodes(), func(a, b *cluster.Node) int { return cmp.Compare(a.Name, b.Name) }) {
		name := cmp.Or(dnsnames.Label(n.Name), string(n.ID)) + "." + dnsnames.NodesLabel
		switch a, err := netip.ParseAddr(n.Address); {
		case err != nil:
		case servers < maxNameServers && n.Lost == nil && n.Host.DNSProblem == "":
			z.AddServer(name, a)
			servers++
		default: // The office's delegation may name it.
			z.AddAddress(name, a)
		}
	}
	for _, r := range dnsnames.All(view) {
		z.AddAddress(r.Name, r.Address)
		if r.Reverse {
			z.AddPointer(r.Address, r.Name)
		}
	}
	for _, subnet := range dnsnames.Subnets(view) {
		z.AddSubnet(subnet)
	}
	return z
}
