package volumes

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/kilonova/kilonova/cluster"
)

// pool is a group of tasks that share a limit on how many run at the same time. It is the sorted names
// of the storage pools that they use, apart from the default one. So storage that hangs blocks only
// the tasks that need it, and a replica that takes days delays only other replicas.
type pool string

const (
	localPool   pool = ""
	replicaPool pool = "+replicas" // No storage pool can have this name.
)

// poolOf returns the group of the tasks on one backend.
func poolOf(b cluster.VolumeBackend) pool {
	if b.Default() {
		return localPool
	}
	return pool(b.Name())
}

// and returns the group of the tasks that use the storage of both groups.
func (p pool) and(other pool) pool {
	names := slices.Sorted(strings.FieldsSeq(string(p + " " + other)))
	return pool(strings.Join(slices.Compact(names), " "))
}

// mayHang reports whether the tasks use storage other than the data directory.
func (p pool) mayHang() bool { return p != localPool && p != replicaPool }

// slots limits the tasks of one group.
type slots struct {
	taken chan struct{}
	after []chan struct{} // each is closed when one of the group's storage pools has been cleaned
}

// take waits for a free slot, and returns false if ctx ends first.
func (s *slots) take(ctx context.Context) bool {
	for _, cleaned := range s.after {
		select {
		case <-cleaned:
		case <-ctx.Done():
			return false
		}
	}
	select {
	case s.taken <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s *slots) release() { <-s.taken }

// slotTable has the slots of each group. Only Run uses it.
type slotTable struct {
	groups  map[pool]*slots
	cleaned map[string]chan struct{} // by the name of a storage pool
}

func newSlots() slotTable { return slotTable{map[pool]*slots{}, map[string]chan struct{}{}} }

// cleanNew starts clean for each storage pool that it has not seen, except for the default one. No
// task uses the pool until clean has returned.
func (t slotTable) cleanNew(view *cluster.View, workers *sync.WaitGroup, clean func(cluster.VolumeBackend)) {
	for _, b := range view.Pools() {
		if t.cleaned[b.Name()] == nil && !b.Default() {
			done := make(chan struct{})
			t.cleaned[b.Name()] = done
			workers.Go(func() {
				defer close(done)
				clean(b)
			})
		}
	}
}

func (t slotTable) of(p pool) *slots {
	if t.groups[p] == nil {
		s := &slots{taken: make(chan struct{}, maxTasks)}
		for name := range strings.FieldsSeq(string(p)) {
			if pool(name) == replicaPool {
				s.taken = make(chan struct{}, maxReplicaTasks)
			} else if done := t.cleaned[name]; done != nil {
				s.after = append(s.after, done)
			}
		}
		t.groups[p] = s
	}
	return t.groups[p]
}
