package restore

import (
	"fmt"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// One server's only backup is damaged, another server and a volume have none, and one volume is excluded
// on purpose. All but that one are failed items.
func TestProject_FailsForEachMissingServerAndVolume(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	m := s.serverBackup()
	m.Project.Servers = append(m.Project.Servers, cluster.SavedReference{ID: "db"}, cluster.SavedReference{ID: "cache"})
	m.Project.Volumes, m.Backup.Excluded = append(m.Project.Volumes, cluster.SavedReference{ID: "scratch"}), []string{"scratch"}
	if err := s.scan(m); err != nil {
		t.Fatal(err)
	}
	backup, _ := s.view().Backup(m.Backup.ID)
	damaged := &cluster.Backup{ID: "of-db", Source: cluster.BackupSource{ID: "db"}, Saved: &cluster.BackupContents{}}
	var failed string
	for _, item := range s.restoreProject(&ProjectRequest{Backups: []*cluster.Backup{backup}, Damaged: []*cluster.Backup{damaged}, Saved: m.Project}).Items {
		if item.Err != nil {
			failed += fmt.Sprintln(item.Kind, item.Name, item.Err)
		}
	}
	if want := "server db It has no usable backup on this target, because of-db is damaged.\n" +
		"server cache It has no backup on this target.\nvolume spare It has no backup on this target.\n"; failed != want {
		t.Errorf("the failed items are\n%s", failed)
	}
}
