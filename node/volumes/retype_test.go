package volumes

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A volume is copied to the other backend encrypted, copied as it is, and decrypted. Each step may be
// repeated, as after a crash.
func TestConvert_KeepsTheContent(t *testing.T) {
	all := directories(t, t.TempDir())
	local, shared := subject{t, all.builtIn[cluster.BackendLocal]}, subject{t, all.builtIn[cluster.BackendShared]}
	const text = "the guest's data"
	on, v := local, local.create("v", text)
	for _, next := range []struct {
		on subject
		v  Ref
	}{{shared, Ref{Name: "v-1", Secret: []byte("key")}}, {local, Ref{Name: "v-2", Secret: []byte("key")}}, {shared, Ref{Name: "v-3"}}} {
		from, _, err := readIdle(t.Context(), on.b, v)
		on.must(err)
		for range 2 {
			on.must(Copy(t.Context(), next.on.b, next.v, withSecret(from, v.Secret), mib))
		}
		on, v = next.on, next.v
		if stored, _, err := on.read(v); err != nil || bytes.Contains([]byte(stored), []byte(text)) != (v.Secret == nil) {
			t.Fatalf("the file of %s is not encrypted as asked (%v)", v.Name, err)
		}
	}
	on.want(v, text, mib)
}

// The daemon is restarted during a retype, and finds the part of a copy. The volume ends in the shared
// directory with its data, and its local file goes.
func TestVolumes_RetypeSurvivesARestart(t *testing.T) {
	h := newVolumeHost(t)
	h.shareDir()
	v, in := h.volume(nil), h.server()
	h.Must(&cluster.AttachVolume{Volume: v, Attachment: cluster.Attachment{ID: "a1", Instance: in}})
	h.status(v, cluster.VolumeInUse)
	h.Must(&cluster.SetPower{ID: in, Request: "req", Wanted: cluster.WantOff})
	h.until("it is off", func(view *cluster.View) bool {
		now, _ := view.Instance(in)
		return now.Status.VM == cluster.VMStopped && now.Status.Task == cluster.TaskNone
	})
	h.stop()
	s := subject{T: t}
	s.must(os.WriteFile(h.file(v), []byte("precious"), 0o600))
	s.must(os.Truncate(h.file(v), bytesPerGiB))
	h.Must(&cluster.RetypeVolume{ID: v, Type: "shared"})
	target := filepath.Join(h.shared, "volumes", string(v)+"-1")
	s.must(os.MkdirAll(filepath.Join(target, "work-earlier"), 0o700))
	s.must(os.WriteFile(filepath.Join(target, "work-earlier", "disk"), []byte("prec"), 0o600))
	h.run()

	h.status(v, cluster.VolumeInUse)
	h.until("the local file is gone", func(*cluster.View) bool { _, err := os.Stat(filepath.Dir(h.file(v))); return err != nil })
	f, err := os.Open(filepath.Join(target, "disk"))
	s.must(err)
	defer f.Close()
	got := make([]byte, len("precious"))
	_, err = f.Read(got)
	if left, _ := os.ReadDir(target); err != nil || string(got) != "precious" || len(left) != 1 {
		t.Errorf("the volume begins with %q (%v), and its directory holds %v", got, err, left)
	}
}
