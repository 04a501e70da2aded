package backups

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/s3test"
)

// useS3 replaces the node's target with one on an S3 server in memory.
func (n *testNode) useS3() *s3test.Server {
	s3 := s3test.New(n.t)
	target := cluster.BackupTarget{ID: "t", Name: "vault", Home: n.Node.ID, S3: &cluster.BackupS3{
		URL: s3.URL + "/" + s3test.Bucket, Region: "r", AccessKey: "a", SecretKey: "s3cret",
	}}
	_, err := Targets{}.Prepare(n.t.Context(), n.Local(), &target, false)
	n.check(err)
	n.do(&cluster.DeleteBackupTarget{ID: "t"})
	n.do(&cluster.CreateBackupTarget{Target: target})
	return s3
}

// The target is down for more tries than a backup has attempts, first before the backup begins and
// then while it uploads. The backup loses one attempt, and a backup to another target does not wait.
func TestLoop_OutlastsAnOutageOfItsTarget(t *testing.T) {
	n := newTestNode(t)
	other := *n.target()
	s3 := n.useS3()
	other.ID, other.Name, other.Default = "other", "other", false
	n.do(&cluster.CreateBackupTarget{Target: other})
	n.timing.retryFor, n.timing.probe = 0, time.Hour
	var down atomic.Bool
	var refused atomic.Int64
	s3.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if !down.Load() {
			return false
		}
		refused.Add(1)
		http.NotFound(w, r)
		return true
	})
	outage := func() {
		refused.Store(0)
		n.await("the target was tried often", func(*cluster.View) bool { return refused.Load() > 10*cluster.MaxBackupAttempts })
	}
	down.Store(true)
	n.run()
	n.do(&cluster.CreateBackup{ID: "b", Server: server})
	outage()
	n.take(cluster.CreateBackup{ID: "elsewhere", Server: server, Target: "other"})
	reached, resume := n.pauseAt(pointOpened)
	down.Store(false)
	reached()
	down.Store(true)
	resume()
	n.await("the attempt has ended", func(v *cluster.View) bool { b, _ := v.Backup("b"); return b.Run.Manifest == "" })
	outage()
	down.Store(false)
	b := n.finished("b", cluster.BackupAvailable, "")
	if n.matches(b, "root"); b.Run.Attempts != 2 {
		t.Errorf("the backup took %d attempts", b.Run.Attempts)
	}
}

// A lifecycle rule archives the chunks. The verification ends with a fault, and the next backup stores
// the chunks again, whether or not the server shows their storage class.
func TestCollector_ReportsArchivedChunksAndStoresThemAgain(t *testing.T) {
	n := newTestNode(t)
	s3 := n.useS3()
	n.run()
	old := n.take(cluster.CreateBackup{ID: "old", Server: server})
	s3.Archive(mib, "GLACIER")
	n.matches(n.take(cluster.CreateBackup{ID: "class-shown", Server: server}), "root")

	s3.Archive(mib, "")
	n.maintain(cluster.MaintainBackupTarget{Verify: true})
	fault := n.Local().VerifyFault(n.target())
	if !strings.Contains(fault, "InvalidObjectState") || n.metric("kilonova_backup_targets_verification_failed") != 1 {
		t.Errorf("the fault is %q, or the metric does not count it", fault)
	}
	if e := n.lastEvent("backup_target.verified"); !e.Failed || !strings.Contains(e.Message, "archive storage class") {
		t.Errorf("the event is %+v", e)
	}
	n.matches(n.take(cluster.CreateBackup{ID: "class-hidden", Server: server}), "root")
	n.maintain(cluster.MaintainBackupTarget{Verify: true})
	if n.matches(old, "root"); n.Local().VerifyFault(n.target()) != "" {
		t.Error("the target keeps its fault")
	}

	s3.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		denied := strings.Contains(r.URL.Path, "/chunks/")
		if denied {
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied")
		}
		return denied
	})
	n.do(&cluster.VerifyBackup{ID: "old"})
	if b := n.finished("old", cluster.BackupAvailable, ""); b.Stored.Unreadable == 0 || !n.lastEvent("backup.verified").Failed {
		t.Errorf("after a verification that was denied access, the backup has %+v", b.Stored)
	}
}

// Verification reads a chunk once in its interval, even if the backup with which it read the chunk is
// gone. A repeated request, or one for the target, reads everything.
func TestCollector_VerifiesEachChunkOnceInItsInterval(t *testing.T) {
	n := newTestNode(t)
	s3 := n.useS3()
	n.timing.verify = 10 * time.Millisecond
	var reads atomic.Int64
	s3.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/chunks/") {
			reads.Add(1)
		}
		return false
	})
	n.run()
	// wantReads checks the number of chunks of data that were read. A backup also has two indexes.
	wantReads := func(id cluster.BackupID, want int64) {
		t.Helper()
		n.do(&cluster.UpdateBackupTarget{ID: "t", VerifyDays: cluster.VerifyNever})
		n.take(cluster.CreateBackup{ID: id, Server: server})
		if due, _ := (&collector{Loop: &Loop{timing: n.timing}}).verifyDue(n.Local(), n.target()); due {
			t.Error("verification is due although it is off")
		}
		reads.Store(0)
		n.do(&cluster.UpdateBackupTarget{ID: "t", VerifyDays: 30})
		n.await("the backup is verified", func(v *cluster.View) bool { b, _ := v.Backup(id); return b.Times.Verified != 0 })
		if got := reads.Load() - 2; got != want {
			t.Errorf("the verification of %s read %d chunks, want %d", id, got, want)
		}
	}
	wantReads("first", 4)
	n.delete("first")
	n.write("root", 0, 100)
	wantReads("second", 1)
	n.do(&cluster.UpdateBackupTarget{ID: "t", VerifyDays: cluster.VerifyNever})
	n.delete("second")
	n.take(cluster.CreateBackup{ID: "third", Server: server})
	for _, want := range []int64{0, 4} {
		reads.Store(0)
		n.do(&cluster.VerifyBackup{ID: "third"})
		if n.finished("third", cluster.BackupAvailable, ""); reads.Load()-2 != want {
			t.Errorf("a requested verification read %d chunks, want %d", reads.Load()-2, want)
		}
	}
	reads.Store(0)
	if n.maintain(cluster.MaintainBackupTarget{Verify: true}); reads.Load()-2 != 4 {
		t.Errorf("the verification of the target made %d reads", reads.Load())
	}
	created := n.target().Created.Std()
	if got := roundOf(n.target(), created.Add(65*day)); got != cluster.At(created.Add(60*day)) {
		t.Errorf("after 65 days the round is %v old", got.Std().Sub(created))
	}
}

// With the bucket in the path of a URL that is taken as virtual-hosted, a server lists its buckets
// in place of the objects.
func TestTargets_RefuseALocationWhoseListingsAreEmpty(t *testing.T) {
	n := newTestNode(t)
	n.useS3().Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		lists := r.URL.Query().Has("list-type")
		if lists {
			w.Write([]byte("<ListAllMyBucketsResult></ListAllMyBucketsResult>"))
		}
		return lists
	})
	errs := []error{Targets{}.Try(t.Context(), n.Local(), n.target(), false)}
	s3 := *n.target().S3
	s3.URL += "/new"
	for range 2 { // The first try must leave no repository behind.
		_, err := Targets{}.Prepare(t.Context(), n.Local(), &cluster.BackupTarget{S3: &s3}, false)
		errs = append(errs, err)
	}
	for i, err := range errs {
		if err == nil || !strings.Contains(err.Error(), "does not list it") {
			t.Errorf("request %d gives %v", i, err)
		}
	}
}
