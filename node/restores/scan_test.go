package restores

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/node/backups"
)

// foreignTarget is a directory that another cluster writes, and that a scanner reads.
type foreignTarget struct {
	t      *testing.T
	repo   *repository.Repository
	cloud  *resttest.Cloud
	target *cluster.BackupTarget
	memory *scanMemory
	log    bytes.Buffer
}

func newForeignTarget(t *testing.T) *foreignTarget {
	f := &foreignTarget{t: t, cloud: resttest.NewCloud(t), memory: newScanMemory(targetSettings{readOnly: true}, nil)}
	dir, key := t.TempDir(), repository.NewKey()
	st, err := store.Open(store.Config{Dir: dir})
	f.check(err)
	t.Cleanup(func() { _ = st.Close() })
	f.repo, err = repository.Init(t.Context(), st, key, repository.Owner{Cluster: "other", Token: "token"})
	f.check(err)
	f.target = &cluster.BackupTarget{ID: "t", Name: "t", Dir: dir, RecoveryKey: key.Text(), Repository: f.repo.ID(), Home: f.cloud.Node.ID, ReadOnly: true,
		OwnerToken: "own"}
	f.cloud.Must(&cluster.CreateBackupTarget{Target: *f.target})
	return f
}

func (f *foreignTarget) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// write stores the backup of a volume, whose record has about 10 kB.
func (f *foreignTarget) write(id, source string) {
	text, err := cluster.EncodeBackupDescription(&cluster.Backup{
		ID: cluster.BackupID(id), Kind: cluster.BackupOfVolume, Source: cluster.BackupSource{ID: source},
		Saved: &cluster.BackupContents{Cluster: "other", Volumes: []cluster.SavedVolume{{ID: "v", Description: strings.Repeat("x", 10_000)}}},
	})
	f.check(err)
	w, err := f.repo.Begin(f.t.Context(), repository.Info{ID: id, Kind: "volume", Description: text})
	f.check(err)
	defer w.Close()
	_, err = w.Commit(f.t.Context())
	f.check(err)
}

// scan returns the number of backups in the catalog after a scan.
func (f *foreignTarget) scan(ctx context.Context) (int64, error) {
	s := &scanner{cfg: Config{Cluster: f.cloud, Log: slog.New(slog.NewTextHandler(&f.log, nil))}}
	err := s.scan(ctx, f.target, f.memory)
	return f.cloud.Local().BackupTotal("t", cluster.BackupOfVolume, cluster.BackupAvailable).Backups, err
}

// A manifest is refused, and the next scans do not read it again. It holds up no other.
func TestScan_RemembersARefusedManifest(t *testing.T) {
	f := newForeignTarget(t)
	f.write("good", "v")
	f.write("bad", "another")
	for range 3 {
		if n, err := f.scan(t.Context()); n != 1 || err != nil {
			t.Fatalf("the catalog has %d backups: %v", n, err)
		}
	}
	if n := strings.Count(f.log.String(), "skipping it"); n != 1 {
		t.Errorf("the manifest was refused %d times:\n%s", n, &f.log)
	}
}

// Another cluster writes more than the catalog takes. The scan fails until that cluster has deleted some.
func TestScan_LimitsTheRecordsOfAnotherCluster(t *testing.T) {
	f := newForeignTarget(t)
	f.memory.limit = 35_000
	for i := range 5 {
		f.write(fmt.Sprint("b", i), "v")
	}
	for range 2 {
		if n, err := f.scan(t.Context()); n != 3 || err == nil {
			t.Fatalf("the catalog has %d backups: %v", n, err)
		}
	}
	f.check(f.repo.Delete(t.Context(), "b0"))
	f.check(f.repo.Delete(t.Context(), "b1"))
	if n, err := f.scan(t.Context()); n != 3 || err != nil {
		t.Errorf("after deletions, the catalog has %d backups: %v", n, err)
	}
}

// The cluster returns from an outage, during which another has adopted its target. The wait ends only
// after the backups there have been read. For a target that is still its own, it ends at once.
func TestScanAfterOutage_ReadsATargetThatWasAdopted(t *testing.T) {
	for adopted, want := range map[bool]int64{false: 0, true: 1} {
		f := newForeignTarget(t)
		f.write("theirs", "v")
		f.cloud.Must(&cluster.UpdateBackupTarget{ID: "t", Writable: true})
		f.cloud.Must(&cluster.BeginTerm{Term: "after-outage", Leader: f.cloud.Node.ID, Cold: true})
		target, _ := f.cloud.Local().BackupTarget("t")
		if !adopted {
			repo, err := backups.Open(t.Context(), f.cloud.Local(), target)
			f.check(err)
			f.check(repo.Adopt(t.Context()))
			repo.Close()
		}
		s := &scanner{cfg: Config{Cluster: f.cloud, Log: slog.New(slog.DiscardHandler)}}
		f.check(s.scanAfterOutage(t.Context(), target, target.Unread.Index, f.memory))
		after, _ := f.cloud.Local().BackupTarget("t")
		got := f.cloud.Local().BackupTotal("t", cluster.BackupOfVolume, cluster.BackupAvailable).Backups
		if target.Unread.Index == 0 || after.Unread.Index != 0 || got != want {
			t.Errorf("adopted %t: the wait went from %+v to %+v, with %d backups read", adopted, target.Unread, after.Unread, got)
		}
	}
}

// damage overwrites the manifest of a backup, and returns a function that repairs it.
func (f *foreignTarget) damage(id string) (repair func()) {
	paths, _ := filepath.Glob(filepath.Join(f.target.Dir, "backups", id+"*"))
	good, err := os.ReadFile(paths[0])
	f.check(err)
	f.check(os.WriteFile(paths[0], []byte("damaged"), 0o600))
	return func() {
		f.check(os.WriteFile(paths[0], good, 0o600))
		f.memory.refused[id] = refusal{err: f.memory.refused[id].err} // Its delay is over.
	}
}

// A damaged manifest may show a takeover, so servers wait after an outage until it has been read.
func TestScanAfterOutage_WaitsForADamagedManifest(t *testing.T) {
	f := newForeignTarget(t)
	f.write("theirs", "v")
	repair := f.damage("theirs")
	f.cloud.Must(&cluster.BeginTerm{Term: "after-outage", Leader: f.cloud.Node.ID, Cold: true})
	target, _ := f.cloud.Local().BackupTarget("t")
	s := &scanner{cfg: Config{Cluster: f.cloud, Log: slog.New(slog.DiscardHandler)}}
	for range 2 { // The second scan skips the manifest.
		if err := s.scanAfterOutage(t.Context(), target, target.Unread.Index, f.memory); !errors.Is(err, repository.ErrDamaged) {
			t.Fatalf("the error is %v", err)
		}
	}
	repair()
	f.check(s.scanAfterOutage(t.Context(), target, target.Unread.Index, f.memory))
	if after, _ := f.cloud.Local().BackupTarget("t"); after.Unread.Index != 0 {
		t.Errorf("the wait is %+v", after.Unread)
	}
}

// A damaged manifest may be a standby's newest backup. That is a fault of the standby, and a note of its activation.
func TestDescribeStandbys_ReportsADamagedManifest(t *testing.T) {
	f := newForeignTarget(t)
	f.write("theirs", "v")
	f.damage("theirs")
	f.cloud.Must(&cluster.PutStandby{ID: "s", Project: f.cloud.Projs["demo"], Target: "t", MaxAge: time.Hour})
	describe := func() *cluster.Standby {
		_, err := f.scan(t.Context())
		s := &scanner{cfg: Config{Cluster: f.cloud}}
		s.describeStandbys(t.Context(), f.cloud.Local(), "t", err, f.memory.unread(), map[string]cluster.BackupID{})
		sb, _ := f.cloud.Local().Standby("s")
		return sb
	}
	if sb := describe(); !strings.Contains(sb.Fault, "backup theirs cannot be read") {
		t.Errorf("the fault is %q", sb.Fault)
	}
	f.cloud.Must(&cluster.DescribeStandby{ID: "s", Data: 1, Saved: &cluster.SavedProject{ID: f.cloud.Projs["demo"], Name: "demo"}})
	f.cloud.Must(&cluster.ActivateStandby{ID: "s", Activation: cluster.StandbyActivation{Before: 1}})
	if sb := describe(); sb.Fault != "" || !sb.Activation.Scanned || len(sb.Activation.Notes) != 1 {
		t.Errorf("the fault is %q, and the activation is %+v", sb.Fault, sb.Activation)
	}
}

// The cluster's own target does not answer after an outage. Servers wait for it only for a while.
func TestLimitWait_StartsTheServersWithoutTheOwnTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := resttest.NewCloud(t)
		c.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "t", Name: "t", Dir: "/absent", RecoveryKey: repository.NewKey().Text(),
			Repository: "r", OwnerToken: "own", Home: c.Node.ID}})
		c.Must(&cluster.BeginTerm{Term: "after-outage", Leader: c.Node.ID, Cold: true})
		target, _ := c.Local().BackupTarget("t")
		began := time.Now()
		(&scanner{cfg: Config{Cluster: c}}).limitWait(t.Context(), target)
		if after, _ := c.Local().BackupTarget("t"); !after.Unread.Overdue || time.Since(began) < ownTargetWait {
			t.Errorf("after %s, the wait is %+v", time.Since(began), after.Unread)
		}
	})
}
