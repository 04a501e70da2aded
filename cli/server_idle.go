package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// This file ends the wait of a command only when the next can follow. A restore, a rollback or an
// activation is complete before its server's host has built the guest, and until then the server
// refuses other actions.

// listedInstance returns a server of any project that the caller sees. It is zero if the server is deleted.
func (l *clusterClient) listedInstance(ctx context.Context, id string) (in clusterapi.ListedInstance, err error) {
	route := clusterapi.ListInstances.With("q", id)
	page, err := call(ctx, l, route)
	if err == nil && page.Total == 0 {
		if page, err = call(ctx, l, route.With("all_projects", true)); client.HasStatus(err, http.StatusForbidden) {
			err = nil
		}
	}
	if i := slices.IndexFunc(page.Instances, func(one clusterapi.ListedInstance) bool { return one.ID == id }); i >= 0 {
		in = page.Instances[i]
	}
	return in, err
}

func hasTask(in clusterapi.ListedInstance) bool { return in.Task != "" || in.Status == "BUILD" }

// whileServer waits for as long as a server is busy, and returns it.
func (w *backupWait) whileServer(cmd *cobra.Command, l *clusterClient, id string, busy func(clusterapi.ListedInstance) bool) (in clusterapi.ListedInstance, err error) {
	err = w.until(cmd, "server "+id, func(ctx context.Context) (_ workState, err error) {
		if in, err = l.listedInstance(ctx, id); in.HostDown {
			return workState{text: "waiting for its host, which is down", percent: -1, done: !busy(in)}, err
		}
		return workState{text: client.PlainState(cmp.Or(in.Task, in.Status)), percent: -1, done: !busy(in)}, err
	})
	return in, err
}

// untilIdle waits until servers have no task. It returns an error for each that is then in error.
func (w *backupWait) untilIdle(cmd *cobra.Command, l *clusterClient, ids ...string) error {
	var failures []error
	for _, id := range ids {
		in, err := w.whileServer(cmd, l, id, hasTask)
		if err != nil {
			return errors.Join(append(failures, err)...)
		}
		if in.Status == "ERROR" {
			failures = append(failures, fmt.Errorf(`server %s has its disks, but is in ERROR: "kilonova server show %s" says why`, in.Name, id))
		}
	}
	return errors.Join(failures...)
}

// releaseWait limits the wait for the volumes of a deleted server, as a host that is down holds them for as long.
const releaseWait = 30 * time.Second

// awaitRelease waits until the volumes of a deleted server are detached or gone.
func (c *cloud) awaitRelease(ctx context.Context, s servers.Server, limit time.Duration) error {
	began := time.Now()
	for _, attached := range s.AttachedVolumes {
		err := c.Wait(ctx, "volume "+attached.ID, limit, func(ctx context.Context) (string, bool, error) {
			v, err := volumeResource.find(ctx, c, attached.ID)
			if err != nil || !slices.Contains(attachedServers(v), s.ID) { // The deletion stands if the volume cannot be read.
				return "", true, nil
			}
			if time.Since(began) > min(releaseWait, limit/2) {
				return "stays attached until every host that had the server has removed it", true, nil
			}
			return "detaching", false, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// isReadByTest reports whether the server of a restore test still runs from a backup, which then cannot be deleted.
func (l *clusterClient) isReadByTest(ctx context.Context, b clusterapi.Backup) bool {
	return slices.ContainsFunc(b.Restores, func(r clusterapi.RunningRestore) bool {
		res, err := call(ctx, l, clusterapi.ShowRestore.At(r.ServerID))
		return err == nil && res.Trial == "test"
	})
}
