package lead

import (
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// reserve knows whether what asks for high availability could be started elsewhere after the loss of any so many nodes.
//
// It counts in slots: a slot has room for the largest of those instances. A node offers as many as fit into what is free there. When the
// nodes of a set are lost, what is guarded on them has to find as many slots on the others; the worst set is that of the nodes with the largest
// sums of both, which a histogram of the sums gives. So a change of one instance or node costs the same however many there are, and what is
// admitted fits for sure, wherever the slots are. What else a guest asks of a node (zone, traits) is not looked at.
//
// One with a current replica can go on where that is, and nowhere else. That node keeps the room for it, and offers slots in what is free besides. Should both nodes be lost, room helps nobody.
//
// With Settings.SurviveZone, the nodes of any one zone may be lost instead; see reserve_zones.go.
//
// It is the Chooser's, under its lock.
type reserve struct {
	index *placement.Index
	nodes int // that may be lost
	seen  *cluster.View
	zones map[string]zoneOffer // nil unless a zone may be lost

	slot  cluster.Resources
	sizes map[cluster.Resources]int // of what is guarded, and how many have it
	held  map[cluster.InstanceID]haInstance
	at    map[cluster.NodeID]*offer
	sums  []int // number of nodes by slots and guarded together
	spare int   // slots of all nodes, less what lost nodes have left behind
	short int   // nodes without the room for what would go on from its replica there
}

// haInstance is an instance that asks for high availability and counts against the reserve.
type haInstance struct {
	node cluster.NodeID
	size cluster.Resources // that it takes on another node
	copy cluster.NodeID    // the only one where it can go on; "": any
}

// offer is what a node offers, and what would have to leave it.
type offer struct {
	slots, guarded int
	lost           bool                                 // its instances look for slots already
	bound          map[cluster.NodeID]cluster.Resources // by the node that they are on: what instances take that can go on here alone
	short          bool                                 // there is no room for those
	open           bool                                 // it takes instances
	zone           string                               // "" unless a zone may be lost
}

// mostSlots bounds what one node is taken to offer.
const mostSlots = 1 << 12

// sum is what the loss of the node would cost; nothing when it is lost already.
func (o *offer) sum() int {
	if o.lost {
		return 0
	}
	return o.slots + o.guarded
}

func newReserve(x *placement.Index) *reserve {
	r := &reserve{index: x}
	r.forget()
	return r
}

// forget begins anew.
func (r *reserve) forget() {
	r.seen, r.slot, r.spare, r.short, r.sums = nil, cluster.Resources{}, 0, 0, make([]int, 1)
	r.sizes, r.held, r.at = map[cluster.Resources]int{}, map[cluster.InstanceID]haInstance{}, map[cluster.NodeID]*offer{}
	clear(r.zones)
}

// follow brings the reserve to a view and to what the index says of its nodes.
func (r *reserve) follow(view *cluster.View) {
	if nodes := view.ReservedNodes(); nodes != r.nodes {
		r.nodes = nodes
		r.forget()
	}
	if r.followZones(view); r.nodes == 0 && r.zones == nil {
		return
	}
	if r.seen == view {
		return
	}
	known := r.seen != nil
	if known {
		instances, ok := view.InstancesDiffering(r.seen)
		nodes, okay := view.NodesDiffering(r.seen)
		if known = ok && okay; known {
			for id := range instances {
				r.look(view, id)
			}
			for id := range nodes {
				r.weigh(view, id)
			}
		}
	}
	if !known {
		r.forget()
		for n := range view.Nodes() {
			r.weigh(view, n.ID)
		}
		for n := range view.Nodes() {
			for in := range view.ProtectedOn(n.ID) {
				r.look(view, in.ID)
			}
		}
	}
	r.seen = view
}

// look counts an instance as it is in a view.
func (r *reserve) look(view *cluster.View, id cluster.InstanceID) {
	in, ok := view.Instance(id)
	live := ok && in.Node != "" && in.Wanted != cluster.WantDeleted
	if live && in.HA() && view.AsksReplica(in) {
		r.count(id, onceReplicated(in))
		return
	}
	if !live || !view.Protectable(in) {
		r.count(id, haInstance{})
		return
	}
	now := haInstance{node: in.Node, size: in.Spec.Resources()}
	if p := in.CurrentReplica(); p != nil {
		now.copy, now.size = p.Node, placement.ForMove(view, in, nil, []cluster.NodeID{in.Node}, "", false).Resources
	}
	r.count(id, now)
}

// count replaces what is known of an instance. The zero value: it does not count.
func (r *reserve) count(id cluster.InstanceID, now haInstance) {
	was, known := r.held[id]
	if was == now {
		return
	}
	delete(r.held, id)
	another := false
	if now.node != "" {
		r.held[id] = now
		another = r.include(now, 1)
	}
	if known {
		another = r.include(was, -1) || another
	}
	if another {
		r.resize()
	}
}

// include adds an instance, or, with -1, takes it out, and tells whether there is a size that was not there before, or is no more.
func (r *reserve) include(g haInstance, n int) bool {
	if g.copy != "" {
		r.bind(g, int64(n))
		return false
	}
	before := r.sizes[g.size]
	if r.sizes[g.size] += n; r.sizes[g.size] == 0 {
		delete(r.sizes, g.size)
	}
	r.add(g.node, n)
	return before == 0 || before+n == 0
}

// resize makes a slot as large as the largest of what counts, and every offer anew when that is another size.
func (r *reserve) resize() {
	var slot cluster.Resources
	for s := range r.sizes {
		slot = cluster.Resources{VCPUs: max(slot.VCPUs, s.VCPUs), MemoryMiB: max(slot.MemoryMiB, s.MemoryMiB), DiskGiB: max(slot.DiskGiB, s.DiskGiB)}
	}
	if slot == r.slot {
		return
	}
	r.slot = slot
	for id, o := range r.at {
		r.change(o, func() { r.appraise(id, o) })
	}
}

// add changes how many instances of a node count.
func (r *reserve) add(id cluster.NodeID, n int) {
	o := r.at[id]
	if o == nil {
		o = &offer{}
		r.at[id] = o
		r.sums[0]++
	}
	r.change(o, func() { o.guarded += n })
}

// weigh looks at a node again.
func (r *reserve) weigh(view *cluster.View, id cluster.NodeID) {
	n, there := view.Node(id)
	o := r.at[id]
	switch {
	case !there && o == nil:
		return
	case o == nil:
		r.add(id, 0)
		o = r.at[id]
	}
	was := *o
	r.change(o, func() {
		if o.lost = there && n.Lost != nil; r.zones != nil {
			o.zone = view.ZoneToAvoid(id)
		}
		r.appraise(id, o)
	})
	if o.lost != was.lost || o.zone != was.zone {
		for other, at := range r.at {
			if _, goes := at.bound[id]; goes {
				r.touch(other)
			}
		}
	}
	if !there && o.guarded == 0 && len(o.bound) == 0 {
		r.sums[o.sum()]--
		delete(r.at, id)
	}
}

// touch looks at the room of a node again, after a claim or a hint.
func (r *reserve) touch(id cluster.NodeID) {
	if o := r.at[id]; o != nil {
		r.change(o, func() { r.appraise(id, o) })
	}
}

// settle looks at a node and an instance again, for which something was decided.
func (r *reserve) settle(view *cluster.View, node cluster.NodeID, id cluster.InstanceID) {
	if r.seen != nil {
		r.touch(node)
		r.look(view, id)
	}
}

// appraise counts the slots that a node offers.
func (r *reserve) appraise(id cluster.NodeID, o *offer) {
	o.slots, o.short = 0, false
	free, open := r.index.Room(id)
	if o.open = open; !open {
		return
	}
	if len(o.bound) > 0 {
		free.DiskGiB = max(0, free.DiskGiB) // Replicas have their space even on an overcommitted disk.
		free = free.Sub(r.promised(o))
		o.short = min(free.VCPUs, free.MemoryMiB, free.DiskGiB) < 0
	}
	if r.slot == (cluster.Resources{}) {
		return
	}
	o.slots = mostSlots
	for _, d := range [][2]int64{{free.VCPUs, r.slot.VCPUs}, {free.MemoryMiB, r.slot.MemoryMiB}, {free.DiskGiB, r.slot.DiskGiB}} {
		if d[1] > 0 {
			o.slots = min(o.slots, int(max(0, d[0])/d[1]))
		}
	}
}

// change keeps the sums right while an offer changes.
func (r *reserve) change(o *offer, do func()) {
	account := func(n int) {
		for o.sum() >= len(r.sums) {
			r.sums = append(r.sums, 0)
		}
		r.sums[o.sum()] += n
		r.spare += n * o.slots
		if o.lost {
			r.spare -= n * o.guarded
		}
		if o.short {
			r.short += n
		}
		r.addToZone(o, n)
	}
	account(-1)
	do()
	account(1)
}

// kept tells whether, whichever nodes are lost, the others have the room for what is guarded on them.
func (r *reserve) kept() bool { return r.nodes == 0 || r.short == 0 && r.enough() }

// enough tells whether the others have the slots for what can go anywhere.
func (r *reserve) enough() bool {
	if r.nodes == 0 || len(r.held) == 0 {
		return true
	}
	left, spare := r.nodes, r.spare
	for sum := len(r.sums) - 1; sum > 0 && left > 0; sum-- {
		n := min(left, r.sums[sum])
		spare -= n * sum
		left -= n
	}
	return spare >= 0 && r.spare >= r.largestZone()
}

// refusal explains why a choice was not made.
func (r *reserve) refusal(e cluster.Explanation) cluster.Explanation {
	nodes := fmt.Sprintf("%d nodes", r.nodes)
	if r.nodes == 1 {
		nodes = "a node"
	}
	if r.zones != nil {
		nodes += " or a zone"
	}
	e.Node, e.NodeName, e.Scores = "", "", nil
	e.Reasons = []string{"the remaining capacity is reserved for failover after the loss of " + nodes + " (kilonova cluster settings --reserve-nodes)"}
	return e
}

// withinReserve takes back, from the last one, the decisions that would use the reserve, and says so in them. What asks for high availability
// will be guarded: it needs a slot from now on. Release forgets what was only decided.
func (c *Chooser) withinReserve(view *cluster.View, requests []placement.Request, decisions []placement.Decision, asks bool) {
	r := c.reserve
	if r.follow(view); r.nodes == 0 {
		return
	}
	if asks {
		c.withinPoolReserve(view, requests, decisions)
	}
	for i := range decisions {
		d := &decisions[i]
		r.touch(d.Node)
		c.besideReplicas(requests[i], d)
		if asks && d.Node != "" && requests[i].Instance != "" {
			r.count(requests[i].Instance, haInstance{node: d.Node, size: requests[i].Resources})
		}
	}
	for i := len(decisions) - 1; i >= 0; i-- {
		d := &decisions[i]
		if d.Node == "" || r.enough() && !r.crowded(d.Node) && c.sparesHardware(view, requests[:i+1], decisions[:i+1], asks) {
			continue
		}
		c.index.ReleaseRequest(d.Node, &requests[i])
		r.touch(d.Node)
		r.look(view, requests[i].Instance)
		*d = placement.Decision{Explanation: r.refusal(d.Explanation)}
	}
}

// CheckGrowth refuses to let a running instance take capacity on its node that the reserve needs.
func (c *Chooser) CheckGrowth(in *cluster.Instance, growth cluster.Resources) error {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.reserve
	if r.follow(c.refresh()); r.nodes == 0 || !c.index.Claim(in.Node, growth) {
		return nil
	}
	r.touch(in.Node)
	fits := r.enough() && !r.crowded(in.Node)
	c.index.Release(in.Node, growth)
	if r.touch(in.Node); fits {
		return nil
	}
	return cluster.Errorf(cluster.Conflict, "The server cannot grow: %s.", r.refusal(cluster.Explanation{}).Reasons[0])
}

// Reserve tells how many nodes' loss room is kept for, and whether there is that room now.
func (c *Chooser) Reserve() (nodes int, kept bool) {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	view := c.refresh()
	c.reserve.follow(view)
	return c.reserve.nodes, c.reserve.nodes == 0 || c.reserve.kept() && c.unplaced(c.hardwareLosses(view)) == 0 && c.unplaced(c.poolLosses(view)) == 0
}
