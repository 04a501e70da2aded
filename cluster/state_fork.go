package cluster

import "iter"

// Fork returns a private state that begins as the view, for a dry run. It costs the same whatever the
// view holds, because tables are copied only where they are written. Nothing that is applied to it
// changes the view or the state that published it. The view must not be one of another fork.
//
//go:noinline
func (v *View) Fork() *State {
	s := &state{t: *tablesOf(v), pools: make(map[SubnetID]*subnetPools), unsettledRestores: map[string]bool{}}
	for _, freeze := range schema.freeze {
		freeze(&s.t)
	}
	s.forgetFeed() // The original appends to the same arrays.
	s.t.origin = &forkOrigin{v}
	return &State{s}
}

// forkOrigin is the view that a fork began as. Each fork has its own, which all its views share.
type forkOrigin struct{ *View }

// Try applies a command to a fork as its next entry, and returns the refusal or nil. The clock does not advance,
// so that no work is spent on what has expired since the last real command.
func (s *State) Try(op Op) error {
	results, err := s.Apply(s.hidden.(*state).t.meta.Index+1, []Command{{Op: op}})
	if err == nil && results[0].Err != nil {
		return results[0].Err
	}
	return err
}

// NodesDiffering is NodesChanged between two views, of which either may be the older one or that of a fork.
func (v *View) NodesDiffering(other *View) (ids iter.Seq[NodeID], ok bool) {
	return differing(v, other, (*View).NodesChanged)
}

// InstancesDiffering is like NodesDiffering, for instances.
func (v *View) InstancesDiffering(other *View) (ids iter.Seq[InstanceID], ok bool) {
	return differing(v, other, (*View).InstancesChanged)
}

func differing[K any](a, b *View, changed func(*View, uint64) (iter.Seq[K], bool)) (iter.Seq[K], bool) {
	sameState := tablesOf(a).origin == tablesOf(b).origin
	if sameState && a.Index() < b.Index() || !sameState && tablesOf(a).origin == nil {
		a, b = b, a
	}
	if sameState {
		return changed(a, b.Index())
	}
	origin := tablesOf(a).origin.View
	own, ok := changed(a, origin.Index())
	rest, known := differing(origin, b, changed)
	return func(yield func(K) bool) {
		for id := range own {
			if !yield(id) {
				return
			}
		}
		rest(yield)
	}, ok && known
}
