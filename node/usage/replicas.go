package usage

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
)

// lookEvery gives about 120 looks for each sample. It is out of step with guests' periodic writes.
const lookEvery = 247 * time.Millisecond

// Replicas mirrors the disks of this node's guests.
type Replicas interface {
	// Waiting says of each mirrored guest whether its replica owes an answer at this moment.
	Waiting() map[cluster.InstanceID]bool
}

// replicaLooks counts the looks at one guest's replica.
type replicaLooks struct{ all, waiting int }

// watchReplicas looks at the replicas until ctx ends, but seldom while there are none.
func (r *Recorder) watchReplicas(ctx context.Context) {
	for wait := lookEvery; backoff.Sleep(ctx, wait); {
		if wait = lookEvery; !r.lookAtReplicas() {
			wait = r.cfg.Interval / 3
		}
	}
}

func (r *Recorder) lookAtReplicas() (found bool) {
	all := r.cfg.Replicas.Waiting()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.looks == nil {
		r.looks = make(map[cluster.InstanceID]replicaLooks, len(all))
	}
	for id, waits := range all {
		looks := r.looks[id]
		if looks.all++; waits {
			looks.waiting++
		}
		r.looks[id] = looks
	}
	return len(all) > 0
}
