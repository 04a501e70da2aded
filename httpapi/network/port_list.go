package network

import (
	"iter"
	"net/http"
	"net/url"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// maxOwnPorts is how many ports a project may see for its list to be taken from indexes. With more,
// reading all ports by ID fills a page sooner than sorting them.
const maxOwnPorts = 2000

func (s *server) listPorts(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	render := portRenderer{view: v, admin: c.Admin()}
	return listRecords(r, "ports", records[*cluster.Port]{
		view:  v,
		all:   portCandidates(v, c, r.URL.Query()),
		id:    portID,
		sees:  func(p *cluster.Port) bool { return seesPort(v, c, p) },
		item:  render.item,
		quick: quickPortFilters,
	})
}

func portID(p *cluster.Port) string { return string(p.ID) }

// portCandidates yields, by ID, ports that include all that the query asks for.
func portCandidates(v *cluster.View, c *rest.Caller, q url.Values) iter.Seq[*cluster.Port] {
	marker := cluster.PortID(q.Get("marker"))
	switch {
	case len(q["device_id"]) == 1 && q.Get("device_id") != "": // Ports without a device are in no index.
		return slices.Values(sortedByID(slices.Collect(portsOfDevice(v, q.Get("device_id")))))
	case len(q["name"]) == 1 && q.Get("name") != "" && marker == "": // A marker may have another name.
		return v.PortsNamed(q.Get("name"))
	case len(q["network_id"]) == 1:
		return v.PortsOf(cluster.NetworkID(q.Get("network_id")))
	case len(q["id"]) > 0:
		var ports []*cluster.Port
		for _, id := range append(slices.Clone(q["id"]), string(marker)) {
			if p, ok := v.Port(cluster.PortID(id)); ok {
				ports = append(ports, p)
			}
		}
		return slices.Values(sortedByID(ports))
	}
	if ports, few := visiblePorts(v, c); few {
		return slices.Values(ports)
	}
	if inIDOrder(q) {
		return v.PortsFrom(marker)
	}
	return v.Ports()
}

// visiblePorts returns the ports of the caller's project and of its networks, if it sees no others
// and they are few.
func visiblePorts(v *cluster.View, c *rest.Caller) (ports []*cluster.Port, few bool) {
	if c.Admin() {
		return nil, false
	}
	sources := []iter.Seq[*cluster.Port]{v.PortsIn(c.ProjectID())}
	for n := range v.Networks() {
		if c.Sees(n.Project) {
			sources = append(sources, v.PortsOf(n.ID))
		}
	}
	for _, source := range sources {
		for p := range source {
			if ports = append(ports, p); len(ports) > maxOwnPorts {
				return nil, false
			}
		}
	}
	return sortedByID(ports), true
}

func sortedByID(ports []*cluster.Port) []*cluster.Port { return uniqueByID(ports, portID) }

var quickPortFilters = map[string]func(*cluster.Port) string{
	"name":         func(p *cluster.Port) string { return p.Name },
	"project_id":   func(p *cluster.Port) string { return string(p.Project) },
	"tenant_id":    func(p *cluster.Port) string { return string(p.Project) },
	"mac_address":  func(p *cluster.Port) string { return p.MAC },
	"device_id":    deviceID,
	"device_owner": func(p *cluster.Port) string { return p.DeviceOwner },
	"network_id":   func(p *cluster.Port) string { return string(p.Network) },
}
