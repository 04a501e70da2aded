package cli

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// An event has no details if its change says nothing to a reader, or if an earlier release sent it.
func TestHistory_WordsTheChangesOfAnEventWithoutDetails(t *testing.T) {
	for change, want := range map[cluster.EventChange]string{
		{Field: "tags", New: "resume-weight=5"}: "",
		{Field: "size_gib", Old: "1", New: "2"}: "size: 1 GiB → 2 GiB",
	} {
		if got := historyDetails(cluster.EventJSON{Changes: &cluster.EventChanges{change}}); got != want {
			t.Errorf("%+v reads as %q, want %q", change, got, want)
		}
	}
}
