package volumes

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// A snapshot of an empty volume is charged its data. One with the full charge, as an earlier release
// leaves it, is corrected by the next measurement.
func TestSnapshot_IsChargedItsData(t *testing.T) {
	h := newVolumeHost(t)
	vol, id := cluster.VolumeID(rest.NewUUID()), cluster.SnapshotID(rest.NewUUID())
	h.server(cluster.NewVolume{New: &cluster.Volume{ID: vol, SizeGiB: 10, Type: "local"},
		Attachment: cluster.Attachment{ID: cluster.AttachmentID(rest.NewUUID()), Boot: true}})
	h.status(vol, cluster.VolumeInUse)
	h.Must(&cluster.CreateVolumeSnapshot{Force: true,
		Snapshot: cluster.VolumeSnapshot{ID: id, Volume: vol, Project: h.Projs["demo"], User: h.Users["demo"]}})
	h.until("the snapshot is available", func(v *cluster.View) bool { n, _ := v.Snapshot(id); return n.Movable() })
	want := func(gib int64) {
		t.Helper()
		if got := h.Local().Allocated(h.Node.ID).DiskGiB; got != gib {
			t.Fatalf("%d GiB are allocated, want %d", got, gib)
		}
	}
	want(11)
	h.Must(&cluster.ChargeVolumeSnapshot{ID: id, Node: h.Node.ID, UsedBytes: 10 << 30})
	want(20)
	if err := h.vols.correctCharges(t.Context()); err != nil {
		t.Fatal(err)
	}
	want(11)
}
