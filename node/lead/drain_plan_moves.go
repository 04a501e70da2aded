package lead

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// This file carries out the moves of a plan on its fork, and reports for the nodes that they have succeeded.

// latest returns a server as the moves so far have left it.
func (p *drainPlan) latest(it cluster.DrainItem) *cluster.Instance {
	in, _ := p.fork.View().Instance(it.Server.ID)
	return in
}

func (p *drainPlan) moveServer(it cluster.DrainItem) error {
	was := it.Server
	if it.Moving && !was.Drained() {
		return errors.New("it is already being moved")
	}
	if it.Due {
		if _, err := p.beginLeaving(p.fork.View(), it, p.fork.Try); err != nil {
			return err
		}
	}
	in := p.latest(it)
	for in.Op != nil {
		step := in.Op.Step
		if err := p.finishStep(in); err != nil {
			return err
		}
		if in = p.latest(it); in.Op != nil && in.Op.Step == step {
			return fmt.Errorf("its move does not get past the step %s", step)
		}
	}
	switch r := was.CurrentReplica(); {
	case in.Node == p.node:
		return errors.New(cmp.Or(p.fork.View().CameBack(in.ID), "its move is being reverted"))
	case r != nil && p.before.SharesZone(was, in.Node) && !p.before.SharesZone(was, r.Node) && !p.KeepReplicas:
		p.add(it, in.Node, "it stays in its zone, and has no copy in another until its replica has moved back", cluster.DrainUnprotected)
	default:
		p.add(it, in.Node, "", "")
	}
	if was.Replica != nil && !p.KeepReplicas {
		p.rebuilds = append(p.rebuilds, cluster.DrainItem{Kind: cluster.DrainReplica, ID: it.ID, Name: it.Name, Server: in, Due: true})
	}
	return nil
}

// finishStep does what the leader or a node does in the present step of a move.
func (p *drainPlan) finishStep(in *cluster.Instance) error {
	if in.Op.Step == cluster.StepWaiting {
		return p.fork.Try(&cluster.EndMove{ID: in.ID, Operation: in.Op.ID})
	}
	if in.Op.Step != cluster.StepPlacing {
		return p.fork.Try(&cluster.AdvanceOperation{Node: in.Executor(), ID: in.ID, Operation: in.Op.ID, Step: in.Op.Step, Done: true,
			Equal: in.Op.Step == cluster.StepSyncing})
	}
	undescribed := in.Clone()
	undescribed.Op.Kind = cluster.OpMigrate // A live migration would compare the guest's CPU.
	op, release := p.placeMove(undescribed)
	defer release()
	var err error = noOtherNodeError(strings.Join(op.Explanation.Reasons, ", "))
	if op.Node != "" {
		if err = p.fork.Try(op); err == nil {
			return nil
		}
	}
	op.Node = "" // This ends the move.
	return errors.Join(err, p.fork.Try(op))
}

// moveCopies replaces the replica and the third copy that a server had, if they are on the node or a move has cost them.
func (p *drainPlan) moveCopies(it cluster.DrainItem) error {
	was, _ := p.before.Instance(it.Server.ID)
	if was.Replica == nil || was.Replica.State == cluster.ReplicaStale || !p.before.AsksReplica(was) {
		return nil
	}
	hadThird := p.before.AsksThird(was) && was.UsableThird() != nil
	if in := p.latest(it); hadThird && in.UsableThird() == nil && in.Replica != nil && in.Replica.Node == p.node {
		// After a swap, the leader restores the third copy first. The replica leaves only by way of that copy.
		if _, err := p.replaceThird(it); err != nil {
			return err
		}
	}
	if in := p.latest(it); in.CurrentReplica() == nil && was.Node == p.node || in.Replica != nil && in.Replica.Node == p.node {
		to, why := p.replaceReplica(it)
		if why != "" {
			p.add(it, "", why, cluster.DrainUnprotected)
			return nil
		}
		if err := p.finishReplica(p.latest(it)); err != nil {
			return err
		}
		if p.before.SharesZone(in, to) && !p.before.SharesZone(was, was.Replica.Node) {
			p.add(it, to, "it would be in the zone of its server", cluster.DrainUnprotected)
		} else {
			p.add(it, to, "", "")
		}
	}
	if c := p.latest(it).UsableThird(); hadThird && (c == nil || c.Node == p.node) {
		it.Kind = "third_copy"
		to, err := p.replaceThird(it)
		p.addFailure(it, err, cluster.DrainUnprotected)
		if err == nil {
			p.add(it, to, "", "")
		}
	}
	return nil
}

// replaceReplica begins a server's next replica, or says why it cannot. The leader builds it as a third copy
// first, which leads to the same place. Like the leader, it keeps a replica that no other node can take.
func (p *drainPlan) replaceReplica(it cluster.DrainItem) (to cluster.NodeID, why string) {
	if in := p.latest(it); p.fork.View().CopyLeaves(in, p.node) && p.fork.View().MayMoveReplica(in) {
		if why = p.NoPlaceForCopy(in); why != "" {
			return "", why
		}
		if err := p.fork.Try(&cluster.RetireReplica{ID: in.ID, Epoch: in.Epoch, Replica: in.Replica.Epoch}); err != nil {
			return "", err.Error()
		}
	}
	in := p.latest(it)
	op, release := p.placeReplica(in, in.Replica != nil)
	defer release()
	if op.Node == "" {
		return "", noOtherNode(op.Note)
	}
	if err := p.fork.Try(op); err != nil {
		return "", cmp.Or(p.fork.View().Uncopied(in), err.Error())
	}
	return op.Node, ""
}

// finishReplica reports that a server's replica is current.
func (p *drainPlan) finishReplica(in *cluster.Instance) error {
	r := in.Replica
	return p.fork.Try(&cluster.ReportReplica{Node: in.Node, ID: in.ID, Epoch: in.Epoch, Replica: r.Epoch, Round: r.Round,
		Changes: r.Changes, State: cluster.ReplicaCurrent})
}

func (p *drainPlan) replaceThird(it cluster.DrainItem) (cluster.NodeID, error) {
	in := p.latest(it)
	to, why, release := p.placeThird(in, true)
	defer release()
	if to == "" {
		return "", noOtherNodeError(why)
	}
	op := &cluster.PlaceThird{ID: in.ID, Replica: in.Replica.Epoch, Node: to}
	if in.Third != nil {
		op.Was = in.Third.Epoch
	}
	return to, cmp.Or(p.finishReplica(in), p.fork.Try(op))
}

// refetch finds the node to which a standby would fetch its copy again. The capacity stays claimed.
func (p *drainPlan) refetch(it cluster.DrainItem) {
	if to, why, _ := p.placeStandbyCopy(it.Standby); to == "" {
		p.add(it, "", why, cluster.DrainNoCapacity)
	} else {
		p.add(it, to, "its standby fetches it again, and lacks it meanwhile", "")
	}
}

// moveFile moves a volume, a volume's replica or a snapshot. Only a volume has to arrive, because its snapshots wait for that.
func (p *drainPlan) moveFile(it cluster.DrainItem) (err error) {
	var to cluster.NodeID
	switch {
	case it.Due:
		to, err = p.beginLeaving(p.fork.View(), it, p.fork.Try)
	case it.Kind == cluster.DrainSnapshot:
		to = it.Snapshot.File.Next
	case it.Kind == cluster.DrainVolumeReplica:
		to = it.Volume.File.Copy.Next.Node
	default:
		to = it.Volume.File.Next.Node
	}
	if v, ok := p.fork.View().Volume(cluster.VolumeID(it.ID)); ok && err == nil && it.Kind == cluster.DrainVolume && v.File.Next.Node == to {
		err = p.fork.Try(&cluster.ReportVolumes{Node: to, Volumes: []cluster.VolumeReport{{ID: v.ID, Came: v.File.Next.Place}}})
	}
	if err == nil {
		p.add(it, to, "", "")
	}
	return err
}
