package cluster

import (
	"cmp"
	"fmt"
	"slices"
)

func (s volumeState) moveDisks(o *MoveDisks) ([]string, *Error) {
	if err := firstOf(checkID("Move", o.ID), checkText("The user", string(o.User)), checkSpeedLimit(o.BytesPerSecond)); err != nil {
		return nil, err
	}
	if o.Drain != "" && s.t.poolDrain(o.Drain) == nil {
		return nil, Errorf(Stale, "The drain has ended.")
	}
	moves, err := s.t.planDiskMoves(o)
	if err != nil {
		return nil, err
	}
	s.forgetDiskMoves(func(old *DiskMove) bool { return s.t.obsoleteDiskMove(old, moves) })
	var ids []string
	for _, m := range moves {
		_, exists := s.t.diskMoves.Get(m.ID)
		if _, made := s.t.volumes.Get(m.Volume); exists || made && m.Own() {
			return nil, Errorf(Conflict, "Disk move %s exists already.", m.ID)
		}
		t, err := s.typeAfterMove(o, m)
		if err != nil {
			return nil, err
		}
		m.To.Type, ids = t.reference(), append(ids, m.ID)
		s.putDiskMove(m)
	}
	if err := s.checkMoveQuota(moves...); err != nil {
		return nil, err
	}
	s.startDiskMove(*moves[0])
	return ids, nil
}

// obsoleteDiskMove reports whether the record of a move may go when others begin. Apart from the
// attempts of a drain, each existing disk keeps at most one.
func (t *tables) obsoleteDiskMove(old *DiskMove, begun []*DiskMove) bool {
	_, hasServer := t.instances.Get(old.Instance)
	_, hasVolume := t.volumes.Get(old.Volume)
	sameDisk := func(m *DiskMove) bool {
		return m.ID != old.ID && (m.Volume == old.Volume || m.Instance == old.Instance && m.Disk == old.Disk)
	}
	gone := !hasVolume && !(hasServer && old.Own())
	return t.poolDrain(old.Drain) == nil && (gone || old.Finished.Add(diskMoveMemory) < t.meta.Time || slices.ContainsFunc(begun, sameDisk))
}

// forgetDiskMoves drops the records of some of the moves that have ended.
func (s volumeState) forgetDiskMoves(which func(*DiskMove) bool) {
	for _, m := range chosen(&s.t.diskMoves, which) {
		if !m.Pending() && m.State != DiskMoveCleaning {
			s.t.diskMoves.Delete(m.ID)
		}
	}
}

// startDiskMove has the node copy a disk whose turn has come.
func (s volumeState) startDiskMove(m DiskMove) {
	if why := s.t.serverObstacleToMove(&m); why != "" {
		s.abandonDiskMove(m, DiskMoveFailed, why)
		return
	}
	m.Run.Place = 1
	if m.Own() {
		s.beginReplicaMove(&m, nil)
	} else {
		old, ok := s.t.volumes.Get(m.Volume)
		err := missingVolume(m.Volume)
		if ok {
			err = s.t.checkMovableVolume(old, &m)
		}
		if t, _ := s.t.volumeType(m.To.Type); err == nil && t.Encrypted() != old.Traits.Encrypted {
			err = Errorf(Conflict, "Volume %s was retyped.", old.ID)
		}
		if err != nil {
			s.abandonDiskMove(m, DiskMoveFailed, err.Message)
			return
		}
		v := old.Clone()
		if v.Generation++; v.File.SizeGiB == 0 { // There is nothing to copy.
			s.takeMovedType(v, &m)
			s.saveVolume(v)
			s.completeDiskMove(m)
			return
		}
		m.Run.Source, m.Run.Place, m.Run.Edition = v.File.Place, v.newPlace(), v.File.Edition
		s.beginReplicaMove(&m, v)
		v.File.Node, v.Move, v.MigrationStatus, v.Fault = m.Run.Node, m.ID, migrationRunning, ""
		v.Status = v.flow()
		s.saveVolume(v)
	}
	m.State = DiskMoveCopying
	s.putDiskMove(&m)
	s.updateMovedServer(&m, m.Run.Live && m.Run.Replica.Node == "")
}

// updateMovedServer stores the server of a move again, so that what waits for it takes another look.
// With outdate, a replica that has the disk before or after the move becomes stale.
func (s volumeState) updateMovedServer(m *DiskMove, outdate bool) {
	old, ok := s.t.instances.Get(m.Instance)
	if !ok {
		return
	}
	in := old.Clone()
	if from, _ := s.t.backend(m.From); outdate && in.copyCounts() && !(from.ClusterWide() && m.Backend().ClusterWide()) {
		s.instance().setReplica(in, ReplicaStale, "a disk began to move to the pool "+m.To.Pool)
	}
	s.instance().saveInstance(in)
}

func (s volumeState) cancelDiskMove(o *CancelDiskMove) ([]string, *Error) {
	switch m, ok := s.t.diskMoves.Get(o.ID); {
	case !ok:
		return nil, missing("Disk move", clip(o.ID, maxID))
	case m.State == DiskMoveSwitching || m.Switched():
		return nil, Errorf(Conflict, "It is too late to cancel: the disk %s has been copied to the pool %s.", m.Disk, m.To.Pool)
	case m.Pending():
		s.abandonDiskMove(*m, DiskMoveCancelled, "the move was cancelled")
	}
	return []string{o.ID}, nil
}

func (s volumeState) reportDiskMove(o *ReportDiskMove) ([]string, *Error) {
	old, ok := s.t.diskMoves.Get(o.ID)
	if !ok || old.Run.Node != o.Node {
		return nil, Errorf(Stale, "The node does not have disk move %s.", clip(o.ID, maxID))
	}
	switch m := *old; {
	case o.Cleaned && m.Switched():
		m.State = DiskMoveDone
		s.putDiskMove(&m)
	case m.Switched(), o.State == DiskMoveFailed && !m.Pending(): // The report is late or repeated.
	case !m.running() || o.Cleaned:
		return nil, Errorf(Stale, "Disk move %s is %s.", m.ID, m.State)
	case o.State == DiskMoveFailed:
		m.Run.Error = eventText(o.Error, maxText)
		s.abandonDiskMove(m, DiskMoveFailed, "the host could not copy the data")
	case o.State == DiskMoveCopying && o.Unmirrors:
		s.leaveReplicaMove(&m)
		s.putDiskMove(&m)
		s.updateMovedServer(&m, true)
	case o.State == DiskMoveCopying:
		m.TotalBytes = max(0, o.TotalBytes)
		m.CopiedBytes = max(0, min(o.CopiedBytes, m.TotalBytes))
		s.putDiskMove(&m)
	case o.State == DiskMoveSwitching && m.Run.Live:
		m.State = DiskMoveSwitching
		s.putDiskMove(&m)
		s.beforeSwitch(&m)
	case o.State == DiskMoveDone && (m.State == DiskMoveSwitching || !m.Run.Live):
		s.switchDisk(m, o.InSync)
	default:
		return nil, Errorf(Invalid, "Disk move %s cannot go from %s to %.20q.", m.ID, m.State, string(o.State))
	}
	return []string{o.ID}, nil
}

// switchDisk makes the target the disk. Nothing may refuse that: the guest is waiting, paused.
func (s volumeState) switchDisk(m DiskMove, inSync bool) {
	keeps := inSync && m.Run.Replica.Ready && s.t.followsMove(&m)
	if !keeps {
		s.leaveReplicaMove(&m)
	}
	s.updateMovedServer(&m, !keeps) // The kept copy describes the disks from before the switch.
	if m.Own() {
		s.replaceOwnDisk(&m)
	} else {
		old, _ := s.t.volumes.Get(m.Volume)
		v := old.Clone()
		v.Move = ""
		s.replaceFile(v, VolumePlace{m.Run.Node, m.Run.Place}, m.SizeGiB, fromSameData)
		if s.t.isLost(old) { // It was lost while it was being copied.
			v.Fault = old.Fault
			v.Status = v.flow()
		}
		s.takeMovedType(v, &m)
		s.saveVolume(v)
		s.giveOld(v)
	}
	if keeps {
		s.switchReplica(&m)
	}
	s.completeDiskMove(m)
}

// completeDiskMove records the success of a move, and starts the next one of its server.
func (s volumeState) completeDiskMove(m DiskMove) {
	if m.State, m.Finished, m.CopiedBytes = DiskMoveDone, s.t.meta.Time, m.TotalBytes; m.Own() {
		m.State = DiskMoveCleaning
	}
	s.putDiskMove(&m)
	s.announceDiskMove(&m, fmt.Sprintf("The disk %s has moved from the pool %s to %s.", m.Disk, m.From, m.To.Pool))
	if next, ok := s.t.movingDisk(m.Instance); ok {
		s.startDiskMove(*next)
	}
}

// abandonDiskMove leaves a disk where it is, and permits the node to remove what it has copied. The
// moves that wait for this one end with it.
func (s volumeState) abandonDiskMove(m DiskMove, as DiskMoveState, why string) {
	ending := []*DiskMove{&m}
	if all := s.t.diskMovesOf(m.Instance); len(all) > 0 && all[0].ID == m.ID {
		ending = all
	}
	for _, old := range ending {
		ended := *old
		ended.State, ended.Fault, ended.Finished = as, eventText(why, maxText), s.t.meta.Time
		ended.Run.Error = m.Run.Error
		s.leaveReplicaMove(&ended)
		s.putDiskMove(&ended)
		if as == DiskMoveFailed {
			s.announceDiskMove(&ended, fmt.Sprintf("The disk %s stays in the pool %s: %s", ended.Disk, ended.From, cmp.Or(m.Run.Error, why)))
		}
	}
	if m.running() {
		s.orphanFile(&Volume{ID: m.Volume, SizeGiB: m.SizeGiB}, VolumePlace{m.Run.Node, m.Run.Place}, m.Backend())
	}
	if old, ok := s.t.volumes.Get(m.Volume); ok && old.Move == m.ID {
		v := old.Clone()
		v.Move, v.MigrationStatus = "", migrationFailed
		if as == DiskMoveFailed {
			v.Fault = cmp.Or(v.Fault, eventText("The move failed, and the volume keeps its type and its data: "+why, maxText))
		}
		if v.Generation++; v.Status == VolumeRetyping {
			v.Status = v.flow()
		}
		s.saveVolume(v)
	}
	s.updateMovedServer(&m, false)
}

func (s volumeState) announceDiskMove(m *DiskMove, message string) {
	if in, ok := s.t.instances.Get(m.Instance); ok {
		cause := s.t.requestOf(m.User)
		if m.Drain != "" {
			cause = "the drain of the pool " + m.From
		}
		s.event().because(s.event().announceInstance(in, "server.disk_moved", !m.Switched(), message), cause)
	} else if v, ok := s.t.volumes.Get(m.Volume); ok {
		s.announceVolume(v, "volume.moved", !m.Switched(), message)
	}
}

// settleDiskMoves ends the moves whose premises a command has changed, so that the other commands
// need not know of moves.
func (s volumeState) settleDiskMoves() {
	for _, m := range s.t.allPendingDiskMoves() {
		if !m.running() {
			continue
		}
		why := s.t.diskMoveObstacle(m)
		if why == "" && m.State == DiskMoveCopying {
			if err := s.checkMoveQuota(m); err != nil { // Other volumes have used it up.
				why = err.Message
			}
		}
		if why != "" {
			s.abandonDiskMove(*m, DiskMoveFailed, why)
		} else if alone := *m; m.Run.Replica.Node != "" && !s.t.followsMove(m) {
			s.leaveReplicaMove(&alone)
			s.putDiskMove(&alone)
			if m.State == DiskMoveSwitching {
				s.updateMovedServer(&alone, true)
			}
		}
	}
}

// diskMoveObstacle says why a running move cannot continue, or returns "".
func (t *tables) diskMoveObstacle(m *DiskMove) string {
	_, member := t.nodes.Get(m.Run.Node)
	copying := m.State == DiskMoveCopying
	if !member || copying && t.isDead(m.Run.Node) {
		return "its host is down"
	}
	if why := t.serverObstacleToMove(m); why != "" {
		return why
	}
	if why := t.fenceAgainst(m.Volume, m.Backend(), m.Run.Node); why != "" && copying {
		return why
	}
	v, exists := lookup(&t.volumes, m.Volume)
	switch _, attached := v.AttachmentTo(m.Instance); {
	case m.Own():
	case !exists || v.File.Remove:
		return "the volume was deleted"
	case v.File.At() != VolumePlace{m.Run.Node, m.Run.Source} || v.File.Edition != m.Run.Edition || v.File.Next.Node != "":
		return "another host has taken the volume over"
	case v.Status != VolumeRetyping || v.SizeGiB != m.SizeGiB:
		return "the volume's status or size was changed"
	case attached != (m.Instance != ""):
		return "the volume was detached"
	}
	return ""
}

func (t *tables) serverObstacleToMove(m *DiskMove) string {
	switch in, ok := t.instances.Get(m.Instance); {
	case m.Instance == "":
	case !ok:
		return "the server was deleted"
	case in.Epoch != m.Run.Epoch || in.givenUp():
		return "the server was taken off its host"
	case m.State == DiskMoveSwitching:
	case in.Wanted == WantDeleted:
		return "the server was deleted"
	case in.judgeReports().Wrong() || in.RecoversFrom() != 0:
		return "the server has to be recovered"
	case m.Run.Live && (!in.keepsRunning() || in.Boot != m.Run.Boot):
		return "the server was stopped or rebooted"
	case !m.Run.Live && !in.leavesVolumesAlone():
		return "the server was started or changed"
	}
	return ""
}

// endDiskMovesOn ends the work of a node that has been removed.
func (s volumeState) endDiskMovesOn(node NodeID) {
	s.settleDiskMoves()
	s.settlePoolDrains()
	for _, old := range chosen(&s.t.diskMoves, func(m *DiskMove) bool { return m.Run.Node == node }) {
		if m := *old; m.State == DiskMoveCleaning {
			m.State = DiskMoveDone
			s.putDiskMove(&m)
		} else if m.State == DiskMoveQueued {
			s.abandonDiskMove(m, DiskMoveFailed, "its host was removed")
		}
	}
}

// checkNoDiskMove refuses an action that needs a server's disks to stay where they are. Power
// actions and evacuations end a move instead.
func (t *tables) checkNoDiskMove(id InstanceID, action *transition) *Error {
	if !t.movesDisks(id) {
		return nil
	}
	switch action.action {
	case actionStart, actionStop, actionReboot, "pause", "unpause", "evacuate", unshelveTransition.action,
		attachPortTransition.action, detachPortTransition.action:
		return nil
	}
	return Errorf(Conflict, "Cannot '%s' instance %s while its disks are being moved to another pool", action.name(), id)
}
