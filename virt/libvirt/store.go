package libvirt

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

// The names below the data directory.
const (
	instancesDir  = "instances"
	disksPrefix   = "disks-" // and the epoch: the directory of the disks that were made for it
	diskPrefix    = "disk."  // and the disk's ID; see place.disk
	configFile    = "disk.config"
	configSumFile = "disk.config.sha256"
	consoleFile   = "console.log"
	nvramFile     = "nvram.fd"
	serialFile    = "serial.sock"
	tornFile      = "torn"      // see Driver.tear
	frozenFile    = "frozen"    // the guest's file systems are frozen, or may be
	pluggingFile  = "plugging"  // see Driver.plugIn
	backupFile    = "backup"    // QEMU may have the block nodes of a backup
	changesFile   = "changes"   // the blocks that were written since backups, see package changes
	pausedFile    = "paused"    // see Driver.pauseBriefly
	scanningFile  = "scanning"  // see Driver.startMirrorJob
	freeingFile   = "freeing"   // see freeing.free
	capturePrefix = "capture."  // and a number: the copies that QEMU is making of disks
	removedPrefix = ".removed-" // a directory whose deletion has begun
)

// dirMode lets QEMU's own user pass through, but not look around.
const dirMode fs.FileMode = 0o711

// store lays out the files of the instances below one directory.
type store struct{ root string }

// prepare makes the directory, and opens it to QEMU's user.
func (s store) prepare() error {
	if err := os.MkdirAll(s.root, dirMode); err != nil {
		return err
	}
	return os.Chmod(s.root, dirMode) // whatever the umask made of it
}

// place is where one instance's files are.
type place struct{ dir string }

// at gives an instance's place. Only a UUID in canonical form becomes a path.
func (s store) at(id cluster.InstanceID) (place, error) {
	if _, err := parseID(id); err != nil {
		return place{}, err
	}
	return place{dir: filepath.Join(s.root, string(id))}, nil
}

// parseID accepts UUIDs as Kilonova writes them: lower case, with hyphens.
func parseID(id cluster.InstanceID) (uuid.UUID, error) {
	u, err := uuid.Parse(string(id))
	if err != nil || u.String() != string(id) {
		return uuid.UUID{}, fmt.Errorf("instance ID %q is not a UUID in canonical form", id)
	}
	return u, nil
}

// disks is the directory of the disks that were made for an epoch.
func (p place) disks(epoch uint64) string {
	return filepath.Join(p.dir, disksPrefix+strconv.FormatUint(epoch, 10))
}

// disk is one of them. Where AppArmor is on, libvirt's virt-aa-helper has to read an overlay, to learn which other files its guest needs, and its own profile
// lets it read files by their names: disk.* is among those.
func (p place) disk(epoch uint64, id virt.DiskID) string {
	return filepath.Join(p.disks(epoch), diskPrefix+string(id))
}

func (p place) serial() string    { return filepath.Join(p.dir, serialFile) }
func (p place) config() string    { return filepath.Join(p.dir, configFile) }
func (p place) configSum() string { return filepath.Join(p.dir, configSumFile) }
func (p place) console() string   { return filepath.Join(p.dir, consoleFile) }
func (p place) nvram() string     { return filepath.Join(p.dir, nvramFile) }
func (p place) torn() string      { return filepath.Join(p.dir, tornFile) }
func (p place) frozen() string    { return filepath.Join(p.dir, frozenFile) }
func (p place) plugging() string  { return filepath.Join(p.dir, pluggingFile) }
func (p place) backup() string    { return filepath.Join(p.dir, backupFile) }
func (p place) changes() string   { return filepath.Join(p.dir, changesFile) }
func (p place) scanning() string  { return filepath.Join(p.dir, scanningFile) }
func (p place) freeing() string   { return filepath.Join(p.dir, freeingFile) }
func (p place) paused() string    { return filepath.Join(p.dir, pausedFile) }

// clearCaptures removes the files of a backup job of libvirt. See endBackup.
func (p place) clearCaptures() error {
	left, err := filepath.Glob(filepath.Join(p.dir, capturePrefix+"*"))
	for _, path := range left {
		err = errors.Join(err, removeFile(path))
	}
	return err
}

// make makes the instance's directory, and that for the disks of an epoch.
func (p place) make(epoch uint64) error {
	for _, dir := range []string{p.dir, p.disks(epoch)} {
		if err := os.Mkdir(dir, dirMode); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := os.Chmod(dir, dirMode); err != nil {
			return err
		}
	}
	return nil
}

// epochs lists, ascending, those that the instance has disks of.
func (p place) epochs() ([]uint64, error) {
	entries, err := os.ReadDir(p.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var list []uint64
	for _, e := range entries {
		number, ours := strings.CutPrefix(e.Name(), disksPrefix)
		if n, err := strconv.ParseUint(number, 10, 64); ours && err == nil && e.IsDir() {
			list = append(list, n)
		}
	}
	slices.Sort(list)
	return list, err
}

func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// remove deletes a directory of an instance. It renames the directory first, so that it disappears
// in one step, and purge finishes the deletion after a crash. The rename is synced: the cluster drops
// the tombstone once the removal is reported, so disks that a power loss restored would stay for ever.
func (s store) remove(dir string) error {
	there, err := exists(dir)
	if err != nil {
		return err
	}
	if !there { // An earlier attempt may have ended between the rename and the sync.
		if err := durable.SyncDir(filepath.Dir(dir)); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	gone := filepath.Join(s.root, removedPrefix+rand.Text()) // A new directory would not fit on a full disk.
	if err := os.Rename(dir, gone); err != nil {
		return err
	}
	return errors.Join(durable.SyncDir(filepath.Dir(dir)), os.RemoveAll(gone))
}

// purge finishes removals that a crash interrupted.
func (s store) purge() error {
	entries, err := os.ReadDir(s.root)
	if err != nil {
		return err
	}
	var errs []error
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), removedPrefix) {
			errs = append(errs, os.RemoveAll(filepath.Join(s.root, e.Name())))
		}
	}
	return errors.Join(errs...)
}
