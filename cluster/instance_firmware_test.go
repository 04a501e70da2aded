package cluster

import "testing"

// saveFirmware returns the command by which an instance's node commits these parts.
func (w *testCluster) saveFirmware(id InstanceID, variables, tpm string) *SaveFirmwareState {
	in := w.instance(string(id))
	return &SaveFirmwareState{ID: id, Node: in.Node, Epoch: in.Epoch, State: FirmwareState{Variables: []byte(variables), TPM: []byte(tpm)}}
}

func (w *testCluster) hasFirmware(id InstanceID, variables, tpm string) {
	w.t.Helper()
	if f, _ := w.s.View().FirmwareState(id); string(f.Variables) != variables || string(f.TPM) != tpm {
		w.t.Fatalf("it has variables %q and TPM state %q, want %q and %q", f.Variables, f.TPM, variables, tpm)
	}
}

// A guest changes its variables at the destination of a resize. They stay or go with the disks there,
// and a node that the instance has left cannot change them.
func TestFirmwareState_StaysWithTheDisksOfAResize(t *testing.T) {
	for revert, want := range map[bool]string{false: "newest", true: "old"} {
		w := newTestCluster(t)
		w.enrol("n2", "192.0.2.2")
		w.active("a")
		late := w.saveFirmware("a", "late", "late")
		w.do(w.saveFirmware("a", "old", "keys"))
		w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpResize, Flavor: larger()})
		w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
		w.says("a", PowerShutdown)
		w.advance("a", AdvanceOperation{Done: true})
		w.do(w.saveFirmware("a", "new", ""))
		w.says("a", PowerRunning)
		w.do(w.saveFirmware("a", "newest", ""))
		w.refuse(late, Stale, "no longer on this node")
		w.do(&EndMove{ID: "a", By: operator, Revert: revert})
		w.hasFirmware("a", want, "keys")
		w.refuse(late, Stale, "no longer on this node")
		if r, _ := w.s.t.firmware.Get("a"); r.BeforeEpoch != 0 || r.Before.TPM != nil {
			t.Errorf("the other state is still kept: %+v", r)
		}
	}
}

// A rebuild resets the variables and keeps the TPM. Nothing is kept of a deleted instance.
func TestFirmwareState_RebuildAndDelete(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(w.saveFirmware("a", "entries", "keys"))
	w.refuse(w.saveFirmware("a", string(make([]byte, maxFirmwarePartBytes+1)), ""), Invalid, "UEFI variables")
	w.do(&RebuildInstance{ID: "a", By: operator, Image: disk})
	w.hasFirmware("a", "", "keys")
	w.do(&DeleteInstance{ID: "a"})
	w.gone("a", first)
	if _, ok := w.s.View().FirmwareState("a"); ok {
		t.Error("the state outlives the instance")
	}
}
