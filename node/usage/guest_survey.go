package usage

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
)

const (
	// guestSurveyRest is the least time between two surveys.
	guestSurveyRest = 5 * time.Second

	// guestSurveyWait is how long a client waits for a survey if there is no recent one. After that
	// it gets the answers that have arrived, so a node that hangs delays nobody for longer.
	guestSurveyWait = 150 * time.Millisecond
)

// A GuestSurvey collects the latest samples of all nodes' guests. It asks the nodes only while clients
// want the samples, and answers from the previous survey while it makes the next.
type GuestSurvey struct {
	local   *Recorder
	members clusterapi.Members
	wanted  chan struct{}

	mu       sync.Mutex
	answers  map[cluster.NodeID]guestLoads
	finished time.Time
	done     chan struct{} // is closed and replaced when a survey finishes
}

// guestLoads is the answer of one node.
type guestLoads struct {
	at    time.Time
	loads map[cluster.InstanceID]peer.GuestLoad
}

// NewGuestSurvey returns a GuestSurvey that uses the dependencies of this node's Recorder.
func NewGuestSurvey(local *Recorder, members clusterapi.Members) *GuestSurvey {
	return &GuestSurvey{
		local: local, members: members,
		wanted: make(chan struct{}, 1), answers: map[cluster.NodeID]guestLoads{}, done: make(chan struct{}),
	}
}

// Run makes the surveys that Loads asks for, until ctx ends.
func (s *GuestSurvey) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wanted:
		}
		askAll(s.local.cfg.Cluster.Local(), s.members, func(n *cluster.Node) { s.ask(ctx, n.ID) })
		s.mu.Lock()
		maps.DeleteFunc(s.answers, func(_ cluster.NodeID, a guestLoads) bool { return time.Since(a.at) > Interval })
		close(s.done)
		s.finished, s.done = time.Now(), make(chan struct{})
		s.mu.Unlock()
		backoff.Sleep(ctx, guestSurveyRest)
	}
}

func (s *GuestSurvey) ask(ctx context.Context, node cluster.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	var loads map[cluster.InstanceID]peer.GuestLoad
	if node == s.local.cfg.Node {
		loads = s.local.GuestLoads()
	} else if answer, err := s.local.cfg.Peers.GuestLoads(ctx, node); err == nil {
		loads = answer // the guests of a node that fails have no load
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answers[node] = guestLoads{time.Now(), loads}
}

// Loads implements clusterapi.LoadReader.
func (s *GuestSurvey) Loads(ctx context.Context) func(*cluster.Instance) clusterapi.Load {
	s.mu.Lock()
	outdated, done := time.Since(s.finished) > Interval/2, s.done
	s.mu.Unlock()
	select {
	case s.wanted <- struct{}{}:
	default:
	}
	if outdated {
		backoff.SleepOrWake(ctx, guestSurveyWait, done)
	}
	s.mu.Lock()
	answers, now := maps.Clone(s.answers), time.Now()
	s.mu.Unlock()
	return func(in *cluster.Instance) clusterapi.Load {
		if a := answers[in.Node]; now.Sub(a.at) <= Interval {
			return clusterapi.Load(a.loads[in.ID])
		}
		return clusterapi.Load{}
	}
}
