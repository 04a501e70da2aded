package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The values of hw:cpu_thread_policy, hw:emulator_threads_policy and hw:pci_numa_affinity_policy.
const (
	policyPrefer    = "prefer"
	policyIsolate   = "isolate"
	policyRequire   = "require"
	policyShare     = "share"
	policyLegacy    = "legacy"
	policyRequired  = "required"
	policyPreferred = "preferred"
	policySocket    = "socket"
)

// anyHugePage is the HardwareNeeds.PageKiB of hw:mem_page_size=large.
const anyHugePage = -1

const (
	smallPageKiB    = 4
	maxGuestVCPUs   = 4096
	maxGuestDevices = 32

	specDevices = "pci_passthrough:alias"
	specVGPU    = "resources:VGPU"
)

// HardwareNeeds is what an instance needs of its host besides a share of its CPUs, memory and disk.
type HardwareNeeds struct {
	Cells          []GuestCell // each gets a cell of the host; empty: the guest may run anywhere
	Dedicated      bool        // each vCPU gets a CPU of its own
	ThreadPolicy   string
	EmulatorPolicy string // "": the emulator's threads run on the guest's CPUs
	PageKiB        int64  // the size of its huge pages, or anyHugePage; 0: ordinary pages
	Devices        []DeviceNeed
	DevicePolicy   string
	Project        ProjectID // gets no device with the data of another
}

// GuestCell is one NUMA node of a guest.
type GuestCell struct {
	VCPUs     CPUSet `json:"vcpus"`
	MemoryMiB int64  `json:"memory_mib"`
}

// DeviceNeed is one device of an alias, or a virtual function for a port on a physical network.
type DeviceNeed struct {
	Alias    string
	Port     PortID
	Physical string
}

// String names what is needed, for messages.
func (d DeviceNeed) String() string {
	if d.Alias == "" {
		return "virtual function on the physical network " + d.Physical
	}
	return "device with the alias " + d.Alias
}

// hardwareReader returns the reader of an instance's options if it had the flavor f. The image
// properties of an instance from before command set 11 were never checked, and do not count.
func (s *Spec) hardwareReader(f *Flavor) hardwareReader {
	if s.Boot.Firmware == "" {
		return hardwareReader{specs: f.ExtraSpecs}
	}
	return hardwareReader{specs: f.ExtraSpecs, properties: s.Boot.Properties}
}

// HardwareNeeds returns what the spec's flavor and image ask for, or nil if that is nothing.
func (s *Spec) HardwareNeeds() *HardwareNeeds { return s.hardwareNeedsAs(&s.Flavor) }

func (s *Spec) hardwareNeedsAs(f *Flavor) *HardwareNeeds {
	r := s.hardwareReader(f)
	if !r.dedicated() && r.pageKiB() == 0 && r.word("hw_numa_nodes", "hw:numa_nodes") == "" && !f.mayAskForDevices() {
		return nil
	}
	return r.needs(f)
}

func (f *Flavor) mayAskForDevices() bool {
	return f.ExtraSpecs[specDevices] != "" || f.ExtraSpecs[specVGPU] != ""
}

// checkHardwareNeeds refuses options that contradict each other or the flavor's size.
func (s *Spec) checkHardwareNeeds() *Error {
	r := s.hardwareReader(&s.Flavor)
	r.needs(&s.Flavor)
	return r.refusal
}

func (r *hardwareReader) needs(f *Flavor) *HardwareNeeds {
	n := &HardwareNeeds{Dedicated: r.dedicated(), PageKiB: r.pageKiB(), Devices: r.devices()}
	n.ThreadPolicy, n.EmulatorPolicy = r.word("hw_cpu_thread_policy", "hw:cpu_thread_policy"), ParseWord(r.specs["hw:emulator_threads_policy"])
	if !n.Dedicated && (n.ThreadPolicy != "" || n.EmulatorPolicy == policyIsolate) {
		r.refuse("hw:cpu_thread_policy and hw:emulator_threads_policy=isolate need hw:cpu_policy=dedicated")
	}
	if n.Cells = r.cells(f, n.Dedicated || n.PageKiB != 0); r.refusal != nil {
		// The API refuses such options. Whatever else has them still gets a topology that is valid.
		n.Cells = []GuestCell{{cpuRange(0, int(min(f.VCPUs, maxGuestVCPUs))), f.MemoryMiB}}
	}
	for _, c := range n.Cells {
		if n.PageKiB > 0 && c.MemoryMiB<<10%n.PageKiB != 0 {
			r.refuse("A NUMA cell with %d MiB of memory cannot consist of pages of %d KiB (hw:mem_page_size)", c.MemoryMiB, n.PageKiB)
		}
		if n.ThreadPolicy == policyRequire && len(c.VCPUs)%2 != 0 {
			r.refuse("hw:cpu_thread_policy=require needs an even number of vCPUs in each NUMA cell, not %d", len(c.VCPUs))
		}
	}
	if len(n.Cells) == 0 && len(n.Devices) == 0 {
		return nil
	}
	n.DevicePolicy = cmp.Or(r.word("hw_pci_numa_affinity_policy", "hw:pci_numa_affinity_policy"), policyLegacy)
	if want, ok := devicePolicies(n.DevicePolicy); !ok {
		r.refuse("The image property hw_pci_numa_affinity_policy=%.255s is not supported: want %s", n.DevicePolicy, want)
	}
	return n
}

var devicePolicies = wordIn(policyRequired, policyPreferred, policyLegacy, policySocket)

// dedicated reads the CPU policy. As in Nova, an image cannot decline a flavor's dedicated CPUs.
func (r *hardwareReader) dedicated() bool {
	const property, spec = "hw_cpu_policy", "hw:cpu_policy"
	return ParseWord(r.specs[spec]) == "dedicated" || r.word(property, spec) == "dedicated"
}

// pageKiB reads the page size. An image may choose one only if the flavor says "any" or "large".
func (r *hardwareReader) pageKiB() int64 {
	const property, spec = "hw_mem_page_size", "hw:mem_page_size"
	if r.properties[property] == "" && r.specs[spec] == "" {
		return 0
	}
	image, _ := parsePageSize(r.properties[property])
	flavor, _ := parsePageSize(r.specs[spec])
	switch {
	case image == 0 || image == flavor:
	case flavor == anyHugePage || ParseWord(r.specs[spec]) == "any":
		return image
	default:
		r.refuse("The image property %s=%s needs a flavor with %s=any or large", property, r.properties[property], spec)
	}
	return flavor
}

// parsePageSize reads a value of hw:mem_page_size as a HardwareNeeds.PageKiB. A bare number is in KiB.
func parsePageSize(text string) (kib int64, ok bool) {
	word := ParseWord(text)
	switch word {
	case "small", "any":
		return 0, true
	case "large":
		return anyHugePage, true
	}
	digits := strings.TrimRight(word, "kmgib ")
	shift, known := map[string]int{"": 0, "kb": 0, "kib": 0, "mb": 10, "mib": 10, "gb": 20, "gib": 20}[strings.TrimSpace(word[len(digits):])]
	n, err := strconv.ParseUint(digits, 10, 31)
	switch kib = int64(n) << shift; {
	case err != nil || !known || kib < smallPageKiB || kib&(kib-1) != 0:
		return 0, false
	case kib == smallPageKiB:
		return 0, true
	}
	return kib, true
}

func pageSize(text string) (string, bool) {
	_, ok := parsePageSize(text)
	return "small, large, any, or a size such as 2MB or 1GB", ok
}

// cells reads the guest's NUMA topology. With implied, it has one cell unless it asks for more.
func (r *hardwareReader) cells(f *Flavor, implied bool) []GuestCell {
	count, given := ParseNumber(r.word("hw_numa_nodes", "hw:numa_nodes"))
	explicit := r.cellOptions()
	switch {
	case !given && explicit > 0:
		r.refuse("hw:numa_cpus.N and hw:numa_mem.N need hw:numa_nodes")
		return nil
	case !given && !implied:
		return nil
	case !given:
		count = 1
	}
	if count < 1 || count > MaxHostCells || f.VCPUs > maxGuestVCPUs {
		r.refuse("A server can have at most %d vCPUs in at most %d NUMA cells", maxGuestVCPUs, MaxHostCells)
		return nil
	}
	if explicit > 0 {
		return r.explicitCells(f, int(count), explicit)
	}
	if f.VCPUs%count != 0 || f.MemoryMiB%count != 0 {
		r.refuse("%d vCPUs and %d MiB cannot be divided evenly among %d NUMA cells: set hw:numa_cpus.N and hw:numa_mem.N", f.VCPUs, f.MemoryMiB, count)
	}
	cells, each := make([]GuestCell, count), int(f.VCPUs/count)
	for i := range cells {
		cells[i] = GuestCell{cpuRange(i*each, each), f.MemoryMiB / count}
	}
	return cells
}

// cellOption reports whether a name, without its scope, is that of an option of one cell.
func cellOption(name string) bool {
	return strings.HasPrefix(name, "numa_cpus.") || strings.HasPrefix(name, "numa_mem.")
}

// cellOptions counts the different options of single cells.
func (r *hardwareReader) cellOptions() (count int) {
	for key := range r.specs {
		if name, ok := strings.CutPrefix(key, "hw:"); ok && cellOption(name) {
			count++
		}
	}
	for key := range r.properties {
		if name, ok := strings.CutPrefix(key, "hw_"); ok && cellOption(name) && r.specs["hw:"+name] == "" {
			count++
		}
	}
	return count
}

func (r *hardwareReader) explicitCells(f *Flavor, count, options int) []GuestCell {
	cells := make([]GuestCell, count)
	var vcpus []int
	var memory int64
	for i := range cells {
		option := func(name string) string {
			return r.word(fmt.Sprintf("hw_%s.%d", name, i), fmt.Sprintf("hw:%s.%d", name, i))
		}
		c := &cells[i]
		c.VCPUs, _ = ParseCPUSet(option("numa_cpus"))
		c.MemoryMiB, _ = ParseNumber(option("numa_mem"))
		if len(c.VCPUs) == 0 || c.MemoryMiB < 1 || c.MemoryMiB > maxAmount || options != 2*count {
			r.refuse("hw:numa_nodes=%d needs a list of vCPUs in hw:numa_cpus.N and a number of MiB in hw:numa_mem.N for N from 0 to %d, and for no other",
				count, count-1)
			return nil
		}
		vcpus, memory = append(vcpus, c.VCPUs...), memory+c.MemoryMiB
	}
	if slices.Sort(vcpus); !slices.Equal(vcpus, cpuRange(0, int(f.VCPUs))) {
		r.refuse("hw:numa_cpus.N must name each of the vCPUs 0 to %d once", f.VCPUs-1)
	}
	if memory != f.MemoryMiB {
		r.refuse("hw:numa_mem.N adds up to %d MiB, but the flavor has %d MiB", memory, f.MemoryMiB)
	}
	return cells
}

// devices reads the devices that a flavor asks for.
func (r *hardwareReader) devices() []DeviceNeed {
	list := r.specs[specDevices]
	if count := strings.TrimSpace(r.specs[specVGPU]); count != "" && count != "0" {
		list += "," + AliasVGPU + ":" + count
	}
	needs, ok := parseDeviceList(list)
	if !ok {
		r.refuse("The extra specs %s and %s must ask for at most %d devices, as in gpu:1", specDevices, specVGPU, maxGuestDevices)
	}
	return needs
}

// parseDeviceList reads a value of pci_passthrough:alias, such as "gpu:2,nvme:1".
func parseDeviceList(text string) (needs []DeviceNeed, ok bool) {
	for part := range strings.SplitSeq(text, ",") {
		if strings.TrimSpace(part) == "" {
			continue
		}
		alias, number, _ := strings.Cut(part, ":")
		count, _ := ParseNumber(number)
		if alias = strings.TrimSpace(alias); !aliasSyntax.MatchString(alias) || count < 1 || count > int64(maxGuestDevices-len(needs)) {
			return nil, false
		}
		needs = append(needs, slices.Repeat([]DeviceNeed{{Alias: alias}}, int(count))...)
	}
	return needs, true
}

func deviceList(text string) (string, bool) {
	_, ok := parseDeviceList(text)
	return fmt.Sprintf("ALIAS:COUNT, or several with commas between them, for at most %d devices", maxGuestDevices), ok
}

// HardwareNeeds returns what a project's instance with a spec and ports needs, or nil if that is nothing.
func (v *View) HardwareNeeds(project ProjectID, spec *Spec, ports []PortID) *HardwareNeeds {
	return tablesOf(v).hardwareNeeds(project, spec, &spec.Flavor, ports)
}

func (t *tables) hardwareNeeds(project ProjectID, spec *Spec, f *Flavor, ports []PortID) *HardwareNeeds {
	n := spec.hardwareNeedsAs(f)
	for _, id := range ports {
		if p, ok := t.ports.Get(id); ok && p.Binding.Direct {
			network, _ := lookup(&t.networks, p.Network)
			n = cmp.Or(n, &HardwareNeeds{})
			n.Devices = append(n.Devices, DeviceNeed{Port: id, Physical: network.Physical})
		}
	}
	if n == nil || !t.allKnow(commandSet15) {
		return nil
	}
	n.Project = project
	return n
}
