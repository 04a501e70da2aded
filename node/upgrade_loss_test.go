package node

import (
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// A state of 0.5.0 marks a lost volume only by the text of its fault. It is still read as lost.
func TestUpgrade_SnapshotHasLostVolumesAndAStandby(t *testing.T) {
	view := reproduceSnapshot(t, "v17.snapshot")
	bad := map[string]string{}
	for v := range view.Volumes() {
		switch {
		case v.Lost():
			bad[v.Name] = "lost"
		case v.File.Old != 0:
			bad[v.Name] = "outdated"
		}
	}
	want := map[string]string{"of-busy": "lost", "of-halted": "lost", "detached": "lost", "outdated": "outdated"}
	if !maps.Equal(bad, want) {
		t.Errorf("the bad volumes are %v, want %v", bad, want)
	}
	for in := range view.Instances() {
		if aside := slices.Collect(view.SetAsideOf(string(in.ID))); in.Spec.Name == "left" && len(aside) != 1 {
			t.Errorf("the server left has %d set-aside copies, want 1", len(aside))
		}
	}
	if all := slices.Collect(view.Standbys()); len(all) != 1 || len(view.StandbyMembers(all[0].ID)) != 3 {
		t.Errorf("the standbys are %+v, want one with three members", all)
	}
}

// fixtureVolume is a volume of any project, with the state of its file.
type fixtureVolume struct {
	ID, Name, Status string
	file             clusterapi.DiskCopy
}

func (f *fixture) volume(name string) fixtureVolume {
	f.t.Helper()
	var list struct{ Volumes []fixtureVolume }
	if f.get("/volume/v3/volumes/detail?all_tenants=1&name="+name, &list); len(list.Volumes) != 1 {
		f.t.Fatalf("the volumes named %s are %+v", name, list.Volumes)
	}
	v := list.Volumes[0]
	var copies clusterapi.DiskCopies
	f.get("/cluster/v1/volumes/"+v.ID+"/copies", &copies)
	for _, c := range copies.Copies {
		if c.ID == "primary" {
			v.file = c
		}
	}
	return v
}

// holdsBadVolumes checks that the lost volumes and the outdated one are still reported.
func (f *fixture) holdsBadVolumes() {
	f.t.Helper()
	for name, want := range map[string]string{"of-busy": "damaged", "of-halted": "damaged", "detached": "damaged", "outdated": "outdated"} {
		v := f.volume(name)
		if v.file.State != want || want == "damaged" && !strings.Contains(v.file.Note, "its pool has gone back") {
			f.t.Errorf("the file of the volume %s is %+v, want it %s", name, v.file, want)
		}
		if attached := strings.HasPrefix(name, "of-"); !attached && v.Status != "error" {
			f.t.Errorf("the volume %s is %s, want error", name, v.Status)
		}
	}
}

// restoresLostVolume ends the loss of a volume with the backup that the release made of it.
func (f *fixture) restoresLostVolume() {
	f.t.Helper()
	var list struct{ Backups []struct{ ID string } }
	if f.get("/volume/v3/backups?all_tenants=1&name=before-loss", &list); len(list.Backups) != 1 {
		f.t.Fatalf("the backups of the lost volume are %+v", list.Backups)
	}
	v := f.volume("detached")
	body := fmt.Appendf(nil, `{"restore":{"volume_id":%q}}`, v.ID)
	f.lan.until("the restore is accepted", func() bool {
		return f.call(f.at, http.MethodPost, "/volume/v3/backups/"+list.Backups[0].ID+"/restore", "application/json", body, nil) == http.StatusAccepted
	})
	f.lan.until("the volume is restored", func() bool {
		v = f.volume("detached")
		return v.Status == "available" && v.file.State == "current"
	})
	f.findsFile(filepath.Join(fixtureSite, "frail", "volumes", v.ID+"-*", "disk"), "kilonova")
}

// activatesStandby checks that the standby starts from a backup that the release wrote at the first
// site, and that the standby had not fetched before the upgrade.
func (f *fixture) activatesStandby() {
	f.t.Helper()
	var list struct{ Standbys []clusterapi.Standby }
	if f.get("/cluster/v1/standbys", &list); len(list.Standbys) != 1 || len(list.Standbys[0].Members) != 3 {
		f.t.Fatalf("the standbys are %+v", list.Standbys)
	}
	path := "/cluster/v1/standbys/" + list.Standbys[0].ID
	if status := f.call(f.at, http.MethodPost, path+"/activate", "application/json", []byte(`{"activation":{"confirm":true}}`), nil); status != http.StatusAccepted {
		f.t.Fatalf("activate the standby: %d", status)
	}
	var shown struct{ Standby clusterapi.Standby }
	f.lan.until("the standby is active", func() bool {
		f.get(path, &shown)
		return shown.Standby.Status == "active"
	})
	if len(shown.Standby.Problems) > 0 {
		f.t.Errorf("the activation left out %+v", shown.Standby.Problems)
	}
	f.findsFile(filepath.Join(f.at.cfg.DataDir, "volumes", f.volume("ledger").ID+"*", "disk"), "third backup!")
}
