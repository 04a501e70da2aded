package sim_test

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

const (
	copyEpoch  = 9
	copySocket = "/a/copy"
)

var (
	scratch  = virt.MadeDisk{SizeMiB: 64, Use: "ephemeral"}
	rootCopy = virt.ReplicaDisk{ID: virt.DiskRoot, Epoch: copyEpoch, Root: guest(vm).Root}
	toCopy   = map[virt.DiskID]string{virt.DiskRoot: copySocket}
)

// twins is a guest on one host whose disk is mirrored to another, and the way between the two.
type twins struct {
	t        *testing.T
	from, to *sim.Driver
	wire     *sim.Net

	mu    sync.Mutex
	cut   bool
	balk  bool // somebody refuses in place of the copy
	last  lastPiece
	conns []net.Conn
	wg    sync.WaitGroup
}

func newTwins(t *testing.T, file string) *twins {
	w := &twins{t: t, wire: sim.NewNet()}
	w.to = open(t, sim.Config{Net: w.wire, Sockets: "/b"})
	w.from = open(t, sim.Config{Net: w.wire, Sockets: "/a", File: file})
	l, err := w.wire.Listen(copySocket)
	must(t, err, w.to.MakeReplica(t.Context(), vm, rootCopy))
	g := guest(vm)
	g.Disks = []virt.Disk{{ID: virt.DiskEphemeral, Make: scratch}}
	must(t, w.from.Build(t.Context(), g), w.from.Start(t.Context(), vm), w.from.GuestWrite(vm, "before"))
	w.wg.Go(func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			w.wg.Go(func() { w.carry(near, rootCopy) })
		}
	})
	t.Cleanup(func() { l.Close(); w.parted(true); w.wg.Wait() })
	return w
}

func (w *twins) carry(near net.Conn, to virt.ReplicaDisk) {
	defer near.Close()
	w.mu.Lock()
	balk := w.balk
	w.mu.Unlock()
	serve := func(ctx context.Context) (net.Conn, error) { return w.to.ServeReplica(ctx, vm, to) }
	if balk {
		serve = w.from.Refuse
	}
	far, err := serve(context.Background())
	if err != nil {
		return
	}
	defer far.Close()
	w.mu.Lock()
	cut := w.cut
	w.conns = append(w.conns, near, far)
	w.mu.Unlock()
	if cut {
		return
	}
	done := make(chan struct{})
	go func() { defer close(done); io.Copy(near, far); near.Close() }()
	io.Copy(far, io.TeeReader(near, &w.last))
	far.Close()
	<-done
}

// lastPiece keeps what was said last, on whichever connection.
type lastPiece struct {
	mu    sync.Mutex
	bytes []byte
}

func (l *lastPiece) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bytes = slices.Clone(p)
	return len(p), nil
}

func (l *lastPiece) said() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes
}

// parted cuts the way, or heals it.
func (w *twins) parted(cut bool) {
	w.mu.Lock()
	w.cut = cut
	all := w.conns
	w.conns = nil
	w.mu.Unlock()
	if cut {
		for _, c := range all {
			c.Close()
		}
	}
}

func (w *twins) is(want virt.MirrorState) {
	w.t.Helper()
	if got, err := w.from.Mirrored(w.t.Context(), vm); err != nil || got[virt.DiskRoot] != want {
		w.t.Fatalf("the mirror is %v, %v, want %v", got, err, want)
	}
}

// mirror begins the mirror, and waits until the other side has all.
func (w *twins) mirror() {
	w.t.Helper()
	must(w.t, w.from.Mirror(w.t.Context(), vm, toCopy), w.from.Mirror(w.t.Context(), vm, toCopy))
	time.Sleep(time.Second)
	w.is(virt.MirrorReady)
}

// has looks at the copy as a domain that is started from it does.
func (w *twins) has(want string) {
	w.t.Helper()
	list, err := w.to.Export(w.t.Context(), vm, copyEpoch)
	must(w.t, err)
	content := make([]byte, list[0].Bytes)
	if _, err := list[0].File.ReadAt(content, 0); err != nil && !errors.Is(err, io.EOF) {
		w.t.Fatal(err)
	}
	if !strings.Contains(string(content), want) {
		w.t.Errorf("the copy lacks %q", want)
	}
}

// A guest's disk is mirrored to another host. What it wrote before and writes then is there. The way is cut: its write waits, and is answered
// when the way is healed, or when the mirror is ended.
func TestMirror_HoldsWritesBackUntilTheOtherSideHasThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTwins(t, "")
		w.is(virt.MirrorNone)
		w.mirror()
		must(t, w.from.GuestWrite(vm, "mirrored"))
		w.has("before\nmirrored\n")
		w.parted(true)
		told := make(chan error, 1)
		go func() { told <- w.from.GuestWrite(vm, "while it is cut") }()
		time.Sleep(time.Minute)
		w.is(virt.MirrorReady)
		select {
		case err := <-told:
			t.Fatalf("the guest was told of what the copy lacks: %v", err)
		default:
		}
		w.parted(false)
		must(t, <-told)
		w.has("mirrored\nwhile it is cut\n")
		w.parted(true)
		go func() { told <- w.from.GuestWrite(vm, "alone") }()
		time.Sleep(time.Minute)
		must(t, w.from.EndMirror(t.Context(), vm), w.from.EndMirror(t.Context(), vm), <-told)
		w.is(virt.MirrorNone)
	})
}

// The copy's host is away, and somebody refuses in its place: the guest goes on. The host is back, and the copy gets what it lacks. From the word that it has all, the guest's writes wait for it
// again.
func TestMirror_CatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTwins(t, "")
		w.mirror()
		refuse := func(on bool) {
			w.parted(true)
			w.mu.Lock()
			w.cut, w.balk = false, on
			w.mu.Unlock()
		}
		refuse(true)
		must(t, w.from.GuestWrite(vm, "alone"), w.from.GuestWrite(vm, "still alone"))
		w.is(virt.MirrorCopying)
		if all, err := w.from.CatchUp(t.Context(), vm); err != nil || all {
			t.Errorf("what is refused is there: %v, %v", all, err)
		}
		refuse(false)
		_, err := w.from.CatchUp(t.Context(), vm)
		must(t, err)
		time.Sleep(5 * time.Second)
		if all, err := w.from.CatchUp(t.Context(), vm); err != nil || !all {
			t.Errorf("it has not all: %v, %v", all, err)
		}
		w.has("alone\nstill alone\n")
		w.parted(true)
		told := make(chan error, 1)
		go func() { told <- w.from.GuestWrite(vm, "while it is cut") }()
		time.Sleep(time.Minute)
		select {
		case err := <-told:
			t.Fatalf("the guest was told of what the copy lacks: %v", err)
		default:
		}
		w.parted(false)
		must(t, <-told)
	})
}

// Each disk of a guest is mirrored to one of its own. A guest that is built there finds them all.
func TestMirror_OfSeveralDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTwins(t, "")
		second := virt.ReplicaDisk{ID: virt.DiskEphemeral, Epoch: copyEpoch, Make: scratch}
		must(t, w.to.MakeReplica(t.Context(), vm, second))
		l, err := w.wire.Listen("/a/second")
		must(t, err)
		defer l.Close()
		w.wg.Go(func() {
			if near, err := l.Accept(); err == nil {
				w.carry(near, second)
			}
		})
		both := map[virt.DiskID]string{virt.DiskRoot: copySocket, virt.DiskEphemeral: "/a/second"}
		must(t, w.from.Mirror(t.Context(), vm, toCopy), w.from.Mirror(t.Context(), vm, both))
		time.Sleep(time.Second)
		if got, err := w.from.Mirrored(t.Context(), vm); err != nil || len(got) != 2 || got[virt.DiskEphemeral] != virt.MirrorReady {
			t.Fatalf("the mirrors are %v, %v", got, err)
		}
		list, err := w.to.Export(t.Context(), vm, copyEpoch)
		scratched := slices.ContainsFunc(list, func(e virt.ExportedDisk) bool { return e.ID == virt.DiskEphemeral && e.Bytes == 64<<20 })
		if err != nil || len(list) != 2 || !scratched {
			t.Fatalf("there are %+v, %v", list, err)
		}
		must(t, w.from.EndMirror(t.Context(), vm))
		if got, err := w.from.Mirrored(t.Context(), vm); err != nil || len(got) != 0 {
			t.Errorf("ended, the mirrors are %v, %v", got, err)
		}
		if err := w.from.Mirror(t.Context(), vm, map[virt.DiskID]string{virt.DiskSwap: copySocket}); !errors.Is(err, virt.ErrNotFound) {
			t.Errorf("a disk that it has not is mirrored: %v", err)
		}
	})
}

// A guest's volume is mirrored into a file on the other host, which is there already. A disk that a domain has is not written to.
func TestMirror_OfAVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTwins(t, "")
		ctx, dir := t.Context(), t.TempDir()
		data := virt.Disk{ID: "data", Format: "raw", Path: filepath.Join(dir, "data")}
		copied := virt.ReplicaDisk{ID: data.ID, Path: filepath.Join(dir, "copy")}
		must(t, os.WriteFile(data.Path, make([]byte, 1<<20), 0o600), w.from.AttachDisk(ctx, vm, data), w.from.GuestPut(vm, data.ID, "before"))
		if _, err := w.to.ServeReplica(ctx, vm, copied); !errors.Is(err, virt.ErrNotFound) {
			t.Errorf("what is not there is served: %v", err)
		}
		if err := w.to.MakeReplica(ctx, vm, copied); err == nil {
			t.Error("the file of a volume is made by the hypervisor")
		}
		must(t, os.WriteFile(copied.Path, make([]byte, 1<<20), 0o600))
		l, err := w.wire.Listen("/a/data")
		must(t, err)
		defer l.Close()
		w.wg.Go(func() {
			if near, err := l.Accept(); err == nil {
				w.carry(near, copied)
			}
		})
		must(t, w.from.Mirror(ctx, vm, map[virt.DiskID]string{data.ID: "/a/data"}))
		for _, written := range []string{"before", "afterwards"} {
			must(t, w.from.GuestPut(vm, data.ID, written))
			time.Sleep(time.Second)
			if there, err := os.ReadFile(copied.Path); err != nil || !strings.Contains(string(there), written) {
				t.Errorf("the copy lacks %q, %v", written, err)
			}
		}
		if got, err := w.from.Mirrored(ctx, vm); err != nil || got[data.ID] != virt.MirrorReady {
			t.Errorf("the mirror is %v, %v", got, err)
		}
		must(t, w.from.EndMirror(ctx, vm))
		g := guest(vm)
		g.Disks = []virt.Disk{{ID: data.ID, Format: "raw", Path: copied.Path}}
		must(t, w.to.Build(ctx, g))
		if _, err := w.to.ServeReplica(ctx, vm, copied); err == nil {
			t.Error("the disk of a domain is served")
		}
	})
}

// The other host cannot write for a while. The guest is told of nothing that it has not.
func TestMirror_WhatCannotBeWrittenThereIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTwins(t, "")
		w.mirror()
		w.to.SetFault(sim.OpWriteReplica, sim.Fault{Fail: 3})
		began := time.Now()
		must(t, w.from.GuestWrite(vm, "at last"))
		w.has("at last\n")
		if time.Since(began) < 2*time.Second {
			t.Error("it failed three times and nobody noticed")
		}
		w.to.SetFault(sim.OpWriteReplica, sim.Fault{Hang: true})
		go func() {
			time.Sleep(time.Minute)
			w.to.SetFault(sim.OpWriteReplica, sim.Fault{})
			w.parted(true)
			w.parted(false)
		}()
		must(t, w.from.GuestWrite(vm, "later"))
		w.has("later\n")
	})
}

// The hypervisor is opened anew: the mirror goes on, and until it does the guest's writes wait. With the guest's power it ends.
func TestMirror_OutlastsTheProcessAndEndsWithThePower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "records")
		w := newTwins(t, file)
		w.mirror()
		w.parted(true)
		must(t, w.from.Close())
		wire := w.wire
		w.from = open(t, sim.Config{Net: wire, Sockets: "/a2", File: file})
		w.is(virt.MirrorReady)
		told := make(chan error, 1)
		go func() { told <- w.from.GuestWrite(vm, "after") }()
		time.Sleep(time.Minute)
		select {
		case err := <-told:
			t.Fatalf("the guest was told of what the copy lacks: %v", err)
		default:
		}
		w.parted(false)
		must(t, <-told)
		w.has("after\n")
		must(t, w.from.Stop(t.Context(), vm, virt.Destroy))
		if _, err := w.from.Mirrored(t.Context(), vm); !errors.Is(err, virt.ErrNotRunning) {
			t.Errorf("a mirror of a guest that is off: %v", err)
		}
		must(t, w.from.Start(t.Context(), vm))
		w.is(virt.MirrorNone)
	})
}

// What is not there, or in use, is not served or made anew, and nothing is written to it any more.
func TestReplica_IsNeverADiskInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTwins(t, "")
		ctx := t.Context()
		if _, err := w.from.ServeReplica(ctx, vm, rootCopy); !errors.Is(err, virt.ErrNotFound) {
			t.Errorf("what is not there is served: %v", err)
		}
		if _, err := w.from.ServeReplica(ctx, vm, virt.ReplicaDisk{ID: virt.DiskRoot}); err == nil {
			t.Error("the disk of a domain is served")
		}
		if err := w.from.MakeReplica(ctx, vm, virt.ReplicaDisk{ID: virt.DiskRoot, Root: guest(vm).Root}); err == nil {
			t.Error("the disk of a domain is made anew")
		}
		w.mirror()
		g := guest(vm)
		g.Stamp.Epoch, g.DiskEpoch = 10, copyEpoch
		must(t, w.to.Build(ctx, g), w.to.Start(ctx, vm))
		told := make(chan error, 1)
		go func() { told <- w.from.GuestWrite(vm, "too late") }()
		time.Sleep(time.Minute)
		if h := look(t, w.to); h.Wrote != "before\n" {
			t.Errorf("the copy runs, and holds %q", h.Wrote)
		}
		must(t, w.from.EndMirror(ctx, vm), <-told)
	})
}

func TestMirror_ContinuesDuringACapture(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTwins(t, "")
		w.mirror()
		must(t, w.from.Capture(t.Context(), vm, []virt.Copy{{Disk: virt.DiskRoot, Path: filepath.Join(t.TempDir(), "image")}}, false, nil))
		w.is(virt.MirrorReady)
	})
}

// A migration and a suspend of the guest end its mirror: whoever asks for them has said before that the copy does not count any more.
func TestMirror_EndsBeforeItsDiskIsCopiedOtherwise(t *testing.T) {
	for name, do := range map[string]func(*twins) error{
		"suspend": func(w *twins) error {
			return errors.Join(w.from.Save(w.t.Context(), vm), w.from.Start(w.t.Context(), vm))
		},
		"migration to nowhere": func(w *twins) error {
			if err := w.from.Migrate(w.t.Context(), vm, virt.Landing{Libvirt: "/nowhere"}, virt.MigrateOptions{}, nil); err == nil {
				return errors.New("it migrated to nowhere")
			}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTwins(t, "")
				w.mirror()
				must(t, do(w))
				w.is(virt.MirrorNone)
			})
		})
	}
}
