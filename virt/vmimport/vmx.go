package vmimport

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

var (
	vmxLine   = lazyregexp.New(`^([^\s="]+)\s*=\s*(?:"([^"]*)"|([^"“”'#]*?))\s*(?:#.*)?$`)
	vmxEscape = lazyregexp.New(`\|[[:xdigit:]]{2}`)
	vmxDevice = lazyregexp.New(`^(scsi|sata|ide|nvme|ethernet|floppy)(\d{1,2})(?::(\d{1,3}))?\.present$`)

	vmxControllers = map[string]Controller{
		"sata": SATA, "ide": IDE, "nvme": NVMe, "pvscsi": PVSCSI, "lsisas1068": LSISAS, "lsilogic": LSIParallel, "buslogic": BusLogic,
	}

	// harmlessVMware matches VMware's own bookkeeping, and devices that every server has or none needs.
	harmlessVMware = anyOf(`\.encoding config\.version annotation extendedConfigFile cleanShutdown softPowerOff nvram vm\.(createDate|lastPower.*)
		(virtualHW|pciBridge\d+|vmci\d*|hpet0|svga|mks|gui|tools\w*|powerType|migrate|vmotion|monitor|replay|log|vmware\.tools|vmxstats|viv)\..*
		(usb|usb_xhci|ehci)(:\d+)?\.(present|deviceType|port|parent|speed) (guest|host|user)CPUID\..* numa\.autosize\..* uuid\.(location|action)
		sched\.(swap\..*|cpu\.units) guest(OS|info)\.detailed\.data remoteDisplay\..* bios\.bootRetry\..* vc\.uuid disk\.enableUUID
		.*\.(pciSlotNumber|generatedAddressOffset|sasWWID|uptCompatibility|allowGuestConnectionControl|clientDevice|autodetect)`)
)

// PassOverVMware records an advanced setting of VMware, unless it is harmless or turned off.
func (m *Machine) PassOverVMware(key, value string) {
	if !harmlessVMware(key) && !isOff(value) && !slices.Contains([]string{"", "normal", "all"}, value) {
		m.PassOver(key)
	}
}

// vmxIn returns the only .vmx file of a folder.
func vmxIn(dir string) (string, error) {
	entries, err := os.ReadDir(dir)
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool {
		return !e.Type().IsRegular() || !strings.EqualFold(filepath.Ext(e.Name()), ".vmx") || strings.HasPrefix(e.Name(), "._")
	})
	if err != nil || len(entries) != 1 {
		return "", cmp.Or(err, fmt.Errorf("the folder %s has %d .vmx files; name the file that describes the machine", dir, len(entries)))
	}
	return filepath.Join(dir, entries[0].Name()), nil
}

func readVMX(text []byte, path string, dirs folders) (*Machine, error) {
	s, err := newVMXSettings(text)
	if err != nil {
		return nil, err
	}
	opened := openedFiles{}
	m, err := parseVMX(text, path, func(name string) (Disk, error) {
		p, err := dirs.findExcept(s.filesOfOthers(dirs, name), name)
		if err != nil {
			return Disk{}, err
		}
		return openDisk(opened.record(dirs.find), p.path, "vmdk")
	})
	if err == nil {
		s.leaveUnusedDisks(m, dirs, opened)
	}
	if _, locked := resolved(path + ".lck"); locked && err == nil {
		m.Running = true
		m.Warn("%s.lck shows that VMware has the machine open. Remove it only if the machine was off when it was copied.", path)
	}
	return m, err
}

// filesOfOthers returns the files that other drives name better than a name does. VMware names the files
// in the machine's folder without a path.
func (s vmxSettings) filesOfOthers(dirs folders, name string) (taken []string) {
	for key, other := range s.values {
		if other = strings.ReplaceAll(other, `\`, "/"); !strings.HasSuffix(key, ".filename") || other == name || filepath.Base(other) != filepath.Base(name) {
			continue
		}
		if p, err := dirs.find(other); err == nil && (filepath.IsLocal(other) || commonEnd(p.path, other) > commonEnd(p.path, name)) {
			taken = append(taken, p.path)
		}
	}
	return taken
}

// vmxSettings has the settings of a .vmx file by their keys in lower case, and tracks which were read.
type vmxSettings struct {
	values map[string]string
	read   map[string]bool
}

func (s vmxSettings) get(key string) string {
	s.read[key] = true
	return s.values[key]
}

func newVMXSettings(text []byte) (vmxSettings, error) {
	s := vmxSettings{map[string]string{}, map[string]bool{}}
	for i, line := range strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if !utf8.ValidString(line) {
			return s, fmt.Errorf("line %d of the .vmx file is not in UTF-8, and .encoding names no other known encoding; save it as UTF-8", i+1)
		}
		parts := vmxLine.FindStringSubmatch(line)
		if parts == nil {
			return s, fmt.Errorf(`line %d of the .vmx file does not have the form key = "value"`, i+1)
		}
		key, value := strings.ToLower(parts[1]), vmxEscape.ReplaceAllStringFunc(parts[2]+parts[3], func(escape string) string {
			b, _ := hex.DecodeString(escape[1:]) // The pattern has checked it.
			return string(b)
		})
		if old, twice := s.values[key]; twice && !strings.EqualFold(old, value) && !harmlessVMware(key) {
			return s, fmt.Errorf("line %d of the .vmx file gives %.64s a second value; remove one", i+1, key)
		}
		s.values[key] = value
	}
	return s, nil
}

// parseVMX reads the configuration of a machine of ESXi, Workstation or Fusion.
func parseVMX(text []byte, path string, open func(name string) (Disk, error)) (*Machine, error) {
	s, err := newVMXSettings(text)
	if err != nil {
		return nil, err
	}
	m := &Machine{
		ID:    "vmx " + cmp.Or(s.get("vc.uuid")+s.get("uuid.bios"), path),
		Name:  cmp.Or(s.get("displayname"), strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))),
		VCPUs: number(cmp.Or(s.get("numvcpus"), "1")), CoresPerSocket: number(s.get("cpuid.corespersocket")), MemoryMiB: number(s.get("memsize")),
		UEFI: strings.EqualFold(s.get("firmware"), "efi"), SecureBoot: isOn(s.get("uefi.secureboot.enabled")), TPM: isOn(s.get("vtpm.present")),
		Running:  s.get("checkpoint.vmstate") != "",
		Platform: Platform{Chipset: VMwareChipset, UUID: vmwareUUID(s.get("uuid.bios")), Serial: s.get("serialnumber"), UEFIVariables: s.get("nvram")},
	}
	if firmware := s.get("firmware"); !m.UEFI && firmware != "" && !strings.EqualFold(firmware, "bios") {
		m.Refuse("Its firmware %.64q is neither bios nor efi.", firmware)
	}
	if m.TPM {
		m.TPMState = m.UEFIVariables
	}
	guest := strings.ToLower(s.get("guestos"))
	if m.Windows = strings.HasPrefix(guest, "win") || strings.HasPrefix(guest, "longhorn"); strings.HasPrefix(guest, "arm") {
		m.Refuse("Its architecture is aarch64.")
	}
	if s.get("encryption.data") != "" && m.MemoryMiB == 0 {
		m.Refuse("It is encrypted. Decrypt it at the source.")
	}
	if err := s.readDevices(m, open); err != nil {
		return nil, err
	}
	SeparateNetworks(m)
	m.ImplyVMware(s.get("virtualhw.version"), s.values)
	m.readBootKinds(strings.Split(s.get("bios.bootorder"), ","), "hdd")
	for name := range strings.SplitSeq(s.get("bios.hddorder"), ",") {
		bootNext(m, m.Disks, func(d Disk) bool { return strings.EqualFold(d.Name, strings.TrimSpace(name)) })
	}
	if m.BootDisks == 0 && slices.ContainsFunc(m.Disks, func(d Disk) bool { return d.Name[:3] != m.Disks[0].Name[:3] }) {
		m.Warn("It has disks on several buses, and boots from %s. To choose another, set bios.hddOrder in the .vmx file.", m.Disks[0].Name)
	}
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		if device, _, _ := strings.Cut(key, "."); !s.read[key] && !isOff(s.values[device+".present"]) && s.values[key] != "vmware-null-remote-floppy" {
			m.PassOverVMware(key, s.values[key])
		}
	}
	return m, new(totals).add(m)
}

func (s vmxSettings) readDevices(m *Machine, open func(name string) (Disk, error)) error {
	var devices [][]string // the key, the kind, the controller's number and the unit
	for key := range s.values {
		if d := vmxDevice.FindStringSubmatch(key); d != nil && !isOff(s.get(key)) && !isOff(s.get(d[1]+d[2]+".present")) {
			devices = append(devices, d)
		}
	}
	if len(devices) > 2*maxDevices {
		return fmt.Errorf("the .vmx file has more than %d devices", 2*maxDevices)
	}
	buses := []string{"scsi", "nvme", "sata", "ide", "floppy"}
	slices.SortFunc(devices, func(a, b []string) int {
		return cmp.Or(slices.Index(buses, a[1])-slices.Index(buses, b[1]), cmp.Compare(number(a[2]), number(b[2])), cmp.Compare(number(a[3]), number(b[3])))
	})
	for _, d := range devices {
		switch name := strings.TrimSuffix(d[0], ".present"); {
		case !isOn(s.get(d[0])):
			return fmt.Errorf("%s in the .vmx file is neither TRUE nor FALSE", d[0])
		case d[1] == "ethernet":
			m.NICs = append(m.NICs, s.nic(name))
		case d[1] == "floppy", d[3] != "":
			s.readDrive(m, name, d[1], open)
		}
	}
	return nil
}

func (s vmxSettings) nic(name string) NIC {
	get := func(key string) string { return s.get(name + "." + key) }
	n := NIC{
		MAC: cmp.Or(get("generatedaddress"), get("address")), Model: get("virtualdev"),
		Network: cmp.Or(get("networkname"), get("dvs.portgroupid"), get("vnet"), get("connectiontype"), "bridged"),
		Slot:    get("pcislotnumber"), LinkDown: isOff(get("startconnected")),
	}
	n.NetworkID = strings.TrimSpace(cmp.Or(get("dvs.portgroupid"), get("opaquenetwork.id"), strings.ToLower(cmp.Or(get("connectiontype"), "bridged"))))
	switch n.NetworkID {
	case "pvn": // A LAN segment of Workstation.
		n.NetworkID = get("pvnid")
	case "custom":
		n.NetworkID = get("vnet")
	}
	if strings.EqualFold(get("addresstype"), "static") {
		n.MAC = get("address")
	}
	if n.Model == "" || strings.EqualFold(n.Model, "vlance") {
		n.Model = "pcnet"
	}
	return n
}

func (s vmxSettings) readDrive(m *Machine, name, bus string, open func(name string) (Disk, error)) {
	adapter, _, _ := strings.Cut(name, ":")
	path, kind := strings.ReplaceAll(s.get(name+".filename"), `\`, "/"), strings.ToLower(s.get(name+".devicetype"))
	if bus == "floppy" || strings.Contains(kind, "cdrom") {
		if s.get(name+".filetype") == "file" || kind == "cdrom-image" {
			m.LeaveMedium(path)
		}
		return
	}
	if bus == "scsi" {
		bus = strings.ToLower(cmp.Or(s.get(adapter+".virtualdev"), "buslogic"))
	}
	var d Disk
	var err error
	switch {
	case vmxControllers[bus] == "":
		err = fmt.Errorf("its controller %.64q is unknown", bus)
	case strings.Contains(kind, "passthru"), kind == "rawdisk":
		err = errors.New("it is a device that is passed through")
	case strings.EqualFold(s.get(name+".sharing"), "multi-writer"), !strings.EqualFold(cmp.Or(s.get(adapter+".sharedbus"), "none"), "none"):
		err = errors.New("it is shared with other machines")
	case path == "" || len(path) > maxText:
		err = errors.New("it has no valid fileName")
	default:
		d, err = open(path)
	}
	m.addDisk(name, cmp.Or(vmxControllers[bus], SATA), d, err)
}

// vmwareUUID rewrites a UUID such as "56 4d 96 af e6 46 bd 86-5c 4d ..." in the usual form.
func vmwareUUID(text string) string {
	b, err := hex.DecodeString(strings.NewReplacer(" ", "", "-", "").Replace(text))
	if err != nil || len(b) != 16 {
		return text
	}
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
