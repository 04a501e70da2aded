package sim

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/lead"
	"github.com/kilonova/kilonova/virt"
)

const (
	balancedGap   = 0.20 // between the shares of their CPUs that any two hosts use
	balanceWithin = 15 * time.Minute
)

// The first host uses about 90 % of its CPUs, and the others 8 to 30 %. The cluster is balanced in time,
// in at most twice the fewest possible moves.
func TestRebalance_RelievesAnOverloadedHost(t *testing.T) {
	for _, seed := range rebalanceSeeds(20) {
		l := workload{least: 0.15, most: 0.45, noise: 0.3}
		scenario := func(ctx context.Context, w *World) {
			l.start(ctx, t, w, cluster.RebalanceAuto, w.overloadFirst)
			fewest, took := l.fewestMoves(w), time.Duration(0)
			for began := time.Now(); time.Since(began) < balanceWithin && pause(ctx, 5*time.Second); {
				if took == 0 && l.gap(w) <= balancedGap {
					took = time.Since(began)
				}
			}
			moves := migrations(w)
			t.Logf("seed %d, %d hosts: minutes=%.2f moves=%d fewest=%d", seed, len(w.machines), took.Minutes(), moves, fewest)
			if gap := l.gap(w); gap > balancedGap || fewest == 0 || moves > 2*fewest {
				t.Errorf("seed %d: the hosts differ by %.0f points after %d moves, and %d may be enough", seed, 100*gap, moves, fewest)
			}
			w.rests(ctx, 2*dozeOff) // It fails if anything moves later.
		}
		if r := simulate(t, Config{Seed: seed, scenario: scenario, measure: l.sample}); r.Broken != nil {
			t.Errorf("seed %d: %v", seed, r.Broken)
		}
	}
}

// The hosts use 44 or 53 % of their CPUs on average. Each guest's load is anything from nothing to twice
// its mean, so in most samples some two hosts differ by more than balancedGap. Nothing moves.
func TestRebalance_LeavesSteadyLoadAlone(t *testing.T) {
	long := *calm
	if *seeds == 0 {
		long = shortCalm
	}
	for _, seed := range rebalanceSeeds(3) {
		l := workload{least: 0.35, most: 0.35, noise: 1}
		scenario := func(ctx context.Context, w *World) {
			l.start(ctx, t, w, cluster.RebalanceAuto, func(host int) int { return 5 + host%2 })
			w.rests(ctx, long)
			t.Logf("seed %d: %d samples in %v: steady-moves=%d", seed, l.samples, long, migrations(w))
			if migrations(w) > 0 || time.Duration(l.samples) < long/time.Minute {
				t.Errorf("seed %d: want no move, and a sample each minute", seed)
			}
		}
		if r := simulate(t, Config{Seed: seed, Nodes: 6, scenario: scenario, measure: l.sample}); r.Broken != nil {
			t.Errorf("seed %d: %v", seed, r.Broken)
		}
	}
}

// With rebalance=suggest, an overloaded host causes one event and no move. Then an operator starts a run,
// which balances the cluster and ends.
func TestRebalance_SuggestsUntilAnOperatorStartsIt(t *testing.T) {
	l := workload{least: 0.15, most: 0.45, noise: 0.1}
	scenario := func(ctx context.Context, w *World) {
		l.start(ctx, t, w, cluster.RebalanceSuggest, w.overloadFirst)
		w.idle.Store(true)
		pause(ctx, balanceWithin)
		w.idle.Store(false)
		suggestions := 0
		for e := range w.ledger.latest().Events("", 0) {
			if e.Action == "node.rebalance_suggested" {
				suggestions++
			}
		}
		if suggestions != 1 || migrations(w) > 0 {
			t.Errorf("%d suggestions and %d moves", suggestions, migrations(w))
		}
		newClient(w, 1).do(ctx, func(uint64) cluster.Op { return &cluster.ControlRebalancing{Run: true} })
		pause(ctx, time.Minute)
		if running := w.ledger.latest().Rebalancing(); running || l.gap(w) > balancedGap {
			t.Errorf("the hosts differ by %.0f points; the run goes on: %t", 100*l.gap(w), running)
		}
	}
	if r := simulate(t, Config{Seed: 1, Nodes: 3, scenario: scenario, measure: l.sample}); r.Broken != nil {
		t.Error(r.Broken)
	}
}

// overloadFirst returns how many guests a host has.
func (w *World) overloadFirst(host int) int {
	if host == 0 {
		return 12
	}
	return 1 + w.dice.below(4, "guests", uint64(host))
}

// rebalanceSeeds returns one seed, or the first of those that -seeds asks for.
func rebalanceSeeds(most int) (list []uint64) {
	for s := range uint64(min(max(*seeds, 1), most)) {
		list = append(list, *first+s)
	}
	return list
}

func migrations(w *World) int { return len(slices.Collect(w.ledger.latest().Migrations())) }

// workload is the CPU load of guests that have one vCPU.
type workload struct {
	least, most float64 // the range of the guests' mean loads
	noise       float64 // the share of its mean by which a sample can differ from it
	samples     int     // taken so far
}

// start creates the guests of each host, every third on a shared volume, and sets the mode of rebalancing.
func (l *workload) start(ctx context.Context, t *testing.T, w *World, mode string, guests func(host int) int) {
	w.peaceful.Store(true)
	w.rest(ctx)
	c := newClient(w, 0)
	ask := func(op func() cluster.Op) {
		if _, err := c.request(ctx, c.key(), op); err != nil {
			t.Error(err)
		}
	}
	for host := range w.machines {
		for i := range guests(host) {
			name := fmt.Sprintf("guest-%d-%d", host, i)
			draw := func(int) uint64 { return w.dice.draw(name) }
			op := createOp([]string{name}, flavors[0], draw)
			if op.Spec.Scheduling.Host = fmt.Sprintf("n%d", host); i%3 == 2 {
				guard(op, draw)
			}
			ask(func() cluster.Op { return op })
		}
	}
	w.rest(ctx)
	for host, m := range w.machines {
		if n := len(l.means(m)); n != guests(host) {
			t.Errorf("host %d runs %d of its %d guests", host, n, guests(host))
		}
	}
	ask(func() cluster.Op {
		s := w.ledger.latest().Settings()
		s.Rebalance, s.Lease = mode, cluster.DefaultLease()
		return &cluster.PutSettings{Settings: s}
	})
}

// means returns the mean load of each guest that runs on a machine.
func (l *workload) means(m *machine) map[cluster.InstanceID]float64 {
	all := map[cluster.InstanceID]float64{}
	for _, h := range m.driver.LookAll() {
		if h.Domain.Power == virt.PowerRunning {
			all[h.Domain.ID] = l.least + (l.most-l.least)*float64(m.w.dice.below(1000, string(h.Domain.ID)))/1000
		}
	}
	return all
}

func (l *workload) sample(w *World) lead.Sample {
	l.samples++
	sample := lead.Sample{}
	for _, m := range w.machines {
		host := lead.HostSample{MemoryBytes: capacity.ReservedMemoryMiB << 20, Guests: map[cluster.InstanceID]lead.GuestSample{}}
		for id, mean := range l.means(m) {
			g := lead.GuestSample{MemoryBytes: flavors[0].MemoryMiB << 20}
			g.CPU = mean * (1 + l.noise*(float64(w.dice.below(2001, string(id), w.now()))/1000-1))
			host.Guests[id] = g
			host.CPU, host.MemoryBytes = min(1, host.CPU+g.CPU/float64(capacity.VCPUs)), host.MemoryBytes+g.MemoryBytes
		}
		sample[m.id] = host
	}
	return sample
}

// shares returns the share of its CPUs that each host uses on average.
func (l *workload) shares(w *World) []float64 {
	all := make([]float64, len(w.machines))
	for i, m := range w.machines {
		for _, mean := range l.means(m) {
			all[i] += mean / float64(capacity.VCPUs)
		}
	}
	return all
}

func (l *workload) gap(w *World) float64 { return slices.Max(l.shares(w)) - slices.Min(l.shares(w)) }

// fewestMoves returns a lower bound of the moves that balance the cluster: the first host gives up its
// busiest guests, and the others share their load perfectly.
func (l *workload) fewestMoves(w *World) (moves int) {
	shares, others := l.shares(w), 0.0
	for _, s := range shares[1:] {
		others += s
	}
	for _, mean := range slices.Backward(slices.Sorted(maps.Values(l.means(w.machines[0])))) {
		if shares[0]-others/float64(len(shares)-1) <= balancedGap {
			break
		}
		share := mean / float64(capacity.VCPUs)
		shares[0], others, moves = shares[0]-share, others+share, moves+1
	}
	return moves
}
