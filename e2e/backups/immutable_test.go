package backups

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/e2e/internal/programs"
	"github.com/kilonova/kilonova/internal/backup/store/locktest"
	"github.com/kilonova/kilonova/internal/testenv"
)

// lockedBucket is a bucket with Object Lock in a SeaweedFS, whose only key has every right.
type lockedBucket struct {
	*locktest.Bucket
	flags []string // that name it and its key
}

// startSeaweedFS runs the server on a host of its own, which has no route out of the lab.
func startSeaweedFS(s *harness.Cluster) lockedBucket {
	bin, err := programs.FromCondaForge(s.Ctx, "weed", "seaweedfs=4.18")
	if err != nil {
		testenv.Missing(s.T, "%v", err)
	}
	host, err := s.Lab.AddHost(lab.HostOptions{DiskMiB: 64})
	s.Must(err)
	dir := s.T.TempDir()
	config, secretFile := filepath.Join(dir, "s3.json"), filepath.Join(dir, "secret")
	s.Must(os.WriteFile(config, []byte(`{"identities":[{"name":"cluster","credentials":[{"accessKey":"cluster","secretKey":"secret"}],
		"actions":["Admin","Read","Write","List","Tagging"]}]}`), 0o600))
	s.Must(os.WriteFile(secretFile, []byte("secret\n"), 0o600))
	// Its sockets in /tmp are named after its ports, so two servers must not share those.
	base := 20000 + 4*int(netip.MustParseAddr(host.Address()).As4()[2])
	port := func(i int) string { return strconv.Itoa(base + i) }
	server, err := host.Start("weed", nil, filepath.Join(bin, "weed"), "server", "-dir", dir, "-ip", host.Address(), "-master.telemetry=false",
		"-master.port", port(0), "-volume.port", port(1), "-filer.port", port(2), "-s3.port", port(3),
		"-master.volumeSizeLimitMB", "256", "-volume.max", "32", "-s3", "-s3.config", config, "-s3.port.iceberg", "0")
	s.Must(err)
	s.T.Cleanup(func() { _ = server.Kill() })
	url := "http://" + host.Address() + ":" + port(3)
	bucket, err := locktest.Open(url, "vault", "cluster", "secret")
	s.Must(err)
	s.Eventually("SeaweedFS creates the bucket", harness.BootLimit, func() error { return bucket.Create(s.Ctx) })
	return lockedBucket{bucket, []string{"--s3", url + "/vault/site", "--access-key", "cluster", "--secret-key-file", secretFile}}
}

// safety is what the API shows of a backup's protection.
type safety struct {
	ID, Status     string
	CopyOf         string     `json:"copy_of"`
	ProtectedUntil *time.Time `json:"protected_until"`
	LockedUntil    *time.Time `json:"locked_until"`
}

// awaitLocked waits until the target vault has n backups, each locked for as long as it is protected.
func (f *fixture) awaitLocked(n int) []safety {
	f.T.Helper()
	var list struct{ Backups []safety }
	f.Eventually("the backups are locked", harness.ActLimit, func() error {
		list.Backups = nil
		if err := f.Get(f.Ctx, f.Via, "/cluster/v1/backups?target=vault&all_projects=true", &list); err != nil || len(list.Backups) != n {
			return errors.Join(err, fmt.Errorf("there are %+v, want %d", list.Backups, n))
		}
		for _, b := range list.Backups {
			if b.Status != "available" || b.LockedUntil == nil || b.LockedUntil.Before(*b.ProtectedUntil) {
				return fmt.Errorf("one is %+v", b)
			}
		}
		return nil
	})
	return list.Backups
}

// killDuring calls begin, and kills a target's collector or the leader while the work waits at a failpoint.
func (f *fixture) killDuring(point, target string, leader bool, begin func()) {
	f.T.Helper()
	f.AwaitFaultTolerance()
	held := f.Guest
	if strings.HasPrefix(point, "backups/collect/") { // Its scope is the target.
		held = &harness.Guest{Cluster: f.Cluster, Via: f.Via, Server: harness.Server{ID: target, Name: target}}
	}
	release := f.points.Hold(f.Cluster, point, held)
	begin()
	f.points.Held(f.Cluster, held)
	var shown struct{ Collector string }
	f.Must(json.Unmarshal([]byte(f.Kilonova(f.Via, "backup", "target", "show", target, "-o", "json")), &shown))
	victim := f.Node(shown.Collector)
	if leader {
		victim = f.AwaitLeader()
	}
	f.Must(victim.Daemon.Kill())
	release()
	f.Must(victim.Start(f.Ctx))
	f.AwaitFaultTolerance()
}

// Backups of a guest that keeps writing are copied to a bucket with Object Lock, while collectors and leaders
// die during copies, the renewal of locks and collections. Then the cluster's own key destroys what it can,
// and the cluster is lost. Every protected backup still restores byte for byte.
func TestImmutable_BackupsSurviveTheClustersOwnKey(t *testing.T) {
	t.Parallel()
	f := newFixture(t, t.TempDir())
	bucket, adder := startSeaweedFS(f.Cluster), f.AwaitFollower()
	command := func(args ...string) { f.Kilonova(f.Via, append([]string{"backup"}, args...)...) }
	f.Kilonova(adder, append([]string{"backup", "target", "add", "vault", "--object-lock", "--for-copies-of", "disk"}, bucket.flags...)...)
	command("schedule", "create", "second-site", "--copy-from", "disk", "--target", "vault", "--protect", "1d", "--disable")

	steps := map[string]int{} // by the ID of an original: the guest's step that it shows
	for i, point := range []string{"backups/copy/chunks", "backups/copy/chunks", "backups/lock/some", "backups/lock/after"} {
		f.run(fmt.Sprint("copy ", i, " at ", filepath.Base(point)), func(f *fixture) {
			f.awaitWrites()
			b := f.await(f.request(), "available")
			steps[b.ID] = f.check(b)
			f.killDuring(point, "vault", i%2 == 1, func() { command("schedule", "run", "second-site", "--no-wait") })
			f.awaitLocked(i + 1)
		})
	}
	for i, b := range f.awaitLocked(4)[:2] {
		f.run(fmt.Sprint("renewal ", i), func(f *fixture) {
			f.killDuring("backups/lock/some", "vault", i == 1, func() { command("protect", b.ID, "30d") })
			f.awaitLocked(4)
		})
	}
	for i := range 2 {
		f.run(fmt.Sprint("collection ", i), func(f *fixture) {
			f.awaitWrites()
			command("create", "--server", f.ID, "--target", "vault", "--name", "unprotected")
			command("delete", "unprotected", "--purge")
			f.killDuring("backups/collect/confirm", "vault", i == 1, func() { command("target", "collect", "vault", "--now", "--no-wait") })
			command("target", "collect", "vault", "--now")
		})
	}
	command("create", "--server", f.ID, "--target", "vault", "--protect", "2d")
	all := f.awaitLocked(5)
	if out, err := f.Via.Kilonova(f.Ctx, "backup", "delete", all[0].ID, "--force", "--purge"); err == nil || !strings.Contains(out+err.Error(), "is protected until") {
		t.Fatalf("root's deletion of a protected backup ended with %q, %v", out, err)
	}

	for _, n := range f.Nodes {
		f.Must(n.Daemon.Kill())
	}
	removed, kept, err := bucket.Destroy(f.Ctx)
	if f.Must(err); removed == 0 || kept == 0 {
		t.Fatalf("the server removed %d versions and kept %d", removed, kept)
	}
	t.Logf("the key removed %d versions, and the server kept %d", removed, kept)
	for _, b := range all {
		dir := t.TempDir()
		f.runHere(append([]string{f.Binary(), "backup", "restore", b.ID, "--recovery-key-file", f.keyFile, "--to", dir}, bucket.flags...)...)
		step := f.checkOneMoment(diskFiles{filepath.Join(dir, "root.raw"), filepath.Join(dir, f.volume+".raw")})
		if b.CopyOf != "" && step != steps[b.CopyOf] {
			t.Errorf("the copy shows step %d, and its original step %d", step, steps[b.CopyOf])
		}
	}

	for _, n := range f.Nodes { // A cluster can read the bucket too, as one that does not own it.
		f.Must(n.StartDaemon())
	}
	f.AwaitFaultTolerance()
	command("target", "remove", "vault", "--force")
	command(append([]string{"target", "add", "vault", "--read-only", "--recovery-key-file", f.keyFile}, bucket.flags...)...)
	f.Eventually("the protected backups are listed again and intact", harness.ActLimit, func() error {
		_, err := f.Via.Kilonova(f.Ctx, "backup", "verify", all[0].ID, all[4].ID)
		return err
	})
}
