package usage

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

const (
	// agentIntervals is the time between two questions to an agent, in a Recorder's intervals.
	agentIntervals = 2

	// An agent that fails, or takes longer than promptAnswer, is slow. The slow ones are asked one at
	// a time in a loop of their own, so they delay only each other and occupy one worker of libvirtd.
	promptAnswer = time.Second
	promptCalls  = 3

	// maxDoublings limits how seldom an agent is asked that keeps failing. One that is busy listing
	// thousands of mounts cannot freeze them for a backup meanwhile.
	maxDoublings = 5

	// maxAgentAge is how long an answer counts as current. An agent is silent while a backup freezes it.
	maxAgentAge = 5 * time.Minute
)

// agent is what a guest's agent has said. Recorder.mu guards it.
type agent struct {
	fileSystems []virt.FileSystem // the fullest first
	answered    time.Time
	due         time.Time
	slow        bool
	failures    int // in a row
}

func (a *agent) current(now time.Time) []virt.FileSystem {
	if a == nil || now.Sub(a.answered) > maxAgentAge {
		return nil
	}
	return a.fileSystems
}

func (r *Recorder) fileSystems(id cluster.InstanceID) []virt.FileSystem {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.agents[id].current(r.now())
}

// pollAgents asks either the slow agents or the prompt ones, until ctx ends.
func (r *Recorder) pollAgents(ctx context.Context, slow bool) {
	for backoff.Sleep(ctx, r.cfg.Interval/3) {
		r.askAgents(ctx, slow)
	}
}

func (r *Recorder) askAgents(ctx context.Context, slow bool) {
	due := map[cluster.InstanceID]*agent{}
	r.mu.Lock()
	for id, a := range r.agents {
		if a.slow == slow && !r.now().Before(a.due) {
			due[id] = a
		}
	}
	r.mu.Unlock()
	var calls errgroup.Group
	if calls.SetLimit(promptCalls); slow {
		calls.SetLimit(1)
	}
	for id, a := range due {
		calls.Go(func() error { r.askAgent(ctx, id, a); return nil })
	}
	_ = calls.Wait() // no call returns an error
}

func (r *Recorder) askAgent(ctx context.Context, id cluster.InstanceID, a *agent) {
	began := r.now()
	all, err := r.cfg.Agents.FileSystems(ctx, id)
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	a.slow, a.due = err != nil || now.Sub(began) > promptAnswer, now.Add(agentIntervals*r.cfg.Interval)
	if err != nil {
		a.due, a.failures = now.Add(agentIntervals*r.cfg.Interval<<min(a.failures, maxDoublings)), a.failures+1
		r.cfg.Log.Debug("failed to ask the guest agent for file systems, will retry", "instance", id, "err", err)
		return
	}
	a.fileSystems, a.answered, a.failures = all, now, 0
}
