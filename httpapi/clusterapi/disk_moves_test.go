package clusterapi_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// shareVolumes gives the node the shared directory.
func (a *api) shareVolumes() {
	n, _ := a.Local().Node(a.Node.ID)
	n = n.Clone()
	n.Host.Traits = append(n.Host.Traits, cluster.TraitSharedVolumes)
	a.Must(&cluster.UpdateNode{Node: *n})
}

func (a *api) diskMovePath(server cluster.InstanceID) string {
	m, _ := a.Local().MovingDisk(server)
	return "/disk-moves/" + m.ID
}

func (e *exchanges) exchangeDiskMoves() {
	e.shareVolumes()
	e.do("POST /storage-pools/shared/drain", "{}")
	e.as("admin", 409, "POST /storage-pools/shared/delete-snapshots", "")
	for _, d := range slices.Collect(e.Local().PoolDrains()) {
		e.Must(&cluster.EndPoolDrain{ID: d.ID, Emptied: true})
	}
	e.do("POST /storage-pools/shared/delete-snapshots", "")
	e.do("POST /storage-pools/shared/undrain", "")
	e.do("PATCH /storage-pools/local", `{"storage_pool":{"replica_sync":"flush"}}`)
	e.reportRunning(webID)
	e.do("POST /disk-moves", `{"server":"`+webID+`","pool":"shared","disks":["root"],"bytes_per_second":1000}`)
	e.do("POST /storage-pools/local/drain", `{"to":"shared"}`)
	e.do("GET /pool-drains", "")
	move := e.diskMovePath(webID)
	for _, request := range []string{"GET /disk-moves", "GET " + move, "GET /storage-pools/local/drain", "POST /storage-pools/local/undrain", "POST " + move + "/cancel"} {
		e.do(request, "")
	}
}

// Other projects neither see nor end a move. A member drains no pool, and cancels no administrator's move.
func TestDiskMoves_BelongToTheirProject(t *testing.T) {
	a := newAPI(t)
	a.shareVolumes()
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	want := func(status int, method, path, token, body string) string {
		t.Helper()
		got, _, text := a.ask(method, path, token, body)
		if got != status {
			t.Fatalf("%s %s as %s: %d %s", method, path, token, got, text)
		}
		return text
	}
	request := `{"server":"` + webID + `","pool":"shared"}`
	want(http.StatusNotFound, "POST", "/disk-moves", "other", request)
	want(http.StatusBadRequest, "POST", "/disk-moves", "demo", `{"pool":"shared"}`)
	want(http.StatusAccepted, "POST", "/disk-moves", "demo", request)
	move := a.diskMovePath(webID)
	for _, list := range []string{"/disk-moves", "/tasks"} {
		for token, sees := range map[string]bool{"demo": true, "other": false} {
			if text := want(http.StatusOK, "GET", list, token, ""); strings.Contains(text, "copying") != sees {
				t.Errorf("%s of %s: %s", list, token, text)
			}
		}
	}
	want(http.StatusNotFound, "POST", move+"/cancel", "other", "")
	want(http.StatusOK, "POST", move+"/cancel", "demo", "")
	want(http.StatusForbidden, "POST", "/storage-pools/local/drain", "demo", "{}")

	a.Must(&cluster.UpdateInstance{ID: webID, Locked: new("admin")})
	want(http.StatusConflict, "POST", "/disk-moves", "demo", request)
	want(http.StatusAccepted, "POST", "/disk-moves", "admin", request)
	want(http.StatusForbidden, "POST", a.diskMovePath(webID)+"/cancel", "demo", "")

	move = a.diskMovePath(webID)
	a.Must(&cluster.ReportDiskMove{ID: strings.TrimPrefix(move, "/disk-moves/"), Node: a.Node.ID, State: cluster.DiskMoveFailed, Error: "/srv is full"})
	for _, token := range []string{"admin", "demo"} {
		if text := want(http.StatusOK, "GET", move, token, ""); strings.Contains(text, "/srv") != (token == "admin") {
			t.Errorf("%s reads %s", token, text)
		}
	}
}
