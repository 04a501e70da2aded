package membership

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// The disk of the host that leads fills up. Before a write fails another one leads, and the operator is told, who makes room; then the host takes guests
// again. Another disk fills up to the last byte: its node still stores the log, also after a restart, so the cluster survives the loss of another.
func TestDisk_NearlyFullAndFull(t *testing.T) {
	t.Parallel()
	s := harness.NewSimCluster(t, 3)
	p := s.CreateSimResources(s.Nodes[0])
	ids := map[string]string{}
	create := func(via *cloud.Node) {
		name := fmt.Sprintf("server-%d", len(ids))
		ids[s.Create(via, p.CreateRequest(name))] = name
	}
	create(s.Nodes[0])
	led := s.AwaitLeader()
	fills(s, led, 40)
	s.Eventually("another one leads", harness.MemberLimit, func() error {
		now, err := s.Leader(s.Ctx)
		if err == nil && now == led {
			err = fmt.Errorf("%s leads", now.Name())
		}
		return err
	})
	const words = "is nearly full"
	s.Eventually("the operator is told", harness.MemberLimit, func() error {
		check := s.Kilonova(led, "cluster", "check")
		if show := s.Kilonova(led, "node", "show", led.Name()); !strings.Contains(show, words) || !strings.Contains(check, words) {
			return fmt.Errorf("show says %s, and check %s", show, check)
		}
		return nil
	})
	for range 4 {
		create(led)
	}
	for _, n := range s.Nodes {
		s.Eventually("every server runs, says "+n.Name(), harness.MemberLimit, func() error { return s.CheckServers(n, ids) })
	}
	freesSpace(s, led)
	s.Eventually("nothing is wrong any more", harness.MemberLimit, func() error {
		if check := s.Kilonova(led, "cluster", "check"); strings.Contains(check, words) {
			return fmt.Errorf("check says %s", check)
		}
		return nil
	})

	full := s.AwaitFollower()
	fills(s, full, 0)
	s.RestartWith(full, "")
	other := s.Other(full.Name())
	s.AwaitFaultTolerance()
	s.Must(other.Daemon.Stop(harness.MemberLimit))
	for i := range 300 { // The log must grow for these.
		project := harness.Object{"name": fmt.Sprint("p", i), "description": strings.Repeat("x", 255)}
		s.Must(s.Do(s.Ctx, full, cloud.Request{Method: http.MethodPost, Path: "/identity/v3/projects",
			Body: harness.Object{"project": project}}, nil, http.StatusCreated))
	}
	freesSpace(s, full)
	s.Must(other.Start(s.Ctx))
	s.Eventually("every server runs, says the one that was full", harness.MemberLimit, func() error { return s.CheckServers(full, ids) })
}

const ballast = "ballast"

// fills leaves so much room on the disk of a host.
func fills(s *harness.Cluster, n *cloud.Node, leftMiB int) {
	s.T.Helper()
	path := filepath.Join(n.Host.DataDir(), ballast)
	script := `free=$(df --output=avail -B1 "$1" | tail -n 1); want=$((free - $2 * 1048576)); fallocate -l $want "$1/` + ballast + `" || cat /dev/zero > "$1/` + ballast + `.more"; exit 0`
	if out, err := n.Host.Run(s.Ctx, "sh", "-c", script, "sh", n.Host.DataDir(), fmt.Sprint(leftMiB)); err != nil {
		s.T.Fatalf("fill %s: %v: %s", path, err, out)
	}
}

func freesSpace(s *harness.Cluster, n *cloud.Node) {
	s.T.Helper()
	at := filepath.Join(n.Host.DataDir(), ballast)
	_, err := n.Host.Run(s.Ctx, "rm", "-f", at, at+".more")
	s.Must(err)
}
