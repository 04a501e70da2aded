package cluster

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// keyBootOrder is the image property that lists what a guest's firmware tries, such as "cdrom,disk".
// Its entries are "disk" for the root disk, "cdrom" and "network" for all such devices, "nic2" for one
// NIC, and "volume1" for the volume with that boot index, which unlike its ID survives a restore.
const keyBootOrder = "kilonova:boot_order"

const maxBootEntries = 16

var bootEntrySyntax = lazyregexp.New(`^(disk|cdrom|network|(nic|volume)[1-9][0-9]{0,2})$`)

func checkBootEntries(text string) *Error {
	entries := splitWords(text)
	for i, entry := range entries {
		if !bootEntrySyntax.MatchString(entry) {
			return Errorf(Invalid, "The boot device %.64q is not known: want disk, cdrom, network, a NIC such as nic2, or an attached volume.", entry)
		}
		if i == maxBootEntries || slices.Contains(entries[:i], entry) {
			return Errorf(Invalid, "The boot order can name at most %d devices, and each only once.", maxBootEntries)
		}
	}
	return nil
}

// BootDevices returns the IDs of the disks and ports that keyBootOrder names, in its order. If there
// are none, GuestDisk.BootOrder holds.
func (v *View) BootDevices(in *Instance) (ids []string) {
	if in.Mode.Rescue != nil || in.Spec.Boot.Layout == nil {
		return nil
	}
	for _, entry := range splitWords(in.Spec.Boot.Properties[keyBootOrder]) {
		for _, id := range tablesOf(v).bootDevicesOf(in, entry) {
			if !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

func (t *tables) bootDevicesOf(in *Instance, entry string) (ids []string) {
	volumes := t.attachedDisks(in)
	for i, d := range listDisks(in, volumes) {
		if entry == "disk" && i == 0 || entry == "cdrom" && d.CDROM && d.ID != ConfigDriveID {
			ids = append(ids, d.ID)
		}
	}
	for _, a := range volumes {
		if entry == a.bootEntry() {
			ids = append(ids, string(a.volume))
		}
	}
	for i, port := range in.Ports {
		if entry == "network" || entry == "nic"+strconv.Itoa(i+1) {
			ids = append(ids, string(port))
		}
	}
	return ids
}

func (a *attachedDisk) bootEntry() string {
	if a.Boot {
		return "disk"
	}
	return "volume" + strconv.Itoa(a.BootIndex)
}

// shownBootOrder returns keyBootOrder with the IDs of its volumes, and without those that are gone.
func (t *tables) shownBootOrder(in *Instance) string {
	var shown []string
	for _, entry := range splitWords(in.Spec.Boot.Properties[keyBootOrder]) {
		if strings.HasPrefix(entry, "volume") && in.Spec.Boot.Layout != nil {
			shown = append(shown, t.bootDevicesOf(in, entry)...)
		} else {
			shown = append(shown, entry)
		}
	}
	return strings.Join(shown, ",")
}

// setBootOrder is the reverse of shownBootOrder. It returns the volumes that need a new boot index.
func (t *tables) setBootOrder(in *Instance, order string) (indexed []attachedDisk, _ *Error) {
	if in.Spec.Boot.Kernel != "" {
		return nil, Errorf(Invalid, "The server boots its image's kernel directly, so it has no boot order.")
	}
	volumes, entries, last := t.attachedDisks(in), splitWords(order), 0
	for _, d := range in.Spec.Boot.Layout.Local {
		last = max(last, d.BootIndex)
	}
	for _, a := range volumes {
		last = max(last, a.BootIndex)
	}
	for i, entry := range entries {
		if at := slices.IndexFunc(volumes, func(a attachedDisk) bool { return string(a.volume) == entry }); at >= 0 {
			a := &volumes[at]
			if !a.Boot && a.BootIndex <= 0 {
				last++
				a.BootIndex = last
				indexed = append(indexed, *a)
			}
			entries[i] = a.bootEntry()
		} else if bootEntrySyntax.MatchString(entry) && entry != "cdrom" && len(t.bootDevicesOf(in, entry)) == 0 {
			return nil, Errorf(Invalid, "The server has no boot device %s.", entry)
		}
	}
	in.Spec.setProperty(keyBootOrder, strings.Join(entries, ","))
	return indexed, nil
}

// removePort takes a port out of a clone's list. With renumber, which needs command set 16,
// the boot order loses that NIC and continues to name the same other ones.
func (i *Instance) removePort(id PortID, renumber bool) {
	gone := slices.Index(i.Ports, id) + 1
	i.Ports = slices.DeleteFunc(i.Ports, func(p PortID) bool { return p == id })
	order := i.Spec.Boot.Properties[keyBootOrder]
	if !renumber || gone == 0 || order == "" {
		return
	}
	var entries []string
	for _, entry := range splitWords(order) {
		if n, _ := strconv.Atoi(strings.TrimPrefix(entry, "nic")); n > gone {
			entries = append(entries, "nic"+strconv.Itoa(n-1))
		} else if n != gone {
			entries = append(entries, entry)
		}
	}
	i.Spec.setProperty(keyBootOrder, strings.Join(entries, ","))
}
