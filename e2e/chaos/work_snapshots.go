package chaos

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	serverSnapshots = "/cluster/v1/server-snapshots"
	snapshotWait    = 15 * time.Second
)

// snapshot takes a snapshot of a server, and may roll the server back to it. Only half of the servers
// are ever rolled back, so that the others still have to find every record that they wrote.
func (c *client) snapshot(ctx context.Context) {
	s := c.inventory.any(c.dice)
	if s == nil {
		return
	}
	rootFloor, volumeFloors := c.told.guests.Last(s.id), c.told.volumes.Counts()
	d := c.clientOp(kindAct, s.key, s.id)
	d.Value = "snapshot"
	d, a := c.try(ctx, d, cloud.Request{Method: http.MethodPost, Path: serverSnapshots,
		Body: map[string]any{"server_snapshot": clusterapi.NewServerSnapshot{Server: s.id, Name: c.name("p")}}})
	c.history.add(d)
	var got struct {
		Snapshot clusterapi.ServerSnapshot `json:"server_snapshot"`
	}
	if d.Outcome != done || a.Into(&got) != nil {
		return
	}
	path := serverSnapshots + "/" + got.Snapshot.ID
	awaitEndOf := func(status string) bool {
		for until := time.Now().Add(snapshotWait); time.Now().Before(until) && pause(ctx, retryPause); {
			if c.get(ctx, path, &got) == nil && got.Snapshot.Status != status {
				return got.Snapshot.Status == "available"
			}
		}
		return false
	}
	var now struct{ Server audit.Server }
	if awaitEndOf("creating") && s.id[0]%2 == 0 && c.get(ctx, "/compute/v2.1/servers/"+s.id, &now) == nil {
		c.told.guests.RollBack(s.id, rootFloor)
		for _, v := range now.Server.Volumes {
			c.told.volumes.RollBack(guest.SerialOf(v.ID), volumeFloors[guest.SerialOf(v.ID)])
		}
		c.act(ctx, s, "rollback", cloud.Request{Method: http.MethodPost, Path: path + "/rollback"})
		awaitEndOf("restoring")
	}
	c.act(ctx, s, "delete snapshot", cloud.Request{Method: http.MethodDelete, Path: path})
}

// deleteSnapshots asks to delete the snapshots that faults kept the clients from deleting, and lists them.
func (t *testCluster) deleteSnapshots(ctx context.Context) (left []string) {
	var got struct {
		Snapshots []clusterapi.ServerSnapshot `json:"server_snapshots"`
	}
	if err := t.get(ctx, serverSnapshots, &got); err != nil {
		return []string{err.Error()}
	}
	for _, n := range got.Snapshots {
		err := t.ask(ctx, cloud.Request{Method: http.MethodDelete, Path: serverSnapshots + "/" + n.ID}, nil, http.StatusOK)
		left = append(left, fmt.Sprintf("snapshot %s of server %s is %s; its deletion: %v", n.ID, n.ServerID, n.Status, err))
	}
	return left
}
