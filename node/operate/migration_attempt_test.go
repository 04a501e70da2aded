package operate

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// endsAfter returns when an attempt is given up whose hypervisor reports this progress in each minute.
func endsAfter(t *testing.T, setUp time.Duration, at func(minute int64) cluster.MoveProgress) (took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		w := &work{Loop: &Loop{Config: Config{TimeoutPerGiB: 10 * time.Minute}}, log: slog.New(slog.DiscardHandler)}
		f := &migrationAttempt{work: w, began: time.Now(), setUp: setUp, hit: true, aborted: true}
		for minute := int64(0); f.reason == nil && minute < 1000; minute++ {
			f.told, took = at(minute), time.Since(f.began)
			f.progress(f.told)
			f.tell(t.Context())
			time.Sleep(time.Minute)
		}
	})
	return took
}

// The guest rewrites 3 GiB as fast as they are sent, so the total grows by a GiB each minute.
func TestAttempt_LimitDoesNotGrowWithWhatIsCopiedAgain(t *testing.T) {
	took := endsAfter(t, 0, func(minute int64) cluster.MoveProgress {
		return cluster.MoveProgress{DiskTotal: (3 + minute) << 30, DiskProcessed: minute << 30, DiskRemaining: 3 << 30}
	})
	if took != 51*time.Minute {
		t.Errorf("it ended after %s, and has 10 minutes for each of 2 GiB of memory and 3 of disks", took)
	}
}

func TestAttempt_WaitsForALargeGuestOnlyUntilItIsSent(t *testing.T) {
	for p, want := range map[cluster.MoveProgress]time.Duration{{}: 36 * time.Minute, {MemoryTotal: 1 << 40, MemoryProcessed: 1}: 6 * time.Minute} {
		if took := endsAfter(t, 30*time.Minute, func(int64) cluster.MoveProgress { return p }); took != want {
			t.Errorf("at %+v it ended after %s, want %s", p, took, want)
		}
	}
}
