package network

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/go-chi/chi/v5"
	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// agentType is one of the agents that a node is shown as. An agent has no record of its own.
type agentType string

const (
	bridgeAgent agentType = "Linux bridge agent"
	dhcpAgent   agentType = "DHCP agent"
	l3Agent     agentType = "L3 agent"
)

// agentTypesOf returns the agents of a node. DHCP and routers need a node that can run private networks.
func agentTypesOf(n *cluster.Node) []agentType {
	if n.Host.Network.Ready {
		return []agentType{bridgeAgent, dhcpAgent, l3Agent}
	}
	return []agentType{bridgeAgent}
}

// idOn returns the ID of the agent of this type on a node.
func (t agentType) idOn(n *cluster.Node) string {
	switch t {
	case dhcpAgent:
		return uuid.NewSHA1(uuid.NameSpaceOID, []byte("dhcp "+n.ID)).String()
	case l3Agent:
		return uuid.NewSHA1(uuid.NameSpaceOID, []byte("l3 "+n.ID)).String()
	}
	return string(n.ID)
}

// descriptionIn returns the field that holds the description of the agent of this type.
func (t agentType) descriptionIn(d *cluster.AgentDescriptions) *string {
	switch t {
	case dhcpAgent:
		return &d.DHCP
	case l3Agent:
		return &d.L3
	}
	return &d.Bridge
}

type agentBody struct {
	ID             string         `json:"id"`
	Type           agentType      `json:"agent_type"`
	Binary         string         `json:"binary"`
	Topic          string         `json:"topic"`
	Host           string         `json:"host"`
	AdminStateUp   bool           `json:"admin_state_up"`
	CreatedAt      string         `json:"created_at"`
	StartedAt      string         `json:"started_at"`
	Heartbeat      string         `json:"heartbeat_timestamp"`
	Description    *string        `json:"description"`
	Synced         *bool          `json:"resources_synced"`
	Zone           string         `json:"availability_zone"`
	Alive          bool           `json:"alive"`
	Configurations map[string]any `json:"configurations"`
}

// agentTime is how Neutron writes the times of agents, and of nothing else.
func agentTime(t cluster.Time) string { return t.Std().UTC().Format(time.DateTime) }

func (s *server) agentItem(v *cluster.View, n *cluster.Node, t agentType) item {
	up, heard := s.Liveness.Liveness(n.ID)
	if up {
		heard = time.Now()
	}
	a := agentBody{
		ID: t.idOn(n), Type: t, Binary: "kilonova", Topic: "N/A", Host: n.Name, AdminStateUp: !n.Service.Disabled,
		CreatedAt: agentTime(n.Enrolled), StartedAt: agentTime(n.Enrolled), Heartbeat: agentTime(cluster.At(heard)),
		Description: rest.OrNull(*t.descriptionIn(&n.Service.Agents)), Zone: v.ZoneOf(n), Alive: up, Configurations: map[string]any{},
	}
	switch t {
	case bridgeAgent:
		a.Configurations["bridge_mappings"] = n.Bridges
	case l3Agent:
		a.Configurations["agent_mode"] = "dvr_snat" // It routes for its own guests, and can be a gateway.
	}
	return item{id: a.ID, body: a, values: map[string][]string{"id": one(a.ID), "host": one(a.Host), "agent_type": one(string(t))}}
}

// findAgent finds the agent of the path, if it has one of the given types. Only administrators see agents.
func findAgent(r *http.Request, v *cluster.View, c *rest.Caller, types ...agentType) (*cluster.Node, agentType, error) {
	id := chi.URLParam(r, "id")
	for n := range v.Hypervisors() {
		for _, t := range agentTypesOf(n) {
			if c.Admin() && slices.Contains(types, t) && t.idOn(n) == id {
				return n, t, nil
			}
		}
	}
	return nil, "", missing("Agent", clip(id))
}

func (s *server) listAgents(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	if !c.Admin() { // as in Neutron, where a policy hides each agent instead of the list
		return list(r, "agents", nil)
	}
	// With flat defaults, clients may rely on one agent for each node.
	all := v.Settings().NeutronDefaults || r.URL.Query().Has("agent_type")
	var items []item
	for n := range v.Hypervisors() {
		for _, t := range agentTypesOf(n) {
			if all || t == bridgeAgent {
				items = append(items, s.agentItem(v, n, t))
			}
		}
	}
	return list(r, "agents", items)
}

func (s *server) showAgent(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	n, t, err := findAgent(r, v, c, bridgeAgent, dhcpAgent, l3Agent)
	if err != nil {
		return nil, err
	}
	return show(r, "agent", s.agentItem(v, n, t))
}

var errAgentOfNode = &rest.HTTPError{Status: http.StatusNotImplemented, Code: cluster.Unsupported,
	Message: "An agent cannot be enabled, disabled or deleted apart from its node. Use 'openstack compute service set' or 'kilonova node remove'."}

// updateAgent changes the description of an agent. admin_state_up may only repeat the present value.
func (s *server) updateAgent(r *http.Request) (any, error) {
	if _, err := s.showAgent(r); err != nil {
		return nil, err
	}
	a, err := single(r, "agent", []string{"description", "admin_state_up"})
	if err != nil {
		return nil, err
	}
	_, err = rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		n, t, err := findAgent(r, v, rest.CallerFrom(r.Context()), bridgeAgent, dhcpAgent, l3Agent)
		if err != nil {
			return nil, err
		}
		service, up := n.Service, !n.Service.Disabled
		err = cmp.Or(a.boolean("admin_state_up", &up), a.text("description", t.descriptionIn(&service.Agents), maxDescription))
		switch {
		case err != nil:
			return nil, err
		case up == service.Disabled:
			return nil, errAgentOfNode
		case service == n.Service:
			return nil, nil
		}
		return &cluster.SetNodeService{ID: n.ID, Service: service, Revision: n.Revision}, nil
	})
	if err != nil {
		return nil, err
	}
	return s.showAgent(r)
}

func (s *server) deleteAgent(r *http.Request) (any, error) {
	if _, err := s.showAgent(r); err != nil {
		return nil, err
	}
	return nil, errAgentOfNode
}
