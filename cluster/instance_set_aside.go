package cluster

import (
	"iter"
	"slices"
	"time"

	"github.com/tidwall/btree"
)

// SetAsideFor is how long a node keeps a SetAsideCopy while it has the space.
const SetAsideFor = 24 * time.Hour

// SetAsideCopy is a consistent copy that the state has released while its disks still exist. Its node
// keeps the files for SetAsideFor, and for as long as the copy that stays fails its check. It reserves
// no space.
type SetAsideCopy struct {
	ID       uint64 `json:"id"`
	Released Time   `json:"released"`

	// Copy describes the files. If it has a Number, it is all local disks of Server. Otherwise it is
	// one volume.
	Copy   KeptCopy   `json:"copy"`
	Server InstanceID `json:"server,omitempty"`

	// Disk is set if the volume's file was this own disk of Server, which a disk move has replaced.
	Disk string `json:"disk,omitempty"`

	// Saved means that the files at Copy's locations have been written to since. Only those that the node
	// saved for the KeptCopy with this number count.
	Saved bool `json:"saved,omitempty"`

	Recovery VolumeRecovery `json:"recovery,omitzero"`
}

func (c *SetAsideCopy) key() string { return key(string(c.Copy.Node), sortable(c.ID)) }

// Owners returns the IDs of the server and the volumes that can be recovered from the copy.
func (c *SetAsideCopy) Owners() (all []string) {
	if c.Copy.Number != 0 {
		all = append(all, string(c.Server))
	}
	for _, v := range c.Copy.Volumes {
		all = append(all, string(v.ID))
	}
	return all
}

// DropSetAsideCopy forgets a SetAsideCopy. Its node then deletes the files as soon as the copy that stays
// has passed its check. It is refused with Conflict while the copy is needed for a recovery.
type DropSetAsideCopy struct {
	Node NodeID `json:"node"`
	ID   uint64 `json:"id"`
}

// Kind implements Op.
func (*DropSetAsideCopy) Kind() Kind { return 930 }

type setAsideTables struct {
	setAside   btree.Map[string, *SetAsideCopy] // by node and ID
	setAsideOf btree.Map[string, string]        // by owner and ID
}

func (setAsideTables) commands() []commandDef {
	return []commandDef{
		op("DropSetAsideCopy", instanceState.applyDropSetAsideCopy).
			guards(commandSet17, keepsCopies, noServer),
		op("RecoverVolume", volumeState.recoverVolume).
			guards(commandSet17, skipsCopyCheck("the file that it replaces is set aside"), ignoresLock),
		op("FinishVolumeRecovery", volumeState.finishVolumeRecovery).
			guards(commandSet17, skipsCopyCheck("the file that it replaces is set aside"), ignoresLock),
		op("ReportLostCopy", volumeState.reportLostCopy).
			guards(commandSet17, reportedByHost, ignoresLock),
	}
}

func (setAsideTables) tables() []tableDef {
	return []tableDef{
		stored(249, func(t *tables) *btree.Map[string, *SetAsideCopy] { return &t.setAside }, instanceState.putSetAsideCopy),
		derived("copies that are set aside", func(t *tables) *btree.Map[string, string] { return &t.setAsideOf }),
	}
}

func (s instanceState) putSetAsideCopy(c *SetAsideCopy) {
	s.t.setAside.Set(c.key(), c)
	for _, owner := range c.Owners() {
		s.t.setAsideOf.Set(key(owner, sortable(c.ID)), c.key())
	}
}

func (s instanceState) dropSetAsideCopy(c *SetAsideCopy) {
	s.t.setAside.Delete(c.key())
	for _, owner := range c.Owners() {
		s.t.setAsideOf.Delete(key(owner, sortable(c.ID)))
	}
}

// SetAsideOn yields the copies that a node has set aside, oldest first.
func (v *View) SetAsideOn(node NodeID) iter.Seq[*SetAsideCopy] {
	return prefixed(&tablesOf(v).setAside, string(node)+sep)
}

// SetAsideOf yields the set-aside copies of the server or the volume with an ID, oldest first.
func (v *View) SetAsideOf(id string) iter.Seq[*SetAsideCopy] { return tablesOf(v).setAsideCopiesOf(id) }

func (t *tables) setAsideCopiesOf(id string) iter.Seq[*SetAsideCopy] {
	return resolved(&t.setAsideOf, &t.setAside, id+sep)
}

// setAsideNumbered finds a server's set-aside copy by its KeptCopy.Number.
func (t *tables) setAsideNumbered(id InstanceID, number uint64) (*SetAsideCopy, bool) {
	for c := range t.setAsideCopiesOf(string(id)) {
		if c.Copy.Number == number {
			return c, true
		}
	}
	return nil, false
}

// Recovers reports whether a recovery needs a set-aside copy, which is then not deleted.
func (v *View) Recovers(c *SetAsideCopy) bool { return tablesOf(v).recovers(c) }

func (t *tables) recovers(c *SetAsideCopy) bool {
	in, _ := lookup(&t.instances, c.Server)
	_, chosen := in.KeptCopy(c.Copy.Number)
	return chosen || c.Recovery.Place != 0
}

func (s instanceState) applyDropSetAsideCopy(o *DropSetAsideCopy) ([]string, *Error) {
	if err := s.t.checkUpgraded(commandSet17, "Setting copies aside"); err != nil {
		return nil, err
	}
	c, ok := s.t.setAside.Get(key(string(o.Node), sortable(o.ID)))
	switch {
	case !ok:
		return nil, Errorf(NotFound, "No copy %d is set aside.", o.ID)
	case s.t.recovers(c):
		return nil, Errorf(Conflict, "Copy %d is needed for a recovery.", o.ID)
	}
	s.dropSetAsideCopy(c)
	return nil, nil
}

// withdrawSetAsideCopies forgets the copies on a node that is removed.
func (s instanceState) withdrawSetAsideCopies(node NodeID) {
	for _, c := range collect(prefixed(&s.t.setAside, string(node)+sep)) {
		s.dropSetAsideCopy(c)
	}
}

// setAsideCopies checks that each set-aside copy is on a node.
func (c *verifier) setAsideCopies() {
	for one := range values(&tablesOf(c.v).setAside) {
		if _, ok := c.v.Node(one.Copy.Node); !ok || one.ID > tablesOf(c.v).meta.SetAsideCount {
			c.fail("the set-aside copy %d is on node %s, which is not there, or has an ID that was not given", one.ID, one.Copy.Node)
		}
	}
}

// hasFile reports whether the copy includes a volume's file at a location.
func (c *KeptCopy) hasFile(id VolumeID, at VolumePlace) bool {
	return c.Node == at.Node && slices.ContainsFunc(c.Volumes, func(v ReplicaVolume) bool { return v.ID == id && v.Place == at.Place })
}
