package sim

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// sampleEvery is how much more seldom a large cluster is looked at as a whole.
const sampleEvery = 64

// confirmWindow is how old a node's knowledge may be when it asks its hypervisor for a start: a linearizable read ends
// within proposeTimeout.
const confirmWindow = proposeTimeout

// committedPeriod is the committed state of an instance from some moment on.
type committedPeriod struct {
	from   time.Time
	node   cluster.NodeID
	epoch  uint64
	wanted cluster.Power // of its domain at this step
	hold   bool          // nobody but an operation may touch it
	ha     bool          // its node may end it for want of a lease
	boot   uint64
	known  bool // false: it is gone

	failedOver bool // it got this node because the lease of its last one had expired
	unclaimed  bool // the leader may still give it to another node, so it must not be started

	to      cluster.NodeID // where its running guest goes; "": nowhere
	toEpoch uint64         // and the epoch that it has there
}

// records is what the checks remember of all that was committed.
type records struct {
	mu               sync.Mutex
	committedPeriods map[cluster.InstanceID][]committedPeriod
	tombstones       map[place][]cluster.Tombstone           // all that ever were
	places           map[cluster.InstanceID][]cluster.NodeID // where it ever had anything
	booted           map[cluster.InstanceID]uint64           // what its domain was started for at least
	diskHistories    diskHistories
	limits           map[cluster.NodeID]cluster.Resources // what each machine really has
	leaseExpiries    map[cluster.NodeID]leaseExpiry
	writers          map[string]writer // who wrote to each volume last
	starts           int
	dedicated        int // starts with dedicated hardware
	handovers        int
	resumes          int
}

// place is a node and an instance.
type place struct {
	node cluster.NodeID
	id   cluster.InstanceID
}

func newRecords() *records {
	return &records{committedPeriods: map[cluster.InstanceID][]committedPeriod{}, tombstones: map[place][]cluster.Tombstone{}, places: map[cluster.InstanceID][]cluster.NodeID{},
		booted: map[cluster.InstanceID]uint64{}, diskHistories: newDiskHistories(), limits: map[cluster.NodeID]cluster.Resources{}, leaseExpiries: map[cluster.NodeID]leaseExpiry{},
		writers: map[string]writer{}}
}

// committed looks at a new entry. The ledger is locked, so that nothing comes between.
func (w *World) committed(v *cluster.View, commands []cluster.Command, results []cluster.Result) {
	w.index.Store(v.Index())
	for i := range commands {
		w.trace("entry %d: %s %s: %v %v", v.Index(), commands[i].ID, opName(commands[i].Op), results[i].IDs, refusal(results[i]))
		if err := v.CheckVersion(commands[i].Op); err != nil {
			w.broken(CheckReplicas, "a node of the former release cannot read entry %d: %v", v.Index(), err)
		}
	}
	if w.asleep.Load() {
		w.broken(CheckIdle, "%s %s", commands[0].ID, opName(commands[0].Op))
	}
	if v.Index()%w.every(1) == 0 {
		if err := v.Verify(); err != nil {
			w.broken(CheckState, "%v", err)
		}
	}
	w.records.mu.Lock()
	defer w.records.mu.Unlock()
	anew := rebuilt(commands, results)
	for i := range results {
		w.lost(commands[i].Op, results[i].Err)
		if results[i].Err != nil {
			continue
		}
		for _, id := range results[i].IDs {
			w.follow(v, cluster.InstanceID(id), anew[id])
		}
	}
}

// rebuilt names the instances that an entry gives a new disk from an image. It is asked of the entry as a whole, because the view that each of its commands is
// followed in is that after all of them.
func rebuilt(commands []cluster.Command, results []cluster.Result) map[string]bool {
	anew := map[string]bool{}
	for i := range results {
		if o, ok := commands[i].Op.(*cluster.RebuildInstance); ok && results[i].Err == nil {
			anew[string(o.ID)] = true
		}
	}
	return anew
}

func opName(op cluster.Op) string {
	return strings.TrimPrefix(fmt.Sprintf("%T", op), "*cluster.")
}

func refusal(r cluster.Result) string {
	if r.Err == nil {
		return ""
	}
	return r.Err.Message
}

// follow takes down what became of an instance. IDs of other things are passed over.
func (w *World) follow(v *cluster.View, id cluster.InstanceID, anew bool) {
	r := w.records
	in, ok := v.Instance(id)
	if !ok && r.committedPeriods[id] == nil {
		return
	}
	s := committedPeriod{from: time.Now()}
	if ok {
		s.known, s.node, s.epoch, s.boot = true, in.Node, in.Epoch, in.Boot
		s.wanted, s.hold = in.Desired()
		s.ha, s.unclaimed = in.HA(), in.Unclaimed()
		r.diskHistories.lineage(in, anew)
		w.promises.exists(w, in)
		r.was(id, in.Node)
		if in.Replica != nil {
			r.was(id, in.Replica.Node)
		}
		if in.Third != nil {
			r.was(id, in.Third.Node)
		}
		if m := moveOf(in); m != nil {
			if in.Op.Step == cluster.StepMigrating || in.Op.Step == cluster.StepAsking {
				s.to, s.toEpoch = m.To, m.Epoch
			}
			s.failedOver = m.Auto && !m.SourceRuns && in.Op.Step == cluster.StepFinishing
			r.was(id, m.From)
			r.was(id, m.To)
		}
	}
	for _, node := range r.places[id] {
		w.checkCapacity(v, node)
		if t, ok := v.Tombstone(node, id); ok {
			at := place{node, id}
			r.tombstones[at] = append(r.tombstones[at], *t)
		}
	}
	all := r.committedPeriods[id]
	if n := len(all); n == 0 || !all[n-1].same(s) {
		r.committedPeriods[id] = append(all, s)
	}
}

// was notes that a node may have something of an instance.
func (r *records) was(id cluster.InstanceID, node cluster.NodeID) {
	if node != "" && !slices.Contains(r.places[id], node) {
		r.places[id] = append(r.places[id], node)
	}
}

func (s committedPeriod) same(o committedPeriod) bool { s.from = o.from; return s == o }

// checkCapacity checks that no node is allocated more than it has.
func (w *World) checkCapacity(v *cluster.View, id cluster.NodeID) {
	limit, ok := w.records.limits[id]
	if !ok {
		return
	}
	if sum := promisedOf(v, id); !sum.Fits(limit) {
		w.broken(CheckCapacity, "node %s has %+v and is promised %+v", id, limit, sum)
	}
}

// promisedOf adds up what a node holds, without the state's own sums: its instances, what moves to and from it, and what
// is not cleared away yet.
func promisedOf(v *cluster.View, id cluster.NodeID) cluster.Resources {
	var sum cluster.Resources
	for in := range v.InstancesOn(id) {
		if in.Wanted != cluster.WantDeleted {
			sum = sum.Add(in.Resources())
		}
	}
	for in := range v.UnderWay() {
		m := moveOf(in)
		if m == nil || in.Wanted == cluster.WantDeleted {
			continue
		}
		other := *in
		switch in.Op.Step {
		case cluster.StepFinishing, cluster.StepWaiting:
			if other.Spec.Flavor = m.Was; m.From == id && in.Op.Kind != cluster.OpEvacuate {
				sum = sum.Add(other.Resources())
			}
		case cluster.StepStopping, cluster.StepCopying, cluster.StepMigrating, cluster.StepAsking:
			if other.Spec.Flavor = m.Flavor; m.To == id {
				sum = sum.Add(other.Resources())
			}
		}
	}
	for t := range v.TombstonesOn(id) {
		sum = sum.Add(t.Resources)
	}
	return sum
}

// started looks at a domain that was just let run. With goesOn it was paused: an operation that holds it may do that, too, and a live migration
// when nothing is left at its source.
func (w *World) started(m *machine, h sim.Held, asked time.Time, goesOn bool) {
	s := h.Domain.Stamp
	w.records.mu.Lock()
	defer w.records.mu.Unlock()
	for _, other := range w.machines {
		if other == m {
			continue
		}
		o, _ := other.driver.Look(s.Instance)
		if runs(o) || o.Domain.Power == virt.PowerPaused && !o.Frozen && !w.departed(other, o) && !w.landed(other, o) {
			w.broken(CheckOne, "instance %s runs on machines %d and %d", s.Instance, m.number, other.number)
		}
	}
	w.records.starts++
	if len(m.driver.Dedicated(s.Instance)) > 0 {
		w.records.dedicated++
	}
	defer w.examine(m, h) // last: a start at the wrong place finds the wrong disk, too
	all := w.recent(s.Instance, asked)
	if len(all) > 0 {
		w.records.booted[s.Instance] = all[0].boot
	}
	for _, c := range all {
		if c.known && c.node == m.id && c.epoch == s.Epoch && c.wanted == cluster.WantOn && !c.unclaimed && (!c.hold || goesOn) {
			return
		}
		if goesOn && c.known && c.to == m.id && c.toEpoch == s.Epoch {
			return
		}
	}
	last := "never committed"
	if len(all) > 0 {
		last = fmt.Sprintf("%+v", all[len(all)-1])
	}
	w.broken(CheckStart, "machine %d starts %s in epoch %d: %s", m.number, s.Instance, s.Epoch, last)
}

// recent is what was committed about an instance when a node that acts now may have asked last, and since then.
func (w *World) recent(id cluster.InstanceID, asked time.Time) []committedPeriod {
	since := asked.Add(-confirmWindow)
	all := w.records.committedPeriods[id]
	for len(all) > 1 && all[1].from.Before(since) {
		all = all[1:]
	}
	return all
}

// landed tells whether a paused domain is what a live migration has brought, and nobody has committed to its node.
func (w *World) landed(m *machine, h sim.Held) bool {
	came := false
	for _, c := range w.records.committedPeriods[h.Domain.ID] {
		if c.node == m.id && c.epoch == h.Domain.Stamp.Epoch {
			return false
		}
		came = came || c.to == m.id && c.toEpoch == h.Domain.Stamp.Epoch
	}
	return came
}

// departed tells whether a paused domain is what a live migration leaves behind.
func (w *World) departed(m *machine, h sim.Held) bool {
	return slices.ContainsFunc(w.records.tombstones[place{m.id, h.Domain.ID}], func(t cluster.Tombstone) bool { return h.Domain.Stamp.Epoch <= t.Epoch })
}

// forgotten looks at memory that a node threw away: it has to be on the committed word that the instance is off, starts anew, or is
// another or elsewhere.
func (w *World) forgotten(m *machine, h sim.Held, asked time.Time) {
	w.records.mu.Lock()
	defer w.records.mu.Unlock()
	s := h.Domain.Stamp
	all := w.recent(s.Instance, asked)
	for _, c := range all {
		if !c.known || c.node != m.id || c.epoch != s.Epoch || c.wanted == cluster.WantOff || c.wanted == cluster.WantDeleted || c.boot > w.records.booted[s.Instance] ||
			c.ha && w.mayFence(m.id, asked) {
			return
		}
	}
	if len(all) > 0 { // else nobody committed it
		w.broken(CheckMemory, "machine %d throws the memory of %s away, of boot %d: %+v", m.number, s.Instance, h.Boot, all[len(all)-1])
	}
}

// disksRemoved looks at disks that are gone.
func (w *World) disksRemoved(m *machine, id cluster.InstanceID, epochs []uint64) {
	w.records.mu.Lock()
	defer w.records.mu.Unlock()
	for _, e := range epochs {
		covers := func(t cluster.Tombstone) bool { return e <= t.Epoch && e != t.Keep }
		if !slices.ContainsFunc(w.records.tombstones[place{m.id, id}], covers) {
			w.broken(CheckDisks, "machine %d removes the disks of %s that were made for epoch %d, which no tombstone there covers", m.number, id, e)
		}
	}
}
