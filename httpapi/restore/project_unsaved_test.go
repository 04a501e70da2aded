package restore

import (
	"fmt"
	"strings"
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

// A server's root disk has moved to a pool since its backup, and another backup has described the project. The
// volume is not missing, because the server returns with that disk.
func TestProject_RestoresAMovedDiskWithItsServer(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	m := s.serverBackup()
	m.Project.MovedDisks = []cluster.SavedMovedDisk{{Volume: "spare", Server: "web", Disk: cluster.RootDiskID}}
	s.follow(m)
	if problems := s.standby().Problems; len(problems) > 0 {
		t.Errorf("the standby has the problems %v", problems)
	}
	backup, _ := s.view().Backup(m.Backup.ID)
	result := s.restoreProject(&ProjectRequest{Backups: []*cluster.Backup{backup}, Saved: m.Project, Drill: true})
	if len(result.Items) != 1 || result.Items[0].Err != nil || !strings.Contains(fmt.Sprint(result.Notes), "spare returns as a disk") {
		t.Errorf("the result is %+v", result)
	}
}
