package restore

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// A fast trial is always repeated. A slow one is repeated only after a while, or for a changed standby.
func TestTrials_ReuseOnlySlowResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var trials Trials
		sb := &cluster.Standby{ID: "sb"}
		want := func(took time.Duration, runs int) {
			t.Helper()
			got := 0
			for range 3 {
				trials.reuse(sb, func() Trial { time.Sleep(took); got++; return Trial{} })
			}
			if got != runs {
				t.Errorf("a trial of %v has run %d times, want %d", took, got, runs)
			}
		}
		want(time.Millisecond, 3)
		want(time.Second, 1)
		time.Sleep(time.Minute)
		want(time.Second, 1)
		sb = new(*sb)
		want(time.Second, 1)
	})
}
