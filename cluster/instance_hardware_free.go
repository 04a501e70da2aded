package cluster

import (
	"cmp"
	"slices"
	"strings"
)

// FreeHardware is what a node has not dedicated to instances. It does not change.
type FreeHardware struct {
	node    *Node
	taken   CPUSet
	cells   []freeCell
	devices []freeDevice
}

type freeCell struct {
	*HostCell
	memoryMiB int64
	vcpus     int64   // that can be added on its shared CPUs
	pages     []int64 // by index in Pages
	own       bool    // the instance that asks has it now

	cpus       int // that can be dedicated
	wholeCores int // none of whose threads is in use
	siblings   int // the threads of whole cores, in pairs
}

type freeDevice struct {
	*HostDevice
	offer  *DeviceOffer
	slots  int  // how often it can be given: 1, or the mediated devices that are left
	onCard int  // the mediated devices that are left on all functions of its card
	cell   int  // the index of its cell; -1: unknown
	own    bool // the instance that asks has it now

	project ProjectID // see Node.DeviceProject
}

// NewFreeHardware subtracts claims from a node's inventory. Those of the instance asker count as free
// and are preferred, because a host runs at most one QEMU of an instance.
func NewFreeHardware(n *Node, claims []*HardwareClaim, asker InstanceID) *FreeHardware {
	var own, others []*HardwareClaim
	for _, c := range claims {
		if c.Instance == asker && asker != "" {
			own = append(own, c)
		} else {
			others = append(others, c)
		}
	}
	f, cells := &FreeHardware{node: n}, n.Host.Inventory.Cells
	for _, c := range others {
		f.taken = c.appendCPUs(f.taken)
	}
	f.taken, f.cells, f.devices = CPUSetOf(f.taken), make([]freeCell, len(cells)), make([]freeDevice, 0, len(n.Offers))
	onCell := make([]*HardwareClaim, 0, len(others))
	for i := range cells {
		onCell = slices.DeleteFunc(append(onCell[:0], others...), func(c *HardwareClaim) bool { return c.cellOn(cells[i].ID) == nil })
		f.cells[i] = f.newCell(&cells[i], onCell)
		f.cells[i].own = slices.ContainsFunc(own, func(c *HardwareClaim) bool { return c.cellOn(cells[i].ID) != nil })
	}
	for i := range n.Offers {
		if n.OfferProblem(&n.Offers[i]) == "" {
			f.addDevices(&n.Offers[i], own, others)
		}
	}
	slices.SortStableFunc(f.devices, func(a, b freeDevice) int { // A project reuses its storage devices before it takes more.
		return cmp.Or(cmp.Compare(oneIf(b.own), oneIf(a.own)), cmp.Compare(oneIf(a.project == ""), oneIf(b.project == "")))
	})
	return f
}

func oneIf(set bool) int {
	if set {
		return 1
	}
	return 0
}

func (f *FreeHardware) newCell(host *HostCell, claims []*HardwareClaim) freeCell {
	c := freeCell{
		HostCell:  host,
		memoryMiB: host.MemoryMiB - mostOfEach(claims, func(c *HardwareClaim) int64 { return c.memoryMiB(host.ID, 0) }),
		vcpus:     int64(len(host.Shared)) * f.node.Capacity.VCPURatio / 1000,
	}
	c.vcpus -= mostOfEach(claims, func(c *HardwareClaim) int64 {
		if cell := c.cellOn(host.ID); cell != nil && len(cell.Pins) == 0 {
			return int64(len(cell.VCPUs))
		}
		return 0
	})
	for _, p := range host.Pages {
		used := mostOfEach(claims, func(c *HardwareClaim) int64 { return c.memoryMiB(host.ID, p.SizeKiB) })
		c.pages = append(c.pages, p.Count-used<<10/p.SizeKiB)
	}
	for _, core := range host.Cores {
		free := len(core.CPUs)
		for _, cpu := range core.CPUs {
			free -= oneIf(f.taken.Has(cpu))
		}
		if c.cpus += free; free == len(core.CPUs) && !core.Partial {
			c.wholeCores++
			c.siblings += free &^ 1
		}
	}
	return c
}

// mostOfEach adds up an amount. Of the claims of one instance, which follow each other, only the largest counts.
func mostOfEach(claims []*HardwareClaim, amount func(*HardwareClaim) int64) (sum int64) {
	var most int64
	for i, c := range claims {
		if i > 0 && (claims[i-1].Instance != c.Instance || c.Instance == "") {
			sum, most = sum+most, 0
		}
		most = max(most, amount(c))
	}
	return sum + most
}

func (f *FreeHardware) addDevices(offer *DeviceOffer, own, others []*HardwareClaim) {
	all := f.node.Host.Inventory.Devices
	for i := range all {
		host := &all[i]
		if !offer.covers(host) || offer.Type == "" && host.Problem != "" {
			continue
		}
		d := freeDevice{HostDevice: host, offer: offer, slots: max(1, host.mediatedCount(offer.Type)), project: f.node.DeviceProject(host)}
		wanted := d.claimed("")
		d.slots -= int(mostOfEach(others, func(c *HardwareClaim) int64 { return c.slotsOf(&wanted) }))
		d.own = slices.ContainsFunc(own, func(c *HardwareClaim) bool { return c.slotsOf(&wanted) > 0 })
		d.cell = slices.IndexFunc(f.cells, func(c freeCell) bool { return c.ID == host.Cell })
		if d.onCard = d.leftOnCard(others); d.slots > 0 && d.onCard > 0 {
			f.devices = append(f.devices, d)
		}
	}
}

func (d *freeDevice) claimed(port PortID) ClaimedDevice {
	c := ClaimedDevice{Alias: d.offer.Alias, Port: port, Address: d.Address, ID: d.ID, Parent: d.Parent, Type: d.offer.Type}
	if c.Type == "" {
		c.Companions = d.Companions
	}
	return c
}

func (d *freeDevice) serves(n *DeviceNeed) bool {
	return d.offer.Alias == n.Alias && d.offer.Physical == n.Physical
}

// withheldFrom reports whether the device may hold the data of another project.
func (d *freeDevice) withheldFrom(project ProjectID) bool {
	return d.project != "" && d.project != project
}

// The labels of FreeHardware.Labels and HardwareNeeds.Labels, beside those of devices.
const labelCPU, labelHugePage = "dedicated CPU", "huge page"

// Labels names the kinds of hardware of which the node has any left, sorted.
func (f *FreeHardware) Labels() (labels []string) {
	for i := range f.cells {
		if f.cells[i].cpus > 0 {
			labels = append(labels, labelCPU)
		}
		if slices.ContainsFunc(f.cells[i].pages, func(n int64) bool { return n > 0 }) {
			labels = append(labels, labelHugePage)
		}
	}
	var last DeviceNeed
	for _, d := range f.devices {
		if need := (DeviceNeed{Alias: d.offer.Alias, Physical: d.offer.Physical}); need != last {
			labels, last = append(labels, need.String()), need
		}
	}
	slices.SortFunc(labels, strings.Compare)
	return slices.Compact(labels)
}

// Labels returns those of FreeHardware.Labels without which a node cannot fit.
func (n *HardwareNeeds) Labels() (labels []string) {
	if n.Dedicated {
		labels = append(labels, labelCPU)
	}
	if n.PageKiB != 0 {
		labels = append(labels, labelHugePage)
	}
	for _, d := range n.Devices {
		labels = append(labels, d.String())
	}
	slices.Sort(labels)
	return slices.Compact(labels)
}

// CellUsage is what is left of a cell.
type CellUsage struct {
	CPUs  CPUSet  // that can be dedicated
	Pages []int64 // by index in HostCell.Pages
}

// Cell returns what is left of the cell with an index in HostInventory.Cells.
func (f *FreeHardware) Cell(i int) CellUsage {
	return CellUsage{f.cells[i].DedicatedCPUs().Without(f.taken), f.cells[i].pages}
}

// Devices counts the devices that could meet a need.
func (f *FreeHardware) Devices(n DeviceNeed) (count int) {
	counted := map[[2]string]int{}
	for i := range f.devices {
		if d := &f.devices[i]; d.serves(&n) {
			card := [2]string{d.card(), d.offer.Type}
			slots := max(0, min(d.slots, d.onCard-counted[card]))
			count, counted[card] = count+slots, counted[card]+slots
		}
	}
	return count
}
