package volume_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A Ceph pool is a service that is down until the node reaches the pool. Then it is a pool, too, and
// takes volumes.
func TestCephPool_IsAServiceAndAPool(t *testing.T) {
	s := newSite(t)
	pool := cluster.CephPool{ID: "id", Name: "fast", Monitors: []string{"192.0.2.1"}, Pool: "p", User: "u", Key: "AQAAAAAAAAAAABAAMDEyMzQ1Njc4OWFiY2RlZg=="}
	s.Must(&cluster.PutCephPool{Pool: pool})
	s.get(http.StatusOK, "admin", "POST /types", `{"volume_type": {"name": "gold", "extra_specs": {"volume_backend_name": "fast"}}}`)
	shown := func() string {
		return fmt.Sprint(s.get(http.StatusOK, "admin", "GET /os-services?host=node-1@fast", ""),
			s.get(http.StatusOK, "admin", "GET /scheduler-stats/get_pools?detail=true&volume_type=gold", ""))
	}
	const volume = `{"volume": {"size": 1, "volume_type": "gold"}}`
	if got := shown(); !strings.Contains(got, "state:down") || !strings.Contains(got, "pools:[]") {
		t.Errorf("before the node reaches the pool: %s", got)
	}
	s.says(http.StatusConflict, "demo", "POST /volumes", volume, "no node can reach the Ceph pool fast")

	n, _ := s.Local().Node(s.Node.ID)
	n = n.Clone()
	n.Host.Traits = append(n.Host.Traits, pool.Backend().Trait())
	s.Must(&cluster.UpdateNode{Node: *n})
	if got := shown(); !strings.Contains(got, "state:up") || !strings.Contains(got, "storage_protocol:ceph") {
		t.Errorf("afterwards: %s", got)
	}
	if got := fmt.Sprint(s.get(http.StatusAccepted, "admin", "POST /volumes", volume)); !strings.Contains(got, "status:creating") {
		t.Errorf("the new volume is %s", got)
	}
}

func TestStoragePool_HasATypeAndStatistics(t *testing.T) {
	s := newSite(t)
	s.Must(&cluster.AddStoragePool{Name: "ssd", PoolKind: cluster.PoolDir, TypeID: "t", Directories: []cluster.PoolDirectory{{Node: s.Node.ID, Path: "/ssd", ID: "d"}}})
	ssd, _ := s.Local().Pool("ssd")
	s.Node.Host.Traits = []string{ssd.Trait()}
	s.Must(&cluster.UpdateNode{Node: s.Node})
	s.Must(&cluster.ReportPool{Status: cluster.PoolStatus{Pool: "ssd", Node: s.Node.ID, CapacityBytes: 70 << 30, FreeBytes: 70 << 30}})
	got := fmt.Sprint(s.get(http.StatusOK, "admin", "GET /scheduler-stats/get_pools?detail=true&volume_type=ssd", ""))
	for _, want := range []string{"node-1@ssd#ssd", "total_capacity_gb:70", "free_capacity_gb:70"} {
		if !strings.Contains(got, want) {
			t.Errorf("the statistics lack %s: %s", want, got)
		}
	}
}
