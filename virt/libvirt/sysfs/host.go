package sysfs

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// Host is the machine whose sys, proc, dev and run are below Root.
type Host struct {
	Root    string
	VGPUDir string // records the vGPUs that are virtual functions
}

// Inventory returns the host's cells and devices, as virt.Host has them.
func (h Host) Inventory() cluster.HostInventory {
	return cluster.HostInventory{Cells: h.cells(), Devices: h.devices()}
}

func (h Host) path(parts ...string) string { return filepath.Join(h.Root, filepath.Join(parts...)) }

func (h Host) glob(parts ...string) []string {
	found, _ := filepath.Glob(h.path(parts...)) // The patterns are well-formed.
	return found
}

func read(dir, name string) string {
	b, _ := os.ReadFile(filepath.Join(dir, name))
	return strings.TrimSpace(string(b))
}

func number(text string, otherwise int) int {
	if n, err := strconv.Atoi(text); err == nil {
		return n
	}
	return otherwise
}

// linked returns the last part of a link's target, or "".
func linked(dir, name string) string {
	target, err := os.Readlink(filepath.Join(dir, name))
	if err != nil {
		return ""
	}
	return filepath.Base(target)
}

func cpuList(dir, name string) cluster.CPUSet {
	set, _ := cluster.ParseCPUSet(read(dir, name))
	return set
}

var (
	memTotal     = lazyregexp.New(`MemTotal:\s+(\d+) kB`)
	physicalBits = lazyregexp.New(`address sizes\s*:\s*(\d+) bits physical`)
)

func match(pattern *lazyregexp.Regexp, text string) int {
	if m := pattern.FindStringSubmatch(text); m != nil {
		return number(m[1], 0)
	}
	return 0
}

// PhysicalBits returns the width of an x86 CPU's physical addresses, or 0.
func (h Host) PhysicalBits() int { return match(physicalBits, read(h.path("proc"), "cpuinfo")) }

func (h Host) cells() (cells []cluster.HostCell) {
	online := cpuList(h.path("sys/devices/system/cpu"), "online")
	for _, dir := range h.glob("sys/devices/system/node/node[0-9]*") {
		cpus := cpuList(dir, "cpulist")
		cell := h.cell(cpus.Without(cpus.Without(online)), read(dir, "meminfo"), filepath.Join(dir, "hugepages"))
		cell.ID = number(strings.TrimPrefix(filepath.Base(dir), "node"), 0)
		cells = append(cells, cell)
	}
	if len(cells) == 0 && len(online) > 0 { // The kernel was built without NUMA.
		return []cluster.HostCell{h.cell(online, read(h.path("proc"), "meminfo"), h.path("sys/kernel/mm/hugepages"))}
	}
	slices.SortFunc(cells, func(a, b cluster.HostCell) int { return cmp.Compare(a.ID, b.ID) })
	return cells[:min(len(cells), cluster.MaxHostCells)]
}

func (h Host) cell(cpus cluster.CPUSet, meminfo, pagesDir string) (c cluster.HostCell) {
	for len(cpus) > 0 {
		topology := h.path("sys/devices/system/cpu", "cpu"+strconv.Itoa(cpus[0]), "topology")
		rest := cpus[1:].Without(cpuList(topology, "thread_siblings_list"))
		c.Socket = max(0, number(read(topology, "physical_package_id"), 0))
		c.Cores, cpus = append(c.Cores, cluster.HostCore{CPUs: cpus.Without(rest)}), rest
	}
	pools, _ := os.ReadDir(pagesDir)
	for _, pool := range pools {
		dir := filepath.Join(pagesDir, pool.Name())
		size := number(strings.TrimSuffix(strings.TrimPrefix(pool.Name(), "hugepages-"), "kB"), 0)
		// Surplus pages return to the kernel when they are freed.
		if count := number(read(dir, "nr_hugepages"), 0) - number(read(dir, "surplus_hugepages"), 0); size > 0 && count > 0 {
			c.Pages = append(c.Pages, cluster.PagePool{SizeKiB: int64(size), Count: int64(count)})
		}
	}
	slices.SortFunc(c.Pages, func(a, b cluster.PagePool) int { return cmp.Compare(a.SizeKiB, b.SizeKiB) })
	c.MemoryMiB = max(0, int64(match(memTotal, meminfo))>>10-c.HugeMiB())
	return c
}
