package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

const maxStatusMillis = 1000

// measureStatus times the request of "kilonova status" among many servers. Their schedule is not due.
func measureStatus(ctx context.Context, b *bench) error {
	b.close()
	defer b.close()
	t, err := b.ensureCluster(ctx)
	if err != nil {
		return err
	}
	c, err := t.fill(ctx, "exposed", manyServers)
	if err != nil {
		return err
	}
	defer c.close()
	protect := map[string]any{"protect": map[string]any{"dir": t.dir + "/backups", "skip": []string{"state"}, "schedule": "0 0 29 2 *"}}
	if err := errors.Join(os.Mkdir(t.dir+"/backups", 0o700), c.post(ctx, "/cluster/v1/protect", protect, nil)); err != nil {
		return err
	}
	w, err := startWatch(b.dir, t.pids())
	if err != nil {
		return err
	}
	screen, all := make([]float64, b.runs), make([]float64, b.runs)
	for run := 0; run < b.runs && err == nil; run++ {
		if screen[run], err = statusMillis(ctx, c, 10); err == nil {
			all[run], err = statusMillis(ctx, c, manyServers)
		}
	}
	b.addDuring(w.stop(),
		figure{Name: "status of 10,000 servers", Unit: "ms", Values: screen, Limit: maxStatusMillis},
		figure{Name: "status of 10,000 servers, with a row for each", Unit: "ms", Values: all, Limit: maxStatusMillis})
	return err
}

func statusMillis(ctx context.Context, c *client, rows int) (float64, error) {
	var res struct {
		Status struct {
			Servers []struct{ ID string }
			Total   int
		}
	}
	start := time.Now()
	if err := c.get(ctx, fmt.Sprint("/cluster/v1/status?limit=", rows), &res); err != nil {
		return 0, err
	}
	if s := res.Status; len(s.Servers) != rows || s.Total != manyServers {
		return 0, fmt.Errorf("the status has %d rows of %d servers", len(s.Servers), s.Total)
	}
	return 1000 * time.Since(start).Seconds(), nil
}
