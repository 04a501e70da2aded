package node

import (
	"os"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A simulated server starts from its backup in place and as a new one, and each ends up with the saved volume.
func TestRestoreServer_Instantly(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r, data := l.restorer(l.first()), noise(1<<20)
	server, volume := r.serverWithVolume(data)
	backup := r.save("server", server)
	if err := os.WriteFile(r.at.diskAt(volume), []byte("overwritten"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, how := range []string{`"replace":true`, `"name":"copy"`} {
		restored, fault := r.restore("/cluster/v1", backup, `"instant":true,`+how)
		if fault != "" {
			t.Fatal(fault)
		}
		r.becomes(restored, "ACTIVE")
		r.holds(r.volumeOf(restored), "in-use", data)
	}
	r.send("POST", "/cluster/v1/instances/"+server+"/cancel-restore", "", nil, 409)
	r.send("POST", "/cluster/v1/backups/"+r.save("volume", volume)+"/restore", `{"restore":{"instant":true}}`, nil, 400)
}

// checkAndEndDrill checks that a drill's server stays on its backup and is marked, that no search by name
// from another project finds the drill's objects, and that one request, repeated, deletes everything.
func (r *restorer) checkAndEndDrill(drill clusterapi.ProjectRestore) {
	r.t.Helper()
	var got clusterapi.ServerRestore
	r.send("GET", "/cluster/v1/instances/"+drill.Items[0].ID+"/restore", "", &got, 200)
	if got.Trial != "drill" || got.Restore == nil || got.Restore.State != clusterapi.RestoreTrial {
		r.t.Errorf("the server is %+v, with the restore %+v", got, got.Restore)
	}
	r.send("POST", "/cluster/v1/instances/"+drill.Items[0].ID+"/cancel-restore", "", nil, 409) // It would lose its writes.
	for collection, name := range map[string]string{"networks": "inside", "routers": "edge", "security-groups": "members", "ports": "vip"} {
		if outside, inside := r.listed(collection, "name="+name), r.listed(collection, "name="+name+"&project_id="+drill.ProjectID); len(outside) != 0 || len(inside) != 1 {
			r.t.Errorf("a search of the %s finds %+v, and with the project %+v", collection, outside, inside)
		}
	}
	r.send("POST", "/cluster/v1/projects/admin/end-drill", "", nil, 409)
	r.lan.until("the drill has ended", func() bool {
		var res struct{ Drill clusterapi.DrillEnd }
		r.send("POST", "/cluster/v1/projects/"+drill.ProjectName+"/end-drill", "", &res, 200)
		return res.Drill.Left == 0
	})
	r.send("GET", "/identity/v3/projects/"+drill.ProjectID, "", nil, 404)
	if b := r.settled(drill.Items[0].BackupID); b.Status != string(cluster.BackupAvailable) || b.Fault != "" {
		r.t.Errorf("the backup is %+v", b)
	}
}
