package network_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/network"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// serversWithPorts creates servers of the project demo that have one port each.
func (a *api) serversWithPorts(n int) {
	project := a.Projs["demo"]
	a.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: project, Limits: map[cluster.QuotaName]int64{
		cluster.QuotaInstances: -1, cluster.QuotaCores: -1, cluster.QuotaRAM: -1, cluster.QuotaPorts: -1,
	}}})
	node := a.Node
	node.Capacity.VCPUs, node.Capacity.MemoryMiB = 1<<20, 1<<30
	a.Must(&cluster.UpdateNode{Node: node})
	id := a.network("demo", `"name":"large"`)
	a.subnet("demo", id, `"cidr":"10.0.0.0/16"`)
	const batch = 500
	for ; n > 0; n -= batch {
		op := &cluster.CreateInstances{Request: "req", Project: project, User: a.Users["demo"],
			Spec: cluster.Spec{Name: "vm", Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64, RxTxFactor: 1}}}
		for range min(n, batch) {
			port := &cluster.Port{ID: cluster.PortID(rest.NewUUID()), Network: cluster.NetworkID(id), MAC: network.NewMAC(), PortSecurity: true}
			op.Items = append(op.Items, cluster.NewInstance{ID: cluster.InstanceID(rest.NewUUID()), Name: "vm", Hostname: "vm",
				Node: node.ID, Ports: []cluster.NewPort{{New: port}}})
		}
		a.Must(op)
	}
}

func BenchmarkPageOfPorts(b *testing.B) {
	for _, n := range []int{1000, 10000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			a := newAPI(b)
			a.serversWithPorts(n)
			r := httptest.NewRequest("GET", "/network/v2.0/ports?limit=100", nil)
			r.Header.Set(rest.TokenHeader, "admin")
			b.ReportAllocs()
			for b.Loop() {
				w := &httptest.ResponseRecorder{} // It discards the body.
				if a.handler.ServeHTTP(w, r); w.Code != http.StatusOK {
					b.Fatalf("status %d", w.Code)
				}
			}
		})
	}
}
