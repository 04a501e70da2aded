package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"time"
)

const maxWhyMillis = 300

// measureWhy times the whole command "kilonova server why", with its login, among many servers.
func measureWhy(ctx context.Context, b *bench) error {
	t, err := b.ensureCluster(ctx)
	if err != nil {
		return err
	}
	c, err := t.fill(ctx, "slow", manyServers)
	if err != nil {
		return err
	}
	defer c.close()
	var busiest struct{ Instances []struct{ ID string } }
	if err := c.get(ctx, "/cluster/v1/instances?sort=cpu&descending=true&limit=1", &busiest); err != nil || len(busiest.Instances) == 0 {
		return fmt.Errorf("find a server among %d: %w", len(busiest.Instances), err)
	}
	why := func(flags ...string) (float64, error) {
		cmd := exec.CommandContext(ctx, b.binary, append([]string{"server", "why", busiest.Instances[0].ID}, flags...)...)
		cmd.Env = append(os.Environ(), "OS_CLIENT_CONFIG_FILE="+t.CloudsFile(), "OS_CLOUD=kilonova")
		start := time.Now()
		out, err := cmd.CombinedOutput()
		if err != nil || !bytes.Contains(out, []byte("slowed server")) {
			return 0, fmt.Errorf("server why judged no samples (%w): %s", err, out)
		}
		return 1000 * time.Since(start).Seconds(), nil
	}
	if err := poll(ctx, t.Nodes[0], func() error { _, err := why(); return err }); err != nil {
		return err
	}
	w, err := startWatch(b.dir, t.pids())
	if err != nil {
		return err
	}
	present, earlier := make([]float64, b.runs), make([]float64, b.runs)
	for run := 0; run < b.runs && err == nil; run++ {
		if present[run], err = why(); err == nil {
			earlier[run], err = why("--at", "20m")
		}
	}
	b.addDuring(w.stop(),
		figure{Name: "server why, 10,000 servers", Unit: "ms", Values: present, Limit: maxWhyMillis},
		figure{Name: "server why --at, 10,000 servers", Unit: "ms", Values: earlier, Limit: maxWhyMillis})
	return err
}
