package firmware

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// testNode is a cluster with one UEFI instance, and the driver of its node.
type testNode struct {
	*resttest.Cloud
	syncer    *Syncer
	variables string
	modified  time.Time
	err       error // of reading the files
}

const guestID cluster.InstanceID = "a"

func newTestNode(t *testing.T) *testNode {
	n := &testNode{Cloud: resttest.NewCloud(t)}
	n.Must(&cluster.CreateInstances{Project: n.Projs["admin"], User: "u1", Spec: cluster.Spec{
		Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1},
		Boot:   cluster.BootSource{Properties: map[string]string{"hw_firmware_type": "uefi"}},
	}, Items: []cluster.NewInstance{{ID: guestID, Name: "a", Hostname: "a", Node: n.Node.ID}}})
	n.syncer = New(Config{Node: n.Node.ID, Cluster: n, Driver: n, Log: slog.New(slog.DiscardHandler)})
	return n
}

func (n *testNode) Latest() (*cluster.View, <-chan struct{}) { return n.Local(), nil }

func (n *testNode) FirmwareModified(cluster.InstanceID) (time.Time, error) { return n.modified, nil }

func (n *testNode) FirmwareState(context.Context, cluster.InstanceID, uint64, uint64) (cluster.FirmwareState, error) {
	return cluster.FirmwareState{Variables: []byte(n.variables)}, n.err
}

func (n *testNode) write(variables string) { n.variables, n.modified = variables, time.Now() }

// after makes a pass when some time has gone by, and checks what is committed then.
func (n *testNode) after(t *testing.T, wait time.Duration, want string) {
	t.Helper()
	time.Sleep(wait)
	n.syncer.pass(t.Context())
	if got, _ := n.Local().FirmwareState(guestID); string(got.Variables) != want {
		t.Fatalf("the committed variables are %.20q, want %.20q", got.Variables, want)
	}
}

func (n *testNode) reportOff(ctx context.Context) error {
	in, _ := n.Local().Instance(guestID)
	_, err := n.syncer.Propose(ctx, cluster.Command{Time: cluster.At(time.Now()), Op: &cluster.ReportInstances{Node: n.Node.ID,
		Reports: []cluster.InstanceReport{{ID: guestID, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerShutdown}}}})
	return err
}

// Each change is committed once: also one that leaves the file's time as it was, and one made without a quorum.
func TestSyncer_CommitsEachChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		n.write("one")
		n.after(t, 0, "one")
		n.variables = "two"
		n.after(t, pollEvery, "two")
		n.LoseQuorum(true)
		n.write("three")
		n.after(t, pollEvery, "two")
		n.LoseQuorum(false)
		n.after(t, pollEvery, "three")
		commands := len(n.Applied())
		n.write("three")
		if n.after(t, pollEvery, "three"); len(n.Applied()) != commands {
			t.Error("unchanged content was committed again")
		}
	})
}

// A guest that fills its variables cannot flood the log, but its last change is committed before it is
// reported as off.
func TestSyncer_LimitsTheRateButNotTheLastChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		large := strings.Repeat("x", 10*bytesPerSecond)
		n.write(large)
		n.after(t, 0, large)
		n.write("last")
		n.after(t, 9*time.Second, large)
		if err := n.reportOff(t.Context()); err != nil {
			t.Fatal(err)
		}
		ops := n.Applied()
		if save, ok := ops[len(ops)-2].(*cluster.SaveFirmwareState); !ok || string(save.State.Variables) != "last" {
			t.Errorf("the command before the report is %T", ops[len(ops)-2])
		}
	})
}

// Files that cannot be read must not hold back the node's reports.
func TestSyncer_ReportsDespiteUnreadableFiles(t *testing.T) {
	n := newTestNode(t)
	n.err = errors.New("input/output error")
	if err := n.reportOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	if in, _ := n.Local().Instance(guestID); in.Status.Power != cluster.PowerShutdown {
		t.Errorf("the power state is %v", in.Status.Power)
	}
}
