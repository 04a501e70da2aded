package restores

import (
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A target was copied without its manifests, and the restored cluster has since written to it.
func TestListsFormerBackups_IgnoresTheRestoredClustersOwn(t *testing.T) {
	catalog := slices.Values([]*cluster.Backup{
		{Stored: cluster.StoredBackup{Manifest: "inherited"}},
		{Stored: cluster.StoredBackup{Manifest: "new"}},
		{Run: cluster.BackupRun{Manifest: "running"}},
	})
	inherited := func(b *cluster.Backup) bool { return b.Stored.Manifest == "inherited" }
	for ids, want := range map[string]bool{"": false, "new running": false, "new inherited": true, "unknown": true} {
		listed := map[string]bool{}
		for id := range strings.FieldsSeq(ids) {
			listed[id] = true
		}
		if got := listsFormerBackups(listed, catalog, inherited); got != want {
			t.Errorf("the listing %q gives %v", ids, got)
		}
	}
}
