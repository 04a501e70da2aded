package verify

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
)

// Options choose what a run tests.
type Options struct {
	// Networks are the names or IDs of the provider networks to test. The default is all of them.
	Networks []string `json:"networks,omitempty"`

	// BackupTarget is the name or ID of a backup target. The default is the cluster's.
	BackupTarget string `json:"backup_target,omitempty"`

	// Failover names a host whose power a person will cut when the run asks for it. It must have no
	// running server.
	Failover string `json:"failover,omitempty"`

	// CleanOnly removes what an interrupted run has left, also one of another node, and tests nothing.
	CleanOnly bool `json:"clean_only,omitempty"`
}

// Config is what a Run needs.
type Config struct {
	HTTP  *http.Client
	URL   string // of the API, without a path
	Token string // of an administrator
	Node  string // the name of the node that makes the run
	Options

	Meter           Meter
	BuildLimitMiBps int64 // that an operator has set for the builds of replicas; 0: none
}

// Run is one verification.
type Run struct {
	Config
	life           context.Context
	admin, scratch *client

	project, user, image string
	hosts, otherHosts    []host // those that can run the test guest, and those that are not x86
	nodesUp              int
	networks             []providerNetwork

	mu     sync.Mutex
	report Report
}

// Start begins a run, whose report says Running until it has cleaned up. It ends early when ctx does.
func Start(ctx context.Context, c Config) *Run {
	r := &Run{Config: c, life: ctx, admin: &client{http: c.HTTP, base: c.URL, token: c.Token},
		report: Report{State: Running, Step: "Preparing", Started: time.Now().UTC(), Findings: []Finding{}}}
	go func() {
		if err := r.check(ctx); err != nil {
			r.add(Finding{"setup", "cluster", failed, err.Error(), "Correct that, and verify again."})
		}
		r.finish(r.leave(context.WithoutCancel(ctx)))
	}()
	return r
}

// check returns an error if it cannot continue.
func (r *Run) check(ctx context.Context) error {
	if r.CleanOnly {
		return r.enter(ctx)
	}
	for _, prepare := range []func(context.Context) error{r.findNetworks, r.checkHosts, r.admitFailover, r.enter, r.sweep, r.furnish} {
		if err := prepare(ctx); err != nil {
			return err
		}
	}
	private, err := r.createPrivateNetwork(ctx)
	if err == nil {
		err = r.checkTunnelMTUs(ctx)
	}
	if err != nil {
		return err
	}
	r.step("Starting a guest on each host")
	guests := r.boot(ctx, batch{check: "guest", hosts: r.hosts, network: private})
	local := r.localPool(ctx)
	for _, g := range guests {
		r.add(Finding{"guest", g.host, OK, fmt.Sprintf("It ran %.1f s after its creation.", g.bootTime.Seconds()), ""}, diskFinding(g, local))
	}
	r.checkLinks(ctx, "private networks", guests, tunnelCures)
	r.checkThroughput(ctx)
	r.checkMigrations(ctx, guests)
	r.checkBackup(ctx, guests)
	for _, n := range r.networks {
		if err := r.deleteGuests(ctx); err != nil {
			return err
		}
		r.checkProviderNetwork(ctx, n)
	}
	for _, check := range []func(context.Context) error{r.checkPools, r.deleteGuests, r.checkFirmware, r.checkFailover} {
		if err := check(ctx); err != nil {
			return err
		}
	}
	return nil
}

// host is a hypervisor as /cluster/v1 describes it.
type host struct {
	ID, Name, Role, State, Status, Why, Version, Architecture, Zone string

	Bridges      map[string]string
	Warnings     []string
	Problems     []string `json:"network_problems"`
	LinkProblems []string `json:"link_problems"`
	TunnelMTU    int      `json:"tunnel_mtu"`
	RoundTrip    float64  `json:"round_trip_ms"`
}

// checkHosts reports what the nodes say of themselves, and finds those that can run the test guest.
func (r *Run) checkHosts(ctx context.Context) error {
	var got struct{ Nodes []host }
	if err := r.admin.get(ctx, own+"/nodes", &got); err != nil {
		return fmt.Errorf("list the nodes: %w", err)
	}
	var distinct []Finding // without their subjects
	names := map[Finding][]string{}
	for _, h := range got.Nodes {
		findings, usable := judgeHost(h, got.Nodes[0])
		if usable && cmp.Or(h.Architecture, x86) == x86 {
			r.hosts = append(r.hosts, h)
		} else if usable {
			r.otherHosts = append(r.otherHosts, h)
		}
		if h.State == "up" {
			r.nodesUp++
		}
		for _, f := range findings {
			if names[f] = append(names[f], h.Name); len(names[f]) == 1 {
				distinct = append(distinct, f)
			}
		}
	}
	for _, f := range distinct {
		r.add(Finding{f.Check, someOf(names[f]), f.Result, f.Detail, f.Cure})
	}
	r.add(judgeZones(got.Nodes, r.Node)...)
	if len(r.hosts)+len(r.otherHosts) == 0 {
		return fmt.Errorf("no host can run the test guest")
	}
	return nil
}

func judgeHost(h, first host) (all []Finding, usable bool) {
	add := func(result, detail, cure string) { all = append(all, Finding{"host", "", result, detail, cure}) }
	switch {
	case h.State != "up":
		add(failed, "It is down.", "Start its node, and read its log with journalctl -u kilonova.")
		return all, false
	case h.Role == "witness":
	case h.Status == "not ready":
		add(failed, "It is not ready: "+h.Why, "Run kilonova node check on that host.")
	case h.Status != "enabled":
		add(skipped, "It is "+h.Status+", and gets no test guest.", "")
	case h.Architecture != "" && h.Architecture != x86:
		add(skipped, "Only its firmware is started, because the test guest needs x86.", "")
		usable = true
	default:
		usable = true
	}
	if h.Version != first.Version {
		add(warning, fmt.Sprintf("It runs version %s, and %s runs %s.", h.Version, first.Name, first.Version), "Finish the upgrade.")
	}
	for _, problem := range slices.Concat(h.LinkProblems, h.Problems, h.Warnings) {
		add(warning, problem, "")
	}
	if len(all) == 0 {
		add(OK, "No problem is reported.", "")
	}
	return all, usable
}
