package events

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	actionProblem = "cluster.problem"

	problemCheckEvery = time.Minute

	// problemGrace is how long a problem must last. Failovers and retries end sooner.
	problemGrace = 5 * time.Minute
)

// problemKey identifies one problem of one object, or of the cluster. A text can have an age in it.
type problemKey struct{ name, code, cure, object string }

// WatchProblems records each problem of the status that lasts, once for each object that has it, until ctx ends.
// Run it on the leader. A new leader records them again. It rests while no webhook or mail destination exists.
func WatchProblems(ctx context.Context, c loop.Replica, read func(*cluster.View) clusterapi.Status) {
	since, recorded := map[problemKey]time.Time{}, map[problemKey]bool{}
	for backoff.Sleep(ctx, problemCheckEvery) {
		view, _ := c.Latest()
		if len(slices.Collect(view.Webhooks())) == 0 {
			continue
		}
		now, present := time.Now(), map[problemKey]time.Time{}
		for _, check := range read(view).Checks {
			keys, due := keysOf(check), false
			for _, k := range keys {
				if present[k] = since[k]; since[k].IsZero() {
					present[k] = now
				}
				due = due || !recorded[k] && now.Sub(present[k]) >= problemGrace
			}
			if due && loop.Propose(ctx, c, &cluster.RecordEvents{Events: []cluster.ReportedEvent{problemEvent(check)}}) == nil {
				for _, k := range keys {
					recorded[k] = true
				}
			}
		}
		since = present
		maps.DeleteFunc(recorded, func(k problemKey, _ bool) bool { return since[k].IsZero() })
	}
}

// keysOf returns nothing for a check that is no alert. Members can put servers into the state ERROR at will,
// and that has the event server.error.
func keysOf(check clusterapi.StatusCheck) (keys []problemKey) {
	switch {
	case check.Level != "problem" || check.Code == "server_error":
	case check.About == nil:
		keys = append(keys, problemKey{check.Name, check.Code, check.Cure, ""})
	default:
		for _, o := range check.About.First {
			keys = append(keys, problemKey{check.Name, check.Code, "", o.ID})
		}
	}
	return keys
}

func problemEvent(check clusterapi.StatusCheck) cluster.ReportedEvent {
	return cluster.ReportedEvent{
		Audit:  cluster.Audit{Action: actionProblem, ObjectType: "cluster", Admin: true},
		Failed: true, Message: check.Text + " See kilonova status.",
	}
}
