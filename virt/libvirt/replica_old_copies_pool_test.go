package libvirt

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// The old copy of a volume is in a pool. It is not forgotten while that is unmounted, and is deleted
// when the pool is back.
func TestRemoveOldCopy_FollowsALinkIntoAPool(t *testing.T) {
	links, pool := t.TempDir(), t.TempDir()
	link, file := filepath.Join(links, "v"), filepath.Join(pool, "v.old-copy")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Symlink(file, link),
		os.Rename(pool, pool+".away"), removeOldCopy(links), os.Rename(pool+".away", pool), removeOldCopy(links)); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{file, links} {
		if _, err := os.Lstat(path); err == nil {
			t.Errorf("%s is left", path)
		}
	}
}

// A volume's pool is another file system than the data directory. Its old copy still becomes the new
// replica.
func TestReuseOldCopy_WorksInAnotherFileSystem(t *testing.T) {
	d := newRig(t, libvirtd(t), "test:///default").Driver.(*Driver)
	pool, err := os.MkdirTemp("/dev/shm", "pool")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(pool)
	id, r := cluster.InstanceID(uuid.NewString()), virt.ReplicaDisk{ID: virt.DiskID(uuid.NewString()), Path: pool + "/new"}
	if err := errors.Join(os.Mkdir(pool+"/v", 0o700), os.WriteFile(pool+"/v/disk", []byte{7}, 0o600), os.WriteFile(r.Path, make([]byte, 512), 0o600),
		d.KeepOldVolume(id, r.ID, pool+"/v/disk"), os.Remove(pool+"/v")); err != nil {
		t.Fatal(err)
	}
	reused, err := d.ReuseOldCopy(t.Context(), id, r, nil)
	data, _ := os.ReadFile(r.Path)
	if left, _ := d.OldCopies(); !reused || err != nil || len(data) != 512 || data[0] != 7 || len(left[id]) > 0 {
		t.Errorf("reused is %t (%v), the replica begins with %.1x, and %v is left", reused, err, data, left)
	}
}
