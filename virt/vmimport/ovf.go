package vmimport

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/ovf"
	"github.com/kilonova/kilonova/internal/xmltree"
)

// ovfReader makes machines of the virtual systems of an OVF descriptor.
type ovfReader struct {
	*ovf.Envelope
	files  map[string]ovf.File // by ID
	disks  map[string]ovf.Disk
	open   func(name string) (Disk, error)
	opened map[string]openedFile // by name, because many disks may refer to one file
}

type openedFile struct {
	disk Disk
	err  error
}

// DescribeOVF reads a descriptor without its files. Its disks have the sizes that it gives, and no Open.
func DescribeOVF(text []byte) ([]*Machine, error) {
	return parseOVF(text, func(name string) (Disk, error) { return Disk{Origin: name, file: file{path: name}}, nil })
}

func parseOVF(text []byte, open func(name string) (Disk, error)) ([]*Machine, error) {
	envelope, err := ovf.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("the OVF descriptor is not valid XML: %w", err)
	}
	r, root := ovfReader{Envelope: envelope, open: open, opened: map[string]openedFile{}}, envelope.Root
	if r.files, err = byID(r.Files, "File", func(f ovf.File) string { return f.ID }); err != nil {
		return nil, err
	}
	if r.disks, err = byID(r.Disks, "Disk", func(d ovf.Disk) string { return d.ID }); err != nil {
		return nil, err
	}
	systems := root.All("VirtualSystem")
	if len(systems) == 0 && len(root.All("Content")) > 0 {
		return nil, errors.New("the descriptor is in the format OVF 0.9, which is not supported; export the machine again, or convert it with VMware's ovftool")
	}
	if len(systems) == 0 || len(systems) > maxDevices {
		return nil, fmt.Errorf("the OVF descriptor has %d virtual machines", len(systems))
	}
	var all []*Machine
	var total totals
	sum := sha256.Sum256(text)
	for i, system := range systems {
		if len(system.All("VirtualSystem")) > 0 {
			return nil, errors.New("the OVF descriptor has a virtual machine inside another")
		}
		m := &Machine{ID: fmt.Sprintf("ovf %x %d", sum, i), Name: cmp.Or(system.Value("Name"), system.Attr("id"))}
		r.readSettings(m, system)
		r.readItems(m, system)
		readVirtualBox(m, system.Child("Machine"))
		implyOVF(m, system)
		if err := total.add(m); err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	var unused []string
	for _, f := range r.Files {
		if _, used := r.opened[f.Href]; !used && f.Href != "" {
			unused = append(unused, f.Href)
		}
	}
	leaveFiles(all, unused)
	return all, nil
}

// byID indexes the elements of a kind by their IDs, which must be unique.
func byID[T comparable](elements []T, kind string, idOf func(T) string) (map[string]T, error) {
	index := map[string]T{}
	for _, e := range elements {
		id := idOf(e)
		if other, known := index[id]; known && other != e {
			return nil, fmt.Errorf("the OVF descriptor has two %s elements with the ID %.64q", kind, id)
		} else if id != "" {
			index[id] = e
		}
	}
	return index, nil
}

// resolve follows an item's reference, such as "ovf:/disk/vmdisk1". oVirt omits the first slash.
func (r *ovfReader) resolve(item *xmltree.Element) (ovf.Disk, ovf.File) {
	reference := item.Value("HostResource")
	id := path.Base(cmp.Or(reference, item.Value("InstanceID"))) // XenCenter may give a disk and its item one ID.
	if reference == "" && number(item.Value("ResourceType")) != resourceExtent {
		return ovf.Disk{}, ovf.File{}
	}
	if entry, ok := r.disks[id]; ok && !strings.Contains(reference, "file/") || strings.Contains(reference, "disk/") {
		return entry, r.files[entry.File]
	}
	return ovf.Disk{}, r.files[id]
}

func (r *ovfReader) disk(m *Machine, item *xmltree.Element) (name string, _ Disk, _ error) {
	entry, f := r.resolve(item)
	capacity := scaled(number(entry.Capacity), ovfUnit(entry.Unit, 1))
	name = cmp.Or(f.Href, path.Base(item.Value("HostResource")))
	switch {
	case entry.Parent != "":
		return name, Disk{}, errors.New("it holds only the changes to another disk, as a snapshot does")
	case entry.File == "" && capacity > 0:
		return name, Disk{Bytes: capacity, Version: Blank}, nil
	case f.ID == "":
		return name, Disk{}, errors.New("the descriptor has neither a file nor a size for it")
	case f.Split, f.Compressed:
		return name, Disk{}, errors.New("its file is split or compressed with gzip; export it again without those options")
	}
	d, err := r.openFile(name)
	if err == nil && d.Open != nil {
		err = compareWithOVF(m, d, capacity, number(f.Size), entry.Format)
	}
	d.Bytes = max(d.Bytes, capacity)
	return name, d, err
}

func (r *ovfReader) openFile(name string) (Disk, error) {
	if known, ok := r.opened[name]; ok {
		return known.disk, known.err
	}
	d, err := r.open(name)
	if plain, escapeErr := url.PathUnescape(name); errors.Is(err, fs.ErrNotExist) && escapeErr == nil && plain != name {
		d, err = r.open(plain)
	}
	for otherName, other := range r.opened {
		if err == nil && other.err == nil && d.Open != nil && other.disk.file.same(d.file) {
			err = fmt.Errorf("it and %s are both found in %s", otherName, d.Origin)
		}
	}
	r.opened[name] = openedFile{d, err}
	return d, err
}

var ovfSparseFormat = lazyregexp.New(`(?i)#streamOptimized|qcow`)

// compareWithOVF compares a disk with the capacity and the file size that its descriptor gives, each
// of which may be 0. People raise a capacity to grow a disk, and repack a file without correcting its
// size, so one difference alone is only noted if the file's own tables show that it is complete.
func compareWithOVF(m *Machine, d Disk, capacity, fileBytes int64, format string) error {
	otherFile := fileBytes != 0 && d.fileBytes != 0 && fileBytes != d.fileBytes && fileBytes != d.Bytes
	switch {
	case otherFile && d.Bytes != capacity:
		return errOtherSize(d, d.fileBytes, fileBytes)
	case d.raw && d.Bytes < capacity && (fileBytes == 0 || ovfSparseFormat.MatchString(format)):
		return errOtherSize(d, d.Bytes, capacity)
	case otherFile:
		m.Warn("%s has %d bytes, but the descriptor says %d. Check that both are from the same export.", d.Origin, d.fileBytes, fileBytes)
	case capacity != 0 && d.Bytes != capacity:
		m.Warn("The disk in %s has %d bytes, but the descriptor says %d. Check that both are from the same export.", d.Origin, d.Bytes, capacity)
	}
	if d.Bytes != capacity {
		return checkUnsized(m, d)
	}
	return nil
}

var ovfPowerOfTwo = lazyregexp.New(`^byte\*2\^(\d\d?)$`)

// ovfUnit returns the bytes in a unit such as "byte * 2^20", or 0 if it is unknown.
func ovfUnit(text string, absent int64) int64 {
	text = strings.ToLower(strings.ReplaceAll(text, " ", ""))
	if m := ovfPowerOfTwo.FindStringSubmatch(text); m != nil {
		return 1 << min(number(m[1]), 60)
	}
	return map[string]int64{
		"": absent, "byte": 1, "bytes": 1, "kilobytes": 1 << 10, "kb": 1 << 10, "megabytes": 1 << 20, "mb": 1 << 20, "gigabytes": 1 << 30, "gb": 1 << 30,
	}[text]
}
