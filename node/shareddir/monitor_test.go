package shareddir

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/virt/volume"
)

const (
	marker = "kilonova-cluster"
	idFile = "kilonova-directory"
)

// testNode is a running monitor.
type testNode struct {
	*Monitor
	t    *testing.T
	stop func()
}

func start(t *testing.T, c *resttest.Cloud, dir string) testNode {
	t.Helper()
	return startWith(t, c, dir, true)
}

func startWith(t *testing.T, c *resttest.Cloud, dir string, allowLocal bool) testNode {
	t.Helper()
	store, err := volume.OpenUnchecked(t.TempDir(), dir, "c1")
	must(t, err)
	m := New(Config{Dir: dir, Store: store, Cluster: c, Log: slog.New(slog.DiscardHandler), AllowLocal: allowLocal,
		every: 10 * time.Millisecond, hung: 300 * time.Millisecond})
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { m.Run(ctx) })
	n := testNode{m, t, func() { cancel(); wg.Wait() }}
	t.Cleanup(n.stop)
	return n
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await waits until the monitor names a problem, or none, and the store acts accordingly.
func (n testNode) await(problem string) {
	n.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		s := n.Status(n.t.Context())
		if s.Known && s.Usable == (problem == "") && strings.Contains(s.Trouble, problem) {
			if _, err := n.cfg.Store.Path(volume.Volume{ID: "v", Shared: true}); errors.Is(err, volume.ErrNoShare) != s.Usable {
				return
			}
		}
		if time.Now().After(deadline) {
			n.t.Fatalf("the status is %+v, want the problem %q", s, problem)
		}
	}
}

func wantEmpty(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the mount point holds %v, %v", left, err)
	}
}

// The first node marks its directory. A later one does not mark its empty mount point, and uses the
// directory as soon as that is there. A directory that an operator marks is the cluster's, too.
func TestMonitor_OnlyTheFirstDirectoryIsMarked(t *testing.T) {
	c, real, point := resttest.NewCloud(t), t.TempDir(), filepath.Join(t.TempDir(), "point")
	start(t, c, real).await("")
	late := start(t, c, point)
	late.await("is its file system mounted?")
	must(t, os.Mkdir(point, 0o755))
	late.await("has no file " + marker)
	wantEmpty(t, point)
	must(t, errors.Join(os.Remove(point), os.Symlink(real, point)))
	late.await("")

	fresh := t.TempDir()
	must(t, os.WriteFile(filepath.Join(fresh, marker), []byte("c1\n"), 0o644))
	start(t, c, fresh).await("")
}

// An earlier release has marked the real directory and, on one host, the empty mount point. A new mount
// point is not marked, and the directory that holds the volumes becomes the cluster's.
func TestMonitor_UpgradeFindsTheDirectoryWithTheVolumes(t *testing.T) {
	c, real, wrong, empty := resttest.NewCloud(t), t.TempDir(), t.TempDir(), t.TempDir()
	c.Node.Host.Traits = []string{cluster.TraitSharedVolumes}
	c.Must(&cluster.UpdateNode{Node: c.Node})
	id := cluster.VolumeID(rest.NewUUID())
	c.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: id, Project: c.Projs["demo"], User: c.Users["demo"], SizeGiB: 1, Type: "shared"}})
	image := cluster.Image{ID: cluster.ImageID(rest.NewUUID()), Owner: c.Projs["demo"], Status: cluster.ImageSaving, Visibility: cluster.Private,
		Format: cluster.ImageFormat{Disk: "raw", Container: "bare"}}
	c.Must(&cluster.UploadVolume{ID: id, Node: c.Node.ID, Image: image}) // which has the node create the file
	c.Must(&cluster.ReportVolumes{Node: c.Node.ID, Volumes: []cluster.VolumeReport{{ID: id, SizeGiB: 1}}})
	for _, dir := range []string{real, wrong} {
		must(t, os.WriteFile(filepath.Join(dir, "kilonova-cluster"), []byte("c1\n"), 0o644))
		must(t, os.Mkdir(filepath.Join(dir, "volumes"), 0o711))
	}
	must(t, os.Mkdir(filepath.Join(real, "volumes", string(id)), 0o711))

	bad := start(t, c, wrong) // It comes first, and must not win.
	bad.await("")
	start(t, c, empty).await("is its file system mounted?")
	wantEmpty(t, empty)
	start(t, c, real).await("")
	bad.await("is not the one that the cluster uses")
}

// A FIFO in place of the marker blocks its reader as a hung mount does. The monitor names that, ends
// when it is told to, and recovers when the read returns.
func TestMonitor_NamesADirectoryThatHangs(t *testing.T) {
	c, dir := resttest.NewCloud(t), t.TempDir()
	first := start(t, c, dir)
	first.await("")
	first.stop()
	path := filepath.Join(dir, marker)
	must(t, errors.Join(os.Rename(path, path+".real"), unix.Mkfifo(path+".fifo", 0o644), os.Link(path+".fifo", path)))

	stopped, running := start(t, c, dir), start(t, c, dir)
	stopped.await("hangs")
	running.await("hangs")
	stopped.stop()

	must(t, os.Rename(path+".real", path))
	release, err := os.OpenFile(path+".fifo", os.O_RDWR, 0)
	must(t, err)
	must(t, release.Close())
	running.await("")
}

// The size of an empty mount point would be that of the host's own disk.
func TestMonitor_MeasuresOnlyAUsableDirectory(t *testing.T) {
	dir := t.TempDir()
	n := start(t, resttest.NewCloud(t), dir)
	n.await("")
	if used, free, ok := n.Space(); !ok || used <= 0 || free <= 0 {
		t.Errorf("%d bytes are used and %d free; measured: %v", used, free, ok)
	}
	must(t, os.Rename(dir, filepath.Join(t.TempDir(), "unmounted")))
	must(t, os.Mkdir(dir, 0o755))
	n.await("mounted")
	if _, _, ok := n.Space(); ok {
		t.Error("an empty mount point was measured")
	}
}

// The cluster's first host has not mounted the file system, and no table lists it. The mount point
// stays empty until an operator says that the local directory is the right one.
func TestMonitor_MarksALocalDirectoryOnlyWhenAsked(t *testing.T) {
	dir := t.TempDir()
	n := startWith(t, resttest.NewCloud(t), dir, false)
	n.await("is not on NFS or CephFS")
	wantEmpty(t, dir)
	must(t, os.WriteFile(filepath.Join(dir, volume.LocalFile), nil, 0o600))
	n.await("")
}

// A monitor stops while it writes to its directory. The write has ended by the time that it returns.
func TestMonitor_WaitsForItsLastWrite(t *testing.T) {
	m := start(t, resttest.NewCloud(t), "").Monitor
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var written atomic.Bool
		err := m.watch(ctx, func() error {
			cancel()
			time.Sleep(m.cfg.hung / 2)
			written.Store(true)
			return nil
		})
		if !errors.Is(err, context.Canceled) || !written.Load() {
			t.Errorf("the call returned %v, and the write had ended: %v", err, written.Load())
		}
		time.Sleep(time.Second)
	})
}
