package shareddir

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/virt/volume"
)

// poolHost is a node with running Pools. It also plays a second node.
type poolHost struct {
	*Pools
	t     *testing.T
	cloud *resttest.Cloud
	root  string
	other string // the directory that the second node finds at any path; "": there is no such node
}

func newPoolHost(t *testing.T) *poolHost { return newStampingHost(t, nil) }

func newStampingHost(t *testing.T, outdated func(context.Context, string, time.Time) error) *poolHost {
	h := &poolHost{t: t, cloud: resttest.NewCloud(t), root: t.TempDir()}
	shared := start(t, h.cloud, "")
	h.Pools = NewPools(PoolsConfig{Node: h.cloud.Node.ID, ClusterID: "c1", DataDir: h.dir("data"), Simulated: true,
		Cluster: h.cloud, Shared: shared.Monitor, Peers: secondNode{h}, Log: shared.cfg.Log, Outdated: outdated})
	var wg sync.WaitGroup
	wg.Go(func() { h.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	return h
}

type secondNode struct{ h *poolHost }

func (n secondNode) ProbePool(ctx context.Context, _ cluster.NodeID, q peer.PoolProbe) ([]string, error) {
	q.Path = n.h.other
	return n.h.ProbePool(ctx, q)
}

func (h *poolHost) dir(name string) string {
	must(h.t, os.MkdirAll(filepath.Join(h.root, name), 0o755))
	return filepath.Join(h.root, name)
}

func (h *poolHost) add(name string, kind cluster.PoolKind, dir string) error {
	op, nodes := &cluster.AddStoragePool{Name: name, PoolKind: kind, TypeID: uuid.NewString()}, []*cluster.Node{&h.cloud.Node}
	if h.other != "" {
		nodes = append(nodes, &cluster.Node{ID: "other", Name: "other"})
	}
	for _, n := range nodes {
		op.Directories = append(op.Directories, cluster.PoolDirectory{Node: n.ID, Path: dir, ID: uuid.NewString()})
	}
	if kind == cluster.PoolSharedDir {
		op.Directories = []cluster.PoolDirectory{{Path: dir, ID: uuid.NewString()}}
	}
	ctx, cancel := context.WithCancel(h.t.Context()) // No inventory runs, so there is no trait to wait for.
	defer cancel()
	return h.AddPool(ctx, op, nodes, func() error { h.cloud.Must(op); cancel(); return nil })
}

func (h *poolHost) await(name, problem string) *volume.Store {
	h.t.Helper()
	pool, _ := h.cloud.Local().StoragePool(name)
	m, err := h.monitor(pool)
	must(h.t, err)
	testNode{Monitor: m, t: h.t}.await(problem)
	return m.cfg.Store
}

func (h *poolHost) files() (all []string) {
	must(h.t, filepath.WalkDir(h.root, func(path string, d fs.DirEntry, err error) error {
		if all = append(all, path); d.Name() == "fast" { // Its monitor writes there.
			return fs.SkipDir
		}
		return err
	}))
	return all
}

func TestAddPool_RefusalsLeaveNoFile(t *testing.T) {
	h := newPoolHost(t)
	must(t, h.add("fast", cluster.PoolDir, h.dir("outer/fast")))
	h.await("fast", "")
	must(t, os.Symlink(h.dir("outer/fast"), h.root+"/link"))
	must(t, os.WriteFile(h.dir("foreign")+"/kilonova-cluster", []byte("c2"), 0o644))
	for _, c := range []struct {
		kind             cluster.PoolKind
		dir, other, want string
	}{
		{cluster.PoolDir, h.root + "/missing", "", "does not exist"},
		{cluster.PoolDir, h.root + "/foreign/kilonova-cluster", "", "not a directory"},
		{cluster.PoolDir, h.root + "/link", "", "the pool fast"},
		{cluster.PoolDir, h.dir("link/inner"), "", "the pool fast"},
		{cluster.PoolDir, h.dir("outer"), "", "the pool fast"},
		{cluster.PoolDir, h.dir("data/inner"), "", "the data directory"},
		{cluster.PoolDir, h.dir("foreign/inner"), "", "another cluster"},
		{cluster.PoolDir, filepath.Join(h.dir("used/volumes/v"), "../.."), "", "already holds files"},
		{cluster.PoolDir, h.dir("a"), h.dir("a"), "share the directory"},
		{cluster.PoolSharedDir, h.dir("a"), h.dir("b"), "is not shared"},
	} {
		before := h.files()
		h.other = c.other
		if err := h.add("new", c.kind, c.dir); cluster.CodeOf(err) != cluster.Invalid || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.dir, err, c.want)
		}
		if after := h.files(); !slices.Equal(before, after) {
			t.Errorf("%s: the files were %q, and are %q", c.dir, before, after)
		}
	}
	h.other = h.dir("a")
	must(t, h.add("nas", cluster.PoolSharedDir, h.other))
	if left, err := h.await("nas", "").Offers(); err != nil || len(left) > 0 {
		t.Errorf("the shared pool keeps the offers %q, %v", left, err)
	}
}

// A real host is asked for a pool in what may be an empty mount point, which no other node has to see.
func TestAddPool_RefusesAnEmptyMountPoint(t *testing.T) {
	h := newPoolHost(t)
	h.cfg.Simulated, h.cloud.Node.Host.Traits = false, []string{cluster.TraitGuestsAsRoot}
	h.cloud.Must(&cluster.UpdateNode{Node: h.cloud.Node})
	for name, kind := range map[string]cluster.PoolKind{"fast": cluster.PoolDir, "nas": cluster.PoolSharedDir} {
		if err := h.add(name, kind, h.dir(name)); cluster.CodeOf(err) != cluster.Invalid || !strings.Contains(err.Error(), "nothing is mounted") {
			t.Fatalf("%s: got %v", name, err)
		}
		must(t, os.WriteFile(filepath.Join(h.dir(name), volume.LocalFile), nil, 0o600))
		must(t, h.add(name, kind, h.dir(name)))
	}
	h.other = h.dir("exported")
	must(t, h.add("both", cluster.PoolSharedDir, h.other))

	const table = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 8:17 / /srv rw - xfs /dev/sdb1 rw\n"
	if !locateIn(table, "/srv").mounted || locateIn(table, "/srv/nvme").mounted {
		t.Error("a mount point is not told from a directory below it")
	}
}

// A pool's disk is unmounted, and then another pool's is mounted in its place. Nothing is written there.
// The pool recovers with its own disk, and that can be used again once the pool is removed.
func TestPools_UseOnlyTheirOwnDisks(t *testing.T) {
	h := newPoolHost(t)
	point := h.root + "/point"
	mount := func(disk string) {
		must(t, errors.Join(os.Symlink(h.dir(disk), point+".new"), os.Rename(point+".new", point)))
	}
	mount("ssd")
	must(t, errors.Join(h.add("fast", cluster.PoolDir, point), h.add("bulk", cluster.PoolDir, h.dir("hdd"))))
	store := h.await("fast", "")
	mount("nothing")
	if _, err := store.Path(volume.Volume{ID: "v"}); !errors.Is(err, volume.ErrNoShare) {
		t.Errorf("a volume in the empty mount point gets %v", err)
	}
	h.await("fast", "is its file system mounted?")
	wantEmpty(t, point)
	h.await("bulk", "")
	mount("hdd")
	h.await("fast", "is not the one")
	mount("ssd")
	h.await("fast", "")
	h.cloud.Must(&cluster.RemoveStoragePool{Name: "fast"})
	must(t, h.add("again", cluster.PoolDir, point))
	h.await("again", "")
}

func TestLocation_SeesThroughBindMounts(t *testing.T) {
	const table = "1 0 8:1 / / rw\n2 1 8:2 / /srv/my\\040disk rw\n3 1 8:2 /pool/in /mnt/bind rw\n"
	pool := locateIn(table, "/srv/my disk/pool")
	for path, want := range map[string]bool{"/mnt/bind/x": true, "/srv": true, "/pool": false, "/srv/my disk/pool2": false} {
		if got := locateIn(table, path).overlaps(pool); got != want {
			t.Errorf("%s overlaps the pool: %t", path, got)
		}
	}
}

func TestCheckGuestAccess_RefusesWhatQEMUCannotOpen(t *testing.T) {
	closed := t.TempDir()
	must(t, os.Chmod(closed, 0o700))
	for dir, want := range map[string]string{"/library": "begins with /lib", "/a[1]": "pattern", closed + "/a": "chmod o+x", "/my pool": ""} {
		err := checkGuestAccess(cluster.HostFacts{Confinement: "apparmor"}, dir, dir)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", dir, err, want)
		}
	}
}

func TestNotable_ReportsMoreOftenAsAPoolFills(t *testing.T) {
	used := func(gib int64) cluster.PoolStatus {
		return cluster.PoolStatus{CapacityBytes: 1000 << 30, UsedBytes: gib << 30, FreeBytes: (1000 - gib) << 30}
	}
	for gib, want := range map[[2]int64]bool{{510, 519}: false, {510, 521}: true, {799, 800}: true, {800, 799}: false, {990, 992}: true} {
		if got := notable(used(gib[0]), used(gib[1])); got != want {
			t.Errorf("a change from %d to %d GiB is notable: %t", gib[0], gib[1], got)
		}
	}
}

func TestDisk_IsTheSameForOneServerOrOneDevice(t *testing.T) {
	const table = `1 0 0:20 / / rw - btrfs /dev/sda2 rw
2 1 0:20 /home /home rw shared:1 - btrfs /dev/sda2 rw
3 1 0:31 / /mnt/a rw - nfs4 nas:/a rw
4 1 0:32 / /mnt/b rw shared:2 master:1 - cifs //nas/b rw
5 1 0:33 / /mnt/c rw - nfs4 [2001:db8::1]:/ rw
`
	for path, want := range map[string]string{"/srv": "n/0:20", "/home/x": "n/0:20", "/mnt/a/x": "nas", "/mnt/b": "nas", "/mnt/c": "[2001:db8::1]"} {
		if got := locateIn(table, path).disk("n"); got != want {
			t.Errorf("%s is on %q, want %q", path, got, want)
		}
	}
}
