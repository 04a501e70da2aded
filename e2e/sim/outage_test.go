package sim

import (
	"context"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// withReplicatedGuest runs a scenario on five nodes with one HA guest, whose replica is current.
// Neither of its nodes leads.
func withReplicatedGuest(t *testing.T, cfg Config, scenario func(*World, context.Context, *cluster.Instance)) Report {
	t.Helper()
	cfg.Seed, cfg.Nodes, cfg.Replicas, cfg.Trace = 1, 5, true, traceFile(t)
	cfg.scenario = func(ctx context.Context, w *World) {
		w.peaceful.Store(true)
		pause(ctx, 10*time.Second)
		for _, m := range w.machines {
			w.disable(ctx, m, w.leads(m.id))
		}
		names := []string{"precious"}
		w.promises.ask(names)
		op := replicate(createOp(names, flavors[0], func(int) uint64 { return 1 }))
		newClient(w, 0).do(ctx, func(uint64) cluster.Op { return op })
		pause(ctx, outageTime)
		in, ok := w.ledger.latest().Instance(op.Items[0].ID)
		if !ok || !in.Protected() {
			t.Errorf("the guest is not protected: %+v", in)
			return
		}
		scenario(w, ctx, in)
		w.rest(ctx)
	}
	return simulate(t, cfg)
}

// A replicated guest meets each outage. It boots again only when its replica's node takes it over.
func TestOutage_OnlyATakeoverRebootsAGuest(t *testing.T) {
	for name, c := range map[string]struct {
		outage          func(*World, context.Context, *cluster.Instance)
		starts, resumes int
	}{
		"all links are cut":                   {(*World).cutAllLinks, 1, 1},
		"only its two nodes reach each other": {(*World).leaveOnlyThePair, 1, 0},
		"its node reaches only the replica's": {(*World).leaveOnlyTheReplica, 2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			if r := withReplicatedGuest(t, Config{}, c.outage); r.Broken != nil || r.Starts != c.starts || r.Resumes != c.resumes {
				t.Errorf("want %d starts and %d resumes: %v: %v", c.starts, c.resumes, r, r.Broken)
			}
		})
	}
}

// Each bug in freezing is planted, and its check finds it in one outage.
func TestOutage_PlantedBugsAreFound(t *testing.T) {
	loseDaemon := func(w *World, ctx context.Context, in *cluster.Instance) {
		w.byID[in.Node].stop()
		pause(ctx, outageTime)
		w.byID[in.Node].start(ctx)
	}
	hold(t, withReplicatedGuest(t, Config{}, loseDaemon))
	for bug, c := range map[Bug]struct {
		outage func(*World, context.Context, *cluster.Instance)
		check  Check
	}{
		BugWrongResume:   {(*World).leaveOnlyTheReplica, CheckResume},
		BugBrokenPromise: {(*World).leaveOnlyTheReplica, CheckOne},
		BugKillFrozen:    {(*World).cutAllLinks, CheckOutage},
		BugNoWatchdog:    {loseDaemon, CheckOne},
	} {
		t.Run(string(bug), func(t *testing.T) {
			if r := withReplicatedGuest(t, Config{Bug: bug}, c.outage); r.Broken == nil || r.Broken.Check != c.check {
				t.Errorf("the check %q did not find it: %v", c.check, r.Broken)
			}
		})
	}
}
