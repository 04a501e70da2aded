package standbywatch

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	passEvery = 2 * time.Second
	tryEvery  = time.Minute // between two trials of a standby's activation
)

// alert has the actions of the events that begin and end a condition.
type alert struct{ raised, cleared string }

var (
	tooOld = alert{"standby.too_old", "standby.caught_up"}
	unfit  = alert{"standby.blocked", "standby.unblocked"}
)

// Watcher watches the standbys while its node is the leader. It is also a prometheus.Collector.
type Watcher struct {
	Cluster loop.Replica
	// Try returns what an activation would lack.
	Try func(*cluster.View, *cluster.Standby) []cluster.StandbyProblem

	standbys atomic.Pointer[map[string]watched] // by ID; nil unless Run is running
}

// watched is what the last pass knew of a standby.
type watched struct {
	health   cluster.StandbyHealth
	maxAge   time.Duration
	problems []cluster.StandbyProblem
	tried    time.Time

	old, blocked bool // as the events say
}

// Run works until ctx ends. It takes from the event log what a former leader has reported.
func (w *Watcher) Run(ctx context.Context) {
	defer w.standbys.Store(nil)
	for before := map[string]watched{}; backoff.Sleep(ctx, passEvery); {
		view, _ := w.Cluster.Latest()
		after := map[string]watched{}
		for sb := range view.Standbys() {
			if sb.Activated != 0 {
				continue
			}
			s, known := before[sb.ID]
			if !known {
				s.old, s.blocked = tooOld.inLog(view, sb), unfit.inLog(view, sb)
			}
			after[sb.ID] = w.pass(ctx, view, sb, s)
		}
		w.standbys.Store(&after)
		before = after
	}
}

func (w *Watcher) pass(ctx context.Context, view *cluster.View, sb *cluster.Standby, s watched) watched {
	s.health, s.maxAge = view.StandbyHealth(sb, cluster.At(time.Now())), sb.MaxAge
	if sb.Activating() {
		return s
	}
	if time.Since(s.tried) >= tryEvery {
		s.problems, s.tried = w.Try(view, sb), time.Now()
	}
	if s.old != s.health.TooOld && w.record(ctx, sb, tooOld, s.health.TooOld, ageText(sb, s.health)) {
		s.old = !s.old
	}
	if blocked := len(s.problems) > 0; s.blocked != blocked && w.record(ctx, sb, unfit, blocked, problemText(s.problems)) {
		s.blocked = blocked
	}
	return s
}

func ageText(sb *cluster.Standby, h cluster.StandbyHealth) string {
	if h.Data == 0 {
		return fmt.Sprintf("It has no copy after %v. %s", h.Age.Round(time.Second), h.Fault)
	}
	if h.Fault == "" {
		h.Fault = "Check that the first site is running and backs the project up."
	}
	return fmt.Sprintf("Its oldest copy is from %s, and its maximum age is %v. %s", h.Data.Std().UTC().Format("2006-01-02 at 15:04 UTC"), sb.MaxAge, h.Fault)
}

func problemText(problems []cluster.StandbyProblem) string {
	switch len(problems) {
	case 0:
		return ""
	case 1:
		return problems[0].String()
	}
	return fmt.Sprintf("There are %d problems. %s", len(problems), problems[0])
}

// record reports whether it has stored an event. After an unknown outcome, the event may be stored twice.
func (w *Watcher) record(ctx context.Context, sb *cluster.Standby, a alert, raised bool, why string) bool {
	view, _ := w.Cluster.Latest()
	project, ok := view.Project(sb.Project)
	if !ok {
		return false
	}
	of := "It is the standby of project " + project.Name + "." // A standby has no name of its own.
	e := cluster.ReportedEvent{Audit: cluster.Audit{Action: a.cleared, ObjectType: "standby", Object: sb.ID, Detail: of, Admin: true}}
	if raised {
		e.Audit.Action, e.Failed, e.Message = a.raised, true, of+" "+why
	}
	return loop.Propose(ctx, w.Cluster, &cluster.RecordEvents{Events: []cluster.ReportedEvent{e}}) == nil
}

// inLog reports whether the log says that the condition holds.
func (a alert) inLog(view *cluster.View, sb *cluster.Standby) bool {
	for e := range view.EventsBefore("", math.MaxUint64) {
		if e.Object == sb.ID && (e.Action == a.raised || e.Action == a.cleared) {
			return e.Action == a.raised
		}
	}
	return false
}
