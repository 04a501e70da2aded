package lead

import (
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// Chooser fills in the node of instances, on the leader, before their command is logged. It keeps its index warm
// on every node, and holds what it chose back until the command is in the state, so that commands under way at the same
// time do not count on the same room. It is safe for concurrent use.
type Chooser struct {
	view  func() *cluster.View
	hints func() map[cluster.NodeID]placement.Hint
	count func(cluster.NodeID) // is told of every choice; "": no node fits

	mu        sync.Mutex
	index     *placement.Index
	seen      *cluster.View
	allocated map[cluster.NodeID]nodeAt // what the index was told
	hinted    time.Time                 // when the hints were taken
	reserve   *reserve
}

// hintEvery is how old hints may be.
const hintEvery = time.Second

// nodeAt is a node's record and allocation at one view.
type nodeAt struct {
	node      *cluster.Node
	allocated cluster.Resources
}

// NewChooser makes a Chooser that goes by the newest view of this node and by what gossip says. Count is told of every
// choice, "" when no node fits; nil: nobody counts. None of the three may block.
func NewChooser(seed uint64, view func() *cluster.View, hints func() map[cluster.NodeID]placement.Hint, count func(cluster.NodeID)) *Chooser {
	if count == nil {
		count = func(cluster.NodeID) {}
	}
	index := placement.New(placement.Options{Seed: seed})
	return &Chooser{view: view, hints: hints, count: count, index: index, allocated: map[cluster.NodeID]nodeAt{}, reserve: newReserve(index)}
}

// Prepare chooses for an op that places instances. The caller calls release when the op was applied, or was not.
func (c *Chooser) Prepare(op cluster.Op) (release func()) {
	create, ok := op.(*cluster.CreateInstances)
	if !ok {
		return func() {}
	}
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	requests, decisions := c.choose(c.refresh(), create)
	return c.releaser(requests, decisions)
}

// choose fills in the nodes of a create, and holds their capacity.
func (c *Chooser) choose(view *cluster.View, create *cluster.CreateInstances) ([]placement.Request, []placement.Decision) {
	requests := placement.ForCommand(view, create)
	decisions := c.decide(requests)
	c.withinReserve(view, requests, decisions, (&cluster.Instance{Spec: create.Spec}).HA())
	for i, d := range decisions {
		e := d.Explanation
		create.Items[i].Node, create.Items[i].Explanation = d.Node, &e
	}
	placeEnoughOrNone(create)
	return requests, decisions
}

// DryRun is Prepare on the view of a fork. The index follows the fork and returns under one lock, so a
// dry run costs only what differs, and takes no capacity from real requests.
func (c *Chooser) DryRun(view *cluster.View, op *cluster.CreateInstances) {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	count := c.count
	c.count = func(cluster.NodeID) {}
	c.release(c.choose(c.follow(view), op))
	c.count = count
}

// placeEnoughOrNone takes back the nodes of a create that has found fewer than its least. Each instance is told why the first without one has none.
func placeEnoughOrNone(create *cluster.CreateInstances) {
	placed := 0
	var why *cluster.Explanation
	for i := range create.Items {
		if create.Items[i].Node != "" {
			placed++
		} else if why == nil {
			why = create.Items[i].Explanation
		}
	}
	if placed >= create.Least || why == nil {
		return
	}
	for i := range create.Items {
		create.Items[i].Node, create.Items[i].Explanation = "", new(*why)
	}
}

// place chooses for an instance that waits for a node.
func (c *Chooser) place(in *cluster.Instance) (op *cluster.PlaceInstance, release func()) {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	requests, decisions := c.chooseFor(c.refresh(), in)
	return &cluster.PlaceInstance{
		ID: in.ID, Generation: in.Generation, Epoch: in.Epoch,
		Node: decisions[0].Node, Explanation: decisions[0].Explanation,
	}, c.releaser(requests, decisions)
}

// DryRunPlace is like DryRun, for an instance that waits for a node in the fork.
func (c *Chooser) DryRunPlace(view *cluster.View, in *cluster.Instance) (cluster.NodeID, cluster.Explanation) {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	count := c.count
	c.count = func(cluster.NodeID) {}
	requests, decisions := c.chooseFor(c.follow(view), in)
	c.release(requests, decisions)
	c.count = count
	return decisions[0].Node, decisions[0].Explanation
}

// chooseFor decides the node of one instance, and holds its capacity.
func (c *Chooser) chooseFor(view *cluster.View, in *cluster.Instance) ([]placement.Request, []placement.Decision) {
	requests := []placement.Request{placement.ForInstance(view, in).WithSnapshots(view, in.ID)}
	decisions := c.decide(requests)
	if in.Mode.Restore == "" || in.Times.Launched == 0 || in.Mode.Shelved != "" || in.Mode.InVolumes { // The reserve is for a server that has lost its host.
		c.withinReserve(view, requests, decisions, in.HA())
	}
	return requests, decisions
}

// Explain says where an instance would go now, and why, without taking any room.
func (c *Chooser) Explain(in *cluster.Instance) cluster.Explanation {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.explain(placement.ForInstance(c.refresh(), in))
	e.At = cluster.At(time.Now())
	return e
}

// explain says where something would go, or, when that is nowhere, what is asked for otherwise.
func (c *Chooser) explain(r placement.Request) cluster.Explanation {
	e := c.index.Explain(&r)
	for o := r.Otherwise; e.Node == "" && o != nil; o = o.Otherwise {
		e = c.index.Explain(o)
	}
	return e
}

// decide chooses, and stamps the explanations.
func (c *Chooser) decide(requests []placement.Request) []placement.Decision {
	decisions := c.index.ChooseMany(requests)
	for i := range decisions {
		for o := requests[i].Otherwise; o != nil && decisions[i].Node == ""; o = o.Otherwise {
			requests[i] = *o
			decisions[i] = c.index.ChooseMany(requests[i : i+1])[0]
		}
	}
	now := cluster.At(time.Now())
	for i := range decisions {
		decisions[i].Explanation.At = now
		c.reserve.touch(decisions[i].Node)
		c.count(decisions[i].Node)
	}
	return decisions
}

func (c *Chooser) releaser(requests []placement.Request, decisions []placement.Decision) func() {
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.release(requests, decisions)
	}
}

func (c *Chooser) release(requests []placement.Request, decisions []placement.Decision) {
	view := c.refresh() // the state counts what was applied before the claim goes
	c.reserve.follow(view)
	for i, d := range decisions {
		if d.Node != "" {
			c.index.ReleaseRequest(d.Node, &requests[i])
			c.reserve.settle(view, d.Node, requests[i].Instance)
		}
	}
}

// refresh brings the index to the latest view and returns it. It looks at the nodes that changed since the last one; at all of them only
// when the view does not remember that far back.
func (c *Chooser) refresh() *cluster.View { return c.follow(c.view()) }

// follow is refresh for any view.
func (c *Chooser) follow(view *cluster.View) *cluster.View {
	last := c.seen
	if last == view {
		return view
	}
	c.seen = view
	c.index.SetWeights(weights(view))
	if last != nil {
		if changed, ok := view.NodesDiffering(last); ok {
			for id := range changed {
				c.bring(view, id)
			}
			c.index.Follow(view)
			return view
		}
	}
	c.index.Update(view)
	for n := range view.Nodes() {
		c.bring(view, n.ID)
	}
	for id := range c.allocated {
		c.bring(view, id)
	}
	return view
}

// weights are what the operators chose for the whole cluster.
func weights(view *cluster.View) placement.Weights {
	if view.Settings().Pack {
		return placement.Pack
	}
	return placement.Spread
}

// bring tells the index of one node, if it is not as the index was told last.
func (c *Chooser) bring(view *cluster.View, id cluster.NodeID) {
	n, there := view.Node(id)
	now := nodeAt{n, view.Reserved(id)}
	switch was, known := c.allocated[id]; {
	case there && was != now:
		c.allocated[id] = now
		c.index.SetNode(n, now.allocated)
	case !there && known:
		delete(c.allocated, id)
		c.index.RemoveNode(id)
	}
	c.index.SetClaims(id, view.HardwareClaimsOn(id))
	c.index.SetPools(id, view.NodePools(id))
}

// ExpireHints makes the next choice read the hints again, however recently they were read.
func (c *Chooser) ExpireHints() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hinted = time.Time{}
}

// hint tells the index what gossip says of the nodes, unless it did so a moment ago: a new leader must not choose a node that died
// with its predecessor, and a follower explains as the leader would.
func (c *Chooser) hint() {
	c.mu.Lock()
	fresh := time.Since(c.hinted) < hintEvery
	if !fresh {
		c.hinted = time.Now()
	}
	c.mu.Unlock()
	if fresh {
		return
	}
	hints := c.hints()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refresh()
	for id := range c.allocated {
		c.index.SetHint(id, hints[id])
		c.reserve.touch(id)
	}
}
