package sanpools_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/sanpools"
	"github.com/kilonova/kilonova/virt"
)

// idle is a cluster without servers.
type idle struct{}

func (idle) Elsewhere(cluster.VolumeID) bool { return false }
func (idle) Merge(context.Context, virt.Layer, virt.CommitMerge) error {
	return cluster.Errorf(cluster.Unavailable, "no guest has it")
}

// history changes volumes in ways that can be repeated, and knows what each must hold.
type history struct {
	ctx  context.Context
	pool *sanpools.Pool
	want map[string][]byte
}

func (h *history) write(name string, pattern byte, at int) error {
	layers, release, err := h.pool.Open(h.ctx, name, virt.BlockUse{Write: true})
	if err != nil {
		return err
	}
	defer release()
	out, err := exec.Command("qemu-io", "-f", layers.Format(0), "-t", "none", "-c", fmt.Sprintf("write -P %d %d 4k", pattern, at), layers[0]).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	copy(h.want[name][at:], bytes.Repeat([]byte{pattern}, 4096))
	return nil
}

func (h *history) exists(name string) bool {
	all, _ := h.pool.List(h.ctx)
	return all.Top(name) != nil
}

func (h *history) create(name string) error {
	err := h.pool.Produce(h.ctx, name, allowed, func(_ string, create func(int64) error) error { return create(mib) })
	if err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	h.want[name] = make([]byte, mib)
	return nil
}

func (h *history) snapshot(volume, name string) error {
	f, err := h.pool.Freeze(h.ctx, volume, allowed)
	if err != nil {
		return err
	}
	defer f.Release()
	if err = f.Finish(h.ctx); err == nil {
		err = h.pool.Keep(h.ctx, name, f.Content[0], allowed)
	}
	if err == nil {
		h.want[name] = slices.Clone(h.want[volume])
	}
	return err
}

func (h *history) clone(snapshot, name string) error {
	layers, release, err := h.pool.Open(h.ctx, snapshot, virt.BlockUse{})
	if err != nil {
		return err
	}
	defer release()
	if !h.exists(name) {
		err = h.pool.Clone(h.ctx, name, layers[0], 0, allowed)
	}
	if err == nil {
		h.want[name] = slices.Clone(h.want[snapshot])
	}
	return err
}

func (h *history) grow(name string, size int) error {
	want := append(h.want[name], make([]byte, size-len(h.want[name]))...)
	h.want[name] = want
	return h.pool.Grow(h.ctx, name, allowed, func(string, int64) (int64, error) { return int64(size), nil })
}

func (h *history) remove(name string) error {
	delete(h.want, name)
	return h.pool.Remove(h.ctx, name, allowed)
}

// tidy frees layers until so many logical volumes are left.
func (h *history) tidy(left int) error {
	for range 8 {
		all, err := h.pool.List(h.ctx)
		if err != nil || len(all) == left {
			return err
		}
		if err := h.pool.Tidy(h.ctx, idle{}); err != nil {
			return err
		}
	}
	all, _ := h.pool.List(h.ctx)
	return fmt.Errorf("the pool has %v, want %d logical volumes", slices.Collect(maps.Keys(all)), left)
}

// step is a part of the story. Afterwards, the layers hold what history.want says.
type step struct {
	name string
	do   func(*history) error
}

// story merges a frozen layer that has two children, a top layer that has grown, and a clone whose origin is gone.
var story = []step{
	{"create", func(h *history) error { return h.create("v") }},
	{"write", func(h *history) error { return h.write("v", 1, 0) }},
	{"first snapshot", func(h *history) error { return h.snapshot("v", "first") }},
	{"write", func(h *history) error { return h.write("v", 2, 8192) }},
	{"second snapshot", func(h *history) error { return h.snapshot("v", "second") }},
	{"clone", func(h *history) error { return h.clone("second", "clone") }},
	{"grow", func(h *history) error { return h.grow("clone", 9*mib) }},
	{"write", func(h *history) error { return errors.Join(h.write("clone", 3, 8*mib), h.write("v", 4, 0)) }},
	{"remove the first snapshot", func(h *history) error { return h.remove("first") }},
	{"merge a frozen layer", func(h *history) error { return h.tidy(3) }},
	{"remove the origin", func(h *history) error { return errors.Join(h.remove("v"), h.remove("second")) }},
	{"merge a top layer", func(h *history) error { return h.tidy(1) }},
	{"write", func(h *history) error { return h.write("clone", 5, 4096) }},
}

func (s *site) check(p *sanpools.Pool, h *history, after string) {
	s.t.Helper()
	for name, want := range h.want {
		if got := s.read(p, name); !bytes.Equal(got, want) {
			s.t.Fatalf("after %s, %s has other data: %d bytes, want %d; old data is at %d", after, name, len(got), len(want), bytes.Index(got, []byte("old!")))
		}
	}
}

func (s *site) fillWithOldData() {
	lun, err := os.OpenFile(s.Device, os.O_WRONLY, 0)
	s.must(err)
	_, err = lun.WriteAt(bytes.Repeat([]byte("old!"), 16*mib), 68*mib)
	s.must(errors.Join(err, lun.Sync(), lun.Close()))
}

// One node changes the layers on a LUN that is full of old data, and the other reads them.
func TestLayers_KeepEachSnapshotAndFreeTheirSpace(t *testing.T) {
	s := newSite(t)
	s.fillWithOldData()
	h := &history{t.Context(), s.one, map[string][]byte{}}
	for _, step := range story {
		s.eventually(step.name, func() error { return step.do(h) })
		s.check(s.two, h, step.name)
	}
	s.must(h.remove("clone"))
	s.must(h.tidy(0))
}

// Snapshots of an idle volume share a layer.
func TestFreeze_AddsALayerOnlyAfterAWrite(t *testing.T) {
	s := newSite(t)
	h := &history{t.Context(), s.one, map[string][]byte{}}
	s.must(errors.Join(h.create("v"), h.snapshot("v", "a"), h.snapshot("v", "b"), h.tidy(2)))
	s.must(errors.Join(h.remove("a"), h.write("v", 1, 0), h.tidy(2)))
	s.check(s.one, h, "removing one of two names")
	if _, _, err := s.one.Open(t.Context(), "b", virt.BlockUse{Write: true}); err == nil || !strings.Contains(err.Error(), "must not be written") {
		t.Errorf("a frozen layer opens for writing with %v", err)
	}
}

// A guest has not switched to its new layer. No other node gets the volume, nothing grows, and no snapshot is
// made of a layer that still changes.
func TestFreeze_KeepsOthersFromAGuestThatHasNotSwitched(t *testing.T) {
	s := newSite(t)
	h := &history{t.Context(), s.one, map[string][]byte{}}
	s.must(h.create("v"))
	layers, release, err := s.one.Open(t.Context(), "v", virt.BlockUse{Write: true})
	s.must(err)
	guest, err := os.Open(layers[0])
	s.must(err)
	defer guest.Close()
	release()
	f, err := s.one.Freeze(t.Context(), "v", allowed)
	s.must(err)
	opened, err := os.Open(f.Switch.Path) // QEMU opens the new layer before it switches.
	s.must(err)
	defer opened.Close()
	f.Release()
	for what, err := range map[string]error{"snapshot": h.snapshot("v", "a"), "another": h.snapshot("v", "b"), "grow": h.grow("v", 2*mib)} {
		if cluster.CodeOf(err) != cluster.Unavailable {
			t.Errorf("%s: %v", what, err)
		}
	}
	if hold, _ := s.Local().SANHold("array", "v", s.Node.ID); hold == nil || hold.Mode != cluster.SANWrite {
		t.Errorf("the layer that the guest writes to has the hold %+v", hold)
	}
}
