package san

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// hiddenFromUdev is the cookie of an event for which udev runs no rule of the disk subsystem or of other
// packages. These are libdevmapper's DM_UDEV_DISABLE_SUBSYSTEM_RULES_FLAG, DM_UDEV_DISABLE_DISK_RULES_FLAG,
// DM_UDEV_DISABLE_OTHER_RULES_FLAG and DM_UDEV_PRIMARY_SOURCE_FLAG, which dmsetup cannot set.
const hiddenFromUdev = (0x02 | 0x04 | 0x08 | 0x40) << 16

// Mapper makes devices of the volumes of one group. Each has a node of its own in Dir, which exists only
// while its map does. A link to /dev/dm-N could come to name another volume.
type Mapper struct {
	Dir    string
	Prefix string // of the maps' names
}

// Path returns the device node of a volume.
func (m Mapper) Path(name string) string { return filepath.Join(m.Dir, name) }

// call makes one request of linux/dm-ioctl.h, and returns the header of the answer.
func (m Mapper) call(request uintptr, name string, h unix.DmIoctl, targets []byte) (unix.DmIoctl, error) {
	control, err := os.OpenFile("/dev/mapper/control", os.O_RDWR, 0)
	if err != nil {
		return h, fmt.Errorf("the kernel has no device mapper: %w", err)
	}
	defer control.Close()
	h.Version, h.Data_start, h.Data_size = [3]uint32{unix.DM_VERSION_MAJOR}, unix.SizeofDmIoctl, uint32(unix.SizeofDmIoctl+len(targets))
	if copy(h.Name[:], m.Prefix+name) == len(h.Name) {
		return h, fmt.Errorf("the name %s is too long", name)
	}
	buffer, _ := binary.Append(nil, binary.NativeEndian, &h) // It has a fixed size.
	buffer = append(buffer, targets...)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, control.Fd(), request, uintptr(unsafe.Pointer(&buffer[0]))); errno != 0 {
		return h, errno
	}
	_, err = binary.Decode(buffer, binary.NativeEndian, &h)
	return h, err
}

// linearTable returns the targets that join extents of a device.
func linearTable(device uint64, extents []Extent) (table []byte) {
	var start int64
	for _, e := range extents {
		params := fmt.Appendf(nil, "%d:%d %d", unix.Major(device), unix.Minor(device), e.Offset/512)
		params = append(params, bytes.Repeat([]byte{0}, 8-len(params)%8)...)
		spec := unix.DmTargetSpec{Sector_start: uint64(start / 512), Length: uint64(e.Length / 512), Next: uint32(unix.SizeofDmTargetSpec + len(params))}
		copy(spec.Target_type[:], "linear")
		table, _ = binary.Append(table, binary.NativeEndian, &spec)
		table, start = append(table, params...), start+e.Length
	}
	return table
}

// Map creates a volume's device, or gives it other extents, also while it is open.
func (m Mapper) Map(name, lun string, extents []Extent) error {
	var under unix.Stat_t
	if err := unix.Stat(lun, &under); err != nil {
		return fmt.Errorf("find %s: %w", lun, err)
	}
	_, err := m.call(unix.DM_DEV_CREATE, name, unix.DmIoctl{}, nil)
	if err == nil || errors.Is(err, unix.EBUSY) {
		_, err = m.call(unix.DM_TABLE_LOAD, name, unix.DmIoctl{Target_count: uint32(len(extents))}, linearTable(under.Rdev, extents))
	}
	var made unix.DmIoctl
	if err == nil { // Without the flag for suspending, this makes the new table live.
		made, err = m.call(unix.DM_DEV_SUSPEND, name, unix.DmIoctl{Flags: unix.DM_SKIP_LOCKFS_FLAG, Event_nr: hiddenFromUdev}, nil)
	}
	if err == nil {
		err = m.makeNode(name, made.Dev)
	}
	if err != nil {
		return fmt.Errorf("map the logical volume %s: %w", name, err)
	}
	return nil
}

func (m Mapper) makeNode(name string, device uint64) error {
	var have unix.Stat_t
	if unix.Stat(m.Path(name), &have) == nil && have.Rdev == device {
		return nil
	}
	_ = os.Remove(m.Path(name)) // It is usually missing.
	return errors.Join(os.MkdirAll(m.Dir, 0o755), os.Chmod(filepath.Dir(m.Dir), 0o755), os.Chmod(m.Dir, 0o755),
		unix.Mknod(m.Path(name), unix.S_IFBLK|0o600, int(device)))
}

// IsOpen reports whether a process has a volume's device open. One without a map is not.
func (m Mapper) IsOpen(name string) (bool, error) {
	h, err := m.call(unix.DM_DEV_STATUS, name, unix.DmIoctl{}, nil)
	if errors.Is(err, unix.ENXIO) {
		return false, nil
	}
	return h.Open_count > 0, err
}

// Unmap removes a volume's device if it has one. No write of it is then under way. The error is
// unix.EBUSY while it is open.
func (m Mapper) Unmap(name string) error {
	if open, err := m.IsOpen(name); err != nil || open {
		return errors.Join(unix.EBUSY, err)
	}
	if err := os.Remove(m.Path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := m.call(unix.DM_DEV_REMOVE, name, unix.DmIoctl{Event_nr: hiddenFromUdev}, nil); !errors.Is(err, unix.ENXIO) {
		return err
	}
	return nil
}

// Names lists the volumes that have a map.
func (m Mapper) Names() (names []string) {
	for _, file := range (Host{}).glob("block/dm-*/dm/name") {
		if name, ok := strings.CutPrefix(attribute(file, ""), m.Prefix); ok {
			names = append(names, name)
		}
	}
	return names
}
