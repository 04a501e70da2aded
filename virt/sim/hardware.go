package sim

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// GPUID is the vendor and product of a simulated GPU.
const GPUID = "1234:1111"

// The names that Dedicated gives to a CPU, and to a number of MiB in the huge pages of a cell.
const (
	cpuPrefix   = "cpu-"
	pagesPrefix = "pages-"
	pagesFormat = pagesPrefix + "%d-%d"
)

// Inventory divides a host's CPUs and memory among cells, each with a number of huge pages of 2 MiB.
// Neighboring CPUs are the threads of one core. The cells take turns at getting the GPUs.
func Inventory(h *virt.Host, cells, gpus int, hugePages int64) (all cluster.HostInventory) {
	for id := range cells {
		c := cluster.HostCell{ID: id, Socket: id, MemoryMiB: h.MemoryMiB/int64(cells) - 2*hugePages}
		for cpu, end := id*h.CPU.Count/cells, (id+1)*h.CPU.Count/cells; cpu < end; cpu += 2 {
			c.Cores = append(c.Cores, cluster.HostCore{CPUs: cluster.CPUSetOf([]int{cpu, min(cpu+1, end-1)})})
		}
		if hugePages > 0 {
			c.Pages = []cluster.PagePool{{SizeKiB: 2048, Count: hugePages}}
		}
		all.Cells = append(all.Cells, c)
	}
	for i := range gpus {
		gpu, audio := fmt.Sprintf("0000:%02x:00.0", 0x41+i), fmt.Sprintf("0000:%02x:00.1", 0x41+i)
		all.Devices = append(all.Devices,
			cluster.HostDevice{Address: gpu, ID: GPUID, Name: "Simulated GPU", Cell: i % cells, Group: 10 + i, Companions: []string{audio}},
			cluster.HostDevice{Address: audio, ID: "1234:1112", Name: "Simulated audio", Cell: i % cells, Group: 10 + i, Companions: []string{gpu}})
	}
	return all
}

// Dedicated returns the CPUs ("cpu-3"), the huge pages ("pages-CELL-MIB") and the addresses of the
// devices that an instance's domain is defined with. Like Look, it is for tests.
func (d *Driver) Dedicated(id cluster.InstanceID) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.records[id].Machine.Dedicated)
}

// Claimed returns what Dedicated returns for a domain that was defined with a claim.
func Claimed(c *cluster.HardwareClaim) []string { return dedicated(c) }

func dedicated(c *cluster.HardwareClaim) (all []string) {
	if c == nil {
		return nil
	}
	for _, cpu := range c.CPUs() {
		all = append(all, cpuPrefix+strconv.Itoa(cpu))
	}
	for _, cell := range c.Cells {
		if c.PageKiB > 0 {
			all = append(all, fmt.Sprintf(pagesFormat, cell.Host, cell.MemoryMiB))
		}
	}
	for _, d := range c.Devices {
		if d.Type == "" {
			all = append(all, d.Addresses()...)
		}
	}
	return all
}

// CheckDedicated returns an error if two guests of a host have the same CPU or device, or if they have
// more than hugeMiB in the huge pages of a cell. guests has the result of Dedicated for each.
func CheckDedicated(guests map[cluster.InstanceID][]string, hugeMiB int64) error {
	owners, used := map[string]cluster.InstanceID{}, map[int]int64{}
	for _, id := range slices.Sorted(maps.Keys(guests)) {
		for _, name := range guests[id] {
			var cell int
			var mib int64
			if _, err := fmt.Sscanf(name, pagesFormat, &cell, &mib); err == nil {
				if used[cell] += mib; used[cell] > hugeMiB {
					return fmt.Errorf("with %s, guests have %d MiB of the %d MiB in huge pages of cell %d", id, used[cell], hugeMiB, cell)
				}
			} else if other, taken := owners[name]; taken {
				return fmt.Errorf("%s and %s both have %s", other, id, name)
			}
			owners[name] = id
		}
	}
	return nil
}

// checkDevices refuses a guest with a device that the host lacks. Whether another guest has it is for
// tests to find out.
func (d *Driver) checkDevices(r *record) error {
	for _, name := range r.Machine.Dedicated {
		if _, ok := d.cfg.Host.Inventory.Device(name); !ok && !strings.HasPrefix(name, cpuPrefix) && !strings.HasPrefix(name, pagesPrefix) {
			return &virt.HardwareError{Reason: "the device " + GPUID + " is no longer at " + name}
		}
	}
	return nil
}
