// Package santest is a SAN for tests: real LVM on a loop device, more loop devices in place of the device
// mapper, and reservations that are only recorded. It needs root.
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
	"github.com/kilonova/kilonova/node/internal/sanpools"
)

// Array is a cluster with the pool "array", on a LUN of 256 MiB.
type Array struct {
	*resttest.Cloud
	Device string

	t    *testing.T
	mu   sync.Mutex
	keys map[cluster.NodeID]string
}

// New returns an array whose pool no node has formatted yet.
func New(t *testing.T) *Array {
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "lvm", "losetup")
	t.Setenv("LVM_SYSTEM_DIR", t.TempDir()) // LVM saves its backups there.
	file := filepath.Join(t.TempDir(), "lun")
	a := &Array{Cloud: resttest.NewCloud(t), t: t, keys: map[cluster.NodeID]string{}}
	err := errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, 256<<20))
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

// Start runs a node's pools until stop is called or the test ends.
func (a *Array) Start(node cluster.NodeID) (pools *sanpools.Pools, stop func()) {
	h := &host{array: a, node: node, dir: a.t.TempDir()}
	pools = sanpools.New(sanpools.Config{Node: node, ClusterID: "c1", Dir: a.t.TempDir(), Cluster: a.Backend, Host: h,
		Report: func(context.Context, cluster.PoolStatus) {}, Log: slog.New(slog.NewTextHandler(a.t.Output(), nil))})
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { pools.Run(ctx) })
	stop = func() { cancel(); wg.Wait() }
	a.t.Cleanup(func() {
		stop()
		for _, name := range h.Names() {
			_ = h.detach(name)
		}
	})
	return pools, stop
}

// host is one node's Host, Mapper and Reservations.
type host struct {
	sanpools.Host
	array *Array
	node  cluster.NodeID
	dir   string
}

func (h *host) Open(_ context.Context, wwid string) (*san.LUN, error) {
	return &san.LUN{WWID: wwid, Device: h.array.Device, Paths: []san.Path{{Device: filepath.Base(h.array.Device), Up: true}}}, nil
}

func (h *host) Mapper(_, _ string) sanpools.Mapper                     { return h }
func (h *host) Reservations(*san.LUN, san.Guard) sanpools.Reservations { return h }
func (h *host) Path(name string) string                                { return filepath.Join(h.dir, name) }

func (h *host) Map(name, lun string, extents []san.Extent) error {
	if len(extents) != 1 {
		return fmt.Errorf("a loop device cannot join %d extents", len(extents))
	}
	if err := h.detach(name); err != nil {
		return err
	}
	device, err := losetup("--find", "--show", "--direct-io=on", fmt.Sprint("--offset=", extents[0].Offset), fmt.Sprint("--sizelimit=", extents[0].Length), lun)
	if err != nil {
		return err
	}
	return os.Symlink(device, h.Path(name))
}

func (h *host) detach(name string) error {
	device, err := os.Readlink(h.Path(name))
	if err != nil {
		return nil
	}
	_, err = losetup("--detach", device)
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
