package libvirt

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt"
)

// A host loses its power while a guest's memory is being written. libvirt finds the file again and says that the memory is saved; what is in it says that it is not all there. The
// guest is off, then, and boots, whatever the file system made of the file. Memory that is all there counts, whoever had it saved.
func TestDomains_MemoryThatWasCutShortIsNotSaved(t *testing.T) {
	testenv.NeedRoot(t)
	d := libvirtd(t)
	for name, c := range map[string]struct {
		head  string
		saved bool
	}{
		"all there":       {"LibvirtQemudSave and the rest", true},
		"cut short":       {"LibvirtQemudPart and some of it", false},
		"an empty file":   {"", false},
		"a file of zeros": {string(make([]byte, 4096)), false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, d, "test:///default")
			g := r.guest(t)
			g.Stamp = virt.Stamp{Cluster: testCluster, Instance: "11111111-1111-4111-8111-111111111111", Generation: 1, Epoch: 1}
			id := g.Stamp.Instance
			for _, err := range []error{r.Driver.Build(t.Context(), g), r.Driver.Start(t.Context(), id), r.Driver.Save(t.Context(), id)} {
				if err != nil {
					t.Fatal(err)
				}
			}
			look := func() virt.Domain {
				all, err := r.Driver.Domains(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				for _, one := range all {
					if one.ID == id {
						return one
					}
				}
				return virt.Domain{}
			}
			file := filepath.Join(r.chroot, savedDir, look().Name+".save")
			if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { os.Remove(file) })
			if err := os.WriteFile(file, []byte(c.head), 0o600); err != nil {
				t.Fatal(err)
			}
			if got := look(); got.Saved != c.saved || got.Power != virt.PowerOff {
				t.Errorf("its memory counts as saved: %v, power %v", got.Saved, got.Power)
			}
			if err := r.Driver.Start(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			if got := look(); got.Power != virt.PowerRunning {
				t.Errorf("after a start its power is %v", got.Power)
			}
		})
	}
}

// libvirt deletes saved memory only after it has restored a guest, and may die or fail before. A
// guest that ran beside that file would get its old memory back at its next start.
func TestQEMU_RestoredGuestRunsOnlyAfterItsSavedMemoryIsDeleted(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	b.must("save", b.driver.Save(b.ctx, b.id))
	before, _ := b.count()
	dir := b.driver.seen(savedDir)
	run(t, "chattr", "+a", dir) // Nothing can be deleted in it.
	t.Cleanup(func() { run(t, "chattr", "-a", dir) })
	err := b.driver.Start(b.ctx, b.id)
	if d := b.seen(); err == nil || d.Power != virt.PowerPaused {
		t.Fatalf("while the saved memory cannot be deleted: Start returned %v, and the domain is %+v", err, d)
	}
	run(t, "chattr", "-a", dir)
	b.must("unpause", b.driver.Unpause(b.ctx, b.id))
	b.counted(before + 2)
	if _, restarted := b.count(); restarted {
		t.Error("the guest rebooted")
	}
	dom, err := b.driver.find(b.ctx, b.id)
	b.must("find", err)
	b.must("end QEMU", b.driver.destroy(b.ctx, dom))
	if d := b.seen(); d.Saved || d.Power != virt.PowerOff {
		t.Errorf("after QEMU has ended, the domain is %+v", d)
	}
}

// libvirtd can die after it has restored a guest and deleted its saved memory, but before it answers.
func TestQEMU_RepeatedStartDoesNotPassOffAPausedGuestAsRunning(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	b.must("save", b.driver.Save(b.ctx, b.id))
	before, _ := b.count()
	dom, err := b.driver.find(b.ctx, b.id)
	b.must("find", err)
	b.must("restore", b.driver.createDomain(b.ctx, b.id, dom, rpc.DomainStartPaused, true))
	if err := b.driver.Start(b.ctx, b.id); !errors.Is(err, virt.ErrUnavailable) {
		t.Fatalf("Start returned %v, and the domain is %+v", err, b.seen())
	}
	b.must("unpause", b.driver.Unpause(b.ctx, b.id))
	b.counted(before + 2)
	b.must("start a running guest", b.driver.Start(b.ctx, b.id))
}

// The test restores the files that libvirtd leaves when it is killed between the end of QEMU and the
// end of a save. Without the master key, the next libvirtd would not look for QEMU at all.
func TestQEMU_SavedMemoryIsKeptWhenLibvirtDiesAtTheEndOfTheSave(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	status, err := os.ReadFile(b.statusFile())
	b.must("read the status file", err)
	dir := b.driver.seen(string(regexp.MustCompile(`<libDir path='([^']+)'`).FindSubmatch(status)[1]))
	key, err := os.ReadFile(filepath.Join(dir, "master-key.aes"))
	b.must("read the master key", err)
	b.must("save", b.driver.Save(b.ctx, b.id))
	before, _ := b.count()
	b.must("restore the domain's directory", os.Mkdir(dir, 0o750))
	b.must("restore the master key", os.WriteFile(filepath.Join(dir, "master-key.aes"), key, 0o600))
	b.must("restore the status file", os.WriteFile(b.statusFile(), status, 0o600))
	b.restartLibvirt()
	b.eventually("libvirt reports a crash", func() bool {
		state, reason, err := b.driver.state(b.ctx, b.dom())
		return err == nil && state == rpc.DomainShutoff && rpc.DomainShutoffReason(reason) == rpc.DomainShutoffCrashed
	})
	if d := b.seen(); d.Power != virt.PowerOff || !d.Saved {
		t.Fatalf("the domain is listed as %+v, want off with saved memory", d)
	}
	b.must("repeat the save", b.driver.Save(b.ctx, b.id))
	b.must("resume", b.driver.Start(b.ctx, b.id))
	b.counted(before + 2)
	if _, restarted := b.count(); restarted {
		t.Error("the guest rebooted")
	}
}

// If libvirtd is killed after it has written the memory and before it ends QEMU, the next libvirtd
// resumes the guest and keeps the file. The test leaves the same state, and lets the next save fail.
func TestQEMU_RepeatedSaveDeletesTheMemoryOfAGuestThatRanOn(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	b.must("save", b.driver.Save(b.ctx, b.id))
	file := b.driver.savedFile(b.dom())
	b.must("keep the saved memory", os.Link(file, file+".kept"))
	b.must("resume", b.driver.Start(b.ctx, b.id))
	b.must("restore the saved memory", os.Rename(file+".kept", file))
	b.restartLibvirt()
	b.eventually("libvirt reports a running guest with saved memory", func() bool {
		has, err := b.driver.hasSaved(b.ctx, b.dom())
		return err == nil && has && b.seen().Power == virt.PowerRunning
	})
	b.driver.caps.saving.promised = 1 << 60 // Other saves have reserved all space.
	b.is("save", b.driver.Save(b.ctx, b.id), virt.ErrNoSpace)
	b.must("end QEMU", b.driver.destroy(b.ctx, b.dom()))
	if d := b.seen(); d.Saved {
		t.Errorf("the next start would restore memory that is older than the disks: %+v", d)
	}
}

// libvirtd dies during a save, the next one resumes the guest and keeps the file, and then QEMU dies too.
func TestQEMU_MemoryOfAnUnfinishedSaveIsNotRestored(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	b.must("save", b.driver.Save(b.ctx, b.id))
	file := b.driver.savedFile(b.dom())
	b.must("keep the saved memory", os.Link(file, file+".kept"))
	b.must("resume", b.driver.Start(b.ctx, b.id))
	dir := b.driver.seen(savedDir)
	run(t, "chattr", "+i", dir) // The second save fails, and is therefore never seen complete.
	err := b.driver.Save(b.ctx, b.id)
	if run(t, "chattr", "-i", dir); err == nil {
		t.Fatal("the memory was saved to a directory that cannot be written")
	}
	b.must("restore the saved memory", os.Rename(file+".kept", file))
	b.restartLibvirt()
	b.eventually("libvirt reports a running guest with saved memory", func() bool {
		has, err := b.driver.hasSaved(b.ctx, b.dom())
		return err == nil && has && b.seen().Power == virt.PowerRunning
	})
	b.must("end QEMU", b.driver.destroy(b.ctx, b.dom()))
	if d := b.seen(); d.Saved {
		t.Errorf("memory that is older than the disks counts as saved: %+v", d)
	}
	b.must("start", b.driver.Start(b.ctx, b.id))
	if state, reason, err := b.driver.state(b.ctx, b.dom()); err != nil || state != rpc.DomainRunning || rpc.DomainRunningReason(reason) != rpc.DomainRunningBooted {
		t.Errorf("the guest has not booted: state %d, reason %d, %v", state, reason, err)
	}
}

// The daemon ends during a save, and libvirt completes it. The memory must also outlast a restart of libvirtd.
func TestQEMU_SaveThatCompletesUnwatchedIsRestored(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	b.must("mark", b.driver.markSave(b.dom()))
	b.must("save", tell(b.ctx, b.driver.rpc, "save", func(l *rpc.Libvirt) error { return l.DomainManagedSave(b.dom(), 0) }))
	before, _ := b.count()
	if d := b.seen(); !d.Saved {
		t.Fatalf("the domain is listed as %+v, want it saved", d)
	}
	b.restartLibvirt()
	b.eventually("the guest resumes", func() bool { return b.driver.Start(b.ctx, b.id) == nil })
	b.counted(before + 2)
	if _, restarted := b.count(); restarted {
		t.Error("the guest rebooted")
	}
}
