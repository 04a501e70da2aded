package lead

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// drainPlan carries a drain out on a fork of the state, with a Chooser of its own. It therefore meets the filters and
// the refusals that the real drain would, and holds up no other decision.
type drainPlan struct {
	*Chooser
	cluster.DrainOptions
	before *cluster.View
	fork   *cluster.State
	node   cluster.NodeID
	steps  []cluster.DrainStep
}

// PlanDrain says what a drain of a node would do with each object. It is a forecast: the drain decides each move when
// its turn comes, and only a running guest tells which CPUs it can migrate to.
func (c *Chooser) PlanDrain(view *cluster.View, n *cluster.Node, o cluster.DrainOptions) ([]cluster.DrainStep, error) {
	p := &drainPlan{DrainOptions: o, before: view, fork: view.Fork(), node: n.ID}
	service := n.Service
	service.Draining = true
	if err := p.fork.Try(&cluster.SetNodeService{ID: n.ID, Service: service, Revision: n.Revision}); err != nil {
		return nil, err
	}
	p.Chooser = NewChooser(1, p.fork.View, c.hints, nil)
	for other := range view.Nodes() { // Earlier drains have the first claim on the free capacity.
		if other.ID != n.ID && other.Emptied() {
			for in := range view.InstancesOn(other.ID) {
				p.moveServer(in)
			}
			p.refetchCopies(view.StandbyCopiesOn(other.ID))
		}
	}
	p.steps = nil
	down := view.DeclaredDead(n.ID) || c.hints()[n.ID].Silent
	servers, _ := affinityOn(view, n.ID)
	for in := range view.InstancesOn(n.ID) {
		if !slices.Contains(servers, in) {
			servers = append(servers, in)
		}
	}
	for _, in := range servers {
		if down {
			p.add("server", in, "", "its host is down", "")
		} else if !in.IsStandby() && (!o.Reboot || in.KeepsHostUp()) {
			p.moveServer(in)
		}
	}
	for in := range view.InstancesWithReplica() {
		if !o.KeepReplicas && (in.Node == n.ID || view.CopyLeaves(in, n.ID)) && (!o.Reboot || in.KeepsHostUp()) {
			p.moveCopies(in)
		}
	}
	if !o.Reboot && !down {
		copies := view.StandbyCopiesOn(n.ID)
		p.refetchCopies(copies)
		p.moveVolumes(copies)
	}
	if !o.KeepReplicas {
		p.checkFailover(NewChooser(1, func() *cluster.View { return view }, c.hints, nil))
	}
	return p.steps, nil
}

func (p *drainPlan) add(kind string, in *cluster.Instance, to cluster.NodeID, note string, problem cluster.DrainProblem) {
	p.steps = append(p.steps, cluster.DrainStep{Kind: kind, ID: string(in.ID), Name: in.Spec.Name, To: to, Note: note, Problem: problem})
}

// latest returns an instance as the moves so far have left it.
func (p *drainPlan) latest(in *cluster.Instance) *cluster.Instance {
	now, _ := p.fork.View().Instance(in.ID)
	return now
}

func (p *drainPlan) moveServer(in *cluster.Instance) {
	kind, why := p.before.WayOutIf(in, p.Cold)
	operation := cluster.OperationID(uuid.NewString())
	if kind != "" {
		if err := p.fork.Try(&cluster.BeginMove{ID: in.ID, Operation: operation, What: kind, Drain: true}); err != nil {
			why = err.Error()
		}
	}
	if why != "" {
		p.add("server", in, "", why, "")
		return
	}
	moving := p.latest(in).Clone()
	moving.Op.Kind = cluster.OpMigrate // Its guest has not been described.
	op, release := p.placeMove(moving)
	err := p.fork.Try(op)
	if release(); op.Node == "" {
		p.add("server", in, "", noOtherNode(op.Explanation.Reasons...), cluster.DrainNoCapacity)
		return
	} else if err != nil {
		p.add("server", in, "", err.Error(), "")
		return
	}
	for range 4 { // the most steps that a move has left
		if now := p.latest(in); now.Op != nil && now.Op.Step == cluster.StepWaiting {
			_ = p.fork.Try(&cluster.EndMove{ID: in.ID, Operation: operation}) // An unfinished move holds its capacity too.
		} else if now.Op != nil {
			_ = p.fork.Try(&cluster.AdvanceOperation{Node: now.Executor(), ID: in.ID, Operation: operation, Step: now.Op.Step, Done: true})
		}
	}
	switch r := in.CurrentReplica(); {
	case r == nil:
		p.add("server", in, op.Node, "", "")
	case kind == cluster.OpMigrate:
		p.add("server", in, op.Node, "it moves cold, and has no current replica until that has been rebuilt", "")
	case p.before.SharesZone(in, op.Node) && !p.before.SharesZone(in, r.Node) && !p.KeepReplicas:
		p.add("server", in, op.Node, "it stays in its zone, and has no copy in another until its replica has moved back", cluster.DrainUnprotected)
	default:
		p.add("server", in, op.Node, "", "")
	}
}

func noOtherNode(reasons ...string) string {
	return "no other node can take it: " + strings.Join(reasons, ", ")
}

// moveCopies replaces the replica and the third copy that an instance had, if they are on the node or a move has cost them.
func (p *drainPlan) moveCopies(was *cluster.Instance) {
	in := p.latest(was)
	if in.Node == p.node || was.Replica.State == cluster.ReplicaStale || !p.before.AsksReplica(was) {
		return
	}
	if why := p.before.CopyStays(was); why != "" && was.Node != p.node {
		p.add("replica", in, "", why, "")
		return
	}
	if in.CurrentReplica() == nil && was.Node == p.node || in.Replica.Node == p.node {
		p.report(in, cluster.ReplicaStale)
		in = p.latest(in)
		op, release := p.placeReplica(in, in.Replica != nil)
		err := p.fork.Try(op)
		if release(); op.Node == "" || err != nil {
			p.add("replica", in, "", cmp.Or(p.fork.View().Uncopied(in), noOtherNode(op.Note)), cluster.DrainUnprotected)
			return
		}
		p.report(p.latest(in), cluster.ReplicaCurrent)
		if in = p.latest(in); p.fork.View().SharesZone(in, op.Node) && !p.before.SharesZone(was, was.Replica.Node) {
			p.add("replica", in, op.Node, "it would be in the zone of its server", cluster.DrainUnprotected)
		} else {
			p.add("replica", in, op.Node, "", "")
		}
	}
	if c := in.UsableThird(); p.before.AsksThird(was) && was.UsableThird() != nil && (c == nil || c.Node == p.node) {
		to, why, release := p.placeThird(in, true)
		defer release()
		if to == "" {
			p.add("third_copy", in, "", noOtherNode(why), cluster.DrainUnprotected)
			return
		}
		op := &cluster.PlaceThird{ID: in.ID, Replica: in.Replica.Epoch, Node: to}
		if in.Third != nil {
			op.Was = in.Third.Epoch
		}
		_ = p.fork.Try(op) // It only reserves the space.
		p.add("third_copy", in, to, "", "")
	}
}

// report gives an instance's replica a state. A refusal shows in what follows.
func (p *drainPlan) report(in *cluster.Instance, state cluster.ReplicaState) {
	if r := in.Replica; r != nil {
		_ = p.fork.Try(&cluster.ReportReplica{Node: in.Node, ID: in.ID, Epoch: in.Epoch, Replica: r.Epoch, Round: r.Round, Changes: r.Changes, State: state})
	}
}

// moveVolumes places the detached volumes, the second copies of such, and the snapshots. Their claims are never released.
func (p *drainPlan) moveVolumes(standbys cluster.StandbyCopies) {
	place := func(kind, id string, v *cluster.Volume, stays string, problem cluster.DrainProblem) {
		step := cluster.DrainStep{Kind: kind, ID: id, Name: cmp.Or(v.Name, id), Note: stays}
		if stays == "" {
			var why string
			if step.To, why, _ = p.placeVolume(placement.ForVolume(v).PreferringOutside(p.before.ZoneToAvoid(keeperOf(v, p.node)))); step.To == "" {
				step.Note, step.Problem = noOtherNode(why), problem
			}
		}
		p.steps = append(p.steps, step)
	}
	for v := range p.before.VolumesOn(p.node) {
		switch _, refetched := standbys.Of(string(v.ID)); {
		case refetched || v.Backend().ClusterWide() || len(v.Attachments) > 0 || v.File.Remove:
		case !v.Leaves():
			place("volume", string(v.ID), v, "it is "+string(v.Status), "")
		default:
			place("volume", string(v.ID), v, p.before.VolumeStays(v), cluster.DrainNoCapacity)
		}
	}
	for v := range p.before.VolumesCopiedTo(p.node) {
		if v.File.Copy.Node == p.node && v.File.Copy.Serves() {
			place("volume_replica", string(v.ID), v, p.before.VolumeStays(v), cluster.DrainUnprotected)
		}
	}
	for n := range p.before.SnapshotsOn(p.node) {
		if n.Movable() {
			v := *p.before.SnapshotAsVolume(n)
			v.Name = n.Name
			place("volume_snapshot", string(n.ID), &v, p.before.PoolIsAway(p.node, n.Backend()), cluster.DrainNoCapacity)
		}
	}
}

// keeperOf returns the node with the copy of a volume that stays when a node is drained.
func keeperOf(v *cluster.Volume, drained cluster.NodeID) cluster.NodeID {
	if v.File.Node == drained {
		return v.File.Copy.Node
	}
	return v.File.Node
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
				p.add("failover", in, "", "it would have no host to fail over to", cluster.DrainUnprotected)
			}
		}
	}
}
