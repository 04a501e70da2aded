package volumes

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/testenv"
)

// writeAt overwrites the start of a file.
func (s subject) writeAt(path, text string) {
	s.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	s.must(err)
	defer f.Close()
	_, err = f.WriteString(text)
	s.must(err)
}

// wantStart checks the start of a file.
func (s subject) wantStart(path, text string) {
	s.Helper()
	f, err := os.Open(path)
	s.must(err)
	defer f.Close()
	got := make([]byte, len(text))
	if _, err := f.Read(got); err != nil || string(got) != text {
		s.Errorf("%s begins with %q (%v), want %q", path, got, err, text)
	}
}

// snapshotOf takes a snapshot and waits for it.
func (h *volumeHost) snapshotOf(v cluster.VolumeID) cluster.SnapshotID {
	h.t.Helper()
	id := cluster.SnapshotID(rest.NewUUID())
	h.Must(&cluster.CreateVolumeSnapshot{Force: true,
		Snapshot: cluster.VolumeSnapshot{ID: id, Volume: v, Project: h.Projs["demo"], User: h.Users["demo"]}})
	h.until("the snapshot is available", func(view *cluster.View) bool {
		n, _ := view.Snapshot(id)
		return n.Status == cluster.SnapshotAvailable
	})
	return id
}

// The daemon is restarted during a revert, and finds the part of a copy. The volume ends with the
// snapshot's data, and its old file goes.
func TestVolumes_RevertSurvivesARestart(t *testing.T) {
	h, s := newVolumeHost(t), subject{T: t}
	v, in := h.volume(nil), h.server()
	h.Must(&cluster.AttachVolume{Volume: v, Attachment: cluster.Attachment{ID: "a1", Instance: in}})
	h.status(v, cluster.VolumeInUse)
	h.Must(&cluster.DetachVolume{Volume: v, Instance: in})
	h.status(v, cluster.VolumeAvailable)
	s.writeAt(h.file(v), "before")
	snapshot := h.snapshotOf(v)
	s.writeAt(h.file(v), "after!")

	h.stop()
	h.Must(&cluster.RevertVolume{ID: v, Snapshot: snapshot})
	target := h.file(v + "-1")
	work := filepath.Join(filepath.Dir(target), "work-")
	s.must(os.MkdirAll(work, 0o700))
	s.must(os.WriteFile(filepath.Join(work, "disk"), []byte("bef"), 0o600))
	h.run()

	h.status(v, cluster.VolumeAvailable)
	s.wantStart(target, "before")
	h.until("the old file is gone", func(*cluster.View) bool { _, err := os.Stat(filepath.Dir(h.file(v))); return err != nil })
}

// An encrypted volume is reverted to a container that the same passphrase opens.
func TestRevert_KeepsTheEncryption(t *testing.T) {
	testenv.Slow(t)
	s := subject{t, directories(t, "").builtIn[cluster.BackendLocal]}
	v, reverted := Ref{Name: "v", Secret: []byte("key")}, Ref{Name: "v-1", Secret: []byte("key")}
	s.must(s.b.Create(t.Context(), v, s.image("before"), mib))
	format, err := snapshotIdle(t.Context(), s.b, v, SnapshotRef{Name: "n"})
	s.must(err)
	s.must(s.revert(reverted, SnapshotRef{Name: "n", Format: format}, mib))
	from, _, err := readIdle(t.Context(), s.b, reverted)
	s.must(err)
	s.must(Copy(t.Context(), s.b, Ref{Name: "plain"}, withSecret(from, v.Secret), mib))
	s.want(Ref{Name: "plain"}, "before", mib)
}
