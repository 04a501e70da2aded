package defaults

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// An operator gives a project HA and nothing else. An ordinary server cannot take the memory that the
// project's server needs for its failover. The operator then locks that server and deletes its backup,
// and loses neither. At last its host dies, and it restarts from its replica.
func TestHA_ReservesCapacityAndForgivesMistakes(t *testing.T) {
	small := harness.BuildSmall(t)
	s := newCluster(t)
	s.CreateGuestResources(small)
	s.AwaitFaultTolerance()
	via, home := s.Nodes[0], s.Nodes[2]
	run := func(line string) string { t.Helper(); return s.Kilonova(via, strings.Fields(line)...) }
	refused := func(line, want string) {
		t.Helper()
		if _, err := via.Kilonova(s.Ctx, strings.Fields(line)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("%s: got %v, want %q", line, err, want)
		}
	}
	run("project set admin --ha")
	g := s.AwaitGuest(via, s.BootPlain(via, "db", home.Name()))
	second := g.AwaitReplica("")

	var shown struct{ Node clusterapi.Node }
	s.Must(s.Get(s.Ctx, via, "/cluster/v1/nodes/"+second.Name(), &shown))
	free := shown.Node.Limit.MemoryMiB - shown.Node.Used.MemoryMiB
	run(fmt.Sprintf("flavor create huge --vcpus 1 --disk 1 --ram %d", free-32))
	refused("server create filler --ha=false --flavor huge --network none --wait --image "+harness.GuestImage+" --host "+second.Name(), "No valid host")
	if why := run("server why filler"); !strings.Contains(why, "reserved for failover") {
		t.Errorf("the ordinary server was refused because %s", why)
	}

	run("server lock db")
	refused("server delete db --yes", "is locked")
	run("backup target add disk --dir " + t.TempDir())
	run("backup create --server db --name saved")
	run("backup delete saved")
	run("backup recover saved")

	g.AwaitProtected()
	before := g.Report()
	s.Must(home.Host.PowerCut())
	s.Eventually("the server runs on its replica's host", changeLimit, func() error {
		if v, err := s.Show(via, g.ID); err != nil || v.Host != second.Name() || v.Status != "ACTIVE" || v.TaskState != "" {
			return fmt.Errorf("it is %s on %s (%v)", v.Status, v.Host, err)
		}
		return nil
	})
	g.Reboots(before)
}
