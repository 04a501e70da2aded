package cluster

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// AliasVGPU is the alias that the extra spec resources:VGPU asks for.
const AliasVGPU = "VGPU"

// DeviceOffer is an operator's permission to give a device to instances. It has either an alias,
// which flavors ask for, or a physical network, for SR-IOV ports.
type DeviceOffer struct {
	Address string `json:"address"`
	ID      string `json:"id"` // that the device had when it was offered; Apply sets it
	Alias   string `json:"alias,omitempty"`
	Type    string `json:"type,omitempty"` // instances get mediated devices of this type, not the device

	// Physical is the physical network of a virtual function, or of all those of a physical function.
	Physical string `json:"physical,omitempty"`

	// PerCard limits the mediated devices of Type on all functions of the card. 0 leaves it to the card.
	PerCard int `json:"per_card,omitempty"`
}

// NodeDevice names a device of a node.
type NodeDevice struct {
	Node    NodeID `json:"node"`
	Address string `json:"address"`
}

// OfferDevices offers all of the devices or none. An offer replaces an earlier one of its address.
type OfferDevices struct {
	Devices  []NodeDevice `json:"devices"`
	Alias    string       `json:"alias,omitempty"`
	Type     string       `json:"type,omitempty"`
	Physical string       `json:"physical,omitempty"`
	PerCard  int          `json:"per_card,omitempty"`
}

// WithdrawDevices ends the offers of all of the devices or none. It is refused with Conflict while an
// instance has one of them.
type WithdrawDevices struct {
	Devices []NodeDevice `json:"devices"`
}

// Kind implements Op.
func (*OfferDevices) Kind() Kind    { return 540 }
func (*WithdrawDevices) Kind() Kind { return 541 }

var aliasSyntax = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9_-]{0,47}$`)

// covers reports whether instances can get a device through the offer.
func (o *DeviceOffer) covers(d *HostDevice) bool {
	if o.Physical != "" {
		return d.Parent == o.Address || d.Address == o.Address && d.Parent != ""
	}
	return d.Address == o.Address
}

// OfferProblem says why no instance can get a device through an offer of the node, or returns "".
func (n *Node) OfferProblem(o *DeviceOffer) string {
	inventory := &n.Host.Inventory
	d, ok := inventory.Device(o.Address)
	switch {
	case !ok:
		return "it is no longer in the host, or has another address"
	case d.ID != o.ID:
		return fmt.Sprintf("its address now belongs to a device with the ID %s instead of %s", d.ID, o.ID)
	case o.Type != "" && d.mediatedCount(o.Type) == 0:
		return "it has no mediated devices of the type " + o.Type
	case o.Type != "":
		return ""
	case o.Physical != "" && !d.Network:
		return "it is not a NIC"
	case o.Physical == "" || d.Parent != "":
		return d.Problem
	}
	why := "it has no virtual functions: write their number to its sriov_numvfs"
	for i := range inventory.Devices {
		if f := &inventory.Devices[i]; f.Parent == o.Address && f.Problem == "" {
			return ""
		} else if f.Parent == o.Address {
			why = "its virtual functions cannot be used: " + f.Problem
		}
	}
	return why
}

// usbBehindOffer returns an offered USB device whose controller another offer would pass through, or nil.
func (n *Node) usbBehindOffer() *HostDevice {
	var offered []*HostDevice
	passed := map[string]bool{}
	for _, o := range n.Offers {
		if d, ok := n.Host.Inventory.Device(o.Address); ok && o.Type == "" {
			offered, passed[d.Address] = append(offered, d), true
			for _, address := range d.Companions {
				passed[address] = true
			}
		}
	}
	if i := slices.IndexFunc(offered, func(d *HostDevice) bool { return passed[d.Controller] }); i >= 0 {
		return offered[i]
	}
	return nil
}

// DeviceAliases returns the aliases that any node offers, sorted.
func (v *View) DeviceAliases() []string {
	var all []string
	for n := range v.Nodes() {
		for _, o := range n.Offers {
			if o.Alias != "" {
				all = append(all, o.Alias)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (s nodeState) offerDevices(o *OfferDevices) ([]string, *Error) {
	switch {
	case o.PerCard != 0 && !s.t.allKnow(commandSet16):
		return nil, errNeedsUpgrade(o.Kind())
	case (o.Alias == "") == (o.Physical == ""), o.Type != "" && o.Alias == "":
		return nil, Errorf(Invalid, "A device is offered either under an alias or for a physical network.")
	case o.PerCard < 0, o.PerCard > MaxHostDevices, o.PerCard > 0 && o.Type == "":
		return nil, Errorf(Invalid, "A limit for each GPU needs a mediated type, and is between 1 and %d.", MaxHostDevices)
	case o.Alias != "" && !aliasSyntax.MatchString(o.Alias):
		return nil, Errorf(Invalid, "The alias %.64q is not valid: use at most 48 letters, digits, dashes and underscores.", o.Alias)
	}
	if err := firstOf(checkText("The physical network", o.Physical), checkText("The type", o.Type)); err != nil {
		return nil, err
	}
	return s.changeOffers(o.Devices, func(n *Node, address string) *Error {
		d, ok := n.Host.Inventory.Device(address)
		if !ok {
			return Errorf(NotFound, "The node %s has no device %.64s.", n.Name, address)
		}
		offer := DeviceOffer{Address: address, ID: d.ID, Alias: o.Alias, Type: o.Type, Physical: o.Physical}
		if slices.ContainsFunc(n.Offers, offer.SameUse) {
			return n.limitCard(d, o.Type, o.PerCard)
		}
		if why := n.OfferProblem(&offer); why != "" {
			return Errorf(Conflict, "The device %s of node %s cannot be offered: %s.", address, n.Name, why)
		}
		if err := s.dropOffer(n, address); err != nil {
			return err
		}
		n.Offers = append(n.Offers, offer)
		if usb := n.usbBehindOffer(); usb != nil {
			return Errorf(Conflict, "The USB device %s of node %s and its controller %s cannot both be offered.", usb.Address, n.Name, usb.Controller)
		}
		slices.SortFunc(n.Offers, func(a, b DeviceOffer) int { return cmp.Compare(a.Address, b.Address) })
		return firstOf(n.limitCard(d, o.Type, o.PerCard),
			checkAmount("The number of a node's offered devices", int64(len(n.Offers)), 0, MaxHostDevices))
	})
}

func (s nodeState) withdrawDevices(o *WithdrawDevices) ([]string, *Error) {
	return s.changeOffers(o.Devices, func(n *Node, address string) *Error {
		if !slices.ContainsFunc(n.Offers, func(o DeviceOffer) bool { return o.Address == address }) {
			return Errorf(NotFound, "The node %s does not offer the device %.64s.", n.Name, address)
		}
		return s.dropOffer(n, address)
	})
}

// changeOffers calls change for each device with a copy of its node, and returns the nodes' IDs.
func (s nodeState) changeOffers(devices []NodeDevice, change func(n *Node, address string) *Error) (ids []string, _ *Error) {
	if err := checkAmount("The number of devices", int64(len(devices)), 1, maxReports); err != nil {
		return nil, err
	}
	changed := map[NodeID]*Node{}
	for _, d := range devices {
		if changed[d.Node] == nil {
			old, ok := s.t.nodes.Get(d.Node)
			if !ok {
				return nil, missing("Node", string(d.Node))
			}
			changed[d.Node], ids = old.Clone(), append(ids, string(d.Node))
		}
		if err := change(changed[d.Node], d.Address); err != nil {
			return nil, err
		}
	}
	for _, id := range ids {
		n := changed[NodeID(id)]
		n.Revision, n.Updated = s.t.meta.Index, s.t.meta.Time
		s.putNode(n)
	}
	return ids, nil
}

// dropOffer removes the offer of an address, if there is one and no instance has its device.
func (s nodeState) dropOffer(n *Node, address string) *Error {
	i := slices.IndexFunc(n.Offers, func(o DeviceOffer) bool { return o.Address == address })
	if i < 0 {
		return nil
	}
	for _, c := range s.t.hardwareClaimsOn(n.ID) {
		if slices.ContainsFunc(c.Devices, func(d ClaimedDevice) bool { return d.Address == address || d.Port != "" && d.Parent == address }) {
			return Errorf(Conflict, "The device %s of node %s is in use by the server %s.", address, n.Name, c.Instance)
		}
	}
	if n.Offers = slices.Delete(n.Offers, i, i+1); len(n.Offers) == 0 {
		n.Offers = nil
	}
	return nil
}
