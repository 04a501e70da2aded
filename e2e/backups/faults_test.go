package backups

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// backupPoints are the failpoints that a backup passes, in order.
var backupPoints = []string{
	"backups/take/started", pointOpened, "backups/take/disk",
	"backups/take/confirmed", "backups/take/stored", "backups/take/reported",
}

// killAtEachStep takes one backup for each failpoint, and calls kill while it is blocked there. kill
// returns what starts the process again. Each backup must complete and show one moment.
func killAtEachStep(t *testing.T, kill func(f *fixture) (restart func())) {
	t.Parallel()
	f := newFixture(t, t.TempDir())
	before := f.Report()
	for i, point := range backupPoints {
		f.run(filepath.Base(point), func(f *fixture) {
			b, release := f.requestHeld(point)
			f.awaitWrites()
			restart := kill(f)
			release()
			restart()
			f.await(b, "available")
			f.awaitManifests(i + 1)
			f.check(b)
			f.checkUnaffected(before)
			f.AwaitReplica("")
		})
	}
	f.checkReplica()
}

// awaitManifests waits until the target has n backups, and so nothing of an abandoned attempt.
func (f *fixture) awaitManifests(n int) {
	f.T.Helper()
	f.Eventually("abandoned attempts are removed from the target", harness.ActLimit, func() error {
		out, err := harness.RunHere(f.Ctx, f.Binary(), "backup", "list", "--dir", f.target, "--recovery-key-file", f.keyFile, "--output", "json")
		var all []struct{ ID string }
		if err := errors.Join(err, json.Unmarshal([]byte(out), &all)); err != nil || len(all) != n {
			return fmt.Errorf("it has %s, want %d backups: %v", out, n, err)
		}
		return nil
	})
}

func TestBackups_DaemonIsKilledAtEachStep(t *testing.T) {
	killAtEachStep(t, func(f *fixture) func() {
		home := f.Node(f.Host)
		f.Must(home.Daemon.Kill())
		return func() { f.Must(home.Start(f.Ctx)) }
	})
}

func TestBackups_LibvirtIsKilledAtEachStep(t *testing.T) {
	killAtEachStep(t, func(f *fixture) func() {
		home := f.Node(f.Host)
		f.Must(home.Libvirt.Kill())
		return func() {
			f.Eventually("libvirtd runs again", harness.ActiveLimit, func() error { return home.StartLibvirt(f.Ctx) })
		}
	})
}

func TestBackups_LeaderIsKilledAtEachStep(t *testing.T) {
	killAtEachStep(t, func(f *fixture) func() {
		f.AwaitFaultTolerance()
		leader := f.AwaitLeader()
		f.Must(leader.Daemon.Kill())
		return func() {
			f.Eventually("another node leads", harness.ActiveLimit, func() error {
				now, err := f.Leader(f.Ctx)
				if err == nil && now == leader {
					err = errors.New("the killed node still counts as the leader")
				}
				return err
			})
			f.Must(leader.Start(f.Ctx))
		}
	})
}

// The target fills during a backup. That backup fails with the reason, and the guest, its replica
// and the earlier backup are unaffected. With free space, the next backup is correct.
func TestBackups_TargetFills(t *testing.T) {
	t.Parallel()
	harness.NeedHosts(t)
	mount := t.TempDir()
	if err := syscall.Mount("target", mount, "tmpfs", 0, "size=128m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(mount, syscall.MNT_DETACH) })
	target, filler := filepath.Join(mount, "backups"), filepath.Join(mount, "filler")
	if err := os.Mkdir(target, 0o700); err != nil {
		t.Fatal(err)
	}
	f := newFixture(t, target)
	before := f.Report()
	first := f.await(f.request(), "available")
	f.awaitWrites()

	failed, release := f.requestHeld(pointOpened)
	if err := os.WriteFile(filler, make([]byte, 128*mib), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the target did not fill: %v", err)
	}
	release()
	if f.await(failed, "error"); !strings.Contains(failed.Fault, "space") && !strings.Contains(failed.Fault, "full") {
		t.Errorf("the fault does not give the reason: %s", failed.Fault)
	}
	f.checkUnaffected(before)
	f.check(first)

	f.Must(os.Remove(filler))
	f.check(f.await(f.request(), "available"))
	f.checkReplica()
}

// A live migration, a stop and a start each succeed while a backup has the disks open. The backup is
// taken again, and is correct although the record of changed blocks is lost.
func TestBackups_YieldToOtherOperations(t *testing.T) {
	t.Parallel()
	f := newFixture(t, t.TempDir())
	f.check(f.await(f.request(), "available"))
	during := func(name string, operation func(f *fixture)) {
		f.run(name, func(f *fixture) {
			b, release := f.requestHeld(pointOpened)
			operation(f)
			release()
			f.check(f.await(b, "available"))
		})
	}
	during("live migration", func(f *fixture) {
		f.MigratesToReplica()
		f.awaitWrites()
	})
	during("stop", func(f *fixture) {
		f.Action("os-stop", nil)
		f.AwaitStatus("SHUTOFF")
	})
	f.run("a stopped server", func(f *fixture) {
		f.checkEqual(f.restoreOffline(f.await(f.request(), "available")), f.disksOf(f.Guest))
	})
	during("start", func(f *fixture) {
		f.Action("os-start", nil)
		f.AwaitStatus("ACTIVE")
	})
}
