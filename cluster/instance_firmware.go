package cluster

import "bytes"

// FirmwareState is what a guest keeps outside of its disks: its UEFI variables and the contents of
// its TPM. The instance's node commits it when it changes, and any node that builds the instance
// later starts from it. The driver encodes the parts; an empty one was never written.
type FirmwareState struct {
	Loader    string `json:"loader,omitempty"` // the path of the UEFI firmware that the variables belong to
	Variables []byte `json:"variables,omitempty"`
	TPM       []byte `json:"tpm,omitempty"` // holds the guest's keys: never in a log or a response
}

// maxFirmwarePartBytes limits each part of a FirmwareState. It is above what a guest can store in
// OVMF's 528 KiB of flash memory or in libtpms. A few KiB are usual.
const maxFirmwarePartBytes = 640 << 10

// Update returns f with the parts that newer has.
func (f FirmwareState) Update(newer FirmwareState) FirmwareState {
	if len(newer.Variables) > 0 {
		f.Loader, f.Variables = newer.Loader, newer.Variables
	}
	if len(newer.TPM) > 0 {
		f.TPM = newer.TPM
	}
	return f
}

// Changes returns the parts of f that differ from those of old, and whether there are any.
func (f FirmwareState) Changes(old FirmwareState) (FirmwareState, bool) {
	if f.Loader == old.Loader && bytes.Equal(f.Variables, old.Variables) {
		f.Loader, f.Variables = "", nil
	}
	if bytes.Equal(f.TPM, old.TPM) {
		f.TPM = nil
	}
	return f, len(f.Variables)+len(f.TPM) > 0
}

// firmwareRecord is the FirmwareState of one instance. It is apart from the instance, so that a change
// wakes no loop and shows in no listing.
type firmwareRecord struct {
	Instance InstanceID    `json:"instance"`
	State    FirmwareState `json:"state"`

	// Before is the state that goes with the disks of the epoch BeforeEpoch. It is kept while a resize
	// or cold migration can be reverted to them; BeforeEpoch is 0 otherwise.
	Before      FirmwareState `json:"before,omitzero"`
	BeforeEpoch uint64        `json:"before_epoch,omitempty"`
}

// SaveFirmwareState replaces the parts of an instance's FirmwareState that State has. It is Stale
// unless the instance is on the node in that epoch.
type SaveFirmwareState struct {
	ID    InstanceID    `json:"id"`
	Node  NodeID        `json:"node"`
	Epoch uint64        `json:"epoch"`
	State FirmwareState `json:"state"`
}

// Kind implements Op.
func (*SaveFirmwareState) Kind() Kind { return 260 }

// FirmwareState returns the committed state of an instance's firmware and TPM. ok is false if none
// was ever committed. The caller must not change the slices.
func (v *View) FirmwareState(id InstanceID) (f FirmwareState, ok bool) {
	r, ok := lookup(&tablesOf(v).firmware, id)
	return r.State, ok
}

// HasFirmwareState reports whether the instance's guest has UEFI variables or a TPM.
func (i *Instance) HasFirmwareState() bool { return i.Spec.UEFI() || i.Spec.Hardware().TPM != "" }

// FirmwareEpoch identifies the copy of the firmware state that a node has in its files. While it
// stays the same, those files are at least as new as the committed state. The state belongs to the
// root disk, so a revert takes it back only if the root disk is not a volume.
func (i *Instance) FirmwareEpoch() uint64 {
	if i.Spec.Boot.Volume && (i.Epochs.RootMoved == 0 || i.Epochs.RootMoved != i.Epoch) {
		return i.Epoch
	}
	return max(i.DiskEpoch(), i.Epochs.Firmware)
}

// revertible reports whether the instance is at the destination of a move, and may return to the
// root disk that it left.
func (i *Instance) revertible() bool {
	op := i.Op
	return op != nil && (op.Kind == OpResize || op.Kind == OpMigrate) && i.Epoch == op.Move.Epoch && !i.Spec.Boot.Volume &&
		!op.Move.InPlace && !i.Arrived()
}

func (s instanceState) putFirmware(r *firmwareRecord) { s.t.firmware.Set(r.Instance, r) }

func (s instanceState) dropFirmware(id InstanceID) { s.t.firmware.Delete(id) }

func (s instanceState) saveFirmwareState(o *SaveFirmwareState) ([]string, *Error) {
	in, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	if in.Node == "" || in.Node != o.Node || in.Epoch != o.Epoch {
		return nil, Errorf(Stale, "Instance %s is no longer on this node in epoch %d", o.ID, o.Epoch)
	}
	if err := firstOf(
		checkText("The firmware's path", o.State.Loader),
		checkAmount("The size of the UEFI variables", int64(len(o.State.Variables)), 0, maxFirmwarePartBytes),
		checkAmount("The size of the TPM state", int64(len(o.State.TPM)), 0, maxFirmwarePartBytes),
	); err != nil {
		return nil, err
	}
	old, _ := lookup(&s.t.firmware, o.ID)
	r := *old
	if in.revertible() && r.BeforeEpoch == 0 {
		r.Before, r.BeforeEpoch = old.State, in.Op.Move.WasDisk
	}
	r.Instance, r.State = o.ID, old.State.Update(o.State)
	s.putFirmware(&r)
	return []string{string(o.ID)}, nil
}

// settleFirmware keeps one of the two firmware states of an instance whose move was decided.
func (s instanceState) settleFirmware(in *Instance) {
	r, ok := s.t.firmware.Get(in.ID)
	if !ok || r.BeforeEpoch == 0 || in.revertible() {
		return
	}
	kept := r.State
	if in.DiskEpoch() == r.BeforeEpoch {
		kept = r.Before
	}
	if len(kept.Variables)+len(kept.TPM) == 0 { // Nothing was committed before the move, so the node keeps its files.
		s.t.firmware.Delete(in.ID)
		return
	}
	s.putFirmware(&firmwareRecord{Instance: in.ID, State: kept})
}

// resetVariables drops the UEFI variables of an instance whose root disk a rebuild replaces, as Nova
// does: their boot entries name partitions of the old disk. The TPM stays.
func (s instanceState) resetVariables(in *Instance, o *RebuildInstance) {
	if r, ok := s.t.firmware.Get(in.ID); ok && (!in.Spec.Boot.Volume || o.Reimage != "") {
		s.putFirmware(&firmwareRecord{Instance: in.ID, State: FirmwareState{TPM: r.State.TPM}})
	}
}
