package libvirt

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/virt"
)

// needStablePages makes the paths that begin so seem to be on btrfs under an old kernel.
func needStablePages(t *testing.T, prefix string) {
	before := needsStablePages
	needsStablePages = func(path string) bool { return strings.HasPrefix(path, prefix) }
	t.Cleanup(func() { needsStablePages = before })
}

func TestCache_IsWritebackWhereStablePagesAreNeeded(t *testing.T) {
	dir := t.TempDir()
	needStablePages(t, dir)
	p, file := platform{domainType: "kvm", diskCache: store{root: "/none"}.cacheOf, stablePages: needsStablePages}, filepath.Join(dir, "volume")
	for _, one := range []virt.Disk{{}, {Shared: true}, {Shared: true, SharedStorage: true, Buffered: true, Exported: true}} {
		if d := renderDisk(laidDisk{Disk: one, path: file}, p).Driver; d.Cache != "writeback" || d.IO != "" {
			t.Errorf("%+v gets %+v", one, d)
		}
	}
	p.diskCache = func(string) string { return "none" }
	if d := renderOverlay(laidDisk{Disk: virt.Disk{ID: "v", Path: file}, path: file}, testGuest(), p, place{"/instance"}).Driver; d.Cache != "writeback" || d.IO != "" {
		t.Errorf("the overlay of such a disk gets %+v", d)
	}
}

func (b *bench) rootCache() string {
	v, err := b.driver.look(b.ctx, b.dom(), 0)
	b.must("read the definition", err)
	root, _ := v.disk(virt.DiskRoot)
	return root.Driver.Cache
}

// A guest with direct I/O loses it when it migrates to such a file system, and when it starts on one
// with an earlier definition. Its disk does not move to one while it runs.
func TestQEMU_GuestNeverHasDirectIOWhereStablePagesAreNeeded(t *testing.T) {
	j := newJourney(t, nil)
	if j.rootCache() != "none" {
		t.Skip("the test's directory has no direct I/O")
	}
	needStablePages(t, j.there.config.DataDir)
	target := virt.Disk{ID: "v", Path: filepath.Join(j.there.config.DataDir, "volume"), Format: "raw"}
	j.is("move the disk", j.driver.CopyDisk(j.ctx, j.id, virt.DiskMove{ID: "move", Disk: virt.DiskRoot, To: target, Bytes: 1 << 40}), virt.ErrUnsupported)
	j.must("end the move", j.driver.EndDiskMove(j.ctx, j.id, false))
	j.receive()
	j.must("migrate", j.driver.Migrate(j.ctx, j.id, j.landing, virt.MigrateOptions{CopyDisks: []virt.DiskID{virt.DiskRoot}}, nil))
	j.arrived()

	defined := newBench(t, nil)
	needStablePages(t, defined.config.DataDir)
	defined.start()
	if migrated, started := j.there.rootCache(), defined.rootCache(); migrated != "writeback" || started != "writeback" {
		t.Errorf("the cache mode is %s after a migration, and %s after a start", migrated, started)
	}
}

// A guest is suspended with direct I/O, as by an earlier release, and resumes without it.
func TestQEMU_GuestResumesWithoutDirectIOWhereStablePagesAreNeeded(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	if b.rootCache() != "none" {
		t.Skip("the test's directory has no direct I/O")
	}
	b.must("save", b.driver.Save(b.ctx, b.id))
	needStablePages(t, b.config.DataDir)
	b.must("resume", b.driver.Start(b.ctx, b.id))
	if got := b.rootCache(); got != "writeback" {
		t.Errorf("the cache mode is %s", got)
	}
}
