// Package dryrun applies commands to a fork of the state, to learn what the cluster would do.
//
// A command meets the version check, the placement and the Apply of a real one, and sees the results
// of the commands before it. Nothing changes outside the Run, and no capacity is reserved, so a real
// command can still be refused later. For one command that needs no host, View.Fork is enough.
//
// A Run belongs to one goroutine.
package dryrun

import (
	"context"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// Placer chooses hosts in the view of a fork, and reserves nothing.
type Placer interface {
	// DryRun fills in the nodes and the explanations of a command's new servers.
	DryRun(*cluster.View, *cluster.CreateInstances)

	// DryRunPlace says where a server that waits for a host would go.
	DryRunPlace(*cluster.View, *cluster.Instance) (cluster.NodeID, cluster.Explanation)
}

// NoHostError says that no host can take a server.
type NoHostError struct{ Why *cluster.Explanation }

// Reasons returns the reasons as part of a sentence.
func (e *NoHostError) Reasons() string { return strings.Join(e.Why.Reasons, ", ") }

// Error returns a sentence with the reasons.
func (e *NoHostError) Error() string { return "No host can take it: " + e.Reasons() + "." }

// Run is one dry run. It is also a rest.Backend, so the API's handlers can work on it.
type Run struct {
	state    *cluster.State
	view     *cluster.View
	placer   Placer
	accepted int
}

// New begins a dry run at a view, which must not be that of a fork. With a nil placer, no host is
// looked for.
func New(view *cluster.View, placer Placer) *Run {
	return &Run{state: view.Fork(), view: view, placer: placer}
}

// Local returns the view after the commands so far. Before the first, that is the view at which the
// run began, so a handler can begin a dry run of its own.
func (r *Run) Local() *cluster.View { return r.view }

// Read is Local.
func (r *Run) Read(context.Context) (*cluster.View, error) { return r.view, nil }

// Accepted counts the commands that were not refused.
func (r *Run) Accepted() int { return r.accepted }

// Try applies a command, and returns its refusal or nil. The servers of a CreateInstances first get
// their hosts. If one finds none, nothing is applied, and the error is a *NoHostError.
func (r *Run) Try(op cluster.Op) error {
	_, err := r.apply(op)
	return err
}

// Commit is Try as a restore.Commit.
func (r *Run) Commit(op cluster.Op) (*cluster.View, error) {
	_, err := r.apply(op)
	return r.view, err
}

// Propose is Try for a rest.Backend.
func (r *Run) Propose(_ context.Context, c cluster.Command) (cluster.Result, error) {
	return r.apply(c.Op)
}

// CheckHost returns a *NoHostError if no host can take a server that a command has left waiting for
// one, as a restore or a clone does.
func (r *Run) CheckHost(in *cluster.Instance) error {
	if r.placer == nil {
		return nil
	}
	if node, why := r.placer.DryRunPlace(r.view, in); node == "" {
		return &NoHostError{&why}
	}
	return nil
}

func (r *Run) apply(op cluster.Op) (cluster.Result, error) {
	if err := r.view.CheckVersion(op); err != nil {
		return cluster.Result{}, err
	}
	if err := r.place(op); err != nil {
		return cluster.Result{}, err
	}
	// The clock hardly advances, so that nothing expires. Encoding keeps the state from sharing
	// memory with the command.
	entry, err := cluster.EncodeEntry([]cluster.Command{{Time: r.view.Time() + 1, Op: op}})
	if err != nil {
		return cluster.Result{}, err
	}
	commands, err := cluster.DecodeEntry(entry)
	if err != nil {
		return cluster.Result{}, err
	}
	results, err := r.state.Apply(r.view.Index()+1, commands)
	if err != nil {
		return cluster.Result{}, err
	}
	r.view = r.state.View()
	if results[0].Err != nil {
		return results[0], results[0].Err
	}
	r.accepted++
	return results[0], nil
}

// place chooses the hosts of a command's new servers, as the leader does before it commits one.
func (r *Run) place(op cluster.Op) error {
	create, ok := op.(*cluster.CreateInstances)
	if !ok || r.placer == nil {
		return nil
	}
	r.placer.DryRun(r.view, create)
	for _, item := range create.Items {
		if item.Node == "" {
			return &NoHostError{item.Explanation}
		}
	}
	return nil
}
