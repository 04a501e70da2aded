package cluster

import (
	"math"
	"testing"
	"time"
)

// A server's replica falls behind twice. Only the longer period without protection is an event.
func TestLapse_BecomesAnEventIfItIsLong(t *testing.T) {
	w := twins(t)
	w.mirrored("n2")
	w.guardA()
	for _, length := range []time.Duration{time.Second, time.Minute} {
		w.replicaIs(ReplicaBuilding)
		w.now = w.now.Add(length)
		w.replicaIs(ReplicaCurrent)
	}
	var messages []string
	for e := range w.s.View().EventsBefore("", math.MaxUint64) {
		if e.Action == "server.unprotected" {
			messages = append(messages, e.Message)
		}
	}
	const want = "It could not have failed over for 1m1s, because it had no current replica."
	if len(messages) != 1 || messages[0] != want || w.instance("a").Lapse.Since != 0 {
		t.Errorf("the events say %q, and the lapse is %+v", messages, w.instance("a").Lapse)
	}
}

// A build that comes closer to its end counts as progress, and one that repeats its report does not.
func TestLapse_FollowsTheProgressOfABuild(t *testing.T) {
	w := twins(t)
	w.placed("n2")
	report := func(left int64) Time {
		w.do(&ReportReplicaBuild{Node: first, ID: "a", Replica: w.instance("a").Replica.Epoch, Progress: BuildProgress{Total: 9, Left: left}})
		return w.instance("a").Lapse.Progress
	}
	if began, moved, same := report(9), report(5), report(5); began == 0 || moved <= began || same != moved {
		t.Errorf("the times of progress are %v, %v and %v", began, moved, same)
	}
}
