package loop_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

// CONTRIBUTING.md refers to this loop and its test.

// run deletes a project whenever it exists, until ctx ends.
func run(ctx context.Context, c loop.Replica, id cluster.ProjectID, log *slog.Logger) {
	for {
		view, changed := c.Latest()
		wait := time.Minute
		if _, ok := view.Project(id); ok {
			err := loop.Propose(ctx, c, &cluster.DeleteProject{ID: id})
			if err != nil && !loop.Superseded(err) && ctx.Err() == nil {
				log.Warn("failed to delete project, will retry", "project", id, "err", err)
			}
			wait, changed = time.Second, nil // Even a refusal changes the view.
		}
		if !backoff.SleepOrWake(ctx, wait, changed) {
			return
		}
	}
}

// The cluster has no quorum at first. The loop catches up when the quorum is back.
func TestRun_RetriesAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := resttest.NewCloud(t)
		c.LoseQuorum(true)
		go run(t.Context(), c, c.Projs["other"], slog.New(slog.DiscardHandler))
		time.Sleep(time.Minute)
		c.LoseQuorum(false)
		time.Sleep(2 * time.Second)
		if _, ok := c.Local().Project(c.Projs["other"]); ok {
			t.Error("the project still exists")
		}
	})
}
