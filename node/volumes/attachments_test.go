package volumes

import (
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/sim"
)

// is waits until a server is in a state, and nothing is being done to it.
func (h *volumeHost) is(id cluster.InstanceID, want cluster.VMState) {
	h.t.Helper()
	h.until("the server is "+string(want), func(v *cluster.View) bool {
		in, ok := v.Instance(id)
		return ok && in.Status.VM == want && in.Status.Task == cluster.TaskNone
	})
}

// rests waits until a volume is in a status, and holds that against the server's domain and the last of its actions that was about the volume.
func (h *volumeHost) rests(v cluster.VolumeID, in cluster.InstanceID, want cluster.VolumeStatus, result string) {
	h.t.Helper()
	h.status(v, want)
	if has := h.disks(in) == string(v); has != (want == cluster.VolumeInUse) {
		h.t.Errorf("the volume is %s, and the domain has %q", want, h.disks(in))
	}
	about := slices.DeleteFunc(slices.Collect(h.Local().Actions(in)), func(a *cluster.Action) bool { return a.Volume != v })
	if last := about[len(about)-1]; last.Events[0].Result != result {
		h.t.Errorf("%s ended with %q, want %q", last.Kind, last.Events[0].Result, result)
	}
}

// A volume is to come and another one to go, and before their node has heard of it their servers are suspended, or put in error. Both do as was asked.
func TestVolumes_ComeAndGoWhateverHappensToTheServerJustThen(t *testing.T) {
	for state, then := range map[cluster.VMState]func(cluster.InstanceID) cluster.Op{
		cluster.VMSuspended: func(id cluster.InstanceID) cluster.Op { return &cluster.SetPower{ID: id, Action: "suspend"} },
		cluster.VMError:     func(id cluster.InstanceID) cluster.Op { return &cluster.ResetInstance{ID: id, State: cluster.VMError} },
	} {
		t.Run(string(state), func(t *testing.T) {
			t.Parallel()
			h := newVolumeHost(t)
			goes, from := h.attached()
			comes, to := h.volume(nil), h.server()
			h.stop()
			h.Must(&cluster.AttachVolume{Volume: comes, Attachment: cluster.Attachment{ID: "a2", Instance: to}})
			h.Must(&cluster.DetachVolume{Volume: goes, Instance: from})
			h.Must(then(to))
			h.Must(then(from))
			h.run()
			h.rests(comes, to, cluster.VolumeInUse, "Success")
			h.rests(goes, from, cluster.VolumeAvailable, "Success")
			h.is(to, state)
			h.is(from, state)
		})
	}
}

// A guest's memory is saved already when a volume is to come or to go. It has to go on with the disks that it had: the requests fail, and each volume is where it was.
func TestVolumes_OfSavedMemoryStayAsTheyAre(t *testing.T) {
	t.Parallel()
	h := newVolumeHost(t)
	stays, from := h.attached()
	free, to := h.volume(nil), h.server()
	for _, id := range []cluster.InstanceID{from, to} {
		h.Must(&cluster.SetPower{ID: id, Action: "suspend"})
		h.is(id, cluster.VMSuspended)
	}
	h.Must(&cluster.AttachVolume{Volume: free, Attachment: cluster.Attachment{ID: "a2", Instance: to}})
	h.Must(&cluster.DetachVolume{Volume: stays, Instance: from})
	h.rests(free, to, cluster.VolumeAvailable, "Error")
	h.rests(stays, from, cluster.VolumeInUse, "Error")
	for _, id := range []cluster.InstanceID{from, to} {
		h.Must(&cluster.SetPower{ID: id, Action: "resume"})
		h.is(id, cluster.VMActive)
	}
	h.rests(free, to, cluster.VolumeAvailable, "Error")
	h.rests(stays, from, cluster.VolumeInUse, "Error")
}

// A server cannot be built, and has no domain. The volume that it boots from is its own all the same, for when it is tried again.
func TestVolumes_OfAServerThatCannotBeBuiltAreItsOwn(t *testing.T) {
	t.Parallel()
	h := newVolumeHost(t)
	h.sim.SetFault(sim.OpBuild, sim.Fault{FailRate: 1})
	root := h.volume(nil)
	in := h.asked(h.Node.ID, cluster.NewVolume{Existing: root, Attachment: cluster.Attachment{ID: "a1", Boot: true}})
	h.is(in, cluster.VMError)
	h.status(root, cluster.VolumeInUse)
	h.sim.SetFault(sim.OpBuild, sim.Fault{})
	h.Must(&cluster.SetPower{ID: in, Wanted: cluster.WantOn, Reboot: cluster.RebootHard})
	h.is(in, cluster.VMActive)
	if got := h.disks(in); got != string(root) {
		t.Errorf("the guest has %q", got)
	}
}
