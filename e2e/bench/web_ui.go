package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strconv"
)

const (
	maxShowMillis   = 1000
	maxFollowMillis = 2000
)

// measureWebUI has Chromium show the list of a project with many servers.
func measureWebUI(ctx context.Context, b *bench) error {
	if out, err := exec.CommandContext(ctx, "scripts/ui", "install").CombinedOutput(); err != nil {
		return fmt.Errorf("install the web UI's packages (from the root of the repository): %w: %s", err, out)
	}
	t, err := b.ensureCluster(ctx)
	if err != nil {
		return err
	}
	const project = "shown"
	many, err := t.fill(ctx, project, manyServers)
	if err != nil {
		return err
	}
	defer many.close()
	w, err := startWatch(b.dir, t.pids())
	if err != nil {
		return err
	}
	script := exec.CommandContext(ctx, "node", "web/tests/bench/list.js", t.CloudsFile(), project, strconv.Itoa(b.runs))
	script.Stderr = os.Stderr
	out, err := script.Output()
	during := w.stop()
	var times struct{ Load, Filter, Follow, Tree []float64 }
	if err == nil {
		err = json.Unmarshal(out, &times)
	}
	if err != nil {
		return fmt.Errorf("measure in the browser: %w", err)
	}
	b.add(
		figure{Name: "web UI, from an empty cache to a list among 10,000 servers", Unit: "ms", Values: times.Load, Limit: maxShowMillis, During: during},
		figure{Name: "the same, filtered by name", Unit: "ms", Values: times.Filter, Limit: maxShowMillis, During: during},
		figure{Name: "from a change until that list shows it, at worst", Unit: "ms", Values: times.Follow, Limit: maxFollowMillis, During: during},
		figure{Name: "from an empty cache to an opened host in the tree of those servers", Unit: "ms", Values: times.Tree, Limit: maxShowMillis, During: during},
	)
	return nil
}
