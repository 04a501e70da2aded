package cluster

import (
	"math/bits"
	"slices"
)

// The leader and Apply both fit an instance to a node with this file's functions. Apply stores the
// result, so a change to what they choose needs a version gate.

// cellSet is a set of indexes of FreeHardware.cells.
type cellSet uint64

const allCells = ^cellSet(0)

func (s cellSet) has(i int) bool { return s>>i&1 != 0 }

// hardwarePlan is a choice of cells, pages and devices.
type hardwarePlan struct {
	pageKiB int64
	hosts   [MaxHostCells]int8 // for each cell of the guest, its index in FreeHardware.cells
	devices devicePicks
}

// devicePicks has an index in FreeHardware.devices for each need, or -1.
type devicePicks [maxGuestDevices]int16

// Fits reports whether Fit would succeed. It allocates no memory.
func (f *FreeHardware) Fits(n *HardwareNeeds) bool {
	var p hardwarePlan
	return f.plan(n, &p)
}

// Fit chooses exact cells, CPUs, pages and devices. It returns nil if the node lacks any; see Shortage.
// The claim has no instance and no epoch.
func (f *FreeHardware) Fit(n *HardwareNeeds) *HardwareClaim {
	var p hardwarePlan
	if !f.plan(n, &p) {
		return nil
	}
	c := &HardwareClaim{Node: f.node.ID, PageKiB: p.pageKiB, Siblings: n.ThreadPolicy == policyRequire}
	for i, guest := range n.Cells {
		host := &f.cells[p.hosts[i]]
		cell := ClaimedCell{GuestCell: guest, Host: host.ID}
		if n.Dedicated {
			cell.Pins, cell.Idle = f.pin(host, n.ThreadPolicy, n.cpusFor(i))
		}
		if vcpus := len(guest.VCPUs); len(cell.Pins) > vcpus {
			more := cell.Pins[vcpus:]
			if n.cpusFor(i) > vcpus {
				c.Emulator, more = CPUSet{more[0]}, more[1:]
			}
			cell.Pins, cell.Idle = cell.Pins[:vcpus], CPUSetOf(cell.Idle, more)
		}
		c.Cells = append(c.Cells, cell)
	}
	c.SharedEmulator = n.Dedicated && n.EmulatorPolicy == policyShare
	for i, need := range n.Devices {
		c.Devices = append(c.Devices, f.devices[p.devices[i]].claimed(need.Port))
	}
	return c
}

// cpusFor returns how many dedicated CPUs a cell of the guest needs. The emulator runs in the first.
func (n *HardwareNeeds) cpusFor(cell int) int {
	return len(n.Cells[cell].VCPUs) + oneIf(cell == 0 && n.EmulatorPolicy == policyIsolate)
}

func (f *FreeHardware) plan(n *HardwareNeeds, p *hardwarePlan) bool {
	if len(n.Devices) > maxGuestDevices || len(n.Cells) > len(f.cells) || f.pickDevices(n, allCells, &p.devices) < len(n.Devices) {
		return false
	}
	if len(n.Cells) == 0 {
		return true
	}
	if p.pageKiB = n.PageKiB; n.PageKiB != anyHugePage {
		return f.planCells(n, p)
	}
	for p.pageKiB = f.pageSizeBelow(maxAmount + 1); p.pageKiB > 0; p.pageKiB = f.pageSizeBelow(p.pageKiB) {
		if f.planCells(n, p) {
			return true
		}
	}
	return false
}

// pageSizeBelow returns the largest size of the node's huge pages below a limit, or 0.
func (f *FreeHardware) pageSizeBelow(limit int64) (kib int64) {
	for i := range f.cells {
		for _, p := range f.cells[i].Pages {
			if p.SizeKiB < limit {
				kib = max(kib, p.SizeKiB)
			}
		}
	}
	return kib
}

// planCells chooses a cell of the host for each cell of the guest, and the devices near them.
//
// Trying all permutations would take too long above eight cells. It instead adds the best host cell
// for which the guest's cells can still be matched, one at a time. That finds cells whenever there
// are any, and the ones with the most devices of an alias.
func (f *FreeHardware) planCells(n *HardwareNeeds, p *hardwarePlan) bool {
	m := cellMatching{count: len(n.Cells), hosts: &p.hosts}
	var candidates, chosen cellSet
	for guest := range n.Cells {
		for host := range f.cells {
			if c := &f.cells[host]; c.hasCPUs(n, guest) && c.hasMemory(n.Cells[guest].MemoryMiB, p.pageKiB) {
				m.fits[guest] |= 1 << host
			}
		}
		if m.fits[guest] == 0 {
			return false
		}
		candidates, p.hosts[guest] = candidates|m.fits[guest], -1
	}
	for bits.OnesCount64(uint64(chosen)) < len(n.Cells) {
		if candidates == 0 {
			return false
		}
		host := f.bestCell(n, candidates, chosen)
		if candidates &^= 1 << host; m.add(host, new(cellSet)) {
			chosen |= 1 << host
		}
	}
	found := f.pickDevices(n, f.near(n, chosen), &p.devices)
	if found < len(n.Devices) && n.DevicePolicy == policyPreferred {
		found = f.pickMoreDevices(n, allCells, &p.devices)
	}
	return found == len(n.Devices)
}

// cellMatching assigns cells of the host to those of the guest.
type cellMatching struct {
	count int
	fits  [MaxHostCells]cellSet // for each cell of the guest
	hosts *[MaxHostCells]int8   // -1: none yet
}

// add finds a cell of the guest for a host cell. It may exchange earlier matches along an augmenting path.
func (m *cellMatching) add(host int, visited *cellSet) bool {
	for _, exchange := range [...]bool{false, true} {
		for guest := range m.count {
			if !m.fits[guest].has(host) || visited.has(guest) || m.hosts[guest] >= 0 && !exchange {
				continue
			}
			if *visited |= 1 << guest; m.hosts[guest] < 0 || m.add(int(m.hosts[guest]), visited) {
				m.hosts[guest] = int8(host)
				return true
			}
		}
	}
	return false
}

// bestCell prefers the candidate that brings the most needed devices, then one that the instance has
// now, then one without devices that others may need, and then the emptiest.
func (f *FreeHardware) bestCell(n *HardwareNeeds, candidates, chosen cellSet) (best int) {
	var withDevices cellSet
	for i := range f.devices {
		if cell := f.devices[i].cell; cell >= 0 {
			withDevices |= 1 << cell
		}
	}
	var picks devicePicks
	highest := [5]int64{-1}
	for ; candidates != 0; candidates &= candidates - 1 {
		host := bits.TrailingZeros64(uint64(candidates))
		c := &f.cells[host]
		score := [5]int64{0, int64(oneIf(c.own)), int64(oneIf(!withDevices.has(host))), c.vcpus, c.memoryMiB}
		if len(n.Devices) > 0 {
			score[0] = int64(f.pickDevices(n, f.near(n, chosen|1<<host), &picks))
		}
		if n.Dedicated {
			score[3] = int64(c.cpus)
		}
		if slices.Compare(score[:], highest[:]) > 0 {
			best, highest = host, score
		}
	}
	return best
}

// near returns the cells whose devices a guest on the given cells may use.
func (f *FreeHardware) near(n *HardwareNeeds, cells cellSet) cellSet {
	all := cells
	for rest := cells; rest != 0 && n.DevicePolicy == policySocket; rest &= rest - 1 {
		for i := range f.cells {
			if f.cells[i].Socket == f.cells[bits.TrailingZeros64(uint64(rest))].Socket {
				all |= 1 << i
			}
		}
	}
	return all
}

// pickDevices chooses devices on the given cells, and returns for how many needs it found one.
func (f *FreeHardware) pickDevices(n *HardwareNeeds, cells cellSet, picks *devicePicks) int {
	for i := range n.Devices {
		picks[i] = -1
	}
	return f.pickMoreDevices(n, cells, picks)
}

func (f *FreeHardware) pickMoreDevices(n *HardwareNeeds, cells cellSet, picks *devicePicks) (found int) {
	// Linux gives the devices of a host with one cell no cell.
	unknown := cells == allCells || len(f.cells) == 1 || n.DevicePolicy == policyLegacy
	for i := range n.Devices {
		for j := 0; j < len(f.devices) && picks[i] < 0; j++ {
			d := &f.devices[j]
			if (d.cell < 0 && unknown || d.cell >= 0 && cells.has(d.cell)) && d.serves(&n.Devices[i]) &&
				!d.withheldFrom(n.Project) && f.left(d, picks[:len(n.Devices)]) {
				picks[i] = int16(j)
			}
		}
		found += oneIf(picks[i] >= 0)
	}
	return found
}

// left reports whether a device can be given beside those that were picked.
func (f *FreeHardware) left(d *freeDevice, picks []int16) bool {
	slots := d.slots
	for _, j := range picks {
		switch {
		case j < 0:
		case &f.devices[j] == d:
			slots--
		case f.devices[j].Address == d.Address,
			f.devices[j].offer.Type == "" && slices.Contains(f.devices[j].Companions, d.Address),
			d.offer.Type == "" && slices.Contains(d.Companions, f.devices[j].Address):
			return false
		}
	}
	return slots > 0 && f.cardHasRoom(d, picks)
}

func (c *freeCell) hasCPUs(n *HardwareNeeds, guest int) bool {
	if vcpus := len(n.Cells[guest].VCPUs); !n.Dedicated {
		return vcpus <= len(c.Shared) && int64(vcpus) <= c.vcpus
	}
	return n.cpusFor(guest) <= c.cpusUnder(n.ThreadPolicy)
}

// cpusUnder returns how many vCPUs can be pinned to the cell under a thread policy.
func (c *freeCell) cpusUnder(policy string) int {
	switch policy {
	case policyIsolate:
		return c.wholeCores
	case policyRequire:
		return c.siblings
	}
	return c.cpus
}

func (c *freeCell) hasMemory(mib, pageKiB int64) bool {
	return mib <= c.memoryIn(pageKiB) && (pageKiB == 0 || mib<<10%pageKiB == 0)
}

// memoryIn returns the cell's free memory in pages of a size, in MiB.
func (c *freeCell) memoryIn(pageKiB int64) int64 {
	if pageKiB == 0 {
		return c.memoryMiB
	}
	for i, p := range c.Pages {
		if p.SizeKiB == pageKiB {
			return c.pages[i] * pageKiB >> 10
		}
	}
	return 0
}

// pin chooses at least count CPUs of a cell, with siblings next to each other. idle are the other
// threads of their cores if the policy keeps other guests off those.
func (f *FreeHardware) pin(c *freeCell, policy string, count int) (pins []int, idle CPUSet) {
	var leftovers, spare []int
	for _, core := range c.Cores {
		free, missing := core.CPUs.Without(f.taken), count-len(pins)
		use := len(free)
		switch {
		case len(free) < len(core.CPUs) || core.Partial:
			leftovers = append(leftovers, free...)
			continue
		case policy == policyIsolate:
			use = 1
		case policy == policyRequire:
			use &^= 1
		case use > missing:
			spare = append(spare, free...)
			continue
		}
		if missing > 0 && use > 0 {
			pins, idle = append(pins, free[:use]...), append(idle, free[use:]...)
		}
	}
	if missing := count - len(pins); missing > 0 { // A core is split only if no other is split already.
		pins = append(pins, append(leftovers, spare...)[:missing]...)
	}
	return pins, CPUSetOf(idle)
}
