package sim

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/lease"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// quickLease is short, so that nodes are taken for dead within a round.
var quickLease = cluster.Lease{Stop: 4 * time.Second, Kill: 2 * time.Second, Dead: 7 * time.Second}

// mostDrift is by how many thousandths a machine's clock runs fast or slow: two of them differ by less than leases bear.
const mostDrift = 24

// barkEvery is how often a watchdog looks while there is something to end.
const barkEvery = 100 * time.Millisecond

// leaseState is the lease state that a machine's daemon and watchdog act on.
type leaseState struct {
	booted    time.Time
	speed     float64 // of the clock
	leaseFile *leaseFile
	freezer   *watchdogFreezer
}

// uptime is the machine's clock. It begins anew with each boot.
func (m *machine) uptime() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Duration(float64(time.Since(m.leaseState.booted)) * m.leaseState.speed)
}

// boot names the boot of the host.
func (m *machine) boot() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return fmt.Sprintf("boot-%d", m.boots)
}

// powerUp begins a boot of the host: what it had in memory is gone, the lease file with it.
func (m *machine) powerUp() {
	speed := 1 + float64(m.w.dice.below(2*mostDrift+1, "speed", uint64(m.number))-mostDrift)/1000
	file := &leaseFile{posted: m.posted}
	freezer := &watchdogFreezer{Freezer: lease.Freezer{Guests: m.driver, Store: file}}
	m.set(func(m *machine) { m.leaseState = leaseState{time.Now(), speed, file, freezer} })
}

// hold makes the daemon's side of its lease. A large cluster does without: nodes by the thousand would renew theirs all the time.
func (d *daemon) hold(reach *access, boot string) reconcile.Lease {
	m := d.machine
	if !m.w.leased() {
		return nil
	}
	cfg := lease.Config{
		Node: m.id, Cluster: reach, Driver: m.driver, Board: m.meeting(), Boot: boot, Clock: m.uptime, Log: slog.New(slog.DiscardHandler),
	}
	if m.w.cfg.Replicas {
		cfg.Guests, cfg.Peers = m.driver, &wire{w: m.w, d: d}
	}
	holder, err := lease.NewHolder(cfg)
	if err != nil {
		panic("sim: the board cannot be read: " + err.Error())
	}
	d.lease = holder
	if m.w.cfg.Bug == BugNoLease {
		return nil
	}
	return holder
}

// orders is what the hypervisor was told to start; nil: nobody writes that down.
func (d *daemon) orders() operate.Orders {
	if d.lease == nil {
		return nil
	}
	return d.lease
}

// meeting is the lease file of this boot.
func (m *machine) meeting() *leaseFile {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.leaseState.leaseFile
}

// watch is the machine's watchdog, which is a model: it does to simulated guests what lease.Watch does to processes, past the hypervisor. What starts is
// looked at in the same moment, too (driver.running), as the real one looks within a tenth of a second.
func (m *machine) watch(ctx context.Context) {
	for {
		timer := time.NewTimer(m.patience())
		select {
		case <-timer.C:
		case <-m.posted:
		case <-ctx.Done():
			return
		}
		timer.Stop()
		m.bark()
	}
}

// patience is how long the watchdog can wait for the next notice.
func (m *machine) patience() time.Duration {
	n, err := m.meeting().Read()
	if err != nil || len(n.Instances)+len(n.Barred)+len(n.Deadlines) == 0 {
		return time.Hour
	}
	left := firstExpiry(&n) - m.uptime()
	if len(n.Barred) > 0 {
		left = 0
	}
	return max(left, barkEvery)
}

// bark enforces the deadlines. It ends what is barred, and what is guarded when the lease is over and the daemon's grace, too, if there is any such thing.
func (m *machine) bark() {
	n, err := m.meeting().Read()
	if err != nil || n.Boot != m.boot() || m.w.cfg.Bug == BugNoWatchdog {
		return
	}
	m.enforceDeadlines(n)
	if m.w.cfg.Bug == BugKillFrozen {
		n.Deadlines = nil
	}
	prey := slices.Clone(n.Barred)
	if m.uptime() >= n.Until+n.Grace {
		for _, id := range n.PoweredOff() {
			if h, _ := m.driver.Look(id); up(h) {
				_ = m.meeting().Fence([]cluster.InstanceID{id}) // it is ended all the same
			}
		}
		prey = append(prey, n.PoweredOff()...)
	}
	for _, id := range prey {
		if h, _ := m.driver.Look(id); up(h) {
			m.w.trace("machine %d: the watchdog ends %s", m.number, id)
			_ = m.driver.CrashGuest(id) // it may have stopped at this very moment
		}
	}
}

func up(h sim.Held) bool {
	return h.Domain.Power == virt.PowerRunning || h.Domain.Power == virt.PowerPaused
}

// WaitApplied implements lease.Cluster.
func (a *access) WaitApplied(ctx context.Context, index uint64) error {
	if a.w.cfg.Bug == BugWrongResume {
		return nil
	}
	err := a.d.replica.wait(ctx, index)
	if err == nil {
		a.d.caughtUp.Store(true)
	}
	return err
}

// RenewLease implements lease.Cluster.
func (a *access) RenewLease(ctx context.Context) (cluster.Grant, error) {
	asked := time.Now()
	leader := a.w.ledger.leaderFor(a.d)
	if leader == nil || !a.hop(ctx, leader, "to") {
		return cluster.Grant{}, errLost
	}
	grant, err := leader.grant(ctx, a.d.machine.id)
	if err == nil && !a.hop(ctx, leader, "from") {
		err = errLost
	}
	if err == nil {
		view, _ := a.Latest()
		usable := view.Index() >= grant.Index || a.d.caughtUp.Load() && a.d.lease.Held()
		a.w.records.renewed(a.d.machine.id, asked, grant.Stop, usable)
	}
	return grant, err
}

// grant is a leader's answer, as package node gives it: a majority confirms after the question came that it leads.
func (d *daemon) grant(ctx context.Context, node cluster.NodeID) (cluster.Grant, error) {
	warden, w := d.warden.Load(), d.machine.w
	if warden == nil {
		return cluster.Grant{}, errLost
	}
	asked := time.Now()
	if !w.idle.Load() && !pause(ctx, w.dice.between(leastHop, mostHop, "majority", w.dice.draw(string(node)), w.now())) {
		return cluster.Grant{}, errLost
	}
	index, ok := w.ledger.barrier(d)
	if !ok || d.replica.wait(ctx, index) != nil {
		return cluster.Grant{}, errLost
	}
	return warden.Renew(node, asked, func() *cluster.View { view, _ := d.replica.latest(); return view })
}

// grantLeases commits that a term began, and grants leases until it ends, as package node does.
func (w *World) grantLeases(ctx context.Context, d *daemon) {
	leader := &leaderAccess{w: w, d: d}
	propose := func(ctx context.Context, op cluster.Op) error {
		res, err := leader.Propose(ctx, cluster.Command{Time: cluster.At(time.Now()), Op: op})
		if err == nil && res.Err != nil {
			return res.Err
		}
		return err
	}
	term := cluster.TermID(uuid(5, w.dice.draw("term", w.now())))
	afterOutage := !d.lease.Held()
	for ctx.Err() == nil {
		began := time.Now()
		if w.cfg.Bug == BugYoungLeader {
			began = began.Add(-time.Hour)
		}
		if propose(ctx, &cluster.BeginTerm{Term: term, Leader: d.machine.id}) == nil {
			monitor := lease.NewMonitor(term, began, propose)
			if afterOutage {
				monitor.FollowsOutage()
			}
			d.warden.Store(monitor)
			break
		}
		pause(ctx, retryPause)
	}
	<-ctx.Done()
	d.warden.Store(nil)
}

// loseSilent is the leader's duty of that name.
func (w *World) loseSilent(ctx context.Context, d *daemon, view *cluster.View, patiently func(string, func() error)) {
	if warden := d.warden.Load(); warden != nil && w.cfg.Bug != BugIdleLeader {
		warden.Attend(ctx, view, patiently)
	}
}

// leaseExpiry tracks when a node's leases end. A shorter lease does not revoke a longer one.
type leaseExpiry struct {
	asked time.Time // when it asked for the last one that it was granted
	fence time.Time // before, it ends nothing for want of a lease, however fast its clock runs
	over  time.Time // from then on it holds none, however slow
	dead  time.Time // before, nobody may take it for dead
	early time.Time // before, nobody may fail its frozen guests over

	regained time.Time // when it last got a lease after it had been without one
}

// renewed takes down when a node asked that was granted its lease. Unless the lease is usable, the
// node must catch up with the log first, and may end its guests before it has.
func (r *records) renewed(node cluster.NodeID, asked time.Time, stop time.Duration, usable bool) {
	l := cluster.DefaultLease()
	switch stop {
	case quickLease.Stop:
		l = quickLease
	case freezingLease.Stop:
		l = freezingLease
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.leaseExpiries[node]
	if usable {
		if !time.Now().Before(t.fence) {
			t.regained = time.Now()
		}
		t.fence = latest(t.fence, asked.Add(stop*(1000-mostDrift)/1000))
	}
	r.leaseExpiries[node] = leaseExpiry{latest(t.asked, asked), t.fence,
		latest(t.over, asked.Add(stop*1000/(1000-mostDrift))), latest(t.dead, asked.Add(l.Dead)),
		latest(t.early, asked.Add(l.Short().Dead)), t.regained}
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// lost looks at a node that a leader took for dead: nobody may have granted it a lease that it asked for since. Records are locked.
func (w *World) lost(op cluster.Op, refusal *cluster.Error) {
	if o, ok := op.(*cluster.FailOverFrozen); ok && refusal == nil && time.Now().Before(w.records.leaseExpiries[o.Node].early) {
		w.broken(CheckLease, "the guests of node %s fail over while it may hold a short lease", o.Node)
	}
	o, ok := op.(*cluster.LoseNode)
	if !ok || o.Term == "" || refusal != nil {
		return
	}
	if t := w.records.leaseExpiries[o.Node]; time.Now().Before(t.dead) {
		w.broken(CheckLease, "node %s is taken for dead %v after it asked for the lease that it was granted", o.Node, time.Since(t.asked))
	}
}

// mayFence tells whether a node may have ended a guarded guest for want of a lease: it was granted none that it asked for in the time of one.
// A lease that arrives after the order to the hypervisor does not take that back. Records are locked.
func (w *World) mayFence(node cluster.NodeID, ordered time.Time) bool {
	t := w.records.leaseExpiries[node]
	return !time.Now().Before(t.fence) || ordered.Before(t.regained)
}

// mayHold tells whether a node may hold a lease now, by the slowest clock that there is.
func (w *World) mayHold(node cluster.NodeID) bool {
	w.records.mu.Lock()
	defer w.records.mu.Unlock()
	return !w.leased() || !time.Now().After(w.records.leaseExpiries[node].over)
}
