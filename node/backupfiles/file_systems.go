package backupfiles

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/node/printable"
)

// maxDevices limits the disks, partitions and logical volumes of a backup.
const maxDevices = 128

// fileSystem is a disk, a partition or a logical volume.
type fileSystem struct {
	device string
	entry  clusterapi.BackupFile
}

var devicePath = lazyregexp.New(`^/dev(/[\w+][\w+.-]{0,127}){1,2}$`)

// problems say why the devices of these types have no files to show.
var problems = map[string]string{
	"":                  "No file system was recognized on it.",
	"swap":              "It is swap space.",
	"crypto_LUKS":       "The guest has encrypted it with LUKS. Restore the backup, and unlock it in a server.",
	"BitLocker":         "The guest has encrypted it with BitLocker. Restore the backup, and unlock it in a server.",
	"LVM2_member":       "It belongs to an LVM volume group that has no complete logical volume in this backup.",
	"linux_raid_member": "It belongs to a RAID array that is not complete in this backup.",
}

// findFileSystems fills v.fileSystems. It mounts nothing, so a damaged one does not affect the others.
func (v *vm) findFileSystems(disks []cluster.BackupDisk) error {
	var lists [4][]string
	for i, command := range []string{"list-devices", "list-partitions", "list-md-devices", "lvs"} {
		out, err := v.fish.text(command)
		if err != nil && (i == 0 || !errors.As(err, new(commandError))) {
			return err
		}
		lists[i] = slices.DeleteFunc(strings.Fields(out), func(d string) bool { return !devicePath.MatchString(d) })
	}
	all := slices.Concat(lists[:]...)
	if len(all) > maxDevices {
		return cluster.Errorf(cluster.Conflict, "The backup has more than %d disks, partitions and logical volumes.", maxDevices)
	}
	deadline := time.Now().Add(startTimeout)
	for _, device := range all {
		if time.Now().After(deadline) {
			return errStopped
		}
		if slices.ContainsFunc(lists[1], func(p string) bool { return p != device && diskOf(p) == device }) {
			continue
		}
		f, err := v.describeDevice(device)
		if err != nil {
			return err
		}
		if kind := f.FileSystem.Type; kind == "linux_raid_member" && len(lists[2]) > 0 || kind == "LVM2_member" && len(lists[3]) > 0 {
			continue
		}
		if i := slices.Index(lists[0], diskOf(device)); i >= 0 && i < len(disks) {
			f.FileSystem.Disk = disks[i].Name
		}
		v.fileSystems = append(v.fileSystems, fileSystem{device, f})
	}
	return nil
}

func diskOf(partition string) string { return strings.TrimRight(partition, "0123456789") }

func (v *vm) describeDevice(device string) (clusterapi.BackupFile, error) {
	var answers [3]string
	for i, command := range []string{"vfs-type", "vfs-label", "blockdev-getsize64"} {
		out, err := v.fish.text(command, device)
		if err != nil && !errors.As(err, new(commandError)) {
			return clusterapi.BackupFile{}, err
		}
		answers[i] = printable.Text(out, 128)
	}
	name := strings.ReplaceAll(strings.TrimPrefix(device, "/dev/"), "/", "-")
	for v.fileSystem(name) != nil {
		name += "_"
	}
	size, _ := strconv.ParseUint(answers[2], 10, 60)
	return clusterapi.BackupFile{
		Name: name, Path: "/" + name, Type: clusterapi.FileTypeFileSystem, SizeBytes: int64(size),
		FileSystem: &clusterapi.BackupFileSystem{Type: answers[0], Label: answers[1], Problem: problems[answers[0]]},
	}, nil
}

func (v *vm) fileSystem(name string) *fileSystem {
	if i := slices.IndexFunc(v.fileSystems, func(f fileSystem) bool { return f.entry.Name == name }); i >= 0 {
		return &v.fileSystems[i]
	}
	return nil
}

// mount makes a file system the root of the VM's paths, so that its symbolic links cannot leave it.
// The kernel replays the journal even for a read-only mount.
func (v *vm) mount(f *fileSystem) error {
	if problem := f.entry.FileSystem.Problem; problem != "" {
		return cluster.Errorf(cluster.Conflict, "%s cannot be read. %s", f.entry.Path, problem)
	}
	if v.mounted == f.device {
		return nil
	}
	v.mounted = ""
	if _, err := v.fish.text("umount-all"); err != nil {
		v.fish.kill()
		return err
	}
	_, err := v.fish.text("mount-ro", f.device, "/")
	if errors.As(err, new(commandError)) {
		return cluster.Errorf(cluster.Conflict, "The %s file system %s is damaged or not supported: %v", f.entry.FileSystem.Type, f.entry.Path, err)
	}
	if err == nil {
		v.mounted = f.device
	}
	return err
}

// watchDamage runs read, and fails if ext4 logs an error meanwhile. That driver skips the damaged
// blocks of a folder without telling the reader.
func (v *vm) watchDamage(read func() error) error {
	before, err := v.lastDamage()
	if err != nil {
		return err
	}
	if err := read(); err != nil {
		return err
	}
	after, err := v.lastDamage()
	if err == nil && after != before && after != "" {
		return commandError(after)
	}
	return err
}

func (v *vm) lastDamage() (last string, err error) {
	log, err := v.fish.text("dmesg")
	for line := range strings.Lines(log) {
		if strings.Contains(line, "EXT4-fs error") {
			last = strings.TrimSpace(line)
		}
	}
	return last, err
}
