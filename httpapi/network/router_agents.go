package network

import (
	"net/http"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// routerAgentRoutes shows administrators the gateway node of a router as its L3 agent.
func (s *server) routerAgentRoutes(r chi.Router) {
	r.Get("/routers/{id}/l3-agents", handle(http.StatusOK, s.listRouterAgents))
	r.Get("/agents/{id}/l3-routers", handle(http.StatusOK, s.listAgentRouters))
	r.Post("/agents/{id}/l3-routers", handle(http.StatusCreated, s.moveRouterToAgent))
	r.Delete("/agents/{id}/l3-routers/{router}", handle(http.StatusNoContent, s.moveRouterFromAgent))
}

func (s *server) listRouterAgents(r *http.Request) (any, error) {
	if !rest.CallerFrom(r.Context()).Admin() {
		return nil, denied("get_l3-agents")
	}
	v, router, err := s.pathRouter(r)
	if err != nil {
		return nil, err
	}
	var items []item
	if n, ok := v.Node(router.Node); ok {
		items = append(items, s.agentItem(v, n, l3Agent))
	}
	return list(r, "agents", items)
}

// pathAgent finds the node that the request's path names, for an administrator.
func (s *server) pathAgent(r *http.Request, rule string) (*cluster.View, *cluster.Node, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, nil, err
	}
	if !c.Admin() {
		return nil, nil, denied(rule)
	}
	n, _, err := findAgent(r, v, c, l3Agent)
	return v, n, err
}

func (s *server) listAgentRouters(r *http.Request) (any, error) {
	v, n, err := s.pathAgent(r, "get_l3-routers")
	if err != nil {
		return nil, err
	}
	return replyRouters(r, v, rest.CallerFrom(r.Context()), v.RoutersAt(n.ID))
}

func (s *server) moveRouterToAgent(r *http.Request) (any, error) {
	_, n, err := s.pathAgent(r, "create_l3-router")
	if err != nil {
		return nil, err
	}
	a, err := rest.Decode[attributes](r)
	id := ""
	if err := firstError(err, a.required("router_id"), a.text("router_id", &id, maxName)); err != nil {
		return nil, err
	}
	return struct{}{}, s.moveRouter(r, id, func(*cluster.View, *cluster.Router) (cluster.NodeID, error) { return n.ID, nil })
}

// moveRouterFromAgent moves a router to the best other node. A router is never left without one.
func (s *server) moveRouterFromAgent(r *http.Request) (any, error) {
	_, n, err := s.pathAgent(r, "delete_l3-router")
	if err != nil {
		return nil, err
	}
	return nil, s.moveRouter(r, chi.URLParam(r, "router"), func(v *cluster.View, router *cluster.Router) (cluster.NodeID, error) {
		if router.Node != n.ID {
			return router.Node, nil
		}
		if to := v.BestRouterNode(router, nil, []cluster.NodeID{n.ID}); to != "" {
			return to, nil
		}
		return "", cluster.Errorf(cluster.Conflict, "No other node can be the gateway of router %s.", router.ID)
	})
}

func (s *server) moveRouter(r *http.Request, id string, choose func(*cluster.View, *cluster.Router) (cluster.NodeID, error)) error {
	_, err := rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		router, err := findRouter(v, rest.CallerFrom(r.Context()), id)
		if err != nil {
			return nil, err
		}
		to, err := choose(v, router)
		if err != nil || to == router.Node {
			return nil, err
		}
		return &cluster.MoveRouters{Moves: []cluster.RouterMove{{Router: router.ID, Epoch: router.Epoch, To: to}}}, nil
	})
	return err
}
