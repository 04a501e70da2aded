package backups

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A server with its own root disk is cloned and restored into a second pool, and the clone is cloned
// without naming a pool. Each guest boots from a thin volume in that pool, and finds the original's data.
func TestPool_CloneAndRestoreBootInASecondPool(t *testing.T) {
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 2, Flags: []string{"--disk-ratio", "100"}})
	s.CreateGuestResources(small)
	via := s.Nodes[0]
	dir := via.Host.DataDir() + "-fast"
	_, err := via.Host.Run(s.Ctx, "sh", "-ec", `mkdir "$0"; mount -t tmpfs -o size=16g,mode=755 fast "$0"`, dir)
	s.Must(err)
	s.Kilonova(via, "pool", "add", "fast", "--dir", dir, "--node", via.Name())
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: "/cluster/v1/backup-targets",
		Body: harness.Object{"backup_target": harness.Object{"name": "disk", "dir": t.TempDir()}}}, nil, http.StatusCreated))
	request := s.PlainServer("linux")
	request["availability_zone"] = "nova:" + via.Name()
	l := s.AwaitBooted(s.CreateServer(via, request))
	l.Command("echo precious >/disk/mark; sync")

	check := func(id string) {
		t.Helper()
		if got := s.AwaitBooted(id).Command("cat /disk/mark"); strings.TrimSpace(got) != "precious" {
			t.Errorf("the guest finds %q", got)
		}
		out, err := via.Host.Run(s.Ctx, "sh", "-ec", `du -m "$(virsh domblklist "$0" | awk '$1 == "vda" { print $2 }')"`, id)
		s.Must(err)
		var usedMiB int
		var path string
		if _, err := fmt.Sscan(out, &usedMiB, &path); err != nil || usedMiB > 100 || !strings.HasPrefix(path, dir+"/") {
			t.Errorf("the root disk's size in MiB and its path are %q", out)
		}
	}
	check(s.CloneServer(via, "linux", "copy", "--pool", "fast"))
	check(s.CloneServer(via, "copy", "twin"))

	s.Kilonova(via, "backup", "create", "--server", "linux", "--name", "saved")
	var restored struct {
		ID string `json:"server_id"`
	}
	s.Must(json.Unmarshal([]byte(s.Kilonova(via, "backup", "restore", "saved", "--name", "back", "--pool", "fast", "-o", "json")), &restored))
	check(restored.ID)
}
