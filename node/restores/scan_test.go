package restores

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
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
	f.target = &cluster.BackupTarget{ID: "t", Name: "t", Dir: dir, RecoveryKey: key.Text(), Repository: f.repo.ID(), Home: f.cloud.Node.ID, ReadOnly: true}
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
