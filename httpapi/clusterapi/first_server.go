package clusterapi

import (
	"encoding/json"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// NewFirstServer asks for servers together with the schedule that backs them up, below the key "first_server".
type NewFirstServer struct {
	Request  json.RawMessage       `json:"request"` // the body of Nova's POST /servers
	Schedule BackupScheduleRequest `json:"backup_schedule"`
}

// FirstServer names what was created.
type FirstServer struct {
	ServerID string `json:"server_id"` // empty if the request asks for the ID of the reservation
}

var CreateFirstServer = bodyRoute("POST /first-server", forMembers, classSlow, (*call).createFirstServer,
	spec{body: "first_server", reply: "first_server", status: http.StatusAccepted,
		summary: "Create servers together with their backup schedule", doc: "#servers"})

// createFirstServer creates nothing if the servers or the schedule would be refused, and continues
// if its client goes away.
func (c *call) createFirstServer(req NewFirstServer) (FirstServer, error) {
	const servers = "/compute/v2.1/servers"
	if !rest.Repeats(c.r, c.view) { // The first attempt's servers may have taken the last of a quota.
		if _, err := c.rehearse(servers, req.Request); err != nil {
			return FirstServer{}, err
		}
	}
	// The empty command makes the cluster remember the request's idempotency key.
	if _, err := rest.Change(c.r, c.Backend, &cluster.RecordEvents{}); err != nil {
		return FirstServer{}, err
	}
	rest.StepAside(c.r) // The two requests take admission slots of their own.
	withKey := http.HandlerFunc(func(w http.ResponseWriter, step *http.Request) {
		step.Header.Set(rest.IdempotencyKeyHeader, c.r.Header.Get(rest.IdempotencyKeyHeader))
		c.Services.Public.ServeHTTP(w, step)
	})
	schedule := map[string]any{"backup_schedule": req.Schedule}
	if err := rest.Subrequest(c.r, withKey, http.MethodPost, Path+"/backup-schedules", schedule, nil); err != nil {
		return FirstServer{}, err
	}
	var reply struct{ Server struct{ ID string } }
	err := rest.Subrequest(c.r, withKey, http.MethodPost, servers, req.Request, &reply)
	return FirstServer{reply.Server.ID}, err
}
