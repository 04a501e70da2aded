package people

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/directory"
	"github.com/kilonova/kilonova/node/loop"
)

// lookEvery is how often the loop looks for changed directories.
const lookEvery = time.Second

// Run works until ctx ends.
func Run(ctx context.Context, c loop.Replica, log *slog.Logger) {
	run(ctx, c, connectThrough(new(directory.Client)), log)
}

func run(ctx context.Context, c loop.Replica, connect connector, log *slog.Logger) {
	var running sync.WaitGroup
	defer running.Wait()
	checkers := map[string]*checker{}
	for ok := true; ok; ok = backoff.SleepOrWake(ctx, lookEvery, nil) {
		view, _ := c.Latest()
		if _, exists := view.RoleNamed(cluster.RoleOperator); !exists && view.Authority() != nil {
			id := cluster.RoleID(strings.ReplaceAll(uuid.NewString(), "-", ""))
			warn(ctx, log, loop.Propose(ctx, c, &cluster.AddOperatorRole{ID: id}), "failed to create the role operator, will retry")
		}
		for id, k := range checkers {
			if p, ok := view.IdentityProvider(id); !ok || p.Revision != k.provider.Revision {
				k.stop()
				delete(checkers, id)
			}
		}
		for p := range view.IdentityProviders() {
			if p.Directory != nil && !p.Disabled && checkers[p.ID] == nil {
				checking, stop := context.WithCancel(ctx)
				k := &checker{cluster: c, provider: p, connect: connect, log: log.With("directory", p.ID), stop: stop}
				checkers[p.ID] = k
				running.Go(func() { k.run(checking, false) })
				running.Go(func() { k.run(checking, true) })
			}
		}
	}
}

func warn(ctx context.Context, log *slog.Logger, err error, message string) {
	if err != nil && !loop.Superseded(err) && ctx.Err() == nil {
		log.Warn(message, "err", err)
	}
}
