package vmimport

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/xmltree"
)

var (
	proxmoxVolumeLine = lazyregexp.New(`(?m)^[ \t]*(?:ide|sata|scsi|virtio|unused|efidisk|tpmstate)\d+:(.*)$`)
	proxmoxSize       = lazyregexp.New(`^(\d+(?:\.\d+)?)(?:([KMGT])(?:IB)?)?$`)
)

// lvmExtent is the unit to which a storage may have rounded up the size of a volume.
const lvmExtent = 4 << 20

// proxmoxVolume is a volume that a configuration names.
type proxmoxVolume struct {
	id            string // such as "local:100/vm-100-disk-0.qcow2"
	storage, name string // its first and its last part
	path          string // all after the storage
	format        string // may be empty
	bytes         int64  // 0 if the configuration does not say
}

func parseProxmoxVolume(setting string) (_ proxmoxVolume, isDisk bool) {
	options := proxmoxOptions(setting, "file")
	v := proxmoxVolume{id: xmltree.Clip(cmp.Or(options["file"], options["volume"])), format: options["format"]}
	v.storage, v.path, _ = strings.Cut(v.id, ":")
	v.name = filepath.Base(v.path)
	if size := proxmoxSize.FindStringSubmatch(strings.ToUpper(options["size"])); size != nil {
		n, _ := strconv.ParseFloat(size[1], 64) // Its range is limited below.
		v.bytes = int64(min(n*float64(libvirtUnit(cmp.Or(size[2], "b"))), 1<<60))
	}
	return v, v.id != "" && options["media"] != "cdrom"
}

// formatOf returns the format of a file that holds the volume. Proxmox never detects one either.
func (v proxmoxVolume) formatOf(name string) string {
	return cmp.Or(map[string]string{".qcow2": "qcow2", ".vmdk": "vmdk", ".raw": "raw"}[filepath.Ext(name)], v.format, "raw")
}

// proxmoxCopies finds the copies of volumes by their names. Each storage numbers its volumes
// separately, so a file may be that of another volume, such as the one that a move has left unused.
type proxmoxCopies struct {
	dirs    folders
	volumes map[string][]proxmoxVolume // by name, including unused ones and those of snapshots
	opened  openedFiles
}

func newProxmoxCopies(dirs folders, configuration []byte) proxmoxCopies {
	c := proxmoxCopies{dirs, map[string][]proxmoxVolume{}, openedFiles{}}
	for _, line := range proxmoxVolumeLine.FindAllSubmatch(configuration, -1) {
		if v, isDisk := parseProxmoxVolume(string(line[1])); isDisk {
			c.volumes[v.name] = append(c.volumes[v.name], v)
		}
	}
	return c
}

func (c proxmoxCopies) open(v proxmoxVolume) (Disk, error) {
	path, err := c.locate(v)
	if err != nil {
		return Disk{}, err
	}
	d, err := openDisk(c.opened.record(c.dirs.find), path, v.formatOf(path))
	if err == nil && v.bytes != 0 && (d.Bytes < v.bytes || d.Bytes > (v.bytes+lvmExtent-1)/lvmExtent*lvmExtent) {
		err = errOtherSize(d, d.Bytes, v.bytes)
	}
	return d, err
}

// locate prefers a folder with the storage's name, and a file with the volume's exact name.
func (c proxmoxCopies) locate(v proxmoxVolume) (string, error) {
	var ofStorage folders
	for _, dir := range c.dirs {
		if ofStorage = append(ofStorage, filepath.Join(dir, v.storage)); filepath.Base(dir) == v.storage {
			ofStorage = append(ofStorage, dir)
		}
	}
	if path, err := ofStorage.copyOf(v); err != nil || path != "" {
		return path, err
	}
	path, err := c.dirs.copyOf(v)
	if path == "" {
		return "", cmp.Or(err, errNotInFolders(v.name))
	}
	for _, other := range slices.Concat(c.volumes[v.name], c.volumes[filepath.Base(path)]) {
		if other.id != v.id && (other.bytes == v.bytes || other.bytes == 0 || v.bytes == 0) {
			return "", fmt.Errorf("%s could be the copy of %s or of %s; put the copy of %[2]s into a folder named %[4]q beside the configuration",
				path, v.id, other.id, v.storage)
		}
	}
	return path, nil
}

// copyOf returns the file with a volume's path, as a directory storage has it, or else with its name, or
// else the one that adds a format's extension to that.
func (dirs folders) copyOf(v proxmoxVolume) (string, error) {
	if v.path != v.name && filepath.IsLocal(v.path) {
		if path, err := dirs.only(v.path, "images/"+v.path); err != nil || path != "" {
			return path, err
		}
	}
	if path, err := dirs.only(v.name); err != nil || path != "" {
		return path, err
	}
	return dirs.only(v.name+".qcow2", v.name+".raw", v.name+".img")
}
