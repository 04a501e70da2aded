package clusterapi

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// The trends need answers from other nodes, and change slowly. So the status reads them at most once in
// fillingLife, and uses the former ones if that takes longer than fillingWait.
const (
	fillingLife    = time.Minute
	fillingWait    = 250 * time.Millisecond
	fillingTimeout = 10 * time.Second
)

// fillingCache has the findings about what is full, or will be soon.
type fillingCache struct {
	mu      sync.Mutex
	expires time.Time
	checks  []StatusCheck
}

var gaugeTitles = map[string]string{
	"cpu": "CPU time", "memory": "memory", "disk": "disk space",
	"promised_vcpus": "vCPUs to allocate", "promised_memory": "memory to allocate", "promised_disk": "disk space to allocate",
}

// checkCapacity reports the resources of the cluster and of its pools that run out.
func (r *statusReport) checkCapacity() {
	if r.Capacities == nil || r.Usage == nil || r.call.r == nil {
		return
	}
	cache := &r.filling
	cache.mu.Lock()
	expired := r.now.After(cache.expires)
	if expired {
		cache.expires = r.now.Add(fillingLife)
	}
	cache.mu.Unlock()
	if expired {
		done := make(chan struct{})
		go func() {
			defer close(done)
			ctx, cancel := context.WithTimeout(context.WithoutCancel(r.call.r.Context()), fillingTimeout)
			defer cancel()
			r.readFilling(ctx, r.view)
		}()
		select {
		case <-done:
		case <-time.After(fillingWait):
		}
	}
	cache.mu.Lock()
	defer cache.mu.Unlock()
	r.checks = append(r.checks, cache.checks...)
}

// readFilling renews the cache. If a history cannot be read, the cache stays as it is.
func (s *server) readFilling(ctx context.Context, view *cluster.View) {
	subjects := []CapacitySubject{clusterCapacity(view, samplesByNode(s.Usage.Latest(ctx)))}
	for _, pool := range view.Pools() {
		subjects = append(subjects, poolCapacity(view, pool))
	}
	var checks []StatusCheck
	for _, subject := range subjects {
		_, daily, err := s.Capacities.CapacityHistory(ctx, subject, "day")
		if err != nil {
			return
		}
		for _, g := range subject.Gauges {
			if trend := trendOf(g, daily.Series[g.Name], time.Now()); trend.Soon {
				checks = append(checks, fillingCheck(subject, g, trend))
			}
		}
	}
	s.filling.mu.Lock()
	defer s.filling.mu.Unlock()
	s.filling.checks = checks
}

func fillingCheck(subject CapacitySubject, g Gauge, trend Trend) StatusCheck {
	c := StatusCheck{Name: "capacity", Level: levelGap, Code: "filling_up", Cure: "kilonova cluster capacity"}
	what := fmt.Sprintf(" will run out of %s around %s.", gaugeTitles[g.Name], trend.FullOn)
	if trend.FullOn == "" {
		what = fmt.Sprintf(" has run out of %s.", gaugeTitles[g.Name])
	}
	if c.Text = "The cluster" + what; subject.Kind == "pool" {
		c.Cure += " --pool " + subject.Name
		c.naming(c.Code, "storage_pool", "The pool ", what, []Ref{subject.Ref})
	}
	return c
}
