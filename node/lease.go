package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/failoverhold"
	"github.com/kilonova/kilonova/node/lease"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/people"
)

// runtimeDir is in memory and goes with the boot, as the Filesystem Hierarchy Standard has it.
const runtimeDir = "/run/kilonova"

// procDir is where the kernel tells of processes.
const procDir = "/proc"

// watchdogStart is how long a watchdog may take until it has its board.
const watchdogStart = 5 * time.Second

// RenewLease implements lease.Cluster.
func (a *consensus) RenewLease(ctx context.Context) (cluster.Grant, error) {
	grant, err := a.RenewHere(ctx, a.self)
	if !errors.Is(err, peer.ErrNotLeader) {
		return grant, err
	}
	leader, ctx, release := a.elsewhere(ctx)
	defer release()
	if leader == "" {
		return grant, err
	}
	return a.peers.Lease(ctx, leader)
}

// RenewHere implements peer.Consensus. A majority confirms after the question came that this node leads, so whoever leads later is elected
// later than it was asked.
func (a *consensus) RenewHere(ctx context.Context, node cluster.NodeID) (cluster.Grant, error) {
	monitor := a.monitor.Load()
	if monitor == nil {
		return cluster.Grant{}, peer.ErrNotLeader
	}
	asked := time.Now()
	index, err := a.renewals.wait(ctx)
	if err != nil {
		return cluster.Grant{}, err
	}
	if a.monitor.Load() != monitor {
		return cluster.Grant{}, peer.ErrNotLeader
	}
	if err := a.raft.WaitApplied(ctx, index); err != nil {
		return cluster.Grant{}, err
	}
	if err := a.bmcGate.Admit(a.raft.View(), node); err != nil {
		return cluster.Grant{}, err
	}
	grant, err := monitor.Renew(node, asked, a.raft.View)
	if errors.Is(err, lease.ErrDeclaringDead) {
		return grant, cluster.Errorf(cluster.Unavailable, "%v", err)
	}
	return grant, err
}

// newRenewalBarrier returns the barrier of RenewHere. Each round costs a message to every Raft member,
// so a large cluster's renewals wait for a moment and share one.
func (a *consensus) newRenewalBarrier() *sharedBarrier {
	const gap = 100 * time.Millisecond
	b := newSharedBarrier(a.BarrierHere)
	b.gap = func() time.Duration {
		if a.raft.View().CountNodes() < manyNodes {
			return 0
		}
		return gap
	}
	return b
}

// WaitApplied implements lease.Cluster.
func (a *consensus) WaitApplied(ctx context.Context, index uint64) error {
	return a.raft.WaitApplied(ctx, index)
}

// beginTerm commits that a term of leadership began, and grants leases from then until the function that it returns is called.
func (a *consensus) beginTerm(ctx context.Context, cold, afterOutage bool) (end func()) {
	term := cluster.TermID(uuid.NewString())
	propose := func(ctx context.Context, op cluster.Op) error {
		err := loop.Propose(ctx, a.raft, op)
		if lose, ok := op.(*cluster.LoseNode); ok && err == nil {
			a.logDeclaredDead(lose.Node)
		}
		return err
	}
	for ctx.Err() == nil {
		began := time.Now()
		begin := &cluster.BeginTerm{Term: term, Leader: a.self, Cold: cold}
		if err := propose(ctx, begin); err == nil {
			w := lease.NewMonitor(term, began, propose)
			if afterOutage {
				w.FollowsOutage()
			}
			a.monitor.Store(w)
			return func() { a.monitor.CompareAndSwap(w, nil) }
		}
		if !backoff.Sleep(ctx, retryPause) {
			break
		}
	}
	return func() {}
}

// logDeclaredDead logs on the leader that a node was declared dead. The node itself can log that
// only when it is back.
func (a *consensus) logDeclaredDead(id cluster.NodeID) {
	if n, ok := a.raft.View().Node(id); ok {
		a.log.Warn("declared node dead because it did not renew its lease", "silent", n.Name, "node", id)
	}
}

// grantLeases grants leases for as long as a term of leadership lasts.
func (n *node) grantLeases(ctx context.Context) {
	end := n.state.beginTerm(ctx, n.host.lease.LapsedFor(failoverhold.ColdAfter), !n.host.lease.Held())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer end()
	wg.Go(func() { n.leadBMCFences(ctx) })
	wg.Go(func() { people.Run(ctx, n.state, n.cfg.Log) })
	<-ctx.Done()
}

// followFailoverHolds reports on pauses of failover and on cold starts until ctx ends.
func (n *node) followFailoverHolds(ctx context.Context) {
	(&failoverhold.Loop{Node: n.id.Node, Cluster: n.state, Lease: n.host.lease, Log: n.cfg.Log}).Run(ctx)
}

// loseSilent is a lead.Duty: whoever has been silent for too long is taken for dead.
func (a *consensus) loseSilent(ctx context.Context, view *cluster.View, patiently func(what string, do func() error)) {
	if w := a.monitor.Load(); w != nil {
		w.Attend(ctx, view, patiently)
	}
}

// newHolder is this node's side of its lease.
func (n *node) newHolder(driver lease.Hypervisor, board *lease.Store, boot string) (*lease.Holder, error) {
	cfg := lease.Config{Node: n.id.Node, Cluster: n.state, Driver: driver, Board: board, Boot: boot, Log: n.cfg.Log}
	cfg.Peers = n.transport.client
	if n.cfg.machine != nil {
		cfg.Clock = n.cfg.machine.Uptime
	}
	cfg.Guests, _ = driver.(lease.Guests)
	if !n.cfg.Hypervisor.Simulated() {
		cfg.Guests = lease.Processes(procDir)
		cfg.Watch = (&watchdog{board: board, log: n.dir.file("watchdog.log")}).run
		// A device that was armed since the boot may need feeding until the next, which also ends the lease file.
		earlier, _ := board.Read()
		device := cmp.Or(earlier.Device, findWatchdog("/").path)
		if _, err := os.Stat(device); err == nil { // A container sees devices in sysfs that it does not have.
			cfg.Device = device
		}
	}
	return lease.NewHolder(cfg)
}

// leaseFileDir is the directory of the lease file, which this node shares with its watchdog.
func (n *node) leaseFileDir() string {
	if os.Geteuid() == 0 && !n.cfg.Hypervisor.Simulated() {
		return filepath.Join(runtimeDir, string(n.id.Node))
	}
	return n.dir.file("lease")
}

// watchdog is the process that ends guarded guests when this one cannot.
type watchdog struct {
	board   *lease.Store
	log     string
	current bool // none of another build has the board, as far as this process could see to that
}

// run returns when a watchdog has the board. It is a process of its own session, so that it outlives this one: after an upgrade another program has the board, and is replaced. That is
// tried once, since any watchdog is better than a node that does nothing but wait for a newer one.
func (w *watchdog) run() error {
	enough := w.board.Watched() && (w.current || !w.board.Outdated(procDir))
	if w.current = true; enough {
		return nil
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	out, err := os.OpenFile(w.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("open the watchdog's log: %w", err)
	}
	defer out.Close()
	cmd := exec.Command(self, "node", "watchdog", w.board.Dir())
	cmd.Stdout, cmd.Stderr = out, out
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }() // ends with the watchdog, or with this process
	for deadline := time.Now().Add(watchdogStart); time.Now().Before(deadline); {
		if w.board.Watched() && !w.board.Outdated(procDir) {
			return nil
		}
		select {
		case err := <-ended:
			if w.board.Watched() {
				return nil // another was faster
			}
			return fmt.Errorf("the watchdog exited immediately: %w", errors.Join(err, errors.New("its log is "+w.log)))
		case <-time.After(lockPoll):
		}
	}
	return errors.New("the watchdog did not start in time")
}

// lockPoll is how often it is looked whether a watchdog has come up.
const lockPoll = 10 * time.Millisecond
