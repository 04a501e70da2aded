package network

import (
	"cmp"
	"strconv"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// flatType is Neutron's name for cluster.NetworkFlat.
const flatType = "flat"

// segment is what the provider attributes of a request say. A zero field was not given.
type segment struct {
	kind     string
	physical string
	id       int64
}

func readSegment(a attributes) (segment, error) {
	var s segment
	err := cmp.Or(
		a.notEmpty("provider:network_type", "provider:physical_network"),
		a.text("provider:network_type", &s.kind, maxName),
		a.text("provider:physical_network", &s.physical, maxName),
		readNumber(a, "provider:segmentation_id", &s.id),
	)
	return s, err
}

// chooseSegment sets the type, physical network and segment of a new network.
//
// A request without provider attributes makes a flat network if the cluster's defaults are flat and
// it is clear which physical network the caller may use. Otherwise it makes a private network.
func chooseSegment(v *cluster.View, c *rest.Caller, a attributes, n *cluster.Network) error {
	s, err := readSegment(a)
	if err != nil {
		return err
	}
	if s == (segment{}) {
		if _, err := physical(v, c, ""); err != nil || v.Settings().NeutronDefaults {
			s.kind = string(cluster.NetworkVXLAN)
		}
	}
	switch s.kind {
	case "", flatType:
		if s.id != 0 {
			return invalid("segmentation_id specified for flat network")
		}
		n.Physical, err = physical(v, c, s.physical)
		return err
	case string(cluster.NetworkVLAN):
		if s.id < 1 || s.id > cluster.MaxVLAN {
			return invalid("a VLAN network needs a segmentation_id from 1 through %d", cluster.MaxVLAN)
		}
		if n.Physical, err = physical(v, c, s.physical); err != nil {
			return err
		}
		n.Type, n.Segment = cluster.NetworkVLAN, uint32(s.id)
		return nil
	case string(cluster.NetworkVXLAN):
		if s.id < 0 || s.id > cluster.LastVNI {
			return invalid("segmentation_id out of range (%d through %d)", cluster.FirstVNI, cluster.LastVNI)
		}
		n.Type, n.Physical, n.Segment = cluster.NetworkVXLAN, s.physical, uint32(s.id)
		return nil
	}
	return invalid("network_type value '%s' not supported: the types are flat, vlan and vxlan", s.kind)
}

// keepSegment refuses an update whose provider attributes differ from the network's.
func keepSegment(a attributes, n *cluster.Network) error {
	s, err := readSegment(a)
	if err != nil {
		return err
	}
	if s.kind != "" && s.kind != typeName(n) || s.id != 0 && s.id != int64(n.Segment) ||
		a.has("provider:physical_network") && s.physical != n.Physical {
		return invalid("plugin does not support updating provider attributes")
	}
	return nil
}

func typeName(n *cluster.Network) string { return cmp.Or(string(n.Type), flatType) }

// providerBody is what only administrators see of a network.
type providerBody struct {
	Type         string  `json:"provider:network_type"`
	Physical     *string `json:"provider:physical_network"`
	Segmentation *uint32 `json:"provider:segmentation_id"`
}

// providerOf returns the provider attributes of a network, and adds them to the values of filters.
func providerOf(n *cluster.Network, values map[string][]string) *providerBody {
	b := &providerBody{Type: typeName(n), Physical: rest.OrNull(n.Physical)}
	values["provider:network_type"], values["provider:physical_network"] = one(b.Type), one(n.Physical)
	values["provider:segmentation_id"] = nil
	if n.Type != cluster.NetworkFlat {
		b.Segmentation = &n.Segment
		values["provider:segmentation_id"] = one(strconv.FormatUint(uint64(n.Segment), 10))
	}
	return b
}

// defaultMTUOf returns the MTU of a network whose request names none.
func defaultMTUOf(v *cluster.View, n *cluster.Network) int {
	if n.Type == cluster.NetworkVXLAN {
		return v.PrivateMTU()
	}
	if smallest, _ := v.BridgeMTUs(n.Physical); smallest > 0 {
		return min(smallest, defaultMTU) // a larger bridge does not prove that the switches behind it agree
	}
	return defaultMTU
}

// checkProviderMTU refuses a new MTU that no node's bridge can carry. If only some cannot, those
// nodes report it.
func checkProviderMTU(v *cluster.View, n *cluster.Network) error {
	if old, ok := v.Network(n.ID); n.Type == cluster.NetworkVXLAN || ok && n.MTU <= old.MTU {
		return nil
	}
	if _, largest := v.BridgeMTUs(n.Physical); largest > 0 && n.MTU > largest {
		return invalid("Requested MTU is too big, maximum is %d", largest)
	}
	return nil
}
