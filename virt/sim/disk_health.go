package sim

import (
	"encoding/json"
	"io/fs"
	"os"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/durable"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.DiskKeeper = (*Driver)(nil)

// OwnDiskFile implements virt.DiskKeeper. A simulated guest's own disks are records.
func (d *Driver) OwnDiskFile(cluster.InstanceID, uint64, virt.DiskID) (path, format string, err error) {
	return "", "", nil
}

// OwnDisks lists the own disks that this host has of an instance, by epoch.
func (d *Driver) OwnDisks(id cluster.InstanceID) (map[uint64][]virt.DiskID, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := map[uint64][]virt.DiskID{}
	for _, f := range d.records[id].Storage.Files {
		all[f.Epoch] = append(all[f.Epoch], f.ID)
	}
	return all, nil
}

// SaveDisk implements virt.DiskKeeper.
func (d *Driver) SaveDisk(id cluster.InstanceID, epoch uint64, disk virt.DiskID, path string) error {
	saved, err := locked(d, OpMakeReplica, func() ([]byte, error) {
		r := d.records[id]
		i := r.Storage.index(epoch, disk)
		if i < 0 {
			return nil, fs.ErrNotExist
		}
		return json.Marshal(r.Storage.Files[i])
	})
	if err != nil {
		return err
	}
	return durable.Replace(path, saved)
}

// RestoreDisk implements virt.DiskKeeper.
func (d *Driver) RestoreDisk(id cluster.InstanceID, epoch uint64, _ virt.DiskID, path string) error {
	saved, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var f file
	if err := json.Unmarshal(saved, &f); err != nil {
		return err
	}
	_, err = locked(d, OpMakeReplica, func() (struct{}, error) {
		r := d.records[id]
		f.Epoch, r.Format = epoch, recordFormat
		r.Storage.put(f)
		return struct{}{}, d.put(id, r)
	})
	return err
}
