package ops

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A guest with a local root disk and a volume is deleted, and comes back from the recycle bin with its
// data. It then becomes a template and is erased. A server from the template, on another host, has the
// data of both disks.
func TestOperations_TemplateAndRecycleBin(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 2, DiskMiB: 16 << 10})
	s.CreateGuestResources(small)
	run := func(line string) string { return s.Kilonova(s.Nodes[0], strings.Fields(line)...) }
	gold := s.BootGuest("gold", s.Nodes[1])
	volume := s.MakeVolume("data", nil)
	gold.Attach(volume)
	writeVolume(gold, volume, "golden")

	run("cluster settings --recycle-bin 1h")
	before := gold.Report()
	run("server delete gold --wait")
	gold.AwaitStatus("SOFT_DELETED")
	run("recycle-bin restore gold --wait")
	before = gold.Reboots(before)
	wantVolume(gold, volume, "golden")

	run("server power-off gold --wait")
	run("template create gold base --wait")
	run("server delete gold --wait")
	run("recycle-bin erase gold")
	s.AwaitGone("/compute/v2.1/servers/" + gold.ID)

	var made struct {
		ID      string
		Volumes []string
	}
	s.Must(json.Unmarshal([]byte(run("server create copy --template base --wait -o json --host "+s.Nodes[0].Name())), &made))
	if len(made.Volumes) != 1 || made.Volumes[0] == volume {
		t.Fatalf("the new server has the volumes %v", made.Volumes)
	}
	clone := s.AwaitBooted(made.ID)
	clone.Reboots(before)
	wantVolume(clone, made.Volumes[0], "golden")

	run("template delete base")
	s.Eventually("the original's volume can be deleted", harness.ActLimit, func() error {
		_, err := s.Nodes[0].Kilonova(s.Ctx, "volume", "delete", volume)
		return err
	})
	clone.KeepsRunning(clone.Report())
}
