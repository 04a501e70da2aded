package restores

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
)

// restartedHost has what an earlier daemon wrote: a server's disks.
type restartedHost struct {
	Driver
	Volumes
	discarded []uint64 // epochs
}

func (h *restartedHost) DiscardDisks(_ context.Context, _ cluster.InstanceID, epoch uint64) error {
	h.discarded = append(h.discarded, epoch)
	return nil
}

func TestAttempt_DoesNotNeedSpaceTwiceAfterARestart(t *testing.T) {
	h := &restartedHost{}
	a := &attempt{Loop: New(Config{Driver: h, Volumes: h}), number: 2}
	for range 2 { // The second run must keep what the first one wrote.
		if err := a.clearEarlier(t.Context(), &cluster.BackupRestore{Server: cluster.RestoredServer{ID: "a", Epoch: 7}}); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(h.discarded, []uint64{7}) {
		t.Errorf("the disks of the epochs %v were deleted", h.discarded)
	}
}

func TestAttempt_ReportsDamage(t *testing.T) {
	for cause, want := range map[error]bool{repository.ErrDamaged: true, store.ErrUnavailable: false} {
		if got := new(attempt).failure(fmt.Errorf("read a chunk: %w", cause)); got.Damaged != want {
			t.Errorf("the report of %q is %+v", cause, got)
		}
	}
}
