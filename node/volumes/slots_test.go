package volumes

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// All tasks that use the pool nas hang, including copies from it and its replicas. Other pools still
// have their slots.
func TestSlots_AHungPoolTakesNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, nas, fast := newSlots(), pool("nas"), pool("fast")
		takeAll := func(p pool) (n int) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			for table.of(p).take(ctx) {
				n++
			}
			return n
		}
		for _, p := range []pool{nas.and(localPool), nas.and(fast), nas.and(replicaPool)} {
			takeAll(p)
		}
		for p, want := range map[pool]int{nas: 0, fast.and(nas): 0, fast: maxTasks, localPool: maxTasks, fast.and(replicaPool): maxReplicaTasks} {
			if got := takeAll(p); got != want {
				t.Errorf("the tasks in %q have %d free slots, want %d", p, got, want)
			}
		}
	})
}
