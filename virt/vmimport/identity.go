package vmimport

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/guestid"
)

// identityPlan decides which of a machine's identifiers its server keeps, and says so for each.
type identityPlan struct {
	*Hardware
	m *Machine
}

func (h *Hardware) translateIdentity(m *Machine) {
	p := identityPlan{h, m}
	for _, id := range [][3]string{{guestid.SystemUUID, "UUID", m.UUID}, {guestid.SystemSerial, "serial number", m.Serial}} {
		if p.set(h.Properties, id[0], id[2]) {
			p.keep("It keeps its SMBIOS %s (%s).", id[1], id[2])
		} else if id[2] != "" {
			m.Warn("Its SMBIOS %s%s changes. Licences may depend on it.", id[1], aside("", id[2]))
		}
	}
	p.nameNICs()
	renamed := false
	for i := range m.Disks {
		h.DiskProperties = append(h.DiskProperties, map[string]string{})
		p.keepSectors(i)
		renamed = !p.keepDiskID(i) || renamed
	}
	if len(m.Disks) > 0 {
		maps.Copy(h.Properties, h.DiskProperties[0])
	}
	if m.Windows && len(m.Disks) > 1 {
		m.Warn("Its disks get new addresses, so Windows may take the data disks offline. Before the shutdown, run `san policy=OnlineAll` in diskpart.")
	} else if !m.Windows && renamed && !m.converted {
		m.Warn("A disk gets a new name in /dev/disk/by-id. Before the shutdown, mount by UUID, and move /etc/lvm/devices/system.devices away if it exists.")
	}
}

func (p identityPlan) keep(format string, args ...any) {
	p.Kept = append(p.Kept, fmt.Sprintf(format, args...))
}

// set sets a property if the cluster takes the value, and reports whether it did.
func (p identityPlan) set(properties map[string]string, name, value string) bool {
	ok := value != "" && guestid.Check(map[string]string{name: value}) == nil
	if ok {
		properties[name] = value
	}
	return ok
}

func (p identityPlan) nameNICs() {
	names := make([]string, len(p.m.NICs))
	for i, n := range p.m.NICs {
		names[i] = n.Name
		list := strings.Join(names[:i+1], ",")
		_, err := guestid.PlaceNICs(list, p.Properties["hw_machine_type"] != I440FX)
		// Windows tells adapters by their whole PCI path, which is the source's only on an i440fx.
		useful := !p.m.Windows || p.m.keepsI440FX()
		kept := n.Name != "" && err == nil && useful && p.set(p.Properties, guestid.NICNames, list)
		const advice = "Before the shutdown, make the guest's network settings match its MAC address instead of its name."
		switch {
		case p.m.converted:
		case p.m.Windows:
			p.m.Warn("Windows may see NIC %d as a new adapter. Note its static addresses before the shutdown, and set them again on the console.", i+1)
		case kept && n.OtherName != "":
			p.m.Warn("NIC %d gets the name %s, but some versions of its source call it %s. If the guest does, give --nic-name %s=%[3]s.",
				i+1, n.Name, n.OtherName, p.MACs[i])
		case kept:
			p.keep("NIC %d keeps the slot for which Linux names it %s.", i+1, n.Name)
		case err != nil:
			p.m.Warn("NIC %d does not keep its name, because %v. %s", i+1, err, advice)
		default:
			p.m.Warn("NIC %d does not keep its PCI slot%s, so Linux may rename it. %s", i+1, aside("", n.Slot), advice)
		}
		if !kept {
			names[i] = ""
		}
	}
}

func (p identityPlan) keepSectors(i int) {
	d, properties := p.m.Disks[i], p.DiskProperties[i]
	switch {
	case d.SectorBytes <= sectorBytes:
	case !p.set(properties, guestid.LogicalSector, fmt.Sprint(d.SectorBytes)):
		p.m.Refuse("Disk %s has sectors of %d bytes, which it cannot have here. The guest would not find its partitions.", d.Name, d.SectorBytes)
	case guestid.CheckSectors(properties[guestid.LogicalSector], p.Buses[i]) != nil:
		p.m.Refuse("Disk %s has sectors of %d bytes, which the bus %s does not have. Give --disk-bus scsi or virtio.", d.Name, d.SectorBytes, p.Buses[i])
	case i == 0 && !p.m.UEFI:
		p.m.Refuse("Disk %s has sectors of %d bytes, from which a BIOS cannot boot.", d.Name, d.SectorBytes)
	default:
		p.keep("Disk %s keeps its sectors of %d bytes.", d.Name, d.SectorBytes)
	}
	if d.PhysicalSectorBytes > sectorBytes && !p.set(properties, guestid.PhysicalSector, fmt.Sprint(d.PhysicalSectorBytes)) {
		p.m.Warn("Disk %s does not keep its physical sectors of %d bytes.", d.Name, d.PhysicalSectorBytes)
	}
}

// idPrefixes has the beginnings of the links that udev makes for QEMU's disks, by bus.
var idPrefixes = map[string]string{
	"virtio": "virtio-", "scsi": "scsi-0QEMU_QEMU_HARDDISK_", "ide": "ata-QEMU_HARDDISK_", "sata": "ata-QEMU_HARDDISK_",
}

// keepDiskID reports whether the disk keeps all its links in /dev/disk/by-id.
func (p identityPlan) keepDiskID(i int) bool {
	d, bus, was := p.m.Disks[i], p.Buses[i], string(p.m.Disks[i].Controller)
	if isSCSI(d.Controller) {
		was = "scsi"
	}
	set := func(name, value string) bool { // Only the first of a server's disks gets a value that several have.
		return !slices.ContainsFunc(p.DiskProperties, func(other map[string]string) bool { return other[name] == value }) &&
			p.set(p.DiskProperties[i], name, value)
	}
	serial, wwn := set(guestid.DiskSerial, d.Serial), d.WWN == "" || guestid.HasWWN(bus) && set(guestid.DiskWWN, d.WWN)
	switch ids := aside("serial number ", d.Serial) + aside("WWN ", d.WWN); {
	case p.m.converted && !p.m.Windows:
	case d.NoID:
		p.keep("Disk %s has no ID at the source, so the guest depends on none.", d.Name)
		return true
	case serial && wwn && idPrefixes[bus] != "" && idPrefixes[bus] == idPrefixes[was]:
		p.keep("Disk %s keeps its ID%s.", d.Name, ids)
		return true
	case serial:
		p.m.Warn("Disk %s keeps its serial number, but its ID%s changes to one that begins with %q.", d.Name, aside("WWN ", d.WWN), idPrefixes[bus])
	default:
		p.m.Warn("Disk %s does not keep its ID%s.", d.Name, ids)
	}
	return false
}
