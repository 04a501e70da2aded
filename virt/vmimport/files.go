package vmimport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/charset"
	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/virt/image"
	"github.com/kilonova/kilonova/virt/nbd"
)

// vmxSetting matches a line that every .vmx file has.
var vmxSetting = lazyregexp.New(`(?mi)^[ \t]*(\.encoding|config\.version|virtualHW\.version)[ \t]*=`)

// ReadFile describes the machines of an OVA, an XVA, an OVF descriptor, a .vmx file or its folder, a
// Proxmox configuration file or a libvirt domain's XML. Their disks may lie beside the file, or
// below one of diskDirs.
func ReadFile(ctx context.Context, path string, diskDirs []string) ([]*Machine, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(path); err != nil {
		return nil, err
	} else if info.IsDir() {
		if path, err = vmxIn(path); err != nil {
			return nil, err
		}
	} else if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	whole := file{path: path}
	head, err := whole.head(512)
	if err != nil {
		return nil, err
	}
	switch {
	case bytes.HasPrefix(head, []byte(xvaDescriptor+"\x00")):
		return readXVA(ctx, whole)
	case bytes.HasPrefix(head, []byte("\x1f\x8b")), bytes.HasPrefix(head, []byte("\x28\xb5\x2f\xfd")):
		return nil, fmt.Errorf("%s is compressed; unpack it first with `gzip -d <FILE >NEW` or `zstd -d <FILE >NEW`", path)
	case len(head) > 262 && string(head[257:262]) == "ustar":
		return readOVA(path)
	}
	text, err := whole.text()
	if err != nil {
		return nil, fmt.Errorf("%s is not an OVA, and cannot be a descriptor: %w", path, err)
	}
	dirs := folders{filepath.Dir(path)}
	for _, dir := range diskDirs {
		if dir, err = filepath.Abs(dir); err != nil {
			return nil, err
		}
		dirs = append(dirs, dir)
	}
	switch isXML := bytes.HasPrefix(bytes.TrimSpace(text), []byte("<")); {
	case !isXML && (vmxSetting.Match(text) || strings.EqualFold(filepath.Ext(path), ".vmx")):
		m, err := readVMX(text, path, dirs)
		return []*Machine{m}, err
	case isVMDKDescriptor(text):
		return nil, errors.New("the file is a VMDK, which describes a disk and no machine; give the .vmx file, or export the machine as an OVA")
	case !isXML:
		return readProxmox(ctx, text, path, dirs)
	case bytes.Contains(text, []byte("Envelope")) && bytes.Contains(text, []byte("VirtualSystem")):
		return readOVF(text, filepath.Base(path), dirs.find)
	}
	m, err := parseLibvirt(text, func(name, format string) (Disk, error) { return openDisk(dirs.find, name, format) })
	if err == nil {
		m.findLibvirtFirmware(ctx, text, dirs)
		m.findLibvirtAutostart()
		m.Live = newLiveLibvirt(m, text, dirs)
	}
	return []*Machine{m}, err
}

func readProxmox(ctx context.Context, text []byte, path string, dirs folders) ([]*Machine, error) {
	copies := newProxmoxCopies(dirs, text)
	open := copies.open
	if strings.HasPrefix(path, "/etc/pve/") {
		open = func(v proxmoxVolume) (Disk, error) {
			return v.openOnHost(ctx, v.ownedByThisHost("/etc/pve/qemu-server", path))
		}
	}
	m, err := parseProxmox(text, path, open)
	if err == nil {
		m.findProxmoxFirmware(ctx, text, open)
		copies.leaveUnusedDisks(m, text, strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)))
	}
	if err == nil && strings.HasPrefix(path, "/etc/pve/") {
		m.Live = newLiveProxmox(m, path)
	}
	return []*Machine{m}, err
}

func readOVA(path string) ([]*Machine, error) {
	f, size, err := file{path: path}.open()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	members, err := image.ListOVA(io.NewSectionReader(f, 0, size))
	if err != nil {
		return nil, err
	}
	var descriptors []string
	for name := range members {
		if strings.EqualFold(filepath.Ext(name), ".ovf") {
			descriptors = append(descriptors, name)
		}
	}
	if len(descriptors) != 1 {
		return nil, fmt.Errorf("%s has %d OVF descriptors instead of one", path, len(descriptors))
	}
	find := func(name string) (file, error) {
		member, ok := members[filepath.Join(filepath.Dir(descriptors[0]), name)]
		if !ok || !filepath.IsLocal(name) || member.Size() == 0 {
			return file{}, fmt.Errorf("the OVA has no data for the file %q: %w", name, fs.ErrNotExist)
		}
		_, offset, length := member.Outer()
		return file{path: path, offset: offset, length: length, member: name}, nil
	}
	descriptor, err := find(filepath.Base(descriptors[0]))
	if err != nil {
		return nil, err
	}
	text, err := descriptor.text()
	if err != nil {
		return nil, err
	}
	opened := openedFiles{}
	all, err := readOVF(text, descriptor.member, opened.record(find))
	if err != nil {
		return nil, err
	}
	var unused []string
	for _, member := range slices.Sorted(maps.Keys(members)) {
		if name, _ := filepath.Rel(filepath.Dir(descriptors[0]), member); !opened[name] && members[member].Size() > 0 {
			unused = append(unused, cmp.Or(name, member))
		}
	}
	leaveFiles(all, unused)
	return all, nil
}

// readOVF reads a descriptor that has a name. If a manifest has that name too, each disk is compared
// with its checksum when it is opened.
func readOVF(text []byte, name string, find func(string) (file, error)) ([]*Machine, error) {
	var sums map[string]image.Checksum
	if manifest, err := find(strings.TrimSuffix(name, filepath.Ext(name)) + ".mf"); err == nil {
		lines, err := manifest.text()
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", manifest, err)
		}
		sums = image.ManifestChecksums(lines)
	}
	findListed := func(name string) (file, error) {
		p, err := find(name)
		if filepath.IsAbs(name) {
			name = filepath.Base(name)
		}
		p.checksum = sums[filepath.Clean(name)]
		return p, err
	}
	return parseOVF(text, func(name string) (Disk, error) { return openDisk(findListed, name, "") })
}

// file is a file or a block device, or a part of one if length is not 0.
type file struct {
	path           string
	offset, length int64
	member         string         // the name of that part in an OVA
	checksum       image.Checksum // zero if no manifest lists it
}

func (p file) same(other file) bool { return p.path == other.path && p.offset == other.offset }

func (p file) String() string {
	if p.member != "" {
		return p.member + " in " + p.path
	}
	return p.path
}

// verify compares the file with its checksum, if it has one.
func (p file) verify(ctx context.Context) error {
	if p.checksum == (image.Checksum{}) {
		return nil
	}
	f, size, err := p.open()
	if err != nil {
		return err
	}
	defer f.Close()
	defer context.AfterFunc(ctx, func() { f.Close() })()
	matches, err := p.checksum.Matches(io.NewSectionReader(f, p.offset, size))
	if err == nil && !matches {
		err = fmt.Errorf("%s does not match the checksum in the manifest (.mf), so it is damaged or from another export", p)
	}
	return cmp.Or(ctx.Err(), err)
}

func (p file) open() (*os.File, int64, error) {
	f, err := os.OpenFile(p.path, os.O_RDONLY|unix.O_NONBLOCK, 0) // A pipe must not block.
	if err != nil {
		return nil, 0, err
	}
	size := p.length
	if size == 0 {
		if size, err = f.Seek(0, io.SeekEnd); err != nil {
			f.Close()
		}
	}
	return f, size, err
}

func (p file) head(limit int64) ([]byte, error) {
	f, size, err := p.open()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, p.offset, min(size, limit)))
}

// text reads a descriptor, and converts it to UTF-8.
func (p file) text() ([]byte, error) {
	text, err := p.head(maxDescriptor + 1)
	if err != nil {
		return nil, err
	}
	if len(text) > maxDescriptor {
		return nil, fmt.Errorf("it is larger than %d MiB", maxDescriptor>>20)
	}
	return charset.ToUTF8(text), nil
}

// qemuFormats has QEMU's name for each format of disk images.
var qemuFormats = map[image.Format]string{image.QCOW2: "qcow2", image.VMDK: "vmdk", image.VDI: "vdi", image.VHD: "vpc", image.VHDX: "vhdx"}

// openDisk describes a disk image. Its format is detected unless it is given as "raw", because a
// guest can write anything at the start of a raw disk.
func openDisk(find func(string) (file, error), name, format string) (Disk, error) {
	p, err := find(name)
	if err != nil {
		return Disk{}, err
	}
	if head, err := p.head(512); err == nil && format != "raw" && isVMDKDescriptor(charset.ToUTF8(head)) {
		return describedVMDK(find, p, name)
	}
	return p.disk(format)
}

// OpenImage describes a disk image in a file. format is "raw", or anything else to detect it.
func OpenImage(path, format string) (Disk, error) { return file{path: path}.disk(format) }

func (p file) disk(format string) (Disk, error) {
	f, size, err := p.open()
	if err != nil {
		return Disk{}, err
	}
	defer f.Close()
	version, err := p.version(f)
	inUse := errors.Is(err, errInUse) // It can be described for a plan, but not read.
	if err != nil && !inUse {
		return Disk{}, err
	}
	fileBytes := size
	source := nbd.Source{Path: p.path, Format: "raw", Offset: p.offset, Length: p.length}
	if format != "raw" {
		if source.Format, size, err = inspect(io.NewSectionReader(f, p.offset, size), inUse); err != nil {
			return Disk{}, err
		}
		if format != "" && source.Format == "raw" {
			return Disk{}, fmt.Errorf("%s is not in the format %s", p.path, format)
		}
	}
	open := func(ctx context.Context) (*Content, error) {
		if inUse {
			return nil, fmt.Errorf("%s is %w", p.path, errInUse)
		}
		if now, err := p.disk(format); err != nil || now.Version != version {
			return nil, errors.Join(err, fmt.Errorf("%s has changed since the import began", p.path))
		}
		if err := p.verify(ctx); err != nil {
			return nil, err
		}
		r, err := openReaders(ctx, source)
		if err != nil {
			return nil, err
		}
		d := r.disks[0]
		if d.Size > size+511 { // QEMU rounds up to sectors.
			return nil, errors.Join(r.Close(), fmt.Errorf("%s holds %d bytes, but its header says %d", p.path, d.Size, size))
		}
		return &Content{ReaderAt: r, Data: d.Data, Close: func() error { return errors.Join(r.Close(), p.checkVersion(version)) }}, nil
	}
	return Disk{Origin: p.String(), Bytes: size, Version: version, Open: open, file: p, fileBytes: fileBytes, raw: source.Format == "raw", inUse: inUse}, nil
}

// checkVersion fails if the disk was written to. Its reader does not notice that of a block device,
// whose modification time stays the same. A temporary file may be gone.
func (p file) checkVersion(version string) error {
	f, _, err := p.open()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	now, err := p.version(f)
	if err == nil && now != version {
		err = fmt.Errorf("%s has changed since the import began", p.path)
	}
	return err
}

var errInUse = errors.New("in use by a running virtual machine; shut that down first")

// version fails if a QEMU process has the file open for writing, which it marks by locking a byte.
func (p file) version(f *os.File) (string, error) {
	const writeLockByte = 101
	lock := unix.Flock_t{Type: unix.F_WRLCK, Start: writeLockByte, Len: 1}
	if unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK {
		return "", fmt.Errorf("%s is %w", p.path, errInUse)
	}
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() {
		return deviceVersion(f)
	}
	return fmt.Sprint(info.Size(), info.ModTime().UnixNano(), p.offset), nil
}

// deviceVersion identifies a block device's content by the kernel's count of the sectors that were
// written to it or discarded since it appeared.
func deviceVersion(f *os.File) (string, error) {
	var s unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &s); err != nil || s.Mode&unix.S_IFMT != unix.S_IFBLK {
		return "", errors.Join(err, fmt.Errorf("%s is neither a file nor a block device", f.Name()))
	}
	boot, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	dir := fmt.Sprintf("/sys/dev/block/%d:%d/", unix.Major(s.Rdev), unix.Minor(s.Rdev))
	sequence, _ := os.ReadFile(dir + "diskseq") // Partitions and older kernels have none.
	counters, err := os.ReadFile(dir + "stat")
	const written, discarded = 6, 13
	fields := strings.Fields(string(counters))
	if err := errors.Join(err, bootErr); err != nil || len(fields) <= discarded {
		return "", errors.Join(err, fmt.Errorf("the kernel does not count the writes to %s", f.Name()))
	}
	return fmt.Sprint(string(boot), dir, string(sequence), fields[written], " ", fields[discarded]), nil
}

func inspect(r *io.SectionReader, inUse bool) (format string, virtualSize int64, err error) {
	info, err := image.InspectFully(r, r.Size())
	if inUse { // It may have grown since it was measured. It is checked again before it is read.
		info.Problems = slices.DeleteFunc(info.Problems, func(p string) bool { return slices.Contains(info.BeyondEnd, p) })
	}
	switch {
	case err != nil:
		return "", 0, err
	case info.Kind != "":
		return "", 0, fmt.Errorf("it is %s instead of a disk image; unpack it first", info.Kind)
	case info.Encrypted:
		return "", 0, errors.New("it is encrypted")
	case len(info.Problems) > 0:
		return "", 0, errors.New(strings.Join(info.Problems, ", "))
	}
	for _, f := range info.Formats {
		if name := qemuFormats[f]; name != "" {
			return name, info.VirtualSize, nil
		}
	}
	return "raw", r.Size(), nil
}
