package cluster

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// someInventory has cells with 8 CPUs, of which the last 6 are three dedicated cores, and with 1 GiB in
// huge pages. Each cell has a GPU with an audio function.
func someInventory(cells int) (h HostInventory) {
	for i := range cells {
		c := HostCell{ID: i, Socket: i / 2, MemoryMiB: 4096, Shared: cpuRange(8*i, 2), Pages: []PagePool{{SizeKiB: 2048, Count: 512}}}
		for core := 1; core < 4; core++ {
			c.Cores = append(c.Cores, HostCore{CPUs: cpuRange(8*i+2*core, 2)})
		}
		gpu, audio := gpuAddress(i), strings.Replace(gpuAddress(i), ".0", ".1", 1)
		h.Cells = append(h.Cells, c)
		h.Devices = append(h.Devices,
			HostDevice{Address: gpu, ID: "10de:2236", Cell: i, Group: i, Companions: []string{audio}},
			HostDevice{Address: audio, ID: "10de:1aef", Cell: i, Group: i, Companions: []string{gpu}})
	}
	return h
}

func gpuAddress(cell int) string { return fmt.Sprintf("0000:%02x:00.0", 0x40+cell) }

// nodeWith returns a node that offers the GPUs of the cells gpus under the alias gpu.
func nodeWith(h HostInventory, gpus ...int) *Node {
	n := someNode(first, "192.0.2.1")
	n.Host.Inventory = h
	for _, cell := range gpus {
		n.Offers = append(n.Offers, DeviceOffer{Address: gpuAddress(cell), ID: "10de:2236", Alias: "gpu"})
	}
	return &n
}

// flavorAsking returns a flavor with 512 MiB and extra specs such as "hw:numa_nodes=2".
func flavorAsking(vcpus int64, specs string) Flavor {
	f := someFlavor()
	f.ID, f.VCPUs, f.ExtraSpecs = FlavorID(fmt.Sprint(vcpus, "-", len(specs))), vcpus, map[string]string{}
	for spec := range strings.FieldsSeq(specs) {
		name, value, _ := strings.Cut(spec, "=")
		f.ExtraSpecs[name] = value
	}
	return f
}

func needsOf(vcpus int64, specs string) *HardwareNeeds {
	return (&Spec{Flavor: flavorAsking(vcpus, specs)}).HardwareNeeds()
}

const (
	pinned = "hw:cpu_policy=dedicated "
	oneGPU = "pci_passthrough:alias=gpu:1 "
)

func TestFit_FollowsThePolicies(t *testing.T) {
	for _, c := range []struct {
		vcpus       int64
		specs, want string
	}{
		{3, pinned, "cell 0 pins [2 3 4]"},
		{2, pinned + "hw:cpu_thread_policy=isolate", "cell 0 pins [2 4] idle 3,5"},
		{4, pinned + "hw:cpu_thread_policy=require", "cell 0 pins [2 3 4 5]"},
		{2, pinned + "hw:emulator_threads_policy=isolate", "cell 0 pins [2 3] emulator 4"},
		{2, pinned + "hw:numa_nodes=2", "cell 0 pins [2] cell 2 pins [18]"},
		{2, pinned + oneGPU, "cell 1 pins [10 11] device 0000:41:00.0"},
		{2, "hw:mem_page_size=large", "cell 0 pins [] pages 2048"},
		{2, oneGPU, "device 0000:41:00.0"},
		{7, pinned, "has at most 6 of the 7 dedicated CPUs free in one NUMA cell"},
		{4, pinned + "hw:cpu_thread_policy=isolate", "has at most 3 of the 4 whole cores free in one NUMA cell"},
		{3, "hw:numa_nodes=1", "has at most 2 of the 3 shared CPUs free in one NUMA cell"},
		{4, "hw:numa_nodes=4", "has 3 of the 4 NUMA cells that are needed"},
		{1, "hw:mem_page_size=32MB", "has at most 0 of the 512 MiB of huge pages of 32768 KiB free in one NUMA cell"},
		{1, "pci_passthrough:alias=gpu:2", "needs another device with the alias gpu, and has only 1 free"},
		{1, "pci_passthrough:alias=fpga:1", "offers no device with the alias fpga"},
	} {
		free, needs := NewFreeHardware(nodeWith(someInventory(3), 1), nil, ""), needsOf(c.vcpus, c.specs)
		got := free.Shortage(needs)
		if claim := free.Fit(needs); claim != nil {
			got += describeClaim(claim)
		}
		if got != c.want {
			t.Errorf("%d vCPUs with %s: %q, want %q", c.vcpus, c.specs, got, c.want)
		}
	}
}

func describeClaim(c *HardwareClaim) string {
	var words []string
	add := func(applies bool, parts ...any) {
		if applies {
			words = append(words, strings.TrimSpace(fmt.Sprintln(parts...)))
		}
	}
	for _, cell := range c.Cells {
		add(true, "cell", cell.Host, "pins", cell.Pins)
		add(len(cell.Idle) > 0, "idle", cell.Idle)
	}
	add(len(c.Emulator) > 0, "emulator", c.Emulator)
	add(c.PageKiB > 0, "pages", c.PageKiB)
	for _, d := range c.Devices {
		add(true, "device", d.Address)
	}
	return strings.Join(words, " ")
}

func TestFit_DeviceAffinity(t *testing.T) {
	for _, c := range []struct {
		policy  string
		gpuCell int // Only cell 0 has CPUs. It shares a socket with cell 1.
		fits    bool
	}{
		{policyRequired, 0, true}, {policyRequired, 1, false}, {policyRequired, -1, false},
		{policyLegacy, 1, false}, {policyLegacy, -1, true},
		{policySocket, 1, true}, {policySocket, 2, false},
		{policyPreferred, 2, true},
	} {
		h := someInventory(3)
		h.Cells[1].Cores, h.Cells[2].Cores, h.Devices[0].Cell = nil, nil, c.gpuCell
		free, needs := NewFreeHardware(nodeWith(h, 0), nil, ""), needsOf(1, pinned+oneGPU+"hw:pci_numa_affinity_policy="+c.policy)
		if why := free.Shortage(needs); (why == "") != c.fits || !c.fits && !strings.Contains(why, "hw:pci_numa_affinity_policy is "+c.policy) {
			t.Errorf("%s with a device in cell %d: %q", c.policy, c.gpuCell, why)
		}
	}
}

// Nova's bug 1986838: two aliases were given one device. Here they name two functions of one group.
func TestFit_TwoAliasesDoNotShareAGroup(t *testing.T) {
	n := nodeWith(someInventory(1), 0)
	n.Offers = append(n.Offers, DeviceOffer{Address: "0000:40:00.1", ID: "10de:1aef", Alias: "audio"})
	free := NewFreeHardware(n, nil, "")
	if c := free.Fit(needsOf(1, "pci_passthrough:alias=gpu:1,audio:1")); c != nil {
		t.Errorf("one server gets the group twice: %s", describeClaim(c))
	}
	if NewFreeHardware(n, []*HardwareClaim{free.Fit(needsOf(1, oneGPU))}, "").Fits(needsOf(1, "pci_passthrough:alias=audio:1")) {
		t.Error("a second server gets the other function")
	}
}

// Nova's bug 1978372: trying all permutations took minutes with many cells. This would take 64! steps.
func TestFit_ManyCells(t *testing.T) {
	h := someInventory(MaxHostCells)
	needs := needsOf(MaxHostCells, pinned+fmt.Sprint("hw:numa_nodes=", MaxHostCells))
	if !NewFreeHardware(nodeWith(h), nil, "").Fits(needs) {
		t.Error("it does not fit an empty host")
	}
	if h.Cells[7].Cores = nil; NewFreeHardware(nodeWith(h), nil, "").Fits(needs) {
		t.Error("it fits although a cell has no CPU")
	}
}

// Fit finds cells whenever trying all permutations does, and never gives anything twice.
func TestFit_AgreesWithExhaustiveSearch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := nodeWith(someInventory(4), rapid.SliceOfDistinct(rapid.IntRange(0, 3), rapid.ID).Draw(t, "gpus")...)
		cpus, pages, gpus := []int{6, 6, 6, 6}, []int64{1024, 1024, 1024, 1024}, make([]int, 4)
		for i := range n.Offers {
			d, _ := n.Host.Inventory.Device(n.Offers[i].Address)
			gpus[d.Cell]++
		}
		var claims []*HardwareClaim
		var taken CPUSet
		for range 8 {
			needs := &HardwareNeeds{Dedicated: true, PageKiB: 2048, DevicePolicy: policyRequired}
			needs.Devices = slices.Repeat([]DeviceNeed{{Alias: "gpu"}}, pick(t, "devices", 0, 0, 1, 2))
			for i := range rapid.IntRange(1, 3).Draw(t, "cells") {
				needs.Cells = append(needs.Cells, GuestCell{cpuRange(8*i, rapid.IntRange(1, 5).Draw(t, "vcpus")), pick[int64](t, "memory", 128, 512, 768)})
			}
			var search func(used []int, devices int) bool
			search = func(used []int, devices int) bool {
				if len(used) == len(needs.Cells) {
					return devices >= len(needs.Devices)
				}
				return slices.ContainsFunc([]int{0, 1, 2, 3}, func(host int) bool {
					c := needs.Cells[len(used)]
					return !slices.Contains(used, host) && cpus[host] >= len(c.VCPUs) && pages[host] >= c.MemoryMiB && search(append(used, host), devices+gpus[host])
				})
			}
			c := NewFreeHardware(n, claims, "").Fit(needs)
			if want := search(nil, 0); want != (c != nil) {
				t.Fatalf("Fit gives %+v, but the search gives %t for %+v with the CPUs %v, pages %v and GPUs %v", c, want, needs, cpus, pages, gpus)
			} else if !want {
				continue
			}
			for _, cell := range c.Cells {
				cpus[cell.Host], pages[cell.Host] = cpus[cell.Host]-len(cell.Pins), pages[cell.Host]-cell.MemoryMiB
				free := n.Host.Inventory.Cells[cell.Host].DedicatedCPUs().Without(taken)
				if len(CPUSetOf(cell.Pins)) != len(cell.VCPUs) || len(CPUSetOf(cell.Pins).Without(free)) > 0 || pages[cell.Host] < 0 {
					t.Fatalf("%+v is not free: the CPUs are %v", cell, free)
				}
				taken = CPUSetOf(taken, cell.Pins)
			}
			for _, claimed := range c.Devices {
				d, _ := n.Host.Inventory.Device(claimed.Address)
				if gpus[d.Cell]--; gpus[d.Cell] < 0 || c.cellOn(d.Cell) == nil {
					t.Fatalf("%s is taken, or far from the guest", d.Address)
				}
			}
			claims = append(claims, c)
		}
	})
}

func TestHardwareNeeds_RefusesContradictions(t *testing.T) {
	for specs, words := range map[string]string{
		"hw:numa_nodes=4":                         "cannot be divided evenly",
		"hw:numa_cpus.0=0-5":                      "need hw:numa_nodes",
		"hw:cpu_thread_policy=isolate":            "need hw:cpu_policy=dedicated",
		"hw:mem_page_size=1GB":                    "cannot consist of pages",
		"hw:numa_nodes=1 hw:numa_cpus.0=0-5":      "hw:numa_mem.N",
		pinned + "hw:numa_nodes=2 " + twoUneven:   "each of the vCPUs 0 to 5 once",
		pinned + "hw:numa_nodes=2 " + bothThreads: "an even number of vCPUs",
	} {
		if err := (&Spec{Flavor: flavorAsking(6, specs)}).CheckHardware(); CodeOf(err) != Invalid || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: %v, want %q", specs, err, words)
		}
	}
}

// Nova's bug 1952941: records from before an upgrade were read as if they had pinned CPUs. The image
// properties of a server from 0.1.0 were never checked or used.
func TestHardwareNeeds_OldServersHaveNone(t *testing.T) {
	s := Spec{Flavor: someFlavor(), Boot: BootSource{Properties: map[string]string{"hw_cpu_policy": "dedicated"}}}
	if s.HardwareNeeds() != nil {
		t.Errorf("an old server needs %+v", s.HardwareNeeds())
	}
	if s.Boot.Firmware = FirmwareBIOS; s.HardwareNeeds() == nil {
		t.Error("a new server needs nothing")
	}
}

const (
	twoUneven   = "hw:numa_cpus.0=0-3 hw:numa_cpus.1=3-5 hw:numa_mem.0=256 hw:numa_mem.1=256"
	bothThreads = "hw:cpu_thread_policy=require"
)

func FuzzParseCPUSet(f *testing.F) {
	for _, seed := range []string{"0-3,^2", " 4 , 1 ", "3-1", "0-99999999999", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		set, err := ParseCPUSet(text)
		if err != nil {
			return
		}
		if again, err := ParseCPUSet(set.String()); err != nil || !slices.Equal(again, set) || !slices.IsSorted(set) {
			t.Fatalf("%q is %v, which is read back as %v (%v)", text, []int(set), []int(again), err)
		}
	})
}

// Whatever a flavor asks for, it gets each vCPU and MiB in exactly one cell.
func FuzzHardwareNeeds(f *testing.F) {
	for _, seed := range []string{pinned + oneGPU, "hw:numa_nodes=2 " + twoUneven, "hw:numa_nodes=8", "hw:mem_page_size=2MB resources:VGPU=1"} {
		f.Add(uint8(6), seed)
	}
	f.Fuzz(func(t *testing.T, vcpus uint8, specs string) {
		s := Spec{Flavor: flavorAsking(int64(vcpus)+1, specs)}
		needs := s.HardwareNeeds()
		if needs == nil || len(needs.Cells) == 0 {
			return
		}
		var all []int
		var memory int64
		for _, c := range needs.Cells {
			all, memory = append(all, c.VCPUs...), memory+c.MemoryMiB
		}
		if slices.Sort(all); !reflect.DeepEqual(CPUSet(all), cpuRange(0, int(vcpus)+1)) || memory != s.Flavor.MemoryMiB {
			t.Fatalf("%q gives %+v", specs, needs.Cells)
		}
		NewFreeHardware(nodeWith(someInventory(2), 0), nil, "").Fit(needs)
	})
}
