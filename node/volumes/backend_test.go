package volumes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/volume"
)

const mib = 1 << 20

// Both directories pass the same contract.
func TestBackend_Conformance(t *testing.T) {
	for _, name := range []string{cluster.BackendLocal, cluster.BackendShared} {
		t.Run(name, func(t *testing.T) {
			testBackend(t, func(t *testing.T) Backend { return directories(t, t.TempDir()).builtIn[name] })
		})
	}
}

func directories(t *testing.T, shared string) Backends {
	t.Helper()
	store, err := openStore(t.TempDir(), shared)
	if err != nil {
		t.Fatal(err)
	}
	return Directories(store, "n1", slog.New(slog.DiscardHandler))
}

// testBackend checks the contract of Backend. It looks at data only through the interface and
// qemu-img, so it does not depend on how a backend stores it.
func testBackend(t *testing.T, open func(*testing.T) Backend) {
	for name, test := range map[string]func(subject){
		"create is idempotent":        testCreate,
		"aborted copy leaves nothing": testAbortedCopy,
		"grow never shrinks":          testGrow,
		"reimage replaces content":    testReimage,
		"remove is idempotent":        testRemove,
		"former owner is refused":     testFormerOwner,
		"snapshot is independent":     testSnapshot,
		"revert keeps snapshots":      testRevert,
		"restore keeps holes empty":   testRestore,
		"volume in use is copied":     testInUse,
		"group is all or nothing":     testGroup,
		"export writes image file":    testExport,
		"volume moves between nodes":  func(s subject) { testMove(s, subject{s.T, open(s.T)}) },
	} {
		t.Run(name, func(t *testing.T) { test(subject{t, open(t)}) })
	}
}

// subject is a backend under test.
type subject struct {
	*testing.T
	b Backend
}

func (s subject) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// image returns a source of 1 MiB that begins with text.
func (s subject) image(text string) Source {
	s.Helper()
	path := filepath.Join(s.TempDir(), "image")
	s.must(errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Truncate(path, mib)))
	return Source{Location: path, Format: "raw"}
}

func (s subject) create(name, text string) Ref {
	s.Helper()
	v := Ref{Name: name}
	s.must(s.b.Create(s.Context(), v, s.image(text), mib))
	return v
}

// content returns the size of a source and its bytes without the trailing zeros.
func (s subject) content(from Source) (string, int, error) {
	path := filepath.Join(s.TempDir(), "raw")
	from, release, err := from.Acquired(s.Context())
	if err != nil {
		return "", 0, err
	}
	defer release()
	if err := disk.Convert(s.Context(), from.Location, disk.Format(from.Format), path, disk.Raw); err != nil {
		return "", 0, err
	}
	b, err := os.ReadFile(path)
	return string(bytes.TrimRight(b, "\x00")), len(b), err
}

func (s subject) read(v Ref) (string, int, error) {
	from, release, err := readIdle(s.Context(), s.b, v)
	if err != nil {
		return "", 0, err
	}
	defer release()
	return s.content(from)
}

func (s subject) readSnapshot(name, format string) (string, error) {
	from, err := s.b.ReadSnapshot(SnapshotRef{Name: name, Format: format})
	if err != nil {
		return "", err
	}
	text, _, err := s.content(from)
	return text, err
}

func (s subject) want(v Ref, text string, size int) {
	s.Helper()
	if got, n, err := s.read(v); err != nil || got != text || n != size {
		s.Errorf("volume %s holds %q in %d bytes, %v; want %q in %d", v.Name, got, n, err, text, size)
	}
}

func (s subject) wantMissing(v Ref) {
	s.Helper()
	if got, _, err := s.read(v); err == nil {
		s.Errorf("volume %s exists and holds %q", v.Name, got)
	}
}

func (s subject) wantSnapshot(name, format, text string) {
	s.Helper()
	if got, err := s.readSnapshot(name, format); err != nil || got != text {
		s.Errorf("snapshot %s holds %q, %v; want %q", name, got, err, text)
	}
}

func testCreate(s subject) {
	empty := Ref{Name: "empty"}
	s.must(s.b.Create(s.Context(), empty, Source{}, mib))
	s.want(empty, "", mib)
	v := s.create("v", "first")
	s.must(s.b.Create(s.Context(), v, s.image("second"), 2*mib))
	s.want(v, "first", 2*mib)

	a, errA := s.b.Disk(v)
	b, errB := s.b.Disk(empty)
	s.must(errors.Join(errA, errB))
	if a.Format == "" || fmt.Sprint(a) == fmt.Sprint(b) {
		s.Errorf("two volumes are the disks %+v and %+v", a, b)
	}
}

func testGrow(s subject) {
	v := s.create("v", "data")
	for _, size := range []int64{3 * mib, 3 * mib, mib} {
		s.must(s.b.Grow(s.Context(), v, size))
		s.want(v, "data", 3*mib)
	}
}

func testReimage(s subject) {
	old, next := s.create("v", "old"), Ref{Name: "v", Edition: 1}
	s.must(s.b.Create(s.Context(), next, s.image("new"), mib))
	s.want(next, "new", mib)
	s.wantMissing(old)
	if all, err := s.b.List(s.Context()); err != nil || len(all) != 1 || all[0].Name != "v" || all[0].Edition != 1 {
		s.Errorf("the backend lists %+v, %v", all, err)
	}
}

func testRemove(s subject) {
	v, other := s.create("v", "data"), s.create("other", "kept")
	for range 2 {
		s.must(s.b.Remove(s.Context(), v.Name, Ownership{}))
	}
	s.wantMissing(v)
	s.b.RemoveTemporary(other)
	s.want(other, "kept", mib)
}

func testFormerOwner(s subject) {
	former := Ownership{Token: "n1-1", Check: func(context.Context) error { return errSuperseded }}
	v := s.create("v", "data")
	late, fresh := Ref{Name: v.Name, Owner: former}, Ref{Name: "fresh", Owner: former}
	_, snapshotErr := snapshotIdle(s.Context(), s.b, v, SnapshotRef{Name: "n", Owner: former})
	for what, err := range map[string]error{
		"create":   s.b.Create(s.Context(), fresh, Source{}, mib),
		"grow":     s.b.Grow(s.Context(), late, 2*mib),
		"remove":   s.b.Remove(s.Context(), v.Name, former),
		"snapshot": snapshotErr,
	} {
		if !errors.Is(err, errSuperseded) {
			s.Errorf("%s by a former owner: %v", what, err)
		}
	}
	s.want(v, "data", mib)
	s.wantMissing(fresh)
}

func testSnapshot(s subject) {
	v := s.create("v", "before")
	format, err := snapshotIdle(s.Context(), s.b, v, SnapshotRef{Name: "n"})
	s.must(err)
	v.Edition++
	s.must(s.b.Create(s.Context(), v, s.image("after"), mib))
	if again, err := snapshotIdle(s.Context(), s.b, v, SnapshotRef{Name: "n"}); err != nil || again != format {
		s.Errorf("the repeated snapshot has format %q, %v; want %q", again, err, format)
	}
	from, err := s.b.ReadSnapshot(SnapshotRef{Name: "n", Format: format})
	s.must(err)
	restored := Ref{Name: "restored"}
	s.must(s.b.Create(s.Context(), restored, from, mib))
	s.must(s.b.Remove(s.Context(), "n", Ownership{}))
	s.want(restored, "before", mib)
	if got, err := s.readSnapshot("n", format); err == nil {
		s.Errorf("the removed snapshot holds %q", got)
	}
}

// A volume with two snapshots is reverted twice. The old data stays until it is removed, and the
// snapshots and the new volume outlive each other.
func testRevert(s subject) {
	v := s.create("v", "first")
	snapshot := func(name string) SnapshotRef {
		format, err := snapshotIdle(s.Context(), s.b, v, SnapshotRef{Name: name})
		s.must(err)
		return SnapshotRef{Name: name, Format: format}
	}
	rewrite := func(text string) {
		v.Edition++
		s.must(s.b.Create(s.Context(), v, s.image(text), mib))
	}
	first := snapshot("first")
	rewrite("second")
	second := snapshot("second")
	rewrite("third")

	late := Ref{Name: "v-1", Edition: v.Edition, Owner: Ownership{Token: "n1-1", Check: func(context.Context) error { return errSuperseded }}}
	if err := s.revert(late, second, mib); !errors.Is(err, errSuperseded) {
		s.Errorf("revert by a former owner: %v", err)
	}
	s.wantMissing(late)

	reverted := Ref{Name: "v-2", Edition: v.Edition}
	for range 2 {
		s.must(s.revert(reverted, second, mib))
	}
	s.want(v, "third", mib)
	s.must(s.b.Remove(s.Context(), v.Name, Ownership{}))
	s.wantSnapshot(second.Name, second.Format, "second")
	s.must(s.b.Remove(s.Context(), second.Name, Ownership{}))
	s.want(reverted, "second", mib)

	again := Ref{Name: "v-3", Edition: v.Edition}
	s.must(s.revert(again, first, mib))
	s.must(s.b.Remove(s.Context(), reverted.Name, Ownership{}))
	s.want(again, "first", mib)
	s.wantSnapshot(first.Name, first.Format, "first")
}

func testInUse(s subject) {
	v := s.create("v", "data")
	guest, one := hypervisor{text: "data"}, member{s.b, v, SnapshotRef{Name: "n"}}
	format, err := snapshotAll(s.Context(), guest, one)
	s.must(err)
	s.wantSnapshot("n", format, "data")

	m, err := momentOf(s.Context(), guest, one)
	s.must(err)
	from, err := m.Source(0)
	s.must(err)
	clone := Ref{Name: "clone"}
	s.must(s.b.Create(s.Context(), clone, from, mib))
	m.Close()
	s.want(clone, "data", mib)
	s.want(v, "data", mib)
}

func testGroup(s subject) {
	a, b := member{s.b, s.create("a", "a"), SnapshotRef{Name: "n-a"}}, member{s.b, s.create("b", "b"), SnapshotRef{Name: "n-b"}}
	_, err := snapshotIdle(s.Context(), s.b, s.create("c", "an interrupted attempt"), a.n)
	s.must(err)
	format, err := snapshotAll(s.Context(), nil, a, b)
	s.must(err)
	s.wantSnapshot("n-a", format, "a")
	s.wantSnapshot("n-b", format, "b")

	a.n.Name, b.n.Name = "n-a-refused", "n-b-refused"
	b.n.Owner = Ownership{Token: "n1-1", Check: func(ctx context.Context) error { // It ends once the first is stored.
		if format, err := s.b.FindSnapshot(ctx, a.n.Name); format == "" {
			return err
		}
		return errSuperseded
	}}
	if _, err := snapshotAll(s.Context(), nil, a, b); !errors.Is(err, errSuperseded) {
		s.Errorf("a group with a member that is not owned: %v", err)
	}
	if got, err := s.readSnapshot("n-a-refused", format); err == nil {
		s.Errorf("a part of the failed group exists and holds %q", got)
	}
}

func testExport(s subject) {
	from, release, err := readIdle(s.Context(), s.b, s.create("v", "data"))
	s.must(err)
	defer release()
	path, remove, err := s.b.Export(s.Context(), Ref{Name: "v"}, from, "image", "qcow2")
	s.must(err)
	if got, _, err := s.content(Source{Location: path, Format: "qcow2"}); err != nil || got != "data" {
		s.Errorf("the image holds %q, %v", got, err)
	}
	remove()
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		s.Errorf("the image file was not deleted: %v", err)
	}
}

func testMove(s, to subject) {
	source, ok := s.b.(movable)
	if !ok {
		return // Only a backend that is not cluster-wide has to move volumes.
	}
	target, v := to.b.(movable), s.create("v", "data")
	if _, err := target.Open(v); !errors.Is(err, fs.ErrNotExist) || target.Has(v) {
		s.Errorf("the other node has the volume before the move: %v", err)
	}
	from, err := source.Open(v)
	s.must(err)
	s.must(errors.Join(Copy(s.Context(), target, v, Source{Reader: from}, 0), from.Close()))
	if !target.Has(v) {
		s.Error("the other node does not have the volume after the move")
	}
	s.must(Copy(s.Context(), target, v, Source{}, 0))
	to.want(v, "data", mib)

	format, err := snapshotIdle(s.Context(), s.b, v, SnapshotRef{Name: "n"})
	s.must(err)
	n := SnapshotRef{Name: "n", Format: format}
	if _, err := target.OpenSnapshot(n); !errors.Is(err, fs.ErrNotExist) {
		s.Errorf("the other node has the snapshot before the move: %v", err)
	}
	from, err = source.OpenSnapshot(n)
	s.must(err)
	s.must(errors.Join(target.ReceiveSnapshot(s.Context(), n, from), from.Close()))
	s.must(target.ReceiveSnapshot(s.Context(), n, virt.ExportedDisk{}))
	to.wantSnapshot(n.Name, n.Format, "data")

	s.must(target.Reset(s.Context(), v, 2*mib))
	to.want(v, "", 2*mib)
}

// An idle instance has one volume in each directory. Both are in one snapshot group.
func TestDirectories_GroupSpansBoth(t *testing.T) {
	all := directories(t, t.TempDir())
	local, shared := subject{t, all.builtIn[cluster.BackendLocal]}, subject{t, all.builtIn[cluster.BackendShared]}
	format, err := snapshotAll(t.Context(), nil,
		member{local.b, local.create("a", "local"), SnapshotRef{Name: "n-a"}},
		member{shared.b, shared.create("b", "shared"), SnapshotRef{Name: "n-b"}})
	local.must(err)
	local.wantSnapshot("n-a", format, "local")
	shared.wantSnapshot("n-b", format, "shared")
}

// Storage that this node lacks is a temporary error, so the volume is not marked as failed.
func TestBackends_MissingStorageIsTemporary(t *testing.T) {
	all := directories(t, "")
	_, unknown := all.named("rbd")
	for _, err := range []error{unknown, all.builtIn[cluster.BackendShared].Create(t.Context(), Ref{Name: "v"}, Source{}, mib)} {
		if !temporary(err) {
			t.Errorf("not temporary: %v", err)
		}
	}
}

// openStore opens a node's store, and prepares its shared directory as package shareddir would.
func openStore(dataDir, shared string) (*volume.Store, error) {
	s, err := volume.OpenUnchecked(dataDir, shared, "c1")
	if err != nil || shared == "" {
		return s, err
	}
	s.SetShareState("", nil)
	return s, errors.Join(s.MarkShare("", true), s.PrepareShare())
}
