package volumes

import (
	"context"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A volume is copied for one of two servers that have it. The other one is started meanwhile: what came of it may be torn, and is not taken.
func TestCopyAlone_IsForNothingWhenAnotherServerIsStarted(t *testing.T) {
	h := newVolumeHost(t)
	one, two := h.server(), h.server()
	v := cluster.VolumeID("22222222-2222-4222-8222-222222222222")
	h.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: v, Project: h.Projs["demo"], User: h.Users["demo"], SizeGiB: 1, Type: "local-multiattach"}})
	for _, id := range []cluster.InstanceID{one, two} {
		h.Must(&cluster.AttachVolume{Volume: v, Attachment: cluster.Attachment{ID: cluster.AttachmentID("a-" + id), Instance: id}})
		h.status(v, cluster.VolumeInUse)
	}
	vol, _ := h.Local().Volume(v)
	ctx := context.Background()
	if err := h.vols.withSingleWriter(ctx, []*cluster.Volume{vol}, func() error { t.Error("it is copied while both run"); return nil }); cluster.CodeOf(err) != cluster.Invalid {
		t.Errorf("while both run: %v", err)
	}
	off := func() {
		h.Must(&cluster.SetPower{ID: two, Wanted: cluster.WantOff})
		h.until("one is off", func(view *cluster.View) bool { in, _ := view.Instance(two); return in.Status.VM == cluster.VMStopped })
	}
	off()
	if err := h.vols.withSingleWriter(ctx, []*cluster.Volume{vol}, func() error { return nil }); err != nil {
		t.Errorf("while one runs: %v", err)
	}
	err := h.vols.withSingleWriter(ctx, []*cluster.Volume{vol}, func() error {
		h.Must(&cluster.SetPower{ID: two, Wanted: cluster.WantOn})
		h.until("both run", func(view *cluster.View) bool { in, _ := view.Instance(two); return in.Status.VM == cluster.VMActive })
		off()
		return nil
	})
	if cluster.CodeOf(err) != cluster.Unavailable {
		t.Errorf("another one ran for a moment: %v", err)
	}
}

// A node that replays its log sees a volume's former size, which must not reach the hypervisor.
func TestTellSize_IgnoresAnOutdatedRecord(t *testing.T) {
	h := newVolumeHost(t)
	id, v := h.server(), cluster.VolumeID("22222222-2222-4222-8222-222222222222")
	h.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: v, Project: h.Projs["demo"], User: h.Users["demo"], SizeGiB: 1, Type: "local-multiattach"}})
	h.Must(&cluster.AttachVolume{Volume: v, Attachment: cluster.Attachment{ID: "a", Instance: id}})
	h.status(v, cluster.VolumeInUse)
	former, _ := h.Local().Volume(v)
	h.Must(&cluster.ExtendVolume{ID: v, SizeGiB: 2, InUse: true})
	h.status(v, cluster.VolumeInUse)
	present, _ := h.Local().Volume(v)

	for vol, want := range map[*cluster.Volume]bool{former: false, present: true} {
		if told, err := h.vols.tellSize(t.Context(), id, vol); told != want || err != nil {
			t.Errorf("the size of %d GiB is told: %t, %v", vol.File.SizeGiB, told, err)
		}
	}
}
