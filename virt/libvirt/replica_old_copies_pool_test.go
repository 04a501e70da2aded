package libvirt

import (
	"errors"
	"os"
	"testing"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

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
