package sim_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/sim"
)

// The bytes of a root disk take each way to another host, where a guest reads them.
func TestOwnDisk_KeepsItsBytes(t *testing.T) {
	for name, carry := range map[string]func(t *testing.T, from, to *sim.Driver, g *virt.Guest){
		"cold migration": func(t *testing.T, from, to *sim.Driver, g *virt.Guest) {
			must(t, from.Stop(t.Context(), vm, virt.Destroy))
			disks, err := from.Export(t.Context(), vm, 0)
			must(t, err)
			must(t, to.Import(t.Context(), vm, 2, disks[0], g.Root, 0))
		},
		"live migration": func(t *testing.T, from, to *sim.Driver, g *virt.Guest) {
			l, err := to.Receive(t.Context(), *g)
			l.Libvirt, l.Memory, l.NBD = to.Sockets().Libvirt, "/b/memory", "/b/nbd"
			must(t, err, from.Migrate(t.Context(), vm, l, virt.MigrateOptions{CopyDisks: []virt.DiskID{virt.DiskRoot}}, nil))
		},
		"image": func(t *testing.T, from, _ *sim.Driver, g *virt.Guest) {
			g.Root = virt.RootDisk{Base: filepath.Join(t.TempDir(), "image"), BaseFormat: "qcow2"}
			must(t, from.Capture(t.Context(), vm, []virt.Copy{{Disk: virt.DiskRoot, Path: g.Root.Base}}, false, nil))
		},
		"backup": func(t *testing.T, from, to *sim.Driver, g *virt.Guest) {
			b, err := from.OpenBackup(t.Context(), vm, virt.BackupRequest{Disks: []virt.BackupDisk{{ID: virt.DiskRoot}}})
			must(t, err, from.GuestWriteAt(vm, virt.DiskRoot, sector(8), farOffset))
			root, err := disk.AsQCOW2(virt.ExportedDisk{ID: virt.DiskRoot, File: b.Disks[0], Bytes: b.Disks[0].Size, Extents: b.Disks[0].Data})
			must(t, err, to.Import(t.Context(), vm, 2, root, virt.RootDisk{}, 0), b.Close())
		},
		"kept copy": func(t *testing.T, from, to *sim.Driver, _ *virt.Guest) {
			path := filepath.Join(t.TempDir(), "kept")
			must(t, from.SaveDisk(vm, 0, virt.DiskRoot, path), to.RestoreDisk(vm, 2, virt.DiskRoot, path))
		},
	} {
		t.Run(name, func(t *testing.T) {
			wire, ctx, g := sim.NewNet(), t.Context(), guest(vm)
			from, to := open(t, sim.Config{Net: wire, Sockets: "/a"}), open(t, sim.Config{Net: wire, Sockets: "/b"})
			must(t, from.Build(ctx, g), from.Start(ctx, vm), from.GuestWriteAt(vm, virt.DiskRoot, sector(7), farOffset), from.GuestWrite(vm, "a line"))
			g.Stamp.Epoch, g.DiskEpoch = 2, 2
			carry(t, from, to, &g)
			must(t, to.Build(ctx, g), to.Start(ctx, vm))
			if wantSector(t, to, virt.DiskRoot, farOffset, 7); look(t, to).Wrote != "a line\n" {
				t.Errorf("the disk has the notes %q", look(t, to).Wrote)
			}
		})
	}
}

// A disk has no file until its bytes are needed, and none after it is removed.
func TestOwnDisk_HasAFileOnlyWhileItIsNeeded(t *testing.T) {
	dir, ctx := t.TempDir(), t.Context()
	d := open(t, sim.Config{Dir: dir})
	must(t, d.Build(ctx, guest(vm)), d.Start(ctx, vm), d.GuestWrite(vm, "a line"))
	if files, _ := os.ReadDir(dir); len(files) > 0 {
		t.Errorf("the host has %v", files)
	}
	path, _, err := d.OwnDiskFile(vm, 0, virt.DiskRoot)
	must(t, err)
	f, err := os.Open(path)
	must(t, err)
	defer f.Close()
	head := make([]byte, 100)
	if _, err := f.Read(head); err != nil || !bytes.Contains(head, []byte("a line")) {
		t.Errorf("the file begins with %q (%v)", head, err)
	}
	must(t, d.Remove(ctx, vm), d.RemoveDisks(ctx, vm, virt.AllEpochs, 0))
	if files, _ := os.ReadDir(filepath.Join(dir, "instances")); len(files) > 0 {
		t.Errorf("%v is left", files)
	}
}

func TestRestoreDisk_ReadsWhatEarlierReleasesSaved(t *testing.T) {
	d, path := open(t, sim.Config{}), filepath.Join(t.TempDir(), "kept")
	must(t, os.WriteFile(path, []byte(`{"epoch":5,"id":"root","format":"qcow2","bytes":1073741824,"notes":{"boots":3,"text":"old\n"}}`), 0o600),
		d.RestoreDisk(vm, 0, virt.DiskRoot, path), d.Build(t.Context(), guest(vm)), d.Start(t.Context(), vm))
	if h := look(t, d); h.Wrote != "old\n" || h.Boot != 4 {
		t.Errorf("the guest has %+v", h)
	}
}
