package cluster

import (
	"cmp"
	"slices"
)

// The virtual functions of a GPU share its memory. Each can hold one vGPU, but the card may be full
// before all of them do. This file limits the vGPUs of each card.

// ProblemBootDisplay is the Problem of the GPU that shows the host's console, if it has no other. It
// prevents only a new offer.
const ProblemBootDisplay = "it is the host's boot display: choose another in the firmware, or bind it to vfio-pci first"

// card returns the address of the physical function.
func (d *HostDevice) card() string { return cmp.Or(d.Parent, d.Address) }

// mediatedType returns the zero value for a type that the device does not have.
func (d *HostDevice) mediatedType(name string) MediatedType {
	if i := slices.IndexFunc(d.Types, func(t MediatedType) bool { return t.Name == name }); i >= 0 {
		return d.Types[i]
	}
	return MediatedType{}
}

// SameUse reports whether two offers differ at most in their limit.
func (o DeviceOffer) SameUse(other DeviceOffer) bool {
	o.PerCard = other.PerCard
	return o == other
}

// limitCard gives all offers of a type on a device's card one limit: the requested one, or else the one
// that they have. A Function type shows its own only while the card is empty, so that is recorded too.
func (n *Node) limitCard(d *HostDevice, kind string, limit int) *Error {
	var offers []*DeviceOffer
	for i, o := range n.Offers {
		if other, ok := n.Host.Inventory.Device(o.Address); ok && o.Type == kind && other.card() == d.card() {
			offers, limit = append(offers, &n.Offers[i]), cmp.Or(limit, o.PerCard)
		}
	}
	if t := d.mediatedType(kind); t.Function {
		if limit = cmp.Or(limit, t.PerCard); limit == 0 {
			return Errorf(Invalid, "The GPU %s of node %s does not say how many vGPUs of the type %s it holds. Give --max-per-gpu.", d.card(), n.Name, kind).
				Plainly("The GPU %s of node %s does not say how many vGPUs of the type %s it holds. Give that number.", d.card(), n.Name, kind)
		}
	}
	for _, o := range offers {
		o.PerCard = limit
	}
	return nil
}

// leftOnCard returns how many more mediated devices of the offered type the device's card can hold.
func (d *freeDevice) leftOnCard(claims []*HardwareClaim) int {
	limit := cmp.Or(d.offer.PerCard, d.mediatedType(d.offer.Type).PerCard)
	if limit == 0 {
		return noCardLimit
	}
	return limit - int(mostOfEach(claims, func(c *HardwareClaim) (count int64) {
		for i := range c.Devices {
			have := &c.Devices[i]
			count += int64(oneIf(have.Type == d.offer.Type && cmp.Or(have.Parent, have.Address) == d.card()))
		}
		return count
	}))
}

const noCardLimit = 1 << 30

// cardHasRoom reports whether a device's card can hold it beside those that were picked.
func (f *FreeHardware) cardHasRoom(d *freeDevice, picks []int16) bool {
	left := d.onCard
	if left > len(picks) {
		return true
	}
	for _, j := range picks {
		left -= oneIf(j >= 0 && f.devices[j].offer.Type == d.offer.Type && f.devices[j].card() == d.card())
	}
	return left > 0
}
