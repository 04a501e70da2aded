package volumes

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/sim"
)

// The hypervisor has given one guest its volume, and another one has let go of its own, when it hangs over what else is to be done to their domains. Whoever
// waits for the volumes does not wait for that.
func TestVolumes_AreHandedOverBeforeTheRestIsDone(t *testing.T) {
	h := newVolumeHost(t)
	leaves, from := h.attached()
	to := h.server()
	h.sim.SetFault(sim.OpStamp, sim.Fault{Hang: true})
	comes := h.volume(nil)
	h.Must(&cluster.AttachVolume{Volume: comes, Attachment: cluster.Attachment{ID: "a2", Instance: to}})
	h.Must(&cluster.DetachVolume{Volume: leaves, Instance: from})
	h.status(comes, cluster.VolumeInUse)
	h.status(leaves, cluster.VolumeAvailable)
	if got := h.disks(to) + h.disks(from); got != string(comes) {
		t.Errorf("the guests have %q", got)
	}
}

// A guest let go of its volume, but that is told late: the volume was given to it again meanwhile, and is being taken away again. That it went before
// does not say that it has gone now.
func TestHandovers_SayNothingOfAnotherAttachment(t *testing.T) {
	h := newVolumeHost(t)
	v, id := h.attached()
	h.stop()
	defer h.run()
	h.Must(&cluster.DetachVolume{Volume: v, Instance: id})
	view := h.Local()
	in, _ := view.Instance(id)
	h.vols.VolumeHotplugged(view, in, v, true)
	if got := h.vols.hotplugs.take(view); len(got) > 0 {
		t.Errorf("a volume that is to go is said to have come: %+v", got)
	}
	gone := view.ReportOn(v, in)
	gone.Detached = true
	h.vols.VolumeHotplugged(view, in, v, false)
	if got := h.vols.hotplugs.take(view); len(got) != 1 || got[0] != gone {
		t.Errorf("a volume that went: %+v", got)
	}

	h.vols.VolumeHotplugged(view, in, v, false)
	h.Must(&cluster.ReportVolumes{Node: h.Node.ID, Attachments: []cluster.AttachmentReport{gone}})
	h.Must(&cluster.AttachVolume{Volume: v, Attachment: cluster.Attachment{ID: "a1", Instance: id}})
	h.Must(&cluster.DetachVolume{Volume: v, Instance: id})
	if got := h.vols.hotplugs.take(h.Local()); len(got) > 0 {
		t.Errorf("what was said of the first attachment is told of the second: %+v", got)
	}
}
