package clusterapi_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// goodDirectories is a PoolAdder that accepts every directory.
type goodDirectories struct{}

func (goodDirectories) AddPool(_ context.Context, _ *cluster.AddStoragePool, _ []*cluster.Node, commit func() error) error {
	return commit()
}

// A member sees neither a pool whose type is private, nor paths, nor the problems that name them.
func TestStoragePools_MembersSeeOnlyWhatTheyMayUse(t *testing.T) {
	a := newAPI(t)
	for _, name := range []string{"open", "closed"} {
		a.Must(&cluster.AddStoragePool{Name: name, PoolKind: cluster.PoolDir, TypeID: "t-" + name,
			Directories: []cluster.PoolDirectory{{Node: a.Node.ID, Path: "/srv/" + name, ID: name}}})
		a.Must(&cluster.ReportPool{Status: cluster.PoolStatus{Pool: name, Node: a.Node.ID, Problem: "/srv hangs"}})
	}
	closed, _ := a.Local().VolumeType("closed")
	closed = closed.Clone()
	closed.Private = true
	a.Must(&cluster.PutVolumeType{Type: *closed})
	for token, admin := range map[string]bool{"admin": true, "demo": false} {
		_, _, body := a.ask(http.MethodGet, "/storage-pools", token, "")
		if !strings.Contains(body, `"open"`) || strings.Contains(body, "closed") != admin || strings.Contains(body, "/srv") != admin {
			t.Errorf("%s sees %s", token, body)
		}
	}
	for method, want := range map[string]int{http.MethodGet: http.StatusNotFound, http.MethodDelete: http.StatusForbidden} {
		if status, _, body := a.ask(method, "/storage-pools/closed", "demo", ""); status != want {
			t.Errorf("a member's %s gets %d %s", method, status, body)
		}
	}
	for _, fields := range []string{`"dir":""`, `"dir":"srv"`, `"dir":"/a","shared_dir":"/b"`, `"shared_dir":"/b","nodes":["node-1"]`} {
		a.want(http.StatusBadRequest, http.MethodPost, "/storage-pools", `{"storage_pool":{"name":"new",`+fields+`}}`, nil)
	}
	a.want(http.StatusNotFound, http.MethodDelete, "/storage-pools/open?node=", "", nil)
}

func (e *exchanges) exchangeStoragePools() {
	e.do("POST /storage-pools", `{"storage_pool":{"name":"spare","dir":"/srv/spare/","nodes":["node-1"]}}`)
	e.Must(&cluster.ReportPool{Status: cluster.PoolStatus{Pool: "spare", Node: e.Node.ID, CapacityBytes: 2, UsedBytes: 1, FreeBytes: 1}})
	for _, request := range []string{"GET /storage-pools", "GET /storage-pools/spare", "DELETE /storage-pools/spare?node=node-1", "DELETE /storage-pools/spare"} {
		e.do(request, "")
	}
}
