package vmimport

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
)

// The values of ResourceType, from DMTF's CIM_ResourceAllocationSettingData.
const (
	resourceProcessor = 3
	resourceMemory    = 4
	resourceIDE       = 5
	resourceSCSI      = 6
	resourceEthernet  = 10
	resourceDisk      = 17
)

// ovfReader reads the machines of an OVF descriptor (DMTF DSP0243).
type ovfReader struct {
	files, disks map[string]*element // by ID
	option       string              // the default deployment option
	open         func(name string) (Disk, error)
	opened       map[string]openedFile // by name, because many disks may refer to one file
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
	root, err := parseXML(text)
	if err != nil {
		return nil, fmt.Errorf("the OVF descriptor is not valid XML: %w", err)
	}
	r := ovfReader{open: open, opened: map[string]openedFile{}}
	if r.files, err = byID(root.child("References").all("File"), "id"); err != nil {
		return nil, err
	}
	if r.disks, err = byID(root.all("Disk"), "diskId"); err != nil {
		return nil, err
	}
	for i, option := range root.child("DeploymentOptionSection").all("Configuration") {
		if i == 0 || option.attr("default") == "true" {
			r.option = option.attr("id")
		}
	}
	systems := root.all("VirtualSystem")
	if len(systems) == 0 && len(root.all("Content")) > 0 {
		return nil, errors.New("the descriptor is in the format OVF 0.9, which is not supported; export the machine again, or convert it with VMware's ovftool")
	}
	if len(systems) == 0 || len(systems) > maxDevices {
		return nil, fmt.Errorf("the OVF descriptor has %d virtual machines", len(systems))
	}
	var all []*Machine
	var total totals
	sum := sha256.Sum256(text)
	for i, system := range systems {
		if len(system.all("VirtualSystem")) > 0 {
			return nil, errors.New("the OVF descriptor has a virtual machine inside another")
		}
		m := &Machine{ID: fmt.Sprintf("ovf %x %d", sum, i), Name: cmp.Or(system.value("Name"), system.attr("id"))}
		r.readSettings(m, system)
		r.readItems(m, system.child("VirtualHardwareSection").all("Item", "StorageItem", "EthernetPortItem"))
		readVirtualBox(m, system.child("Machine", "Hardware"))
		if err := total.add(m); err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

// byID indexes elements by an attribute, which must be unique.
func byID(elements []*element, attribute string) (map[string]*element, error) {
	index := map[string]*element{}
	for _, e := range elements {
		id := e.attr(attribute)
		if other := index[id]; other != nil && !slices.Equal(other.attrs, e.attrs) {
			return nil, fmt.Errorf("the OVF descriptor has two %s elements with the ID %.64q", e.name, id)
		} else if id != "" {
			index[id] = e
		}
	}
	return index, nil
}

func (r *ovfReader) readSettings(m *Machine, system *element) {
	os := system.child("OperatingSystemSection")
	m.Windows = strings.HasPrefix(os.attr("osType"), "win") || strings.Contains(strings.ToLower(os.value("Description")+os.value("OSType")), "windows")
	for _, setting := range system.all("Config", "ExtraConfig") {
		switch key, value := strings.ToLower(setting.attr("key")), strings.ToLower(setting.attr("value")); key {
		case "firmware":
			m.UEFI = value == "efi"
		case "bootoptions.efisecurebootenabled", "uefi.secureboot.enabled":
			m.SecureBoot = value == "true"
		}
	}
	if len(system.all("Property")) > 0 {
		m.Warn("Its OVF properties are not passed to the guest, which may need them at its first boot.")
	}
	if r.option != "" {
		m.Warn("It gets the size of the deployment option %q.", r.option)
	}
}

func (r *ovfReader) readItems(m *Machine, items []*element) {
	items = slices.DeleteFunc(items, func(item *element) bool {
		options := strings.Fields(item.attr("configuration"))
		return len(options) > 0 && !slices.Contains(options, r.option) || item.attr("bound") == "min" || item.attr("bound") == "max"
	})
	var disks []*element
	controllers := map[string]*element{}
	for _, item := range items {
		controllers[item.value("InstanceID")] = item
		switch subtype := strings.ToLower(item.value("ResourceSubType")); number(item.value("ResourceType")) {
		case resourceProcessor:
			m.VCPUs, m.CoresPerSocket = number(item.value("VirtualQuantity")), number(item.value("CoresPerSocket"))
		case resourceMemory:
			m.MemoryMiB = scaled(number(item.value("VirtualQuantity")), ovfUnit(item.value("AllocationUnits"), 1<<20)) >> 20
		case resourceEthernet:
			m.NICs = append(m.NICs, NIC{MAC: item.value("Address"), Model: subtype, Network: item.value("Connection")})
		case resourceDisk:
			disks = append(disks, item)
		default:
			if m.TPM = m.TPM || strings.Contains(subtype, "vtpm"); strings.Contains(subtype, "passthrough") && strings.Contains(subtype, "pci") {
				m.Warn("Its PCI device %q is left out.", item.value("ElementName"))
			}
		}
	}
	if len(disks) > maxDevices {
		m.Refuse("It has more than %d disks.", maxDevices)
		return
	}
	// The firmware boots from the first disk of the first controller, which need not be listed first.
	first := map[string]int{}
	for i, item := range slices.Backward(disks) {
		first[controllers[item.value("Parent")].value("ResourceType")] = i
	}
	slices.SortStableFunc(disks, func(a, b *element) int {
		x, y := controllers[a.value("Parent")], controllers[b.value("Parent")]
		return cmp.Or(cmp.Compare(first[x.value("ResourceType")], first[y.value("ResourceType")]),
			cmp.Compare(number(x.value("Address")), number(y.value("Address"))),
			cmp.Compare(number(a.value("AddressOnParent")), number(b.value("AddressOnParent"))))
	})
	for _, item := range disks {
		name, d, err := r.disk(m, item.value("HostResource"))
		m.addDisk(name, ovfController(controllers[item.value("Parent")]), d, err)
	}
}

// disk follows a reference such as "ovf:/disk/vmdisk1".
func (r *ovfReader) disk(m *Machine, reference string) (name string, _ Disk, _ error) {
	id := path.Base(reference)
	entry, f := r.disks[id], r.files[id]
	if strings.Contains(reference, "/disk/") {
		f = r.files[entry.attr("fileRef")]
	} else if strings.Contains(reference, "/file/") {
		entry = nil // A disk may have the same ID.
	}
	capacity := scaled(number(entry.attr("capacity")), ovfUnit(entry.attr("capacityAllocationUnits"), 1))
	name = cmp.Or(f.attr("href"), id)
	switch {
	case entry.attr("parentRef") != "":
		return name, Disk{}, errors.New("it holds only the changes to another disk, as a snapshot does")
	case entry != nil && entry.attr("fileRef") == "" && capacity > 0:
		return name, Disk{Bytes: capacity, Version: Blank}, nil
	case f == nil:
		return name, Disk{}, errors.New("the descriptor has neither a file nor a size for it")
	case f.attr("chunkSize") != "", f.attr("compression") != "" && f.attr("compression") != "identity":
		return name, Disk{}, errors.New("its file is split or compressed with gzip; export it again without those options")
	}
	d, err := r.openFile(name)
	if err == nil && d.Open != nil {
		err = compareWithOVF(m, d, capacity, number(f.attr("size")), entry.attr("format"))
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

var ovfSparseFormat = regexp.MustCompile(`(?i)#streamOptimized|qcow`)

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

func ovfController(item *element) Controller {
	subtype := strings.ToLower(item.value("ResourceSubType"))
	switch kind := number(item.value("ResourceType")); {
	case kind == resourceIDE && subtype != "ahci":
		return IDE
	case strings.Contains(subtype, "nvme"):
		return NVMe
	case strings.Contains(subtype, "virtio"):
		return VirtioSCSI
	case strings.Contains(subtype, "sas"):
		return LSISAS
	case kind != resourceSCSI:
		return SATA
	case subtype == "virtualscsi":
		return PVSCSI
	case subtype == "buslogic":
		return BusLogic
	}
	return LSIParallel
}

var ovfPowerOfTwo = regexp.MustCompile(`^byte\*2\^(\d\d?)$`)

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

// readVirtualBox takes what VirtualBox writes only in its own section.
func readVirtualBox(m *Machine, hardware *element) {
	m.UEFI = m.UEFI || strings.HasPrefix(hardware.child("Firmware").attr("type"), "EFI")
	enabled := slices.DeleteFunc(hardware.child("Network").all("Adapter"), func(a *element) bool { return a.attr("enabled") != "true" })
	for i, adapter := range enabled[:min(len(enabled), len(m.NICs))] {
		m.NICs[i].MAC = cmp.Or(m.NICs[i].MAC, adapter.attr("MACAddress"))
	}
}
