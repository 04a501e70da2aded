package crash

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
	"github.com/kilonova/kilonova/e2e/internal/localcluster"
)

// auditTimeout is how long the cluster may take to clear everything away after a wave, on a machine that does much else.
const auditTimeout = 5 * time.Minute

// runner runs waves on one cluster.
type runner struct {
	cluster    *testCluster
	resources  *resources
	operations map[string]*operation
	count      int

	mu    sync.Mutex
	traps map[*trial]*trap
}

// newRunner makes a cluster and what servers need.
func newRunner(ctx context.Context, binary, dir, loopback string) (*runner, error) {
	t, err := newTestCluster(ctx, binary, dir, loopback)
	if err != nil {
		return nil, err
	}
	s, err := createResources(ctx, t.api)
	if err == nil {
		err = addBackupTarget(ctx, t)
	}
	if err != nil {
		t.close()
		return nil, err
	}
	r := &runner{cluster: t, resources: s, operations: map[string]*operation{}, traps: map[*trial]*trap{}}
	for _, d := range operations() {
		r.operations[d.name] = &d
	}
	return r, nil
}

// waveKey returns the key that decides what may run in one wave with an operation. All operations
// that follow a power cut lose the same host.
func (r *runner) waveKey(op string) waveKey {
	switch d := r.operations[op]; {
	case d.few > 0:
		return waveKey{d.name, d.few}
	case d.away:
		return waveKey{"away", waveSize}
	}
	return waveKey{"", waveSize}
}

func (r *runner) trap(p *trial) *trap {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.traps[p]
}

// place makes the trap of a trial, which is empty still.
func (r *runner) place(p *trial) *trap {
	t := &trap{place: p.crashCase.Point + "@" + strings.Join(p.scopes(), "|"), faultKind: p.crashCase.Fault}
	for _, at := range r.cluster.peers {
		isHome := at.Name == p.home
		if p.crashCase.Side == crashpoint.Either || (p.crashCase.Side == crashpoint.Home) == isHome {
			t.peers = append(t.peers, at)
			t.from = append(t.from, at.traced())
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.traps[p] = t
	return t
}

// wave is some trials at the same time.
type wave struct {
	*runner
	trials     []*trial
	since      map[*peer]int64 // the traces when the operations began
	until      map[*peer]int64 // and when they were over
	isDryRun   bool
	victim     *peer // whose host loses its power before the operations; nil: none
	violations []string
}

// newWave creates a trial for each case.
func (r *runner) newWave(cases []crashpoint.Case) *wave {
	w := &wave{runner: r, since: map[*peer]int64{}, until: map[*peer]int64{}}
	for _, c := range cases {
		r.count++
		p := &trial{runner: r, operation: r.operations[c.Operation], crashCase: c, name: fmt.Sprintf("c%d-%s", r.count, c.Operation)}
		if p.lateBy = lateBy; len(cases) == 1 {
			p.lateBy = 2 * quietFor // It may be the last attempt, so it waits longer than the dry run.
		}
		if p.operation.away {
			w.victim = r.cluster.peers[r.count%localcluster.Size]
		}
		w.trials = append(w.trials, p)
		w.isDryRun = w.isDryRun || c.Fault == crashpoint.None
	}
	if w.victim != nil {
		for _, p := range w.trials {
			p.host = w.victim.Name
		}
	}
	return w
}

// run runs a wave, and leaves nothing behind.
func (w *wave) run(ctx context.Context) {
	if err := w.cluster.complete(ctx); err != nil {
		w.violations = append(w.violations, err.Error())
		return
	}
	w.each(func(p *trial) {
		if err := p.prepare(ctx); err != nil {
			p.violation("it could not be prepared: %v", err)
		}
	})
	if w.victim != nil {
		w.check(w.fell(ctx))
	}
	for _, p := range w.cluster.peers {
		w.since[p] = p.traced()
	}
	w.each(func(p *trial) {
		if len(p.violations) == 0 {
			p.perform(ctx)
		}
	})
	if w.isDryRun {
		w.quiet(ctx)
	}
	for _, p := range w.cluster.peers {
		w.until[p] = p.traced()
	}
	if w.victim != nil {
		w.check(w.victim.restore())
	}
	w.check(w.cluster.complete(ctx))
	if w.victim != nil {
		defer pause(ctx, placementLag) // The next wave may create servers on that host.
	}
	w.each(func(p *trial) {
		if err := p.decide(ctx); err != nil {
			p.violation("end its move: %v", err)
		}
	})
	w.audit(ctx)
	w.each(func(p *trial) {
		if err := p.look(ctx); err != nil {
			p.violation("%v", err)
		}
	})
	w.check(w.sweep(ctx))
	w.audit(ctx)
	w.violations = append(w.violations, w.cluster.runHistory.Twice()...)
	w.violations = append(w.violations, w.cluster.taken()...)
	w.cluster.runHistory.Forget()
}

// placementLag covers the time for which placement still avoids a host that the API shows as up
// again: the leader tries to connect to it every 2 seconds.
const placementLag = 3 * time.Second

// quiet waits until nobody has come by a place for the sake of the trials for a while. What was left is cleared away after the operations: on a busy machine, late.
func (w *wave) quiet(ctx context.Context) {
	until := time.Now().Add(auditTimeout)
	for before, now := -1, w.hits(); now != before && time.Now().Before(until) && pause(ctx, quietFor); {
		before, now = now, w.hits()
	}
}

// hits counts how often places were come by for the sake of the trials.
func (w *wave) hits() (count int) {
	var mine []string
	for _, p := range w.trials {
		mine = append(mine, p.scopes()...)
	}
	for _, at := range w.cluster.peers {
		for _, h := range at.hits(w.since[at], at.traced()) {
			if slices.ContainsFunc(h.scopes, func(s string) bool { return slices.Contains(mine, s) }) {
				count++
			}
		}
	}
	return count
}

func (w *wave) check(err error) {
	if err != nil {
		w.violations = append(w.violations, err.Error())
	}
}

// each lets all trials do something at the same time.
func (w *wave) each(do func(*trial)) {
	var all sync.WaitGroup
	for _, p := range w.trials {
		all.Go(func() { do(p) })
	}
	all.Wait()
}

// fell takes the power from the victim and waits until the others know.
func (w *wave) fell(ctx context.Context) error {
	if err := w.victim.cut(); err != nil {
		return err
	}
	return w.cluster.poll(ctx, func() error {
		for _, at := range w.cluster.peers {
			if at == w.victim {
				continue
			}
			nodes, err := w.cluster.api.nodesAt(ctx, at)
			if err != nil {
				return err
			}
			if slices.ContainsFunc(nodes, func(n audit.Machine) bool { return n.Name == w.victim.Name && n.State == "up" }) {
				return fmt.Errorf("%s takes %s to be up", at.Name, w.victim.Name)
			}
		}
		return nil
	})
}

// decide ends a move that waits for its user, or discards the disks that a restored or evacuated server has left.
func (p *trial) decide(ctx context.Context) error {
	if p.id == "" {
		return nil
	}
	if p.operation.away && p.operation.action == "restoreBackup" { // It is an error if they were not kept.
		return p.api().ask(ctx, http.MethodDelete, "/cluster/v1/instances/"+p.id+"/copies/1", nil, nil)
	}
	if p.operation.away && p.operation.anew { // An evacuation that failed, or whose guest had arrived, has left none.
		_ = p.api().ask(ctx, http.MethodDelete, "/cluster/v1/instances/"+p.id+"/copies/1", nil, nil)
	}
	s, err := p.api().server(ctx, p.id)
	if err != nil || s.Status != "VERIFY_RESIZE" {
		return nil // gone, or somewhere else
	}
	if err := act("confirmResize", nil)(ctx, p); err != nil {
		return err
	}
	_, err = p.await(ctx, nil, nil)
	return err
}

// audit looks at the whole cluster until it finds no violation, or has looked for long enough.
func (w *wave) audit(ctx context.Context) {
	until := time.Now().Add(auditTimeout)
	for {
		a, err := w.cluster.account(ctx)
		var violations []string
		if err != nil {
			violations = []string{err.Error()}
		} else {
			w.countOnlyShared(a)
			violations = append(a.Violations(), w.cluster.wrongClaims(ctx, a)...)
		}
		if len(violations) == 0 {
			return
		}
		if time.Now().After(until) || !pause(ctx, 4*lookEvery) {
			w.violations = append(w.violations, violations...)
			return
		}
	}
}

// account asks for everything.
func (t *testCluster) account(ctx context.Context) (*audit.Account, error) {
	a, err := audit.Ask(ctx, t.api.get, t.api.project)
	if err != nil {
		return nil, err
	}
	t.catchUp(t.peers...)
	a.Hosts = t.runHistory.Hosts()
	for _, p := range t.peers {
		a.Left[p.Name] = audit.DataFiles(p.Dir)
	}
	a.Left["the shared directory"] = audit.Files(t.shared(), "volumes")
	return a, nil
}

// sweep deletes all servers, volumes, snapshots and images of the trials.
func (w *wave) sweep(ctx context.Context) error {
	a, err := w.cluster.account(ctx)
	if err != nil {
		return err
	}
	api := w.cluster.api
	drop := func(method, path string, body any) error {
		err := api.ask(ctx, method, path, body, nil)
		if client.IsMissing(err) {
			return nil
		}
		return err
	}
	for _, s := range a.Servers {
		if err := drop(http.MethodPost, "/compute/v2.1/servers/"+s.ID+"/action", map[string]any{"forceDelete": nil}); err != nil {
			return err
		}
	}
	for _, p := range a.Images {
		if p.ID == w.resources.image {
			continue
		}
		if err := drop(http.MethodDelete, "/image/v2/images/"+p.ID, nil); err != nil {
			return err
		}
	}
	if err := w.sweepSnapshots(ctx, drop); err != nil {
		return err
	}
	return w.cluster.poll(ctx, func() error { return w.sweepVolumes(ctx, drop) })
}

func (w *wave) sweepSnapshots(ctx context.Context, drop func(method, path string, body any) error) error {
	path := "/volume/v3/" + w.cluster.api.project + "/snapshots"
	return w.cluster.poll(ctx, func() error {
		var got struct {
			Snapshots []struct{ ID, Status string }
		}
		if err := w.cluster.api.get(ctx, path, &got); err != nil || len(got.Snapshots) == 0 {
			return err
		}
		for _, s := range got.Snapshots {
			if s.Status != "deleting" {
				if err := drop(http.MethodDelete, path+"/"+s.ID, nil); err != nil {
					return err
				}
			}
		}
		return fmt.Errorf("%d snapshots are left", len(got.Snapshots))
	})
}

// sweepVolumes deletes what is free, and says what is left.
func (w *wave) sweepVolumes(ctx context.Context, drop func(method, path string, body any) error) error {
	a, err := w.cluster.account(ctx)
	if err != nil || len(a.Volumes) == 0 {
		return err
	}
	var left []string
	for _, v := range a.Volumes {
		left = append(left, v.Name+" "+v.Status)
		if v.Status == "deleting" || len(v.Attachments) > 0 {
			continue
		}
		if err := drop(http.MethodDelete, "/volume/v3/"+w.cluster.api.project+"/volumes/"+v.ID, nil); err != nil {
			return err
		}
	}
	return fmt.Errorf("volumes are left: %v", left)
}

// heard tells where each trial of a wave came by, in the order of places: as cases without fault. Places behind each commit have no side.
func (w *wave) heard(p *trial) []crashpoint.Case {
	counts := map[crashpoint.Case]int{}
	mine := p.scopes()
	for _, at := range w.cluster.peers {
		where := crashpoint.Away
		switch {
		case p.operation.makes, p.operation.anyNode:
			where = crashpoint.Either
		case at.Name == p.home:
			where = crashpoint.Home
		}
		ofNode := map[crashpoint.Case]int{}
		for _, h := range at.hits(w.since[at], w.until[at]) {
			if !strings.HasPrefix(h.point, p.operation.points) || !slices.ContainsFunc(h.scopes, func(s string) bool { return slices.Contains(mine, s) }) {
				continue
			}
			c := crashpoint.Case{Operation: p.operation.name, Point: h.point, Side: where}
			if strings.HasPrefix(h.point, crashpoint.BehindCommits) {
				c.Side = crashpoint.Either
			}
			ofNode[c]++
		}
		crashpoint.Merge(counts, ofNode)
	}
	return crashpoint.Heard(counts)
}
