package cluster

import (
	"cmp"
	"fmt"
	"time"
)

// RecoverVolume gives a volume the content of a copy that an operator has chosen. The volume must be
// detached, or its server stopped. Its present file is set aside.
//
// A set-aside copy takes two steps. This command gives the volume a new location on the copy's node.
// That node writes and checks the file there, and sends FinishVolumeRecovery. Any change of the volume
// in between cancels the recovery.
type RecoverVolume struct {
	ID   VolumeID `json:"id"`
	Copy uint64   `json:"copy,omitempty"` // SetAsideCopy.ID; 0 stands for the volume's second copy
}

// VolumeRecovery is the recovery of a volume from a SetAsideCopy.
type VolumeRecovery struct {
	Volume     VolumeID `json:"volume"`
	Generation uint64   `json:"generation,omitempty"` // the volume's
	Place      uint64   `json:"place,omitempty"`      // that the copy's node is writing; 0 once it has failed
	Storage    PoolRef  `json:"storage,omitempty"`
	Shared     bool     `json:"shared,omitempty"`
	Pool       string   `json:"pool,omitempty"`
	Fault      string   `json:"fault,omitempty"`
	Failed     Time     `json:"failed,omitempty"`
}

// FinishVolumeRecovery reports that the file of a recovery is complete, or why it could not be written.
type FinishVolumeRecovery struct {
	Node  NodeID `json:"node"`
	Copy  uint64 `json:"copy"`  // SetAsideCopy.ID
	Place uint64 `json:"place"` // VolumeRecovery.Place
	Error string `json:"error,omitempty"`
}

// Kind implements Op.
func (*RecoverVolume) Kind() Kind { return 931 }

// Kind implements Op.
func (*FinishVolumeRecovery) Kind() Kind { return 932 }

func (s volumeState) recoverVolume(o *RecoverVolume) ([]string, *Error) {
	old, ok := s.t.volumes.Get(o.ID)
	if !ok {
		return nil, missingVolume(o.ID)
	}
	if o.Copy == 0 {
		return s.recoverFromSecondCopy(old)
	}
	c, ok := named(&s.t.setAsideOf, &s.t.setAside, key(string(o.ID), sortable(o.Copy)))
	switch {
	case !ok:
		return nil, Errorf(NotFound, "Volume %s has no copy %d.", o.ID, o.Copy)
	case c.Recovery.Place != 0:
		return nil, Errorf(Conflict, "A volume is already being recovered from copy %d.", o.Copy)
	}
	if err := firstOf(s.t.checkVolumeRecovery(old, c.Copy.Node), s.t.checkRecoverySpace(old, c.Copy.Node)); err != nil {
		return nil, err
	}
	v, next := old.Clone(), *c
	v.Generation++
	next.Recovery = VolumeRecovery{Volume: v.ID, Generation: v.Generation, Place: v.newPlace()}
	next.Recovery.Storage, next.Recovery.Pool, next.Recovery.Shared = v.Backend().recorded()
	s.saveVolume(v)
	s.instance().putSetAsideCopy(&next)
	return []string{string(o.ID)}, nil
}

func (t *tables) checkRecoverySpace(v *Volume, node NodeID) *Error {
	n, _ := lookup(&t.nodes, node)
	return t.checkPoolSpace(v.Backend(), n, v.SizeGiB)
}

// checkVolumeRecovery refuses to replace the file of a volume with one on a node.
func (t *tables) checkVolumeRecovery(v *Volume, node NodeID) *Error {
	n, _ := lookup(&t.nodes, node)
	switch {
	case t.isDead(node):
		return Errorf(Conflict, "The copy is on %s, which is down.", t.hostInText(n.ID))
	case !n.ReachesBackend(v.Backend()):
		return t.unreachable(n, v.Backend())
	case v.Status != VolumeAvailable && v.Status != VolumeInUse && v.Status != VolumeError, v.File.Remove,
		t.backingUp(v.ID, ""), t.isCopied(v.ID, ""), len(v.Attachments) > 1:
		return Errorf(Conflict, "Volume %s is %s, is being copied or has several servers, and cannot be recovered now.", v.ID, v.Status)
	}
	for _, a := range v.Attachments {
		switch in, ok := t.instances.Get(a.Instance); {
		case ok && (in.judgeReports().Wrong() && in.HasOtherCopy() || t.disputed(in)):
			return Errorf(Conflict, "Choose a copy of all disks of its server first").
				WithHint(", with `kilonova server recover %s`.", in.ID).WithRemedy(RemedyRecoverServer, string(in.ID))
		case ok && in.Op != nil && in.Op.Step == StepReverting && v.File.Node != in.Node && !t.isDead(in.Node) &&
			(t.isLost(v) || t.isDead(v.File.Node) || t.poolFailed(v.File.Node, v.Backend())):
			// The server would wait for ever for the volume to come back.
		case !ok || in.Node != "" && (!in.rests() || t.isDead(in.Node)):
			return Errorf(Conflict, "Volume %s is attached to instance %s. Stop the server or detach the volume first.", v.ID, a.Instance)
		}
	}
	return nil
}

func (s volumeState) recoverFromSecondCopy(old *Volume) ([]string, *Error) {
	c := old.File.Copy
	if c.Node == "" {
		return nil, Errorf(NotFound, "Volume %s has no second copy.", old.ID)
	}
	if err := s.t.checkVolumeRecovery(old, c.Node); err != nil {
		return nil, err
	}
	v, data := old.Clone(), s.t.dataAt(old, cmp.Or(c.Old, old.File.Old, s.t.meta.Time))
	s.leaveNextCopy(v)
	v.File.Copy = VolumeCopy{}
	s.switchToRecovered(v, c.At(), c.SizeGiB, data, "its second copy on "+s.t.hostInText(c.Node))
	return []string{string(v.ID)}, nil
}

// switchToRecovered makes the file at a location that of a volume, and stores the volume.
func (s volumeState) switchToRecovered(v *Volume, at VolumePlace, sizeGiB int64, data Timeline, what string) {
	for _, a := range v.Attachments {
		if old, _ := lookup(&s.t.instances, a.Instance); old.copyCounts() && !v.Backend().ClusterWide() {
			in := old.Clone()
			s.instance().setReplica(in, ReplicaStale, "a volume was recovered from a copy")
			s.instance().saveInstance(in)
		}
	}
	s.recallVolume(v)
	s.replaceFile(v, at, sizeGiB, fromData(data))
	s.announceVolume(v, "volume.recovered", false, "The volume continues from "+what+".")
	s.saveVolume(v)
	for _, a := range v.Attachments {
		if in, ok := s.t.instances.Get(a.Instance); ok {
			s.changeDomain(in)
		}
	}
}

func (s volumeState) finishVolumeRecovery(o *FinishVolumeRecovery) ([]string, *Error) {
	c, ok := s.t.setAside.Get(key(string(o.Node), sortable(o.Copy)))
	if !ok || o.Place == 0 || c.Recovery.Place != o.Place {
		return nil, Errorf(Stale, "No volume is being recovered from copy %d.", o.Copy)
	}
	next, r, at := *c, c.Recovery, VolumePlace{o.Node, o.Place}
	v, exists := s.t.volumes.Get(r.Volume)
	var err *Error
	switch {
	case o.Error != "":
		err = Errorf(Conflict, "%s", clip(o.Error, maxText))
	case !exists || v.Generation != r.Generation:
		err = Errorf(Conflict, "The volume was changed in the meantime.")
	default:
		err = firstOf(s.t.checkVolumeRecovery(v, o.Node), s.t.checkRecoverySpace(v, o.Node))
	}
	if next.Recovery = (VolumeRecovery{}); err == nil {
		s.instance().putSetAsideCopy(&next)
		s.switchToRecovered(v.Clone(), at, v.SizeGiB, s.t.keptData(v, &c.Copy), fmt.Sprintf("copy %d on %s, which was last consistent at %s",
			c.ID, s.t.hostInText(o.Node), c.Copy.Time.Std().UTC().Format(time.RFC3339)))
		return []string{string(r.Volume)}, nil
	}
	next.Recovery = VolumeRecovery{Volume: r.Volume, Fault: err.Message, Failed: s.t.meta.Time}
	s.instance().putSetAsideCopy(&next)
	s.orphanFile(&Volume{ID: r.Volume}, at, recordedBackend(r.Storage, r.Pool, r.Shared, ""))
	if exists {
		s.announceVolume(v, "volume.recovered", true, err.Message)
	}
	return []string{string(r.Volume)}, nil
}

func (s volumeState) announceVolume(v *Volume, action string, failed bool, message string) {
	e := &LogEvent{Action: action, Failed: failed, Message: message, ObjectType: "volume", Object: string(v.ID), ObjectName: v.Name}
	s.event().setEventProject(e, v.Project)
	s.event().link(e, s.t.serversOf(v)...)
	s.event().announce(e)
}
