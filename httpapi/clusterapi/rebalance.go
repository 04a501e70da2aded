package clusterapi

import (
	"context"
	"net/http"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// rebalanceOff is the value of Settings.Rebalance besides cluster.RebalanceSuggest and cluster.RebalanceAuto.
const rebalanceOff = "off"

// MovePlanner plans rebalancing.
type MovePlanner interface {
	// SuggestMoves measures the hosts, and returns the moves that would even out their load.
	SuggestMoves(ctx context.Context) []cluster.RebalanceMove
}

// Rebalancing is the state of rebalancing, below the key "rebalance".
type Rebalancing struct {
	Mode    string          `json:"mode"`    // off, suggest or auto
	Running bool            `json:"running"` // a run that an operator has started
	Moves   []SuggestedMove `json:"moves"`   // by the latest measurements
}

// SuggestedMove is a move that rebalancing would make.
type SuggestedMove struct {
	Kind       string `json:"kind"` // server, replica, router or load_balancer
	ID         string `json:"id"`   // for a replica, that of its server
	Name       string `json:"name"`
	From       string `json:"from"` // a node's name
	To         string `json:"to"`
	CopiesDisk bool   `json:"copies_disk"`
	Reason     string `json:"reason"`
}

func (s *server) rebalanceRoutes(r chi.Router) {
	r.Get("/rebalance", handle(s.showRebalancing))
	r.Post("/rebalance", reply(http.StatusAccepted, s.controlRebalancing(true)))
	r.Post("/rebalance/stop", handle(s.controlRebalancing(false)))
}

func rebalanceMode(s cluster.Settings) string {
	if s.Rebalance == "" {
		return rebalanceOff
	}
	return s.Rebalance
}

func (s *server) showRebalancing(r *http.Request) (any, error) {
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	return map[string]any{"rebalance": s.rebalancing(r, view)}, nil
}

func (s *server) rebalancing(r *http.Request, view *cluster.View) Rebalancing {
	out := Rebalancing{Mode: rebalanceMode(view.Settings()), Running: view.Rebalancing(), Moves: []SuggestedMove{}}
	if s.Planner == nil || r.URL.Query().Get("moves") == "false" {
		return out
	}
	for _, m := range s.Planner.SuggestMoves(r.Context()) {
		from, okFrom := view.Node(m.From)
		if to, ok := view.Node(m.To); ok && okFrom {
			out.Moves = append(out.Moves, SuggestedMove{m.Kind, m.ID, m.Name, from.Name, to.Name, m.CopiesDisk, m.Reason})
		}
	}
	return out
}

func (s *server) controlRebalancing(run bool) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		view, err := rest.View(r, s.Backend)
		if err != nil {
			return nil, err
		}
		out := s.rebalancing(r, view) // Once the run has begun, the plan lacks its first move.
		if _, err := rest.Change(r, s.Backend, &cluster.ControlRebalancing{Run: run}); err != nil {
			return nil, err
		}
		out.Running = run
		return map[string]any{"rebalance": out}, nil
	}
}

// changeRebalance returns the cluster's mode of rebalancing with the requested change.
func (s *Settings) changeRebalance(v *cluster.View) (string, error) {
	switch s.Rebalance {
	case "":
		return v.Settings().Rebalance, nil
	case rebalanceOff:
		return "", nil
	case cluster.RebalanceSuggest, cluster.RebalanceAuto:
		return s.Rebalance, nil
	}
	return "", cluster.Errorf(cluster.Invalid, "rebalance is %.40q: want off, suggest or auto", s.Rebalance)
}
