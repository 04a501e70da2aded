package vmimport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// bootNext moves the first disk that matches to the end of the machine's boot disks.
func bootNext[T any](m *Machine, disks []T, matches func(T) bool) bool {
	rest := disks[m.BootDisks:]
	i := slices.IndexFunc(rest, matches)
	if i < 0 {
		return false
	}
	next := rest[i]
	copy(rest[1:], rest[:i])
	rest[0] = next
	m.BootDisks++
	return true
}

// bootLetters has the devices of a boot order such as "cdn", as QEMU and Xen write it.
var bootLetters = map[string]string{"a": "floppy", "d": "cdrom", "n": "network"}

// readBootKinds reads a boot order that lists kinds of devices, of which one stands for the disks.
func (m *Machine) readBootKinds(order []string, disk string) {
	for _, kind := range order {
		if kind = strings.TrimSpace(kind); strings.EqualFold(kind, disk) {
			return
		} else if kind != "" && kind != "None" {
			m.BootsFirst = append(m.BootsFirst, cmp.Or(bootLetters[kind], kind))
		}
	}
}

var networkBootDevice = lazyregexp.New(`(?i)^(net|ethernet|interface)`)

// translateNetworkBoot keeps a machine's only NIC ahead of its disks. With several NICs, the readers
// do not say which one boots, so nameLosses warns instead.
func (h *Hardware) translateNetworkBoot(m *Machine) {
	if len(m.NICs) != 1 || !slices.ContainsFunc(m.BootsFirst, networkBootDevice.MatchString) {
		return
	}
	const maxDisks = 15 // A boot order has at most 16 entries.
	order := "nic1,disk"
	for i := 1; i < min(m.BootDisks, maxDisks); i++ {
		order += fmt.Sprint(",volume", i)
	}
	h.Properties["kilonova:boot_order"] = order
	m.BootsFirst = slices.DeleteFunc(slices.Clone(m.BootsFirst), networkBootDevice.MatchString)
}
