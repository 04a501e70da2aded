package ops

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// whileCopied is a part of what is done to a guest with a copy.
type whileCopied struct {
	scenario string
	trial    func(*harness.Guest)
}

// What is done to a guest where it is, is done to one whose disk has a copy on another node. Afterwards it has a current replica.
func TestOperations_Replicated(t *testing.T) {
	t.Parallel()
	tellCopied(t, []whileCopied{
		{"it is stopped and started", stopAndStart},
		{"it is rebooted softly and hard", reboot},
		{"it is paused and goes on", pause},
		{"it is suspended and goes on", sleepAndWake},
		{"it is saved while it runs", snapshot},
		{"it is rescued", rescue},
	})
}

// A guest whose disk has a copy is moved in every way, and put away and brought back. Each time it has a current copy of the disk that it then has.
func TestOperations_ReplicatedMoves(t *testing.T) {
	t.Parallel()
	tellCopied(t, []whileCopied{
		{"it is migrated live to where its copy is", (*harness.Guest).MigratesToReplica},
		{"it is migrated live to where its copy is not", fliesElsewhere},
		{"it is migrated cold, and goes back", goesAndReturns},
		{"it grows", growsInPlace},
		{"it is shelved and brought back", shelve},
	})
}

// A guest whose disk has a copy gets a new disk. It has a copy of that, too, and goes on from it when its node dies.
func TestOperations_ReplicatedAnew(t *testing.T) {
	t.Parallel()
	tellCopied(t, []whileCopied{
		{"it is rebuilt", rebuild},
		{"its node loses power", losesItsNode},
	})
}

func tellCopied(t *testing.T, parts []whileCopied) {
	testenv.OnlyLong(t)
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3})
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	l := s.BootGuest("copied", s.Nodes[0], "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	for _, part := range parts {
		s.Run(part.scenario, func(s *harness.Cluster) {
			on := l.On(s)
			on.AwaitReplica("")
			part.trial(on)
			on.AwaitReplica("")
			l.Server = on.Refresh()
		})
	}
}

// fliesElsewhere sends the running guest to the node that has nothing of it.
func fliesElsewhere(l *harness.Guest) {
	copied := l.AwaitReplica("")
	for _, n := range l.Nodes {
		if n.Name() != l.Host && n != copied {
			l.MigratesWithReplica(n)
			return
		}
	}
}

// losesItsNode cuts the power of the guest's node. It goes on from its copy, and at no instant has it two QEMUs.
func losesItsNode(l *harness.Guest) {
	w := l.WatchQEMUs()
	defer w.Close()
	l.FailsOverToReplica()
	l.Must(w.Close())
}

// sleepAndWake suspends the guest, and lets it go on in the same memory.
func sleepAndWake(l *harness.Guest) {
	before := l.Report()
	l.ServerCommand("SUSPENDED", "suspend", l.ID)
	l.ServerCommand("ACTIVE", "resume", l.ID)
	l.KeepsRunning(before)
}

// goesAndReturns moves the guest with its power off to another node, and takes it back from there.
func goesAndReturns(l *harness.Guest) {
	from, before := l.Refresh().Host, l.Report()
	l.Action("migrate", map[string]any{"host": nil})
	l.AwaitStatus("VERIFY_RESIZE")
	if l.Host == from {
		l.T.Errorf("it is still on %s", from)
	}
	l.Reboots(before)
	refused(l, http.StatusConflict, "os-migrateLive", map[string]any{"host": nil, "block_migration": "auto"})
	l.ServerCommand("ACTIVE", "resize", "revert", l.ID)
	if l.Host != from {
		l.T.Errorf("it went back to %s, and was on %s", l.Host, from)
	}
	l.Reboots(before)
}

// growsInPlace gives the guest a larger disk, and its next copy one as large.
func growsInPlace(l *harness.Guest) {
	before := l.Report()
	l.StockClient(l.Via, "server", "resize", "--flavor", harness.LargeFlavor, l.ID)
	l.AwaitStatus("VERIFY_RESIZE")
	l.Reboots(before)
	before = l.Report()
	l.ServerCommand("ACTIVE", "resize", "confirm", l.ID)
	l.KeepsRunning(before)
}

// The node of the copy of a guest's disk is drained: the copy is made anew on the third, and the guest goes on. The guest's
// own node loses power and is removed by force: after the time of a lease the guest goes on from its copy with all that it had
// written, at no instant with two QEMUs.
func TestOperations_ReplicatedLeaves(t *testing.T) {
	t.Parallel()
	tellCopied(t, []whileCopied{
		{"the node of its copy is drained", copyLeaves},
		{"its node is removed", isOrphaned},
	})
}

// copyLeaves drains the node that keeps the guest's copy, which has nothing else.
func copyLeaves(l *harness.Guest) {
	copied := l.AwaitReplica("")
	l.Via = l.Node(l.Refresh().Host)
	before := l.Report()
	said := l.Kilonova(l.Via, "node", "drain", copied.Name())
	if !strings.Contains(said, "is empty") {
		l.T.Errorf("the drain says %q", said)
	}
	l.KeepsRunning(before)
	l.AwaitReplica(copied.Name())
	l.Kilonova(l.Via, "node", "undrain", copied.Name())
}

// isOrphaned cuts the power of the guest's node, for good, and takes it out of the cluster before it can be taken for dead.
func isOrphaned(l *harness.Guest) {
	dead := l.Node(l.Refresh().Host)
	copied := l.AwaitReplica("")
	l.AwaitProtected()
	l.Via = copied
	w := l.WatchQEMUs()
	defer w.Close()
	before := l.Report()
	began := time.Now()
	l.Must(dead.Host.PowerCut())
	said := ""
	l.Eventually("it is removed", harness.ActLimit, func() error { // the dead node may have led
		out, err := copied.Kilonova(l.Ctx, "node", "remove", "--force", dead.Name())
		if said += out; err != nil && strings.Contains(err.Error(), "could not be found") {
			return nil // of an earlier attempt nobody heard
		}
		return err
	})
	if !strings.Contains(said, "will fail over") || !strings.Contains(said, l.ID) {
		l.T.Errorf("the removal says %q", said)
	}
	l.Eventually("the guest is where its copy was", harness.ActLimit, func() error {
		if v := l.Refresh(); v.Host != copied.Name() || v.Status != "ACTIVE" || v.TaskState != "" {
			return fmt.Errorf("it is %s (%s) on %s: %s", v.Status, v.TaskState, v.Host, v.Fault.Message)
		}
		return nil
	})
	l.LogDuration("until it went on, of which "+harness.ReplicaDeadAfter.String()+" were to be waited", began)
	l.Reboots(before)
	l.Must(w.Close())
}
