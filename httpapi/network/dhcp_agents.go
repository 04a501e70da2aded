package network

import (
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Every node that can run private networks is a DHCP agent. It hosts all networks that it reaches,
// and answers only its own guests. Removing a network from an agent turns DHCP off for the guests
// of that node.

func (s *server) dhcpAgentRoutes(r chi.Router) {
	r.Get("/networks/{id}/dhcp-agents", handle(http.StatusOK, s.listDHCPAgentsOfNetwork))
	r.Get("/agents/{id}/dhcp-networks", handle(http.StatusOK, s.listNetworksOfDHCPAgent))
	r.Post("/agents/{id}/dhcp-networks", handle(http.StatusCreated, func(r *http.Request) (any, error) {
		body, err := rest.DecodeStrict[struct {
			Network string `json:"network_id"`
		}](r)
		if err != nil {
			return nil, err
		}
		return struct{}{}, s.hostDHCP(r, body.Network, true)
	}))
	r.Delete("/agents/{id}/dhcp-networks/{network}", handle(http.StatusNoContent, func(r *http.Request) (any, error) {
		return nil, s.hostDHCP(r, chi.URLParam(r, "network"), false)
	}))
}

func (s *server) listDHCPAgentsOfNetwork(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	network, err := findNetwork(v, c, chi.URLParam(r, "id"))
	if err != nil {
		return nil, err
	}
	if !c.Admin() {
		return nil, denied("get_dhcp-agents")
	}
	var items []item
	for n := range v.Hypervisors() {
		if n.ServesDHCP(network) {
			items = append(items, s.agentItem(v, n, dhcpAgent))
		}
	}
	return list(r, "agents", items)
}

func (s *server) listNetworksOfDHCPAgent(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	node, _, err := findAgent(r, v, c, dhcpAgent)
	if err != nil {
		return nil, err
	}
	return replyNetworks(r, v, c, node.ServesDHCP)
}

// hostDHCP turns the DHCP of a network on or off at the agent in the path.
func (s *server) hostDHCP(r *http.Request, network string, on bool) error {
	c, err := mayAct(r)
	if err != nil {
		return err
	}
	_, err = rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		node, _, err := findAgent(r, v, c, dhcpAgent)
		if err != nil {
			return nil, err
		}
		n, err := findNetwork(v, c, network)
		if err != nil {
			return nil, err
		}
		if err := checkDHCPChange(node, n, on); err != nil {
			return nil, unlessRepeated(r, v, err)
		}
		next := n.Clone()
		next.NoDHCP = slices.DeleteFunc(next.NoDHCP, func(id cluster.NodeID) bool { return id == node.ID })
		if !on {
			next.NoDHCP = append(next.NoDHCP, node.ID)
		}
		return &cluster.PutNetwork{Network: *next}, nil
	})
	return err
}

func checkDHCPChange(node *cluster.Node, n *cluster.Network, on bool) error {
	conflict := func(kind, format string) error {
		return typed(cluster.Errorf(cluster.Conflict, format, n.ID, dhcpAgent.idOn(node)), map[cluster.Code]string{cluster.Conflict: kind})
	}
	switch hosted := node.ServesDHCP(n); {
	case on && hosted:
		return conflict("NetworkHostedByDHCPAgent", "The network %s has been already hosted by the DHCP Agent %s.")
	case !on && !hosted:
		return conflict("NetworkNotHostedByDhcpAgent", "The network %s is not hosted by the DHCP agent %s.")
	case !node.Reaches(n):
		return conflict("InvalidDHCPAgent", "The network %s is not available on the host of the DHCP agent %s.")
	}
	return nil
}
