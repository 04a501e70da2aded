package cluster

import "cmp"

func (s instanceState) advanceOperation(o *AdvanceOperation) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	if old.Op == nil || old.Op.ID != o.Operation || old.Op.Step != o.Step || !old.mayAdvance(o) {
		if o.Resumed {
			return nil, Errorf(Stale, "Instance %s is no longer migrating to this node", o.ID)
		}
		return nil, nil // late: somebody else went on
	}
	in := old.Clone()
	if o.Progress != nil && in.Op.Move != nil {
		in.Op.Move.Progress = *o.Progress
		s.recordMove(in, in.Op, "", "", "")
		in.Status.Progress = o.Progress.percent()
	}
	switch {
	case o.Resumed:
		in.Op.Move.Resumed = true
	case o.Done && in.Op.Step == StepSyncing:
		in.Op.Move.Equal = o.Equal && in.CurrentReplica() != nil
		s.beginCopying(in)
	case o.Done:
		s.advance(in)
	case in.Op.Step == StepAsking && (o.Cancelled || o.Error != ""):
		s.notArrived(in, clip(o.Error, maxText))
	case o.Cancelled:
		s.cancelOperation(in, clip(o.Error, maxText), MigrationCancelled)
	case o.Error != "":
		s.failOperation(in, clip(o.Error, maxText))
	default:
		in.Status.Note = clip(o.Note, maxText)
	}
	if (old.Op.Step == StepMigrating || old.Op.Step == StepAsking && o.Done) && o.Anew && in.Op == nil && in.Wanted == WantOn {
		s.powerOnAgain(in)
	}
	if o.Await && old.Op.Step == StepMigrating && in.Op == nil {
		s.await(in, old.Op.Move.To)
	}
	s.volume().fenceAfterMigration(old, in)
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// mayAdvance tells whether a node may say how a step went. Of a live migration the destination, too, may say that the guest
// has arrived, because a source that dies at that moment never will.
func (i *Instance) mayAdvance(o *AdvanceOperation) bool {
	if i.Executor() == o.Node && !o.Resumed {
		return true
	}
	return i.Op.Step == StepMigrating && i.Op.Move.To == o.Node && o.Node != "" && (o.Done || o.Resumed)
}

// percent is how much of what is known to be sent was sent.
func (p MoveProgress) percent() int {
	total := p.MemoryTotal + p.DiskTotal
	if total <= 0 {
		return 0
	}
	return int(max(0, min(100, 100*(total-p.MemoryRemaining-p.DiskRemaining)/total)))
}

// failOperation ends the operation of an instance, or takes the instance back to where it was before, because something
// cannot be done.
func (s instanceState) failOperation(in *Instance, why string) {
	s.cancelOperation(in, why, MigrationError)
}

// interrupt ends the operation of an instance, if there is one, because of something else that was asked for.
func (s instanceState) interrupt(in *Instance, why string) {
	op := in.Op
	if op == nil {
		return
	}
	s.failOperation(in, why)
	if op.Step == StepMigrating || op.Step == StepAsking {
		s.await(in, op.Move.To) // nobody has looked yet where the guest is
	}
}

// cancelOperation is failOperation with another word for how it ended.
func (s instanceState) cancelOperation(in *Instance, why, status string) {
	op := in.Op
	op.Failure = why
	s.endActions(in, resultError, why)
	if op.Capture != nil {
		s.uncaptured(in)
		return
	}
	if in.Arrived() {
		s.stayAtDestination(in, status)
		return
	}
	m := op.Move
	s.abandonSwap(in)
	switch op.Step {
	case StepFinishing:
		if op.Kind != OpEvacuate {
			if s.t.allKnow(CommandSet20) {
				s.volume().resumeStrandedFiles(in)
			}
			s.revert(in)
			return
		}
		s.giveUp(in, why)
		return
	case StepReverting:
		s.giveUp(in, why)
		return
	case StepCopying:
		if m.From == m.To { // its disks stay; what was made for the move goes
			was := *in
			in.Epoch, in.Epochs.Disk = in.newEpoch(), m.WasDisk
			s.node().protectNext(in, &was)
			s.entomb(in, m.To, m.Epoch, m.WasDisk, Resources{})
		} else {
			s.entomb(in, m.To, m.Epoch, 0, in.Spec.resourcesAs(&m.Flavor))
		}
	case StepMigrating, StepAsking:
		s.entomb(in, m.To, m.Epoch, 0, in.Spec.resourcesAs(&m.Flavor))
	case StepWaiting: // nobody will revert it any more
		s.entomb(in, m.From, m.WasEpoch, 0, in.Spec.resourcesAs(&m.Was))
	}
	s.recordMove(in, op, status, "", "")
	in.Op = nil
	in.Status.Task, in.Status.Note, in.Status.Progress = TaskNone, "", 0
	if op.Kind == OpEvacuate {
		in.Status.VM = VMError
		in.Status.Fault = &Fault{Code: faultCode, Message: why, Created: s.t.meta.Time}
		return
	}
	if m.Back != "" && !in.Mode.Error {
		in.Status.VM = in.resting()
	}
	switch {
	case in.Wanted != WantOn:
	case op.Step == StepSyncing, op.Step == StepCopying:
		s.powerOnAgain(in)
	case op.Step == StepStopping, m.Back != "":
		s.keepOn(in)
	}
}

// keepOn has an instance run that an operation was about to stop. If it still runs, it is not started anew.
func (s instanceState) keepOn(in *Instance) {
	in.Generation++
	in.Status.Task = TaskPoweringOn
}

// powerOnAgain starts an instance that an operation had stopped.
func (s instanceState) powerOnAgain(in *Instance) {
	in.Generation++
	in.Boot++
	in.Status.Task = TaskPoweringOn
}

// giveUp puts an instance in error where it is: neither forwards nor backwards worked.
func (s instanceState) giveUp(in *Instance, why string) {
	s.recordMove(in, in.Op, MigrationError, "", "")
	in.Op = nil
	in.Status.VM, in.Status.Task, in.Status.Note, in.Status.Progress = VMError, TaskNone, "", 0
	in.Status.Fault = &Fault{Code: faultCode, Message: why, Created: s.t.meta.Time}
}

// recordMove keeps the record of a move. An empty status is that of its step.
func (s instanceState) recordMove(in *Instance, op *Operation, status string, user UserID, project ProjectID) {
	if op == nil || op.Move == nil {
		return
	}
	m := op.Move
	r := Migration{
		ID: op.ID, Number: op.Number, Instance: in.ID, Project: project, User: user, Kind: op.Kind, Status: status, Step: op.Step,
		From: m.From, To: m.To, OldFlavor: m.Was.ID, NewFlavor: m.Flavor.ID, Created: op.Began, Updated: s.t.meta.Time, Progress: m.Progress,
	}
	if old, ok := s.t.migrations.Get(migrationKey(&r)); ok {
		r.User, r.Project = old.User, old.Project
		r.From = cmp.Or(r.From, old.From)
		if m.Origin != "" {
			r.From = old.From
		}
		if m.Back != "" { // The record is of the move that is being reverted.
			r.From, r.To, r.OldFlavor, r.NewFlavor, r.Step = old.From, old.To, old.OldFlavor, old.NewFlavor, StepReverting
		}
	}
	if status == "" {
		r.Status = migrationStatus(op.Kind, r.Step)
	}
	s.event().announceMove(in, op, &r)
	s.putMigration(&r)
	for s.t.migrations.Len() > maxMigrations {
		s.t.migrations.PopMin()
	}
}

const destinationRemoved = "The destination was removed from the cluster."

// withdrawOperations ends what a node that is removed had to do with.
func (s instanceState) withdrawOperations(node NodeID) {
	var touched []*Instance
	for id := range values(&s.t.operations) {
		if in, ok := s.t.instances.Get(id); ok && in.Op.Move != nil {
			if back, _ := in.wayBack(); back == node || in.Op.Move.From == node || in.Op.Move.To == node {
				touched = append(touched, in)
			}
		}
	}
	for _, old := range touched {
		in := old.Clone()
		m := in.Op.Move
		switch {
		case m.From != node && m.To != node:
			s.withdrawWayBack(in)
		case in.Op.Step == StepMigrating || in.Op.Step == StepAsking:
			s.withdrawFlight(in, node)
		case in.Node == node && m.From != node && in.Op.Kind != OpEvacuate: // what it was is at its source still
			s.comeBack(in)
		case in.Node == node: // lost with its node; what the other end has goes
			s.recordMove(in, in.Op, MigrationError, "", "")
			if other := m.other(node); other != "" {
				s.entomb(in, other, max(in.Epochs.Given, in.Epoch), 0, Resources{})
			}
			in.Op = nil
		case m.To == node && in.Op.Step != StepReverting:
			s.failOperation(in, destinationRemoved)
		case m.From == node && in.Op.Step == StepWaiting:
			s.settleMove(in, MigrationConfirmed)
		default: // it is on its way up on the node that is left, and there is no other way any more
			s.settleMove(in, MigrationError)
			if in.Wanted == WantOn && in.Status.VM != VMError {
				s.powerOnAgain(in)
			}
		}
		s.saveInstance(in)
	}
}

// comeBack takes an instance back from the destination of a move, which is removed.
func (s instanceState) comeBack(in *Instance) {
	s.endActions(in, resultError, destinationRemoved)
	s.volume().resumeFiles(in)
	s.revert(in)
	s.settleMove(in, MigrationError)
	if in.Wanted == WantOn {
		s.powerOnAgain(in)
	}
}

// other is the end of the move that is not the node, or "".
func (m *Move) other(node NodeID) NodeID {
	for _, id := range []NodeID{m.From, m.To} {
		if id != node {
			return id
		}
	}
	return ""
}

// dropOperation ends what is under way on an instance that is being deleted or put in another state by hand.
func (s instanceState) dropOperation(in *Instance) {
	if in.Op == nil {
		return
	}
	if in.Op.Capture != nil {
		s.discardCapture(in.Op.Capture.Image)
	} else {
		s.abandonSwap(in)
		s.recordMove(in, in.Op, MigrationError, "", "")
	}
	in.Op = nil
}

// entombEverywhere lets every node that may have something of an instance remove it.
func (s instanceState) entombEverywhere(in *Instance) {
	s.dropReplica(in)
	s.dropThird(in)
	through := max(in.Epoch, in.Epochs.Given)
	here := in.Resources()
	switch node, r := in.held(); {
	case node == "", in.Arrived(), in.Op.Step == StepPlacing, in.Op.Move.InPlace: // The move has nothing there.
	case node == in.Node:
		here = here.Add(r)
	default:
		s.entomb(in, node, through, 0, r)
	}
	s.entomb(in, in.Node, through, 0, here)
}
