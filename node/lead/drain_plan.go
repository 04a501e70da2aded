package lead

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// drainPlan carries a drain out on a fork of the state, with a Chooser of its own. It therefore meets the filters and
// the refusals that the real drain would, and holds up no other decision. It assumes that the nodes succeed in all
// that they are asked to do. A refusal becomes the note of its object's step.
type drainPlan struct {
	*Chooser
	cluster.DrainOptions
	before *cluster.View
	fork   *cluster.State
	node   cluster.NodeID
	steps  []cluster.DrainStep

	tried    map[drainKey]string // with the reason if it has stayed
	rebuilds []cluster.DrainItem // the replicas of the servers that have moved
}

type drainKey struct{ kind, id string }

// PlanDrain says what a drain of a node would do with each object. It is a forecast: the drain decides each move when
// its turn comes, and only a running guest tells which CPUs it can migrate to.
func (c *Chooser) PlanDrain(view *cluster.View, n *cluster.Node, o cluster.DrainOptions) ([]cluster.DrainStep, error) {
	fork, service := view.Fork(), n.Service
	service.Draining, service.DrainCold = true, o.Cold
	if err := fork.Try(&cluster.SetNodeService{ID: n.ID, Service: service, Revision: n.Revision}); err != nil {
		return nil, err
	}
	chooser := NewChooser(1, fork.View, c.hints, nil)
	plan := func(node cluster.NodeID, o cluster.DrainOptions) *drainPlan {
		p := &drainPlan{Chooser: chooser, DrainOptions: o, before: view, fork: fork, node: node, tried: map[drainKey]string{}}
		p.run()
		return p
	}
	for other := range view.Nodes() { // Earlier drains have the first claim on the free capacity.
		if other.ID != n.ID && other.Emptied() {
			plan(other.ID, cluster.DrainOptions{Cold: other.Service.DrainCold})
		}
	}
	p := plan(n.ID, o)
	if !o.KeepReplicas {
		p.checkFailover(NewChooser(1, func() *cluster.View { return view }, c.hints, nil))
	}
	return p.steps, nil
}

// run moves what is due until nothing is, and then adds the items that have stayed.
func (p *drainPlan) run() {
	conditions := cluster.DrainConditions{
		Down:     p.hints()[p.node].Silent,
		Obstacle: func(it cluster.DrainItem) string { return p.tried[drainKey{it.Kind, it.ID}] },
	}
	list := func() []cluster.DrainItem {
		return append(p.fork.View().DrainItems(p.node, p.DrainOptions, conditions), p.rebuilds...)
	}
	items := list()
	for p.moveNext(items) {
		items = list()
	}
	for _, it := range items {
		if _, tried := p.tried[drainKey{it.Kind, it.ID}]; !tried {
			p.add(it, "", cmp.Or(it.Why, "it waits for another operation"), "")
		}
	}
}

// moveNext tries the items of the first kind that has new ones, because their moves may change the
// items of later kinds. It reports whether there were any.
func (p *drainPlan) moveNext(items []cluster.DrainItem) bool {
	kind := ""
	for _, it := range items {
		_, tried := p.tried[drainKey{it.Kind, it.ID}]
		if !tried && (it.Due || it.Moving) && (kind == "" || kind == it.Kind) {
			kind, p.tried[drainKey{it.Kind, it.ID}] = it.Kind, ""
			p.try(it)
		}
	}
	return kind != ""
}

// try moves an item, and adds its step.
func (p *drainPlan) try(it cluster.DrainItem) {
	switch it.Kind {
	case cluster.DrainServer:
		p.addFailure(it, p.moveServer(it), cluster.DrainNoCapacity)
	case cluster.DrainReplica:
		p.addFailure(it, p.moveCopies(it), cluster.DrainUnprotected)
	case cluster.DrainStandby:
		p.refetch(it)
	case cluster.DrainVolumeReplica:
		p.addFailure(it, p.moveFile(it), cluster.DrainUnprotected)
	default:
		p.addFailure(it, p.moveFile(it), cluster.DrainNoCapacity)
	}
}

// addFailure adds the step of an item that an error keeps on the node. It has the problem only if
// capacity is lacking.
func (p *drainPlan) addFailure(it cluster.DrainItem, err error, problem cluster.DrainProblem) {
	if err == nil {
		return
	}
	if !errors.As(err, new(noOtherNodeError)) {
		problem = ""
	}
	p.tried[drainKey{it.Kind, it.ID}] = err.Error()
	p.add(it, "", err.Error(), problem)
}

// add adds the step of an item, or one for each member of a standby's copy.
func (p *drainPlan) add(it cluster.DrainItem, to cluster.NodeID, note string, problem cluster.DrainProblem) {
	step := cluster.DrainStep{Kind: it.Kind, ID: it.ID, Name: it.Name, To: to, Note: note, Problem: problem}
	if it.Standby == nil {
		p.steps = append(p.steps, step)
		return
	}
	for _, m := range it.Standby.Members {
		step.Kind, step.ID, step.Name = string(m.Kind), m.ID, cmp.Or(m.Name, m.ID)
		p.steps = append(p.steps, step)
		step.Problem = "" // The first member has it.
	}
}

// checkFailover adds the HA servers that have a host to fail over to now, and would have none after the drain.
func (p *drainPlan) checkFailover(now *Chooser) {
	fates := map[cluster.NodeID]map[cluster.InstanceID]cluster.NodeID{}
	for n := range p.before.Nodes() {
		after := p.WithoutNode(n.ID)
		for _, id := range slices.Sorted(maps.Keys(after)) {
			in, _ := p.before.Instance(id)
			if after[id] != "" {
				continue
			}
			if fates[in.Node] == nil {
				fates[in.Node] = now.WithoutNode(in.Node)
			}
			if fates[in.Node][id] != "" {
				p.add(cluster.DrainItem{Kind: "failover", ID: string(id), Name: in.Spec.Name}, "", "it would have no host to fail over to", cluster.DrainUnprotected)
			}
		}
	}
}
