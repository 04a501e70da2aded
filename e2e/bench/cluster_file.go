package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

const (
	fileProjects  = 1000
	maxFileMillis = 1000
)

// measureClusterFile times the whole commands on a node. Each project has quotas, a user with a role and a schedule.
func measureClusterFile(ctx context.Context, b *bench) error {
	b.close()
	defer b.close()
	t, err := b.ensureCluster(ctx)
	if err != nil {
		return err
	}
	var projects, users, schedules strings.Builder
	for i := range fileProjects {
		fmt.Fprintf(&projects, "  team-%d: {description: Team %[1]d, quotas: {instances: %d, ram: 200G, volumes: 50}}\n", i, 20+i)
		fmt.Fprintf(&users, "  user-%d: {email: user-%[1]d@example.com, roles: {team-%[1]d: member}}\n", i)
		fmt.Fprintf(&schedules, "  team-%d/rare: {schedule: 0 0 29 2 *, keep: {last: 3}}\n", i)
	}
	path := t.dir + "/site.yaml"
	run := func(args ...string) (commandCost, error) {
		return timeCommand(exec.CommandContext(ctx, b.binary, append([]string{"cluster", "--data-dir", t.Nodes[0].Dir}, args...)...))
	}
	if err := os.WriteFile(path, fmt.Appendf(nil, "projects:\n%susers:\n%ssnapshot_schedules:\n%s", &projects, &users, &schedules), 0o600); err != nil {
		return err
	}
	first, err := run("apply", path)
	if err != nil {
		return err
	}
	b.note("The first apply took %.1f s.", first.seconds)
	w, err := startWatch(b.dir, t.pids())
	if err != nil {
		return err
	}
	exports, applies := make([]float64, b.runs), make([]float64, b.runs)
	for i := 0; i < b.runs && err == nil; i++ {
		export, exportErr := run("export")
		writeErr := os.WriteFile(path, export.output, 0o600)
		apply, applyErr := run("apply", path, "--prune")
		if applyErr == nil && len(apply.output) > 0 {
			applyErr = fmt.Errorf("the apply has a plan: %.200s", apply.output)
		}
		exports[i], applies[i], err = 1000*export.seconds, 1000*apply.seconds, errors.Join(exportErr, writeErr, applyErr)
		if n := bytes.Count(export.output, []byte("description: Team ")); err == nil && n != fileProjects {
			err = fmt.Errorf("the export has %d of %d projects", n, fileProjects)
		}
	}
	b.addDuring(w.stop(),
		figure{Name: "cluster export with 1,000 projects", Unit: "ms", Values: exports, Limit: maxFileMillis},
		figure{Name: "cluster apply without changes, with 1,000 projects", Unit: "ms", Values: applies, Limit: maxFileMillis})
	return err
}
