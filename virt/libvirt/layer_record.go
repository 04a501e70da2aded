package libvirt

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

// layerRecord says which volume the block devices in a definition belong to. A layer's own name does not,
// because a clone can take over the layers of its origin.
type layerRecord struct {
	Volume  string   `json:"volume"`  // virt.Disk.Path
	Devices []string `json:"devices"` // that the definition may have as the disk's source
}

// layerRecords is held while an instance's records are changed.
var layerRecords sync.Mutex

func (s store) layersOf(id cluster.InstanceID) (all map[virt.DiskID]layerRecord, file string, err error) {
	at, err := s.at(id)
	if err != nil {
		return nil, "", err
	}
	all, file = map[virt.DiskID]layerRecord{}, filepath.Join(at.dir, "layers")
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, "", fmt.Errorf("read %s: %w", file, err)
	}
	return all, file, nil
}

// volumeOf returns the path of the volume that a disk on a block device is.
func (s store) volumeOf(id cluster.InstanceID, disk diskView) (string, error) {
	all, _, err := s.layersOf(id)
	if r := all[disk.id()]; slices.Contains(r.Devices, disk.Source.Dev) {
		return r.Volume, nil
	}
	return disk.Source.Dev, err
}

// recordLayers is called before a definition gets any of these devices. With keep, it may still have
// earlier ones.
func (s store) recordLayers(id cluster.InstanceID, disk virt.DiskID, volume string, devices []string, keep bool) error {
	layerRecords.Lock()
	defer layerRecords.Unlock()
	all, file, err := s.layersOf(id)
	if err != nil {
		return err
	}
	old, r := all[disk], layerRecord{Volume: volume}
	if keep && old.Volume == volume {
		devices = slices.Concat(devices, old.Devices)
	}
	r.Devices = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(devices))), func(dev string) bool { return dev == volume })
	if slices.Equal(r.Devices, old.Devices) && (len(r.Devices) == 0 || old.Volume == volume) {
		return nil
	}
	all[disk] = r
	text, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return durable.Replace(file, text)
}
