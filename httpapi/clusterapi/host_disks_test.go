package clusterapi_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/hostdisk"
)

type fakeDisks struct{ formatted []string }

func (*fakeDisks) ListDisks(context.Context, cluster.NodeID) ([]hostdisk.Disk, error) {
	return []hostdisk.Disk{{Device: "a", Use: hostdisk.UseEmpty, Pools: []string{}}}, nil
}

func (f *fakeDisks) FormatDisks(_ context.Context, _ cluster.NodeID, _ string, devices []string) error {
	f.formatted = append(f.formatted, devices...)
	return nil
}

func TestDevicePool_ARefusedRequestFormatsNothing(t *testing.T) {
	a, disks := newAPI(t), &fakeDisks{}
	config := a.config()
	config.Pools, config.Disks = goodDirectories{}, disks
	router := clusterapi.LocalRouter(config)
	add := func(want int, fields string) {
		t.Helper()
		res := httptest.NewRecorder()
		req := httptest.NewRequest(http.MethodPost, clusterapi.Path+"/storage-pools", strings.NewReader(`{"storage_pool":{`+fields+`}}`))
		req.Header.Set("Content-Type", "application/json")
		if router.ServeHTTP(res, req); res.Code != want {
			t.Errorf("%s: %d %s, want %d", fields, res.Code, res.Body, want)
		}
	}
	add(201, `"name":"fast","nodes":["node-1"],"devices":["a"]`)
	add(409, `"name":"fast","nodes":["node-1"],"devices":["b"]`)
	add(400, `"name":"Bad name","nodes":["node-1"],"devices":["b"]`)
	add(400, `"name":"new","devices":["b"]`)
	add(400, `"name":"new","nodes":["node-1"],"devices":["b"],"dir":"/srv"`)
	add(400, `"name":"new","nodes":["node-1"],"devices":["b","c","d"]`)
	add(404, `"name":"new","nodes":["none"],"devices":["b"]`)
	if !slices.Equal(disks.formatted, []string{"a"}) {
		t.Errorf("the devices %v were formatted, want only a", disks.formatted)
	}
}
