package lead

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// Loads are shares of a host's CPUs or memory, from 0 to 1.
const (
	startGap   = 0.20 // between two hosts, at which automatic rebalancing begins
	stopGap    = 0.15 // below which rebalancing ends
	overloaded = 0.80 // the only hosts that are relieved when placement packs

	maxPlanned      = 50  // moves
	maxDestinations = 16  // that are considered for a guest, besides the node of its replica
	maxTries        = 500 // moves that the filters may refuse in one plan
)

// route is the source and the destination of a move.
type route struct{ from, to cluster.NodeID }

// plannedHost is a host as it will be after the moves that are planned so far.
type plannedHost struct {
	*cluster.Node
	zone       string
	size, used load
	guests     []*cluster.Instance // that may move
}

func (h *plannedHost) share(resource int, more load) float64 {
	return (h.used[resource] + more[resource]) / h.size[resource]
}

// planner finds moves that even out the load. It works under the Chooser's lock.
//
// A server moves only if that lowers a load of its host, and raises no load of its destination to
// what its host had. The sorted list of all loads thus falls with each move, and no move is undone.
type planner struct {
	*Chooser
	view   *cluster.View
	model  *loadModel
	gap    float64
	failed map[route]time.Time
	hosts  []*plannedHost
	tries  int
	moves  []cluster.RebalanceMove
	undo   []func()
}

// SuggestMoves returns the moves that rebalancing would make for a sample, in order.
func (c *Chooser) SuggestMoves(sample Sample) []cluster.RebalanceMove {
	return c.planMoves(newLoadModel().add(c.view(), sample), stopGap, nil, maxPlanned)
}

// planMoves returns at most limit moves, none of them on a route that has failed. It takes no capacity.
func (c *Chooser) planMoves(model *loadModel, gap float64, failed map[route]time.Time, limit int) []cluster.RebalanceMove {
	return c.withPlanner(failed, func(p *planner) {
		p.model, p.gap = model, gap
		p.findHosts()
		for _, next := range []func() bool{p.moveServer, p.moveReplica, p.moveRouter, p.moveBalancer} {
			for len(p.moves) < limit && next() {
			}
			if p.view.Settings().Pack {
				break
			}
		}
	})
}

// withPlanner returns the moves that a function plans, and gives back the capacity that they took.
func (c *Chooser) withPlanner(failed map[route]time.Time, plan func(*planner)) []cluster.RebalanceMove {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	p := &planner{Chooser: c, view: c.refresh(), failed: failed}
	c.reserve.follow(p.view)
	plan(p)
	for _, undo := range slices.Backward(p.undo) {
		undo()
	}
	return p.moves
}

// findHosts lists the hosts that take instances and whose load is known.
func (p *planner) findHosts() {
	now := cluster.At(time.Now())
	for n := range p.view.Nodes() {
		own, measured := p.model.hosts[n.ID]
		h := &plannedHost{Node: n, zone: p.view.ZoneOf(n), size: sharedSize(n), used: own.value()}
		if _, open := p.index.Room(n.ID); !open || !measured || h.size[cpu] <= 0 || h.size[memory] <= 0 {
			continue
		}
		for in := range p.view.InstancesOn(n.ID) {
			h.used = h.used.plus(p.model.guests[in.ID].value(), 1)
			if in.MayRebalance(now) {
				h.guests = append(h.guests, in)
			}
		}
		p.hosts = append(p.hosts, h)
	}
}

// moveServer plans a move off the most loaded host that has one.
func (p *planner) moveServer() bool {
	type source struct {
		*plannedHost
		resource int
	}
	var sources []source
	for _, h := range p.hosts {
		sources = append(sources, source{h, cpu}, source{h, memory})
	}
	slices.SortStableFunc(sources, func(a, b source) int { return cmp.Compare(b.share(b.resource, load{}), a.share(a.resource, load{})) })
	for _, s := range sources {
		for _, c := range p.candidates(s.plannedHost, s.resource) {
			if p.tries >= maxTries {
				return false
			}
			if p.claim(c.in, c.to) {
				p.addServerMove(s.plannedHost, s.resource, c)
				return true
			}
			p.tries++
		}
	}
	return false
}

// candidate is a move that would help, if the filters allow it.
type candidate struct {
	in     *cluster.Instance
	to     *plannedHost
	copies bool // its disks
	score  float64
}

// candidates returns the moves that would lower a host's load of one resource, the best first. A move
// that copies disks must gain twice as much as one that does not.
func (p *planner) candidates(from *plannedHost, resource int) (all []candidate) {
	level, packs := from.share(resource, load{}), p.view.Settings().Pack
	var lower []*plannedHost
	for _, h := range p.hosts {
		if _, failed := p.failed[route{from.ID, h.ID}]; !failed && (h.zone == from.zone || p.view.Settings().SurviveZone) && level-h.share(resource, load{}) >= p.gap {
			lower = append(lower, h)
		}
	}
	if len(lower) == 0 || packs && level <= overloaded {
		return nil
	}
	slices.SortStableFunc(lower, func(a, b *plannedHost) int { return cmp.Compare(a.share(resource, load{}), b.share(resource, load{})) })
	other, ceiling := cpu+memory-resource, level
	if packs {
		ceiling = overloaded
	}
	// Moving an idle guest helps nobody: it must bring a point, half a CPU or 1 GiB.
	least := min(0.01, load{0.5, 1024}[resource]/from.size[resource])
	for _, in := range from.guests {
		if !p.mayMigrate(in) {
			continue
		}
		demand, replica := p.model.guests[in.ID].value(), in.CurrentReplica()
		local := p.hasLocalDisks(in)
		for i, to := range lower {
			swaps := replica != nil && replica.Node == to.ID
			gain := min(demand[resource]/from.size[resource], ceiling-to.share(resource, demand))
			if i >= maxDestinations && !swaps || gain < least || to.share(other, demand) >= max(ceiling, from.share(other, load{})) {
				continue
			}
			c := candidate{in: in, to: to, copies: local && !swaps, score: gain}
			if !c.copies {
				c.score *= 2
			} else if to.zone != from.zone { // No disk is copied between zones.
				continue
			}
			all = append(all, c)
		}
	}
	slices.SortStableFunc(all, func(a, b candidate) int { return cmp.Compare(b.score, a.score) })
	return all
}

func (p *planner) hasLocalDisks(in *cluster.Instance) bool {
	return !in.Spec.Boot.Volume || in.Spec.HasOwnEphemeral() || p.view.VolumeNeeds(in.ID).Node != ""
}

// mayMigrate reports whether an instance can migrate live without anybody's help.
func (p *planner) mayMigrate(in *cluster.Instance) bool {
	kind, _ := p.view.WayOutIf(in, false)
	return in.Held.Epoch == 0 && in.Spec.Locked == "" && (kind != "" || p.view.CheckFeature(in, cluster.FeatureBlockMigration) == nil)
}

// claim takes the capacity for a move, if the filters, the server group and the failover reserve allow it.
func (p *planner) claim(in *cluster.Instance, to *plannedHost) bool {
	if g, ok := p.view.GroupOf(in); ok {
		at := p.view.MembersOf(g.ID, in).At
		if g.Policy == cluster.SoftAffinity && at[to.ID] < at[in.Node] || g.Policy == cluster.SoftAntiAffinity && at[to.ID] > at[in.Node] {
			return false
		}
	}
	request := placement.ForMove(p.view, withoutReplica(in), nil, []cluster.NodeID{in.Node}, to.Name, false)
	after := p.reserve.held[in.ID]
	if r := in.CurrentReplica(); r != nil && r.Node == to.ID {
		request, after.copy = request.PreferringReplica(p.view, in), in.Node
	}
	request = request.WithSnapshots(p.view, in.ID)
	if _, ok := p.index.Choose(&request); !ok {
		return false
	}
	after.node = to.ID
	p.index.Release(in.Node, in.Resources())
	if !p.keepsReserve(in, to.ID, &request, after) {
		p.index.Claim(in.Node, in.Resources())
		p.reserve.touch(in.Node)
		return false
	}
	p.undo = append(p.undo, func() {
		p.index.Claim(in.Node, in.Resources())
		p.reserve.touch(in.Node)
	})
	return true
}

// withoutReplica returns an instance for which placement.ForMove does not plan a failover.
func withoutReplica(in *cluster.Instance) *cluster.Instance {
	c := *in
	c.Replica, c.Third = nil, nil
	return &c
}

// keepsReserve claims a request on a node unless that would use up the failover reserve. after is how
// an HA instance counts against the reserve then.
func (p *planner) keepsReserve(in *cluster.Instance, node cluster.NodeID, request *placement.Request, after haInstance) bool {
	r := p.reserve
	kept, before := r.kept(), r.held[in.ID]
	p.index.Reclaim(node, request)
	r.touch(node)
	r.touch(in.Node)
	if before.node != "" {
		r.count(in.ID, after)
	}
	undo := func() {
		p.index.ReleaseRequest(node, request)
		r.touch(node)
		r.count(in.ID, before)
	}
	if kept && !r.kept() {
		undo()
		return false
	}
	p.undo = append(p.undo, undo)
	return true
}

func (p *planner) addServerMove(from *plannedHost, resource int, c candidate) {
	reason := fmt.Sprintf("%s uses %.0f %% of its %s, and %s only %.0f %%.", from.Name, 100*from.share(resource, load{}),
		[...]string{cpu: "shared CPUs", memory: "memory"}[resource], c.to.Name, 100*c.to.share(resource, load{}))
	p.moves = append(p.moves, cluster.RebalanceMove{
		Kind: cluster.MoveServer, ID: string(c.in.ID), Name: c.in.Spec.Name, From: from.ID, To: c.to.ID, CopiesDisk: c.copies, Reason: reason,
	})
	demand := p.model.guests[c.in.ID].value()
	from.used, c.to.used = from.used.plus(demand, -1), c.to.used.plus(demand, 1)
	from.guests = slices.DeleteFunc(from.guests, func(in *cluster.Instance) bool { return in == c.in })
}
