// Package santest is a SAN for tests: real LVM on a loop device, more loop devices in place of the device
// mapper, and reservations that are only recorded. A volume with several extents is mapped as a copy, which
// is written back when the map ends. It needs root.
package santest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/uuid"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/san"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/sanpools"
)

// Array is a cluster with the pool "array".
type Array struct {
	*resttest.Cloud
	Device string

	t    testing.TB
	mu   sync.Mutex
	keys map[cluster.NodeID]string

	hosts map[cluster.NodeID]*host
}

// New returns an array with a LUN of so many bytes, which no node has formatted yet.
func New(t testing.TB, bytes int64) *Array {
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "lvm", "losetup")
	t.Setenv("LVM_SYSTEM_DIR", t.TempDir()) // LVM saves its backups there.
	file := filepath.Join(t.TempDir(), "lun")
	a := &Array{Cloud: resttest.NewCloud(t), t: t, keys: map[cluster.NodeID]string{}, hosts: map[cluster.NodeID]*host{}}
	err := errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, bytes))
	if err == nil {
		a.Device, err = losetup("--find", "--show", file)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = losetup("--detach", a.Device) })
	a.Must(&cluster.AddStoragePool{Name: "array", PoolKind: cluster.PoolSAN, TypeID: "array", LUN: cluster.PoolLUN{WWID: "36001405aa", ID: uuid.NewString()}})
	return a
}

func losetup(args ...string) (string, error) {
	out, err := exec.Command("losetup", args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("losetup %v: %w: %s", args, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

// Start runs a node's pools until stop is called or the test ends. The node's maps outlast that.
func (a *Array) Start(node cluster.NodeID, c loop.Cluster) (pools *sanpools.Pools, stop func()) {
	h := a.hosts[node]
	if h == nil {
		h = &host{array: a, node: node, dir: a.t.TempDir(), data: a.t.TempDir()}
		a.hosts[node] = h
		a.t.Cleanup(func() {
			for _, name := range h.Names() {
				_ = h.detach(name)
			}
		})
	}
	pools = sanpools.New(sanpools.Config{Node: node, ClusterID: "c1", Dir: h.data, Cluster: c, Host: h,
		Report: func(context.Context, cluster.PoolStatus) {}, Log: slog.New(slog.NewTextHandler(a.t.Output(), nil))})
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { pools.Run(ctx) })
	stop = func() { cancel(); wg.Wait() }
	a.t.Cleanup(stop)
	return pools, stop
}

// host is one node's Host, Mapper and Reservations.
type host struct {
	sanpools.Host
	array *Array
	node  cluster.NodeID
	dir   string   // of the maps
	data  string   // the node's own directory
	maps  sync.Map // the extents, by name
}

func (h *host) Open(_ context.Context, wwid string) (*san.LUN, error) {
	return &san.LUN{WWID: wwid, Device: h.array.Device, Paths: []san.Path{{Device: filepath.Base(h.array.Device), Up: true}}}, nil
}

func (h *host) LimitQueueing(context.Context, *san.LUN) error { return nil }
func (h *host) Forget(string) error                           { return nil }
func (h *host) Reserve(context.Context, string) error         { return nil }
func (h *host) Release(context.Context, string) error         { return errors.ErrUnsupported }
func (h *host) Reserved(context.Context) bool                 { return true }
func (h *host) TryWrite(san.Path) error                       { return errors.ErrUnsupported }

func (h *host) Mapper(_, _ string) sanpools.Mapper                     { return h }
func (h *host) Reservations(*san.LUN, san.Guard) sanpools.Reservations { return h }
func (h *host) Path(name string) string                                { return filepath.Join(h.dir, name) }

func (h *host) Map(name, lun string, extents []san.Extent) error {
	if old, ok := h.maps.Load(name); ok && slices.Equal(old.([]san.Extent), extents) {
		return nil
	}
	err := h.detach(name)
	args := []string{"--direct-io=on", fmt.Sprint("--offset=", extents[0].Offset), fmt.Sprint("--sizelimit=", extents[0].Length), lun}
	if err == nil && len(extents) > 1 {
		args, err = []string{filepath.Join(h.data, name)}, h.copyExtents(name, extents, false)
	}
	if err != nil {
		return err
	}
	device, err := losetup(append([]string{"--find", "--show"}, args...)...)
	if err != nil {
		return err
	}
	h.maps.Store(name, extents)
	return os.Symlink(device, h.Path(name))
}

// copyExtents copies a volume to its file, or back, past the cache of the LUN.
func (h *host) copyExtents(name string, extents []san.Extent, back bool) (err error) {
	var at int64
	for _, e := range extents {
		from, to, skip, seek, direct := h.array.Device, filepath.Join(h.data, name), e.Offset, at, "iflag=direct"
		if back {
			from, to, skip, seek, direct = to, from, seek, skip, "oflag=direct"
		}
		err = errors.Join(err, exec.Command("dd", "if="+from, "of="+to, "bs=1M", fmt.Sprint("skip=", skip), fmt.Sprint("seek=", seek), fmt.Sprint("count=", e.Length),
			direct, "iflag=skip_bytes,count_bytes", "oflag=seek_bytes", "conv=notrunc").Run())
		at += e.Length
	}
	return err
}

func (h *host) detach(name string) error {
	device, err := os.Readlink(h.Path(name))
	if err != nil {
		return nil
	}
	_, err = losetup("--detach", device)
	if old, _ := h.maps.LoadAndDelete(name); len(old.([]san.Extent)) > 1 {
		err = errors.Join(err, h.copyExtents(name, old.([]san.Extent), true))
	}
	return errors.Join(err, os.Remove(h.Path(name)))
}

// IsOpen looks only at this process.
func (h *host) IsOpen(name string) (bool, error) {
	device, missing := os.Readlink(h.Path(name))
	files, err := filepath.Glob("/proc/self/fd/*")
	return missing == nil && slices.ContainsFunc(files, func(f string) bool { to, _ := os.Readlink(f); return to == device }), err
}

func (h *host) Unmap(name string) error {
	if open, _ := h.IsOpen(name); open {
		return unix.EBUSY
	}
	return h.detach(name)
}

func (h *host) Names() (names []string) {
	entries, _ := os.ReadDir(h.dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// Keys returns each registered node's key.
func (a *Array) Keys() map[cluster.NodeID]string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.keys)
}

func (a *Array) change(f func()) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
	return nil
}

func (h *host) Keys(context.Context) ([]string, error) {
	return slices.Collect(maps.Values(h.array.Keys())), nil
}

func (h *host) Registered(_ context.Context, key string) (bool, error) {
	return h.array.Keys()[h.node] == key, nil
}

func (h *host) Register(_ context.Context, key string) error {
	return h.array.change(func() { h.array.keys[h.node] = key })
}

func (h *host) Unregister(context.Context) error {
	return h.array.change(func() { delete(h.array.keys, h.node) })
}

func (h *host) Preempt(_ context.Context, _, victim string) error {
	return h.array.change(func() {
		maps.DeleteFunc(h.array.keys, func(_ cluster.NodeID, key string) bool { return key == victim })
	})
}
