package cluster

import (
	"iter"
	"slices"
)

// HardwareClaim is the CPUs, memory and devices that a node dedicates to an instance. Apply makes one
// when it gives the instance a node or a destination, and drops it only when no QEMU can use it: see
// releaseHardware.
type HardwareClaim struct {
	Node     NodeID     `json:"node"`
	Instance InstanceID `json:"instance"`
	Epoch    uint64     `json:"epoch"` // with which the instance came to the node

	Cells    []ClaimedCell   `json:"cells,omitempty"`
	PageKiB  int64           `json:"page_kib,omitempty"` // 0: ordinary pages
	Siblings bool            `json:"siblings,omitempty"` // each pair of a cell's vCPUs is on one core
	Devices  []ClaimedDevice `json:"devices,omitempty"`

	Emulator       CPUSet `json:"emulator,omitempty"`        // dedicated to QEMU's other threads
	SharedEmulator bool   `json:"shared_emulator,omitempty"` // those run on the host's shared CPUs
}

// ClaimedCell is a cell of a guest on a cell of its host.
type ClaimedCell struct {
	GuestCell
	Host int    `json:"host"`
	Pins []int  `json:"pins,omitempty"` // the CPU of each of VCPUs; empty: the cell's shared CPUs
	Idle CPUSet `json:"idle,omitempty"` // siblings that no other guest gets
}

// ClaimedDevice is a device that an instance has for an alias or for a port.
type ClaimedDevice struct {
	Alias      string   `json:"alias,omitempty"`
	Port       PortID   `json:"port,omitempty"`
	Address    string   `json:"address"`
	ID         string   `json:"id"`
	Parent     string   `json:"parent,omitempty"`
	Type       string   `json:"type,omitempty"` // it is a mediated device of the one at Address
	Companions []string `json:"companions,omitempty"`
}

// HeldHardware refers to the claim that an instance has on its node. The zero value is none.
type HeldHardware struct {
	Epoch   uint64 `json:"epoch,omitempty"`
	Devices bool   `json:"devices,omitempty"` // the claim has any
}

// CPUs returns the CPUs that no other instance may use.
func (c *HardwareClaim) CPUs() CPUSet { return CPUSetOf(c.appendCPUs(nil)) }

func (c *HardwareClaim) appendCPUs(cpus []int) []int {
	for i := range c.Cells {
		cpus = append(append(cpus, c.Cells[i].Pins...), c.Cells[i].Idle...)
	}
	return append(cpus, c.Emulator...)
}

func (c *HardwareClaim) cellOn(host int) *ClaimedCell {
	for i := range c.Cells {
		if c.Cells[i].Host == host {
			return &c.Cells[i]
		}
	}
	return nil
}

// memoryMiB returns what the claim takes of a cell's pages of one size.
func (c *HardwareClaim) memoryMiB(host int, pageKiB int64) int64 {
	if cell := c.cellOn(host); cell != nil && c.PageKiB == pageKiB {
		return cell.MemoryMiB
	}
	return 0
}

// Addresses returns the device's address and those of its companions.
func (d *ClaimedDevice) Addresses() []string { return append([]string{d.Address}, d.Companions...) }

func (d *ClaimedDevice) includes(address string) bool {
	return address == d.Address || slices.Contains(d.Companions, address)
}

// slotsOf returns how many mediated devices like d the claim has, or a large number if it rules d out.
func (c *HardwareClaim) slotsOf(d *ClaimedDevice) (count int64) {
	for i := range c.Devices {
		switch have := &c.Devices[i]; {
		case !d.includes(have.Address) && !slices.ContainsFunc(have.Companions, d.includes):
		case have.Type == d.Type && d.Type != "":
			count++
		default:
			return maxAmount
		}
	}
	return count
}

func hardwareClaimKey(node NodeID, id InstanceID, epoch uint64) string {
	return key(string(node), string(id), sortable(epoch))
}

// HardwareClaimsOn returns the claims on a node, by instance.
func (v *View) HardwareClaimsOn(node NodeID) []*HardwareClaim {
	return tablesOf(v).hardwareClaimsOn(node)
}

func (t *tables) hardwareClaimsOn(node NodeID) []*HardwareClaim {
	if t.hardwareClaims.Len() == 0 {
		return nil
	}
	return collect(prefixed(&t.hardwareClaims, string(node)+sep))
}

// HardwareClaims yields all claims, by node and instance.
func (v *View) HardwareClaims() iter.Seq[*HardwareClaim] { return values(&tablesOf(v).hardwareClaims) }

// HardwareClaim returns the claim of an instance on its node or at the destination of its move, or nil.
func (v *View) HardwareClaim(in *Instance, node NodeID) *HardwareClaim {
	return tablesOf(v).hardwareClaim(in, node)
}

func (t *tables) hardwareClaim(in *Instance, node NodeID) *HardwareClaim {
	if t.hardwareClaims.Len() == 0 {
		return nil
	}
	c, ok := t.hardwareClaims.Get(hardwareClaimKey(node, in.ID, in.Held.Epoch))
	if !ok && in.Op != nil && in.Op.Move != nil && in.Op.Move.To == node && in.Op.Move.From != node {
		c, _ = t.hardwareClaims.Get(hardwareClaimKey(node, in.ID, in.Op.Move.Epoch))
	}
	return c
}

// MoveNeeds returns what an instance needs at the destination of a move, where it has the flavor f. A
// running guest keeps the size of its pages.
func (v *View) MoveNeeds(in *Instance, f *Flavor) *HardwareNeeds { return tablesOf(v).moveNeeds(in, f) }

func (t *tables) moveNeeds(in *Instance, f *Flavor) *HardwareNeeds {
	n := t.hardwareNeeds(in.Project, &in.Spec, f, in.Ports)
	if n != nil && in.Op != nil && in.Op.Kind == OpLive {
		if c := t.hardwareClaim(in, in.Node); c != nil {
			n.PageKiB = c.PageKiB
		}
	}
	return n
}

// fitHardware returns the claim that an instance would get on a node. It is nil if nothing is needed.
func (s instanceState) fitHardware(in *Instance, f *Flavor, node NodeID) (*HardwareClaim, *Error) {
	needs := s.t.moveNeeds(in, f)
	if needs == nil {
		return nil, nil
	}
	n, _ := lookup(&s.t.nodes, node)
	free := NewFreeHardware(n, s.t.hardwareClaimsOn(node), in.ID)
	c := free.Fit(needs)
	if c == nil {
		return nil, Errorf(NoRoom, "The node %s %s", s.t.hostInText(n.ID), free.Shortage(needs)).Because(CauseHostCapacity)
	}
	c.Instance = in.ID
	return c, nil
}

func (s instanceState) hardwareAdmits(in *Instance, f *Flavor, node NodeID) *Error {
	_, err := s.fitHardware(in, f, node)
	return err
}

// claimHardware makes the claim that hardwareAdmits has just allowed.
func (s instanceState) claimHardware(in *Instance, f *Flavor, node NodeID, epoch uint64) {
	if c, _ := s.fitHardware(in, f, node); c != nil {
		c.Epoch = epoch
		s.putHardwareClaim(c)
		s.node().recordDeviceData(c, in.Project)
	}
}

// holdHardware makes the claim for an instance's present node and epoch the one that it uses.
func (s instanceState) holdHardware(in *Instance) {
	if in.Held = (HeldHardware{}); s.t.hardwareClaims.Len() == 0 {
		return
	}
	if c, ok := s.t.hardwareClaims.Get(hardwareClaimKey(in.Node, in.ID, in.Epoch)); ok {
		in.Held = HeldHardware{Epoch: c.Epoch, Devices: len(c.Devices) > 0}
	}
}

func (s instanceState) putHardwareClaim(c *HardwareClaim) {
	s.t.nodeFeed.note(s.t.meta.Index, c.Node)
	s.t.hardwareClaims.Set(hardwareClaimKey(c.Node, c.Instance, c.Epoch), c)
}

func (s instanceState) dropHardwareClaim(c *HardwareClaim) {
	s.t.nodeFeed.note(s.t.meta.Index, c.Node)
	s.t.hardwareClaims.Delete(hardwareClaimKey(c.Node, c.Instance, c.Epoch))
}

// mayReleaseHardware has releaseHardware look at the claims that an instance refers to.
func (s instanceState) mayReleaseHardware(in *Instance) {
	if in == nil || s.t.hardwareClaims.Len() == 0 {
		return
	}
	s.unsettledClaims = append(s.unsettledClaims, nodeKey(in.Node, in.ID))
	if in.Op != nil && in.Op.Move != nil {
		s.unsettledClaims = append(s.unsettledClaims, nodeKey(in.Op.Move.From, in.ID), nodeKey(in.Op.Move.To, in.ID))
	}
}

// releaseHardware drops the claims that the present command has made unnecessary.
func (s instanceState) releaseHardware() {
	for _, prefix := range s.unsettledClaims {
		for _, c := range collect(prefixed(&s.t.hardwareClaims, prefix+sep)) {
			if !s.t.needsClaim(c) {
				s.dropHardwareClaim(c)
			} else if in, ok := s.t.instances.Get(c.Instance); ok { // It may have other devices or another project now.
				s.node().recordDeviceData(c, in.Project)
			}
		}
	}
	s.unsettledClaims = nil
}

// needsClaim reports whether a QEMU may use a claim, now or after a move or its reversal. Whatever
// takes an instance off a node leaves a tombstone there until the node has removed the domain.
func (t *tables) needsClaim(c *HardwareClaim) bool {
	if _, pending := t.tombstones.Get(nodeKey(c.Node, c.Instance)); pending {
		return true
	}
	in, ok := t.instances.Get(c.Instance)
	if !ok || in.Node == c.Node && in.Held.Epoch == c.Epoch {
		return ok
	}
	if in.Op == nil || in.Op.Move == nil {
		return false
	}
	m := in.Op.Move
	return m.To == c.Node && m.Epoch == c.Epoch || m.From == c.Node && in.Op.WasHeld.Epoch == c.Epoch
}
