package lease

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// Nodes lose the leader or all their peers, daemons hang and restart, the quorum goes, and logs lag.
func TestLease_FrozenGuestNeverRunsTwice(t *testing.T) {
	for seed := range uint64(4 * seeds) {
		if testing.Short() && seed >= 3 {
			break
		}
		if twice, settled := runReplicated(t, seed, ""); twice > 0 || !settled {
			t.Errorf("seed %d: it ran twice for %v; it has settled: %v", seed, twice, settled)
		}
	}
}

func TestLease_PlantedBugsOfFreezingAreFound(t *testing.T) {
	for _, bug := range []string{bugResume, bugPromise, bugDog} {
		var twice time.Duration
		for seed := uint64(0); seed < 4*seeds && twice == 0; seed++ {
			twice, _ = runReplicated(t, seed, bug)
		}
		if twice == 0 {
			t.Errorf("the simulation did not notice that %s", bug)
		}
	}
}

// The quorum is lost for a minute.
func TestHolder_OutlastsALostQuorum(t *testing.T) {
	powerOff := func(w *world) {
		s := w.leader.view.Settings()
		s.Lease.PowerOff = true
		w.must(&cluster.PutSettings{Settings: s})
	}
	for name, c := range map[string]struct {
		before          func(*world)
		isolated, stops bool
		boots           int
	}{
		"it runs on while it reaches its replica's node": {boots: 1},
		"it is frozen otherwise":                         {isolated: true, stops: true, boots: 1},
		"the setting powers it off":                      {before: powerOff, stops: true, boots: 2},
	} {
		t.Run(name, func(t *testing.T) {
			withReplica(t, "", c.before, func(t *testing.T, w *replicatedWorld) {
				w.change(func() { w.noQuorum, w.home.isolated = true, c.isolated })
				w.pass(time.Minute)
				w.reconnect()
				w.pass(10 * time.Second)
				guest, _ := w.home.sim.Look(vm)
				if w.none > 0 != c.stops || guest.Boot != c.boots || !running(t.Context(), w.home.sim) {
					t.Errorf("it was stopped for %v, and is %+v", w.none, guest)
				}
			})
		})
	}
}

// A host is cut off. Its guest runs elsewhere long before the node is declared dead.
func TestMonitor_FailsAFrozenGuestOverEarly(t *testing.T) {
	withReplica(t, "", nil, func(t *testing.T, w *replicatedWorld) {
		w.change(func() { w.home.cut, w.home.isolated = true, true })
		w.pass(8 * time.Second)
		if !running(t.Context(), w.nodes[1].sim) || !w.home.holder.Frozen(vm) || w.twice > 0 {
			t.Errorf("it ran twice for %v, and is %+v", w.twice, w.instance())
		}
	})
}

// The guest stays where it is through a slow restart of its daemon, and while its host and its
// replica's host are cut off together.
func TestMonitor_FailsNothingOverEarlyInVain(t *testing.T) {
	withReplica(t, "", nil, func(t *testing.T, w *replicatedWorld) {
		w.home.end()
		if err := w.home.holder.HandOver(); err != nil {
			t.Fatal(err)
		}
		w.pass(15 * time.Second)
		w.home.start()
		w.pass(5 * time.Second)
		w.change(func() { w.home.cut, w.nodes[1].cut = true, true })
		w.pass(15 * time.Second)
		guest, _ := w.home.sim.Look(vm)
		if in := w.instance(); in.Op != nil || !in.Freezes() || guest.Boot != 1 || guest.Frozen {
			t.Errorf("the guest is %+v, and the instance %+v", guest, in)
		}
	})
}

// The replica's daemon restarts just after it has given a promise, and then gets the instance.
func TestHolder_KeepsThePromiseOfAnEarlierDaemon(t *testing.T) {
	withReplica(t, "", nil, func(t *testing.T, w *replicatedWorld) {
		w.change(func() { w.home.cut = true })
		w.pass(5500 * time.Millisecond)
		w.change(func() { w.home.isolated = true })
		w.nodes[1].end()
		w.nodes[1].start()
		w.pass(20 * time.Second)
		if !running(t.Context(), w.nodes[1].sim) || w.twice > 0 {
			t.Errorf("it ran twice for %v, and is %+v", w.twice, w.instance())
		}
	})
}

// Without a daemon, the watchdog stops a real process at its deadline, does not kill it with the long
// lease, and continues it when the deadline is extended.
func TestWatch_FreezesAndResumesAProcess(t *testing.T) {
	const id cluster.InstanceID = "a-guest-to-freeze"
	b, err := OpenStore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	sleeper(t, "qemu-system-x86_64", id)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	for _, until := range []time.Duration{0, BootTime() + time.Hour} {
		if err := b.Post(Notice{Instances: []cluster.InstanceID{id}, Deadlines: []Deadline{{ID: id, Until: until}}}); err != nil {
			t.Fatal(err)
		}
		if until == 0 {
			go func() { ended <- Watch(ctx, b, "/proc", BootTime, slog.New(slog.DiscardHandler)) }()
		}
		for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
			all, err := processes("/proc", []cluster.InstanceID{id})
			if len(all) == 1 && all[0].stopped() == (until == 0) {
				break
			}
			if time.Since(began) > 50*time.Second {
				t.Fatalf("with the deadline %v, the processes are %v: %v", until, all, err)
			}
		}
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
