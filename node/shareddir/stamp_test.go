package shareddir

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
)

// A pool returns with an earlier state, and then empty. It is not used until that has been reported.
func TestStamp_NoticesAPoolThatHasLostWrites(t *testing.T) {
	reports := make(chan time.Time)
	h := newStampingHost(t, func(ctx context.Context, _ string, since time.Time) error {
		select {
		case reports <- since:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	dir := h.dir("ssd")
	must(t, h.add("ssd", cluster.PoolDir, dir))
	pool, _ := h.cloud.Local().StoragePool("ssd")
	path, earlier := filepath.Join(dir, stampFile), time.Now().Add(-time.Hour)
	for _, since := range []time.Time{earlier, {}} {
		store := h.await("ssd", "")
		for remembered := int64(0); remembered <= earlier.UnixNano(); time.Sleep(time.Millisecond) {
			remembered, _ = readStamp(filepath.Join(h.cfg.DataDir, stampsDir, pool.Directories[0].ID))
		}
		if since.IsZero() {
			must(t, os.Remove(path))
		} else {
			must(t, durable.Replace(path, stampText(since.UnixNano())))
		}
		if store.Shares() {
			t.Error("the pool can be used until its next check")
		}
		h.await("ssd", "has lost writes")
		if got := <-reports; !got.Equal(since) {
			t.Errorf("the pool is reported as of %v, want %v", got, since)
		}
	}
	h.await("ssd", "")
}
