package cluster

import (
	"cmp"
	"slices"
	"sync"
)

// spareShare divides the speed limit for other copies on a node that is building a replica.
const spareShare = 10

// unyieldingSpeed stands in for a missing limit where work beside builds does not yield to guests.
const unyieldingSpeed = 200 << 20

// BuildQueue decides which full builds of replicas run, and how fast. The answers depend only on the
// view, so all nodes agree without a command, and a more urgent build suspends a less urgent one.
// It remembers its result for the last view. The zero value is ready, and is safe for concurrent use.
type BuildQueue struct {
	mu      sync.Mutex
	view    *View
	places  map[InstanceID]int // of those that wait
	running map[NodeID]int64
}

// Place returns the position, from 1, of a build among those that wait for one of its nodes, or 0 if
// it does not wait.
func (q *BuildQueue) Place(v *View, id InstanceID) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.update(v)
	return q.places[id]
}

// Speed returns the bytes per second of one build between two nodes, or 0 for no limit.
func (q *BuildQueue) Speed(v *View, from, to NodeID) int64 {
	return v.Settings().ReplicaBuilds.BytesPerSecond() / max(1, q.load(v, from, to))
}

// SpareSpeed is Speed for a copy that is less urgent than any build.
func (q *BuildQueue) SpareSpeed(v *View, from, to NodeID) int64 {
	limit := v.Settings().ReplicaBuilds.BytesPerSecond()
	if q.load(v, from, to) > 0 {
		return cmp.Or(limit, unyieldingSpeed) / spareShare
	}
	return limit
}

// load returns the number of running builds on the busier of two nodes.
func (q *BuildQueue) load(v *View, a, b NodeID) int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.update(v)
	return max(q.running[a], q.running[b])
}

func (q *BuildQueue) update(v *View) {
	if q.view == v {
		return
	}
	q.view, q.places, q.running = v, map[InstanceID]int{}, map[NodeID]int64{}
	var builds []*Instance
	for in := range v.InstancesLackingReplica() {
		if tablesOf(v).queued(in) {
			builds = append(builds, in)
		}
	}
	slices.SortFunc(builds, byBuildUrgency)
	replicas := len(builds)
	for in := range v.InstancesWithThird() {
		if tablesOf(v).thirdQueued(in) {
			as := in.WithThirdAsReplica()
			as.Node = in.Replica.Node // the source of this build
			builds = append(builds, as)
		}
	}
	slices.SortFunc(builds[replicas:], byBuildUrgency) // These servers have a current replica, so they come last.
	slots, waiting := v.Settings().ReplicaBuilds.Slots(), map[NodeID]int{}
	for _, in := range builds {
		from, to := in.Node, in.Replica.Node
		if q.running[from] < slots && q.running[to] < slots {
			q.running[from]++
			q.running[to]++
			continue
		}
		waiting[from]++
		waiting[to]++
		q.places[in.ID] = max(waiting[from], waiting[to])
	}
}

// queued reports whether an instance has a full build that could make progress. No other takes a slot.
func (t *tables) queued(in *Instance) bool {
	if !t.mirrors(in) || !in.Replica.Build.Full || t.isDead(in.Node) || t.isDead(in.Replica.Node) {
		return false
	}
	return in.Status.Power != PowerShutdown || in.DisksAtRest()
}

// thirdQueued is queued for the instance's third copy.
func (t *tables) thirdQueued(in *Instance) bool {
	c := in.UsableThird()
	return c != nil && c.Build.Full && in.CurrentReplica() != nil && t.mirrors(in) && !t.isDead(in.Replica.Node) && !t.isDead(c.Node)
}

// byBuildUrgency puts running servers first, then those with high availability, then higher
// priorities. Among equals, small disks come first, which protects the most servers soonest.
func byBuildUrgency(a, b *Instance) int {
	rank := func(in *Instance) (n int) {
		if in.Wanted == WantOff {
			n += 2
		}
		if !in.HA() {
			n++
		}
		return n
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Priority(), a.Priority()),
		cmp.Compare(a.Replica.RoomGiB(), b.Replica.RoomGiB()), cmp.Compare(a.Number, b.Number), cmp.Compare(a.ID, b.ID))
}
