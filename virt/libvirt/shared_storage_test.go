package libvirt

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/uuid"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// QEMU runs as the distribution's user. A guest gets one shared volume at its start and one while it
// runs. When it is destroyed, libvirt gives an ordinary volume back to root, but not these two: on
// NFS that would cut off a guest that uses them on another host.
func TestSharedStorage_FilesStayWithQEMUsUser(t *testing.T) {
	needQEMU(t)
	r := newRig(t, strict.get(t), defaultURI)
	dir, err := os.MkdirTemp("", "shared-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	volume := func(shared bool) virt.Disk {
		id := uuid.NewString()
		d := virt.Disk{ID: virt.DiskID(id), Path: filepath.Join(dir, id), Format: "raw", SharedStorage: shared, Buffered: true}
		if err := errors.Join(os.Chmod(dir, dirMode), disk.CreateRaw(d.Path, 1<<20)); err != nil {
			t.Fatal(err)
		}
		return d
	}
	atStart, later, ordinary := volume(true), volume(true), volume(false)
	g := r.guest(t)
	g.Stamp = virt.Stamp{Cluster: testCluster, Instance: cluster.InstanceID(uuid.NewString()), Generation: 1, Epoch: 1}
	g.Disks = []virt.Disk{atStart, ordinary}
	boot(t, r, g)
	id := g.Stamp.Instance
	if err := errors.Join(r.Driver.AttachDisk(t.Context(), id, later), r.Driver.Stop(t.Context(), id, virt.Destroy)); err != nil {
		t.Fatal(err)
	}
	for _, d := range []virt.Disk{atStart, later, ordinary} {
		var st unix.Stat_t
		if err := unix.Stat(d.Path, &st); err != nil || (st.Uid != 0) != d.SharedStorage {
			t.Errorf("a volume with SharedStorage=%t belongs to user %d (%v)", d.SharedStorage, st.Uid, err)
		}
	}
}
