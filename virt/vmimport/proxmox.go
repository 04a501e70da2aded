package vmimport

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

var (
	proxmoxDrive  = lazyregexp.New(`^(ide|sata|scsi|virtio)\d{1,2}$`)
	proxmoxNIC    = lazyregexp.New(`^net\d{1,2}$`)
	proxmoxHost   = lazyregexp.New(`^(hostpci|usb|virtiofs)\d{1,2}$`)
	proxmoxUnused = lazyregexp.New(`^unused\d{1,3}$`)
	proxmoxLine   = lazyregexp.New(`^([a-z][a-z0-9_-]*):\s*(.*)$`)

	proxmoxSCSI = map[string]Controller{"virtio-scsi-pci": VirtioSCSI, "virtio-scsi-single": VirtioSCSI, "pvscsi": PVSCSI, "megasas": MegaRAID}
)

// proxmoxOptions splits a value such as "local:vm-1-disk-0,size=8G". The part without a key gets first.
func proxmoxOptions(value, first string) map[string]string {
	all := map[string]string{}
	for part := range strings.SplitSeq(value, ",") {
		key, value, named := strings.Cut(strings.TrimSpace(part), "=")
		if !named {
			key, value = first, key
		}
		all[key] = value
	}
	return all
}

// proxmoxSettings returns the current settings, which come before the first section.
func proxmoxSettings(text []byte) (settings map[string]string, snapshots bool, err error) {
	settings = map[string]string{}
	n, current := 0, true
	for line := range strings.Lines(string(text)) {
		n++
		line = strings.TrimSpace(line)
		switch setting := proxmoxLine.FindStringSubmatch(line); {
		case strings.HasPrefix(line, "["):
			current, snapshots = false, snapshots || line != "[PENDING]" && !strings.HasPrefix(line, "[special:")
		case !current, line == "", line[0] == '#':
		case setting == nil:
			return nil, false, fmt.Errorf("the file is not an OVA, an XVA, an OVF descriptor, a .vmx file or a libvirt domain, and line %d is not a setting of Proxmox", n)
		default:
			key, value := setting[1], strings.TrimSpace(setting[2])
			if valid := proxmoxValues[key]; valid != nil && !valid(value) {
				return nil, false, fmt.Errorf("line %d: %.64q is not a value of Proxmox's setting %s", n, value, key)
			}
			settings[key] = value
		}
	}
	if len(settings) == 0 {
		return nil, false, errors.New("the file describes no virtual machine")
	}
	return settings, snapshots, nil
}

// parseProxmox reads a file from /etc/pve/qemu-server. Absent settings have Proxmox's defaults.
func parseProxmox(text []byte, path string, open func(proxmoxVolume) (Disk, error)) (*Machine, error) {
	s, snapshots, err := proxmoxSettings(text)
	if err != nil {
		return nil, err
	}
	vmid, cores := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)), cmp.Or(number(s["cores"]), 1)
	m := &Machine{
		ID: "proxmox " + cmp.Or(proxmoxOptions(s["smbios1"], "")["uuid"], path), Name: cmp.Or(s["name"], "vm-"+vmid),
		VCPUs: cmp.Or(number(s["vcpus"]), scaled(cores, cmp.Or(number(s["sockets"]), number(s["smp"]), 1))), CoresPerSocket: cores,
		MemoryMiB: number(cmp.Or(proxmoxOptions(s["memory"], "current")["current"], "512")),
		UEFI:      s["bios"] == "ovmf" || isUEFIFirmware(firmwareInArguments(strings.Fields(s["args"]))), TPM: s["tpmstate0"] != "", Windows: strings.HasPrefix(s["ostype"], "w"),
		Running: s["vmstate"] != "" || s["lock"] == "suspended" || proxmoxRuns(path, vmid),
	}
	m.SecureBoot = m.UEFI && proxmoxOptions(s["efidisk0"], "file")["pre-enrolled-keys"] == "1"
	if isOn(s["onboot"]) {
		m.Autostart = "Proxmox's onboot"
	}
	if s["rootfs"] != "" {
		m.Refuse("It is a container.")
	}
	if arch := cmp.Or(s["arch"], "x86_64"); arch != "x86_64" && s["rootfs"] == "" {
		m.Refuse("Its architecture is %s.", arch)
	}
	if snapshots {
		m.Warn("Its snapshots are left behind. Only its current state is imported.")
	}
	// The natural order, in which scsi2 comes before scsi10.
	keys := slices.SortedFunc(maps.Keys(s), func(a, b string) int {
		return cmp.Or(cmp.Compare(strings.TrimRight(a, "0123456789"), strings.TrimRight(b, "0123456789")), cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
	})
	for _, key := range keys {
		if proxmoxNIC.MatchString(key) {
			n := proxmoxInterface(s[key])
			n.Slot = proxmoxSlot(key)
			m.NICs = append(m.NICs, n)
		} else if proxmoxUnused.MatchString(key) {
			m.leaveData(proxmoxOptions(s[key], "file")["file"])
			continue
		} else if proxmoxHost.MatchString(key) {
			m.Warn("%s, which it has from its host, is left out.", key)
			continue
		}
		passOverProxmox(m, key, s[key])
	}
	readProxmoxDisks(m, s, keys, open)
	readProxmoxPlatform(m, s)
	implyProxmox(m)
	return m, new(totals).add(m)
}

func readProxmoxDisks(m *Machine, s map[string]string, keys []string, open func(proxmoxVolume) (Disk, error)) {
	done := map[string]bool{}
	for _, key := range slices.Concat(strings.Split(proxmoxOptions(s["boot"], "legacy")["order"], ";"), []string{s["bootdisk"]}, keys) {
		bus := proxmoxDrive.FindStringSubmatch(key)
		if bus == nil || done[key] {
			continue
		}
		done[key] = true
		volume, isDisk := parseProxmoxVolume(s[key])
		if !isDisk {
			if volume.id != "none" {
				m.LeaveMedium(volume.id)
			}
			continue
		}
		controller := Controller(bus[1])
		if bus[1] == "scsi" {
			controller = cmp.Or(proxmoxSCSI[s["scsihw"]], LSI895)
		}
		d, err := Disk{}, errors.New("it is a device of the host that is passed through")
		if !filepath.IsAbs(volume.id) {
			d, err = open(volume)
		}
		if err == nil && volume.bytes == 0 {
			err = checkUnsized(m, d)
		}
		options := proxmoxOptions(s[key], "file")
		d.Serial, d.WWN = options["serial"], options["wwn"]
		m.addDisk(key, controller, d, err)
	}
}

// proxmoxInterface reads a value such as "virtio=BC:24:11:00:00:01,bridge=vmbr0,tag=20".
func proxmoxInterface(value string) NIC {
	options := proxmoxOptions(value, "model")
	n := NIC{Model: options["model"], MAC: options["macaddr"], Network: options["bridge"], LinkDown: isOn(options["link_down"])}
	for key, value := range options {
		if key != "macaddr" && strings.Count(value, ":") == 5 {
			n.Model, n.MAC = key, value
		}
	}
	if options["tag"] != "" {
		n.Network += "." + options["tag"]
	}
	if options["trunks"] != "" {
		n.qualify(" trunk " + options["trunks"])
	}
	return n
}

// proxmoxRuns reports whether the file is that of a machine that runs on this Proxmox host.
func proxmoxRuns(path, vmid string) bool {
	pid, err := os.ReadFile("/run/qemu-server/" + vmid + ".pid")
	if err != nil || !strings.HasPrefix(path, "/etc/pve/") {
		return false
	}
	_, err = os.Stat(fmt.Sprint("/proc/", number(string(pid))))
	return err == nil
}
