package volumes

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

func (h *volumeHost) writeFile(path string, modified time.Time) {
	h.t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600), os.Chtimes(path, modified, modified)); err != nil {
		h.t.Fatal(err)
	}
}

func (h *volumeHost) awaitCheck(id cluster.VolumeID) *cluster.Volume {
	h.t.Helper()
	h.until("the file is checked", func(*cluster.View) bool { return h.place(id).Unchecked == cluster.UncheckedFile{} })
	v, _ := h.Local().Volume(id)
	return v
}

// The quorum is recovered without this node, which has the second copies of two volumes. A lost change has given one to
// a guest here. The node deletes neither before it has looked, and then reports only that one.
func TestCheckPool_FindsACopyThatAGuestHasWritten(t *testing.T) {
	h := newVolumeHost(t)
	h.stop()
	home := h.enrol("home", "127.0.0.2")
	written, _ := h.vault(home, h.Node.ID)
	idle, _ := h.vault(home, h.Node.ID)
	folders := map[cluster.VolumeID]string{}
	for id, age := range map[cluster.VolumeID]time.Duration{written: -time.Minute, idle: time.Minute} {
		v, _ := h.Local().Volume(id)
		folders[id] = v.FolderAt(v.File.Copy.Place)
		h.writeFile(filepath.Join(h.dir, "volumes", folders[id], "disk"), time.Now().Add(-age))
	}
	h.Must(&cluster.RecoverCluster{ID: "r", Leader: home, Silent: []cluster.NodeID{h.Node.ID}})
	h.Must(&cluster.UpdateVolume{ID: written, Metadata: &map[string]string{}}) // This releases the copy.
	if err := h.vols.removeObsolete(t.Context(), h.Local(), folders[written]); cluster.CodeOf(err) != cluster.Unavailable {
		t.Fatalf("the removal of an unchecked copy gives %v", err)
	}
	h.run()
	if v := h.awaitCheck(written); v.Status != cluster.VolumeError || !h.Local().Primary(v).Wrong() {
		t.Errorf("the volume with a newer copy is %s", v.Status)
	}
	if v := h.awaitCheck(idle); v.Status != cluster.VolumeAvailable {
		t.Errorf("the other volume is %s: %s", v.Status, v.Fault)
	}
}

// Lost changes have left shared volumes under other names. No guest gets a volume before its pool is checked.
func TestCheckPool_FindsNewerNames(t *testing.T) {
	h := newVolumeHost(t)
	h.shareDir()
	cases := []struct {
		files, fault   string
		place, edition uint64
		id             cluster.VolumeID
	}{
		{files: "ID/disk ID-9999999/disk ID-3/work-n1/disk"}, // The cluster itself gives such places after the recovery.
		{files: "ID-2/disk", fault: "has replaced", place: 2},
		{files: "ID/disk.1", fault: "has replaced", edition: 1},
		{files: "ID/disk ID-2/disk", fault: "has left newer data"},
		{files: "ID-2/disk ID-3/disk", fault: "has left newer data"},
		{fault: "has deleted"},
	}
	var server cluster.InstanceID // that of the first case
	for i := range slices.Backward(cases) {
		id := cluster.VolumeID(rest.NewUUID())
		server = h.server(cluster.NewVolume{New: &cluster.Volume{ID: id, SizeGiB: 1, Type: "shared"},
			Attachment: cluster.Attachment{ID: cluster.AttachmentID(id), Boot: true}})
		cases[i].id = id
	}
	h.stop()
	for _, c := range cases {
		if err := os.RemoveAll(filepath.Join(h.shared, "volumes", string(c.id))); err != nil {
			t.Fatal(err)
		}
		for file := range strings.FieldsSeq(strings.ReplaceAll(c.files, "ID", string(c.id))) {
			h.writeFile(filepath.Join(h.shared, "volumes", file), time.Now())
		}
	}
	h.Must(&cluster.RecoverCluster{ID: "r", Leader: h.Node.ID})
	in, _ := h.Local().Instance(server)
	if _, err := h.vols.Disks(h.Local(), in, h.Node.ID); cluster.CodeOf(err) != cluster.Unavailable {
		t.Errorf("before the check, the server's disks give %v", err)
	}
	h.run()
	for _, c := range cases {
		v := h.awaitCheck(c.id)
		if h.Local().Primary(v).Wrong() != (c.fault != "") || !strings.Contains(v.Fault, c.fault) || v.File.Place != c.place || v.File.Edition != c.edition {
			t.Errorf("with %q, the volume is at %+v: %s", c.files, v.File, v.Fault)
		}
	}
	if disks, err := h.vols.Disks(h.Local(), in, h.Node.ID); err != nil || len(disks) != 1 {
		t.Errorf("after the check, the server has %+v, %v", disks, err)
	}
}

func TestRefsOf_ReadsOnlyCompleteImagesOfKilonova(t *testing.T) {
	got := refsOf([]string{"kilonova-a", "kilonova-a-2.e7", "kilonova-a.tmp-1-x", "kilonova-a.e1.tmp-1-x", "b"}, imagePrefix)
	if !slices.EqualFunc(got, []string{"kilonova-a", "kilonova-a-2.e7"}, func(r Ref, image string) bool { return imageOf(r) == image }) {
		t.Errorf("got %+v", got)
	}
}
