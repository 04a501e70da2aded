package clusterapi

import (
	"context"
	"net/http"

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

func rebalanceMode(s cluster.Settings) string {
	if s.Rebalance == "" {
		return rebalanceOff
	}
	return s.Rebalance
}

var ShowRebalancing = route("GET /rebalance?moves", forAdmins, classRead, (*call).showRebalancing,
	spec{reply: "rebalance", summary: "Show the moves that would even out the load"})

func (c *call) showRebalancing() (Rebalancing, error) {
	return c.rebalancing(), nil
}

func (c *call) rebalancing() Rebalancing {
	out := Rebalancing{Mode: rebalanceMode(c.view.Settings()), Running: c.view.Rebalancing(), Moves: []SuggestedMove{}}
	if c.Planner == nil || c.r.URL.Query().Get("moves") == "false" {
		return out
	}
	for _, m := range c.Planner.SuggestMoves(c.r.Context()) {
		from, okFrom := c.view.Node(m.From)
		if to, ok := c.view.Node(m.To); ok && okFrom {
			out.Moves = append(out.Moves, SuggestedMove{m.Kind, m.ID, m.Name, from.Name, to.Name, m.CopiesDisk, m.Reason})
		}
	}
	return out
}

var StartRebalancing = route("POST /rebalance", forAdmins, classWrite, (*call).startRebalancing,
	spec{reply: "rebalance", status: http.StatusAccepted, summary: "Start a run of rebalancing"})

func (c *call) startRebalancing() (Rebalancing, error) { return c.controlRebalancing(true) }

var StopRebalancing = route("POST /rebalance/stop", forAdmins, classWrite, (*call).stopRebalancing,
	spec{reply: "rebalance", summary: "End that run"})

func (c *call) stopRebalancing() (Rebalancing, error) { return c.controlRebalancing(false) }

func (c *call) controlRebalancing(run bool) (Rebalancing, error) {
	out := c.rebalancing() // Once the run has begun, the plan lacks its first move.
	if _, err := rest.Change(c.r, c.Backend, &cluster.ControlRebalancing{Run: run}); err != nil {
		return Rebalancing{}, err
	}
	out.Running = run
	return out, nil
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
	return "", badSetting("rebalance", "%.40q", "off, suggest or auto", s.Rebalance)
}
