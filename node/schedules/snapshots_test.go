package schedules

import (
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// An hourly schedule runs for five hours. Each of two servers keeps its last two snapshots.
func TestRun_TakesAndPrunesSnapshots(t *testing.T) {
	c := &testCloud{Cloud: resttest.NewCloud(t), now: time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC), commands: -1}
	demo := c.Projs["demo"]
	for _, id := range []cluster.InstanceID{"a", "b"} {
		c.Must(&cluster.CreateInstances{
			Request: "r", Project: demo, User: c.Users["demo"],
			Spec:  cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "small", VCPUs: 1, MemoryMiB: 512, DiskGiB: 1}},
			Items: []cluster.NewInstance{{ID: id, Name: string(id), Hostname: string(id), Node: c.Node.ID}},
		})
		in, _ := c.Local().Instance(id)
		c.Must(&cluster.ReportInstances{Node: in.Node, Reports: []cluster.InstanceReport{
			{ID: id, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning},
		}})
	}
	c.Must(&cluster.PutBackupSchedule{Schedule: cluster.BackupSchedule{
		ID: "s", Name: "s", Project: demo, Snapshots: true, Of: cluster.ScheduledSources{Project: true}, Calendar: "hourly",
		Keep: cluster.BackupRetention{Last: 2}, NextRun: cluster.At(c.now),
	}})
	for range 5 {
		c.settle(t)
		for n := range c.Local().ServerSnapshots("") {
			if n.Status == cluster.ServerSnapshotCreating {
				c.Must(&cluster.ReportServerSnapshot{ID: n.ID, At: n.Files.At, Done: true, Bytes: []int64{n.Disks[0].Bytes}})
			}
		}
		c.settle(t)
		c.now = c.now.Add(time.Hour)
	}
	var got []string
	for n := range c.Local().ServerSnapshots("") {
		got = append(got, string(n.Server)+":"+n.Name)
	}
	if want := "a:s-21000101-030000 a:s-21000101-040000 b:s-21000101-030000 b:s-21000101-040000"; strings.Join(got, " ") != want {
		t.Errorf("the snapshots are %v, want %s", got, want)
	}
}
