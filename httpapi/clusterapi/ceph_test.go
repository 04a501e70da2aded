package clusterapi_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const (
	cephKey     = "AQAAAAAAAAAAABAAMDEyMzQ1Njc4OWFiY2RlZg=="
	newCephPool = `{"ceph_pool":{"name":"fast","monitors":["one"],"pool":"vols","user":"client.kn","key":"` + cephKey + `"}}`
)

// namedCephs has one Ceph cluster for each monitor, in which only the user kn has capabilities.
type namedCephs struct{}

func (namedCephs) VerifyPool(_ context.Context, p *cluster.CephPool) (string, error) {
	if p.User != "kn" {
		return "", errors.New("it lacks a capability")
	}
	host, _, _ := strings.Cut(p.Monitors[0], ":")
	return "fsid-" + host, nil
}

func newCephAPI(t *testing.T) *api {
	a := newAPI(t)
	cfg, r := a.config(), chi.NewRouter()
	cfg.Ceph = namedCephs{}
	r.Mount("/cluster", rest.Service{Name: "cluster", Errors: rest.NovaErrors, Log: slog.New(slog.DiscardHandler)}.Wrap(clusterapi.Router(cfg)))
	a.handler = r
	return a
}

// A pool is tried before it is stored or changed, its key is never shown, and members see nothing.
func TestCephPools_AreTriedFirst(t *testing.T) {
	a := newCephAPI(t)
	for _, route := range []string{"GET /ceph-pools", "POST /ceph-pools", "GET /ceph-pools/fast", "PATCH /ceph-pools/fast",
		"DELETE /ceph-pools/fast", "POST /ceph-pools/fast/nodes/n/unfence"} {
		method, path, _ := strings.Cut(route, " ")
		if status, _, _ := a.ask(method, path, "demo", newCephPool); status != http.StatusForbidden {
			t.Errorf("%s: a member gets %d", route, status)
		}
	}
	a.refused(400, "badRequest", "lacks a capability", "POST", "/ceph-pools", strings.Replace(newCephPool, "client.kn", "weak", 1))
	a.refused(400, "badRequest", "Monitor 1", "POST", "/ceph-pools", strings.Replace(newCephPool, `"one"`, `"a'/><x y='"`, 1))
	a.refused(400, "badRequest", "name in Ceph", "POST", "/ceph-pools", strings.Replace(newCephPool, "vols", "p:conf=x", 1))
	a.want(http.StatusCreated, "POST", "/ceph-pools", newCephPool, nil)
	a.refused(409, "conflictingRequest", "exists already", "POST", "/ceph-pools", newCephPool)

	a.refused(400, "badRequest", "lacks a capability", "PATCH", "/ceph-pools/fast", `{"ceph_pool":{"user":"weak"}}`)
	a.refused(400, "badRequest", "another Ceph cluster", "PATCH", "/ceph-pools/fast", `{"ceph_pool":{"monitors":["two"]}}`)
	a.refused(400, "badRequest", "Only the monitors", "PATCH", "/ceph-pools/fast", `{"ceph_pool":{"pool":"other"}}`)
	a.want(http.StatusOK, "PATCH", "/ceph-pools/fast", `{"ceph_pool":{"monitors":["one:3300"]}}`, nil)
	_, _, text := a.ask("GET", "/ceph-pools", "admin", "")
	if !strings.Contains(text, `"monitors":["one:3300"],"pool":"vols","user":"kn","fsid":"fsid-one"`) || strings.Contains(text, cephKey) {
		t.Errorf("the list is %s", text)
	}
	if p, _ := a.Local().CephPool("fast"); p.Key != cephKey {
		t.Error("the change has lost the key")
	}
	a.want(http.StatusNoContent, "DELETE", "/ceph-pools/fast", "", nil)
	a.refused(404, "itemNotFound", "could not be found", "GET", "/ceph-pools/fast", "")
}

// A removed node's fence is shown, and an administrator lifts it by the node's name.
func TestCephPools_ShowAndLiftFences(t *testing.T) {
	a := newCephAPI(t)
	a.want(http.StatusCreated, "POST", "/ceph-pools", newCephPool, nil)
	lost := a.second()
	a.Must(&cluster.RecordCephAddresses{Ceph: "fsid-one", Node: lost, Addresses: []string{"10.0.0.2"}})
	a.refused(409, "conflictingRequest", "not fenced", "POST", "/ceph-pools/fast/nodes/node-0/unfence", "")
	a.Must(&cluster.RecoverCluster{ID: "r", Leader: a.Node.ID, Lost: []cluster.NodeID{lost}})
	if _, _, text := a.ask("GET", "/ceph-pools/fast", "admin", ""); !strings.Contains(text, `"removed":true,"reaches":false,"addresses":["10.0.0.2"],"fence":"required"`) {
		t.Errorf("the pool is %s", text)
	}
	a.refused(404, "itemNotFound", "could not be found", "POST", "/ceph-pools/fast/nodes/none/unfence", "")
	a.want(http.StatusNoContent, "POST", "/ceph-pools/fast/nodes/node-0/unfence", "", nil)
	if c, ok := a.Local().CephClient("fsid-one", lost); ok {
		t.Errorf("the fence is left: %+v", c)
	}
}

func TestCephPools_KeepTheirNamespaceAndDataPool(t *testing.T) {
	a := newCephAPI(t)
	const layout = `"namespace":"ns","data_pool":"ec"`
	a.want(http.StatusCreated, "POST", "/ceph-pools", strings.Replace(newCephPool, `"pool"`, layout+`,"pool"`, 1), nil)
	a.refused(400, "badRequest", "Only the monitors", "PATCH", "/ceph-pools/fast", `{"ceph_pool":{"namespace":"other"}}`)
	a.refused(400, "badRequest", "Only the monitors", "PATCH", "/ceph-pools/fast", `{"ceph_pool":{"data_pool":"other"}}`)
	a.want(http.StatusOK, "PATCH", "/ceph-pools/fast", `{"ceph_pool":{"monitors":["one:3300"]}}`, nil)
	if _, _, text := a.ask("GET", "/ceph-pools/fast", "admin", ""); !strings.Contains(text, layout) {
		t.Errorf("the pool is %s", text)
	}
}
