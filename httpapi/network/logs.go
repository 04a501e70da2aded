package network

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// loggedEvent is the only event that can be logged.
const loggedEvent = "DROP"

type logBody struct {
	ownerBody
	standardBody
	Name    string                   `json:"name"`
	Enabled bool                     `json:"enabled"`
	Type    cluster.NetworkResource  `json:"resource_type"`
	Event   string                   `json:"event"`
	Group   *cluster.SecurityGroupID `json:"resource_id"`
	Port    *cluster.PortID          `json:"target_id"`
}

func (s *server) logRoutes(r chi.Router) {
	type log = cluster.NetworkLog
	fixed := []string{"resource_type", "event", "resource_id", "target_id"}
	logs := &collection[log]{
		server: s, path: "/log/logs", name: "log", kind: "LogResource",
		attributes: append([]string{"name", "description", "enabled"}, fixed...), fixed: fixed,
		all:  (*cluster.View).NetworkLogs,
		get:  func(v *cluster.View, id string) (*log, bool) { return v.NetworkLog(cluster.NetworkLogID(id)) },
		head: func(l *log) recordHead { return recordHead{string(l.ID), l.Project, l.Revision} },
		item: func(_ *cluster.View, _ *rest.Caller, l *log) item {
			standard := standardBody{l.Description, orEmpty(l.Tags), rest.Nova(l.Created), rest.Nova(l.Updated), l.Revision}
			return plainItem(l.ID, logBody{ownerOf(l.ID, l.Project), standard, l.Name, !l.Disabled,
				cluster.ResourceSecurityGroup, loggedEvent, orNull(l.Group), orNull(l.Port)}, l.Tags)
		},
		tags:  func(l *log) *[]string { return &l.Tags },
		blank: func(id string, p cluster.ProjectID) *log { return &log{ID: cluster.NetworkLogID(id), Project: p} },
		apply: applyLog,
		put:   func(l *log) cluster.Op { return &cluster.PutNetworkLog{Log: *l} },
		delete: func(id string, revision uint64) cluster.Op {
			return &cluster.DeleteNetworkLog{ID: cluster.NetworkLogID(id), Revision: revision}
		},
		overrides: overrides[log]{
			adminWrites: true,
		},
	}
	logs.routes(r)
	r.Get("/log/loggable-resources", handle(http.StatusOK, func(r *http.Request) (any, error) {
		_, _, err := s.reader(r)
		return map[string]any{"loggable_resources": []any{map[string]any{"type": cluster.ResourceSecurityGroup}}}, err
	}))
}

func applyLog(_ *cluster.View, _ *rest.Caller, a attributes, l *cluster.NetworkLog) error {
	switch {
	case l.Revision == 0 && a.scalar("resource_type") != string(cluster.ResourceSecurityGroup):
		return invalid("the resource_type must be %s", cluster.ResourceSecurityGroup)
	case a.has("event") && !a.null("event") && !strings.EqualFold(a.scalar("event"), loggedEvent):
		return invalid("only dropped packets can be logged, so the event must be %s", loggedEvent)
	}
	enabled := !l.Disabled
	err := cmp.Or(a.text("name", &l.Name, maxName), a.text("description", &l.Description, maxDescription),
		a.boolean("enabled", &enabled), read(a, "resource_id", &l.Group), read(a, "target_id", &l.Port))
	l.Disabled = !enabled
	return err
}
