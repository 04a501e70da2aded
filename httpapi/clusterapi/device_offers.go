package clusterapi

import (
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// DeviceSelection is the body of a request to offer, withdraw or release devices, below the key "devices".
type DeviceSelection struct {
	Node      string   `json:"node,omitempty"`      // a name or an ID; needed with addresses
	Addresses []string `json:"addresses,omitempty"` // as lspci prints them, or usb-PORT
	ID        string   `json:"id,omitempty"`        // all devices with this vendor and product, such as 10de:2236

	// An offer needs an alias or a physical network. A withdrawal may select by either.
	Alias           string `json:"alias,omitempty"`
	PhysicalNetwork string `json:"physical_network,omitempty"`
	MediatedType    string `json:"mediated_type,omitempty"`
	MaxPerCard      int    `json:"max_per_gpu,omitempty"` // mediated devices on all functions of a card
}

func (req *DeviceSelection) offer(v *cluster.View) (cluster.Op, []cluster.NodeDevice, error) {
	chosen, err := req.choose(v, true)
	return &cluster.OfferDevices{Devices: chosen, Alias: req.Alias, Type: req.MediatedType, Physical: req.PhysicalNetwork, PerCard: req.MaxPerCard}, chosen, err
}

func (req *DeviceSelection) withdraw(v *cluster.View) (cluster.Op, []cluster.NodeDevice, error) {
	chosen, err := req.choose(v, false)
	return &cluster.WithdrawDevices{Devices: chosen}, chosen, err
}

// release takes only addresses, because each one says that somebody has erased that device.
func (req *DeviceSelection) release(v *cluster.View) (cluster.Op, []cluster.NodeDevice, error) {
	if len(req.Addresses) == 0 {
		return nil, nil, cluster.Errorf(cluster.Invalid, "Name the node and the address of each device to release.")
	}
	chosen, err := req.choose(v, false)
	return &cluster.ReleaseDevices{Devices: chosen}, chosen, err
}

var OfferDevices = bodyRoute("POST /devices/offer", forAdmins, classWrite, (*call).offerDevices,
	spec{body: "devices", reply: "devices", noBarrier: true, summary: "Offer devices to servers"})

func (c *call) offerDevices(req DeviceSelection) ([]HostDevice, error) {
	return c.changeOffers(&req, (*DeviceSelection).offer)
}

var WithdrawDevices = bodyRoute("POST /devices/withdraw", forAdmins, classWrite, (*call).withdrawDevices,
	spec{body: "devices", reply: "devices", noBarrier: true, summary: "End the offer of devices"})

func (c *call) withdrawDevices(req DeviceSelection) ([]HostDevice, error) {
	return c.changeOffers(&req, (*DeviceSelection).withdraw)
}

var ReleaseDevices = bodyRoute("POST /devices/release", forAdmins, classWrite, (*call).releaseDevices,
	spec{body: "devices", reply: "devices", noBarrier: true,
		summary: "Let storage devices, given by `node` and `addresses`, go to any project again", doc: "../operations/devices.md#disks"})

func (c *call) releaseDevices(req DeviceSelection) ([]HostDevice, error) {
	return c.changeOffers(&req, (*DeviceSelection).release)
}

// changeOffers replies with the devices that it has changed.
func (c *call) changeOffers(req *DeviceSelection, build func(*DeviceSelection, *cluster.View) (cluster.Op, []cluster.NodeDevice, error)) ([]HostDevice, error) {
	var chosen []cluster.NodeDevice
	_, err := rest.Update(c.r, c.Backend, func(v *cluster.View) (op cluster.Op, err error) {
		op, chosen, err = build(req, v)
		return op, err
	})
	if err != nil {
		return nil, err
	}
	view, changed := c.Backend.Local(), []HostDevice{}
	for n := range view.Nodes() {
		if slices.ContainsFunc(chosen, func(d cluster.NodeDevice) bool { return d.Node == n.ID }) {
			changed = append(changed, slices.DeleteFunc(hostDevices(view, n), func(d HostDevice) bool {
				return !slices.Contains(chosen, cluster.NodeDevice{Node: n.ID, Address: d.Address})
			})...)
		}
	}
	return changed, nil
}

var (
	shortPCIAddress = lazyregexp.New(`^[0-9a-f]{2}:[0-9a-f]{2}\.[0-7]$`)
	deviceIDSyntax  = lazyregexp.New(`^[0-9a-f]{4}:[0-9a-f]{4}$`)
)

// choose returns the selected devices.
func (req *DeviceSelection) choose(v *cluster.View, offer bool) (chosen []cluster.NodeDevice, _ error) {
	nodes := slices.Collect(v.Nodes())
	if req.Node != "" {
		n, err := findNode(v, req.Node)
		if err != nil {
			return nil, err
		}
		nodes = []*cluster.Node{n}
	}
	id := strings.ToLower(strings.Trim(req.ID, " []"))
	switch {
	case len(req.Addresses) > 0 && (req.Node == "" || id != ""):
		return nil, cluster.Errorf(cluster.Invalid, "Addresses need a node, and cannot be combined with an ID.")
	case id != "" && !deviceIDSyntax.MatchString(id):
		return nil, cluster.Errorf(cluster.Invalid, "The ID %.40q is not a vendor and a product such as 10de:2236.", req.ID)
	case len(req.Addresses) == 0 && id == "" && (offer || req.Alias+req.PhysicalNetwork == ""):
		return nil, cluster.Errorf(cluster.Invalid, "Select the devices by a node and their addresses, or by their ID.")
	}
	for _, address := range req.Addresses {
		if address = strings.ToLower(strings.TrimSpace(address)); shortPCIAddress.MatchString(address) {
			address = "0000:" + address
		}
		if d := (cluster.NodeDevice{Node: nodes[0].ID, Address: address}); !slices.Contains(chosen, d) {
			chosen = append(chosen, d)
		}
	}
	if len(chosen) > 0 {
		return chosen, nil
	}
	for _, n := range nodes {
		chosen = append(chosen, req.matches(n, id, offer)...)
	}
	if len(chosen) == 0 && offer {
		return nil, cluster.Errorf(cluster.NotFound, "No device with the ID %s can be offered.", id).
			WithHint(" `kilonova node devices NODE` says why.")
	} else if len(chosen) == 0 {
		return nil, cluster.Errorf(cluster.NotFound, "No such device is offered.")
	}
	return chosen, nil
}

// matches selects a node's devices without addresses. An offer by ID skips those that cannot be used,
// such as the one of two equal disks that the host boots from, and those that have another offer.
func (req *DeviceSelection) matches(n *cluster.Node, id string, offer bool) (chosen []cluster.NodeDevice) {
	for _, o := range n.Offers {
		like := func(want, have string) bool { return want == "" || want == have }
		if !offer && like(id, o.ID) && like(req.Alias, o.Alias) && like(req.PhysicalNetwork, o.Physical) {
			chosen = append(chosen, cluster.NodeDevice{Node: n.ID, Address: o.Address})
		}
	}
	for _, d := range n.Host.Inventory.Devices {
		wanted := cluster.DeviceOffer{Address: d.Address, ID: id, Alias: req.Alias, Type: req.MediatedType, Physical: req.PhysicalNetwork}
		other := slices.ContainsFunc(n.Offers, func(o cluster.DeviceOffer) bool { return o.Address == d.Address && o.ID == id && !o.SameUse(wanted) })
		if offer && d.ID == id && !other && n.OfferProblem(&wanted) == "" {
			chosen = append(chosen, cluster.NodeDevice{Node: n.ID, Address: d.Address})
		}
	}
	return chosen
}
