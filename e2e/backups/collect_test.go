package backups

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/backup/backuptest"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
)

// catalogIndex finds the chunks of a backup by the ID that the API shows. The manifest of a backup that
// was retried has a suffix.
type catalogIndex struct{ *repository.Repository }

func (c catalogIndex) Chunks(ctx context.Context, id string) ([]string, error) {
	all, _, err := c.List(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range all { // The last attempt comes first.
		if strings.HasPrefix(m.ID, id) {
			return c.Repository.Chunks(ctx, m.ID)
		}
	}
	return nil, repository.ErrNotFound
}

func newChecker(t *testing.T, dir, keyText string) *backuptest.Checker {
	key, keyErr := repository.ParseKey(keyText)
	st, err := store.Open(store.Config{Dir: dir})
	if err := errors.Join(keyErr, err); err != nil {
		t.Fatal(err)
	}
	repo, err := repository.OpenToRead(t.Context(), st, key)
	if err != nil {
		t.Fatal(err)
	}
	return backuptest.NewChecker(st, catalogIndex{repo})
}

// checkChunks checks that the target has every chunk of every available backup.
func (f *fixture) checkChunks() {
	f.T.Helper()
	var list struct{ Backups []backup }
	f.Eventually("the backups are listed", harness.ActLimit, func() error {
		return f.Get(f.Ctx, f.Via, "/cluster/v1/backups?all_projects=true&status=available&target=disk", &list)
	})
	var known []string
	for _, b := range list.Backups {
		known = append(known, b.ID)
	}
	f.Must(f.checker.Check(f.Ctx, known))
}

// targetState is a target as the API shows it.
type targetState struct {
	Status       string
	Collecting   bool
	CollectFault string `json:"collect_fault"`
	StoredBytes  int64  `json:"stored_bytes"`
	WaitingBytes int64  `json:"waiting_bytes"`
}

// collect runs a garbage collection, and then the checker.
func (f *fixture) collect(query string) targetState {
	f.T.Helper()
	const path = "/cluster/v1/backup-targets/disk"
	f.Must(f.Do(f.Ctx, f.Via, cloud.Request{Method: http.MethodPost, Path: path + "/collect" + query}, nil, http.StatusAccepted))
	var shown struct {
		Target targetState `json:"backup_target"`
	}
	f.Eventually("the collection ends", harness.ActLimit, func() error {
		err := f.Get(f.Ctx, f.Via, path, &shown)
		if err == nil && shown.Target.Collecting {
			err = errors.New("it is running")
		}
		return err
	})
	f.checkChunks()
	return shown.Target
}

// The manifests vanish from the target for a while. No collection deletes anything meanwhile. Afterwards
// the chunks of a deleted backup wait, unless the operator wants them freed at once.
func TestBackups_SurviveACollectionWithoutTheirManifests(t *testing.T) {
	t.Parallel()
	f := newFixture(t, t.TempDir())
	deleted := f.await(f.request(), "available")
	f.awaitWrites()
	kept := f.await(f.request(), "available")
	f.checkChunks()

	folder, aside := filepath.Join(f.target, "backups"), filepath.Join(f.target, "aside")
	f.Must(os.Rename(folder, aside))
	if got := f.collect("?now=true"); got.Status != "degraded" || !strings.Contains(got.CollectFault, kept.ID) {
		t.Errorf("without the manifests the target is %+v", got)
	}
	f.Must(os.Rename(aside, folder))

	f.Must(f.Do(f.Ctx, f.Via, cloud.Request{Method: http.MethodDelete, Path: "/cluster/v1/backups/" + deleted.ID + "?purge=true"}, nil, http.StatusNoContent))
	waiting, freed := f.collect(""), f.collect("?now=true")
	if waiting.WaitingBytes == 0 || freed.StoredBytes != waiting.StoredBytes-waiting.WaitingBytes || freed.Status != "available" {
		t.Errorf("the target is %+v, and then %+v", waiting, freed)
	}
	f.check(kept)
}
