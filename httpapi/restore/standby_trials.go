package restore

import (
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// A trial that takes longer than slowTrial is reused for trialReuse times as long, so that trials take a bounded
// share of a CPU however large the first site makes its project.
const (
	slowTrial  = 250 * time.Millisecond
	trialReuse = 30
)

// Trials remembers the results of slow trials. The zero value is ready for concurrent use.
type Trials struct {
	mu   sync.Mutex
	slow map[string]keptTrial // by the standby's ID
}

type keptTrial struct {
	Trial
	of    *cluster.Standby
	until time.Time
}

// Of is like Obstacles. A result that it reuses is from the same record of the standby.
func (t *Trials) Of(view *cluster.View, sb *cluster.Standby) Trial {
	return t.reuse(sb, func() Trial { return Obstacles(view, sb) })
}

func (t *Trials) reuse(sb *cluster.Standby, try func() Trial) Trial {
	t.mu.Lock()
	defer t.mu.Unlock()
	began := time.Now()
	for id, kept := range t.slow {
		if !began.Before(kept.until) {
			delete(t.slow, id)
		}
	}
	if kept := t.slow[sb.ID]; kept.of == sb {
		return kept.Trial
	}
	trial := try()
	if took := time.Since(began); took > slowTrial {
		if t.slow == nil {
			t.slow = map[string]keptTrial{}
		}
		t.slow[sb.ID] = keptTrial{trial, sb, time.Now().Add(trialReuse * took)}
	}
	return trial
}
