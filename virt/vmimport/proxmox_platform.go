package vmimport

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The settings and their options that are read or harmless.
var (
	knownProxmox = anyOf(`name description meta digest parent lock vmstate arch bios boot bootdisk cores sockets smp vcpus memory
		ostype scsihw efidisk0 localtime tablet hotplug keyboard migrate_.* vmstatestorage onboot`)
	proxmoxWithOptions = anyOf(`(ide|sata|scsi|virtio|net)\d{1,2} smbios1 machine tpmstate0`)
	knownProxmoxOption = anyOf(`file volume size format media serial wwn cache aio iothread discard
		model macaddr bridge tag link_down uuid base64 type`)
	proxmoxDefault = anyOf(`(numa|balloon|protection|template|agent|firewall|ssd|ro)=0 (acpi|kvm|backup)=1 version=v2.0`)
)

// proxmoxValues has the valid values of the settings whose default would otherwise hide a typing error.
var proxmoxValues = map[string]func(string) bool{
	"bios": anyOf(`(?-i:seabios|ovmf)`), "ostype": anyOf(`(?-i:[a-z0-9]+)`),
	"scsihw":  anyOf(`(?-i:lsi|lsi53c810|virtio-scsi-pci|virtio-scsi-single|megasas|pvscsi)`),
	"machine": anyOf(`(?-i:[a-z0-9.,=+-]+)`), "boot": anyOf(`(?-i:[a-z0-9,;=\s]*)`),
	"cores": isNumber, "sockets": isNumber, "vcpus": isNumber,
}

var isNumber = anyOf(`\d+`)

func passOverProxmox(m *Machine, key, value string) {
	if !proxmoxWithOptions(key) {
		if !knownProxmox(key) && !proxmoxDefault(key+"="+value) {
			m.PassOver(key)
		}
		return
	}
	options := proxmoxOptions(value, "file")
	for _, name := range slices.Sorted(maps.Keys(options)) {
		isMAC := strings.Count(options[name], ":") == 5
		if !knownProxmoxOption(name) && !isMAC && !proxmoxDefault(name+"="+options[name]) {
			m.PassOver(name + " of " + key)
		}
	}
}

// readProxmoxPlatform is called after the disks have been read.
func readProxmoxPlatform(m *Machine, s map[string]string) {
	if m.Chipset = I440FX; strings.Contains(s["machine"], "q35") {
		m.Chipset = Q35
	}
	smbios := proxmoxOptions(s["smbios1"], "")
	m.UUID, m.Serial = smbios["uuid"], smbios["serial"]
	if plain, err := base64.StdEncoding.DecodeString(m.Serial); err == nil && isOn(smbios["base64"]) {
		m.Serial = string(plain)
	}
	m.UEFIVariables, m.TPMState = proxmoxOptions(s["efidisk0"], "file")["file"], proxmoxOptions(s["tpmstate0"], "file")["file"]
	if m.LocalClock = isOn(s["localtime"]); m.Windows && isOff(s["localtime"]) {
		m.PassOver("localtime")
	}
	boot := proxmoxOptions(s["boot"], "legacy")
	m.readBootKinds(strings.Split(fmt.Sprintf("%.4s", boot["legacy"]), ""), "c")
	for key := range strings.SplitSeq(cmp.Or(boot["order"], s["bootdisk"]), ";") {
		if !bootNext(m, m.Disks, func(d Disk) bool { return d.Name == key }) && m.BootDisks == 0 && s[key] != "" {
			m.BootsFirst = append(m.BootsFirst, key)
		}
	}
}

// proxmoxSlot returns the slot of a NIC such as net0, by the table in qemu-server's PCI.pm.
func proxmoxSlot(key string) string {
	const firstSlot, onFirstBus = 18, 6
	n := number(strings.TrimPrefix(key, "net"))
	if n < onFirstBus {
		return fmt.Sprint(firstSlot + n)
	}
	return fmt.Sprint(n-onFirstBus+1, " on bridge 1")
}
