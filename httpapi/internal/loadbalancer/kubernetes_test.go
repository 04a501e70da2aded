package loadbalancer_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/loadbalancer/v2/apiversions"
	"github.com/gophercloud/gophercloud/v2/openstack/loadbalancer/v2/l7policies"
	"github.com/gophercloud/gophercloud/v2/openstack/loadbalancer/v2/listeners"
	"github.com/gophercloud/gophercloud/v2/openstack/loadbalancer/v2/loadbalancers"
	"github.com/gophercloud/gophercloud/v2/openstack/loadbalancer/v2/monitors"
	"github.com/gophercloud/gophercloud/v2/openstack/loadbalancer/v2/pools"
	"github.com/gophercloud/gophercloud/v2/pagination"

	"github.com/kilonova/kilonova/cluster"
)

// client returns gophercloud's client of the service, for the project demo.
func (a *api) client() *gophercloud.ServiceClient {
	server := httptest.NewServer(a.handler)
	a.t.Cleanup(server.Close)
	provider := &gophercloud.ProviderClient{TokenID: "demo", EndpointLocator: func(gophercloud.EndpointOpts) (string, error) {
		return server.URL + "/load-balancer/", nil
	}}
	return must(openstack.NewLoadBalancerV2(provider, gophercloud.EndpointOpts{}))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func listed[T any](t *testing.T, pager pagination.Pager, extract func(pagination.Page) ([]T, error)) []T {
	return must(extract(must(pager.AllPages(t.Context()))))
}

const serviceName = "kube_service_kubernetes_default_web"

// createService sends the fully populated request of cloud-provider-openstack for a Service with a
// TCP and a UDP port, source ranges, session affinity and externalTrafficPolicy Local.
func createService(t *testing.T, a *api, c *gophercloud.ServiceClient) *loadbalancers.LoadBalancer {
	opts := loadbalancers.CreateOpts{Name: serviceName, Provider: "amphora", Tags: []string{serviceName}, VipSubnetID: a.subnet}
	for _, protocol := range []string{"TCP", "UDP"} {
		opts.Listeners = append(opts.Listeners, listeners.CreateOpts{
			Name: "listener_" + protocol, Protocol: listeners.Protocol(protocol), ProtocolPort: 80, ConnLimit: new(-1),
			Tags: []string{serviceName}, AllowedCIDRs: []string{"198.51.100.0/24"},
			TimeoutClientData: new(50000), TimeoutMemberConnect: new(5000), TimeoutMemberData: new(50000), TimeoutTCPInspect: new(0),
			DefaultPool: &pools.CreateOpts{
				Name: "pool_" + protocol, Protocol: pools.Protocol(protocol), LBMethod: pools.LBMethodRoundRobin,
				Persistence: &pools.SessionPersistence{Type: "SOURCE_IP"},
				Members: []pools.CreateMemberOpts{
					{Name: "node-1", Address: "10.1.0.11", ProtocolPort: 30080, SubnetID: a.subnet, MonitorPort: new(32000)},
					{Name: "node-2", Address: "10.1.0.12", ProtocolPort: 30080, SubnetID: a.subnet, MonitorPort: new(32000)},
				},
				Monitor: &monitors.CreateOpts{
					Type: "HTTP", Delay: 5, Timeout: 3, MaxRetries: 1, MaxRetriesDown: 3, URLPath: "/healthz", HTTPMethod: "GET", ExpectedCodes: "200",
				},
			},
		})
	}
	return must(loadbalancers.Create(t.Context(), c, opts).Extract())
}

// Kubernetes creates a Service and reads it back. It must find every feature, and nothing to fix.
func TestKubernetes_CreatesAService(t *testing.T) {
	a, ctx := newAPI(t), t.Context()
	c := a.client()
	if versions := listed(t, apiversions.List(c), apiversions.ExtractAPIVersions); versions[len(versions)-1].ID != "v2.22" {
		t.Errorf("the versions are %v", versions)
	}
	created := createService(t, a, c)
	found := listed(t, loadbalancers.List(c, loadbalancers.ListOpts{Name: serviceName}), loadbalancers.ExtractLoadBalancers)
	if len(found) != 1 {
		t.Fatalf("found %v", found)
	}
	b := found[0]
	if b.ID != created.ID || b.ProvisioningStatus != "ACTIVE" || b.OperatingStatus != "ONLINE" || b.VipAddress != "10.1.0.2" ||
		b.VipNetworkID != a.network || b.Provider != "amphora" || !slices.Equal(b.Tags, []string{serviceName}) || b.CreatedAt.IsZero() {
		t.Errorf("the load balancer is %+v", b)
	}
	a.expect(200, `"device_id":"lb-`+b.ID, "demo", "GET", neutron+"/ports/"+b.VipPortID, "")
	l := listed(t, listeners.List(c, listeners.ListOpts{LoadbalancerID: b.ID}), listeners.ExtractListeners)[1]
	if l.Protocol != "UDP" || l.ConnLimit != -1 || l.TimeoutClientData != 50000 || l.TimeoutMemberConnect != 5000 ||
		!slices.Equal(l.AllowedCIDRs, []string{"198.51.100.0/24"}) || !slices.Equal(l.Tags, b.Tags) {
		t.Errorf("the listener is %+v", l)
	}
	p := listed(t, pools.List(c, pools.ListOpts{LoadbalancerID: b.ID}), pools.ExtractPools)[1]
	if p.Listeners[0].ID != l.ID || l.DefaultPoolID != p.ID || p.LBMethod != "ROUND_ROBIN" || p.Persistence.Type != "SOURCE_IP" {
		t.Errorf("the pool is %+v", p)
	}
	if m := must(monitors.Get(ctx, c, p.MonitorID).Extract()); m.Type != "HTTP" || m.URLPath != "/healthz" || m.Delay != 5 || m.HTTPVersion != "" {
		t.Errorf("the monitor is %+v", m)
	}
	if policies := listed(t, l7policies.List(c, l7policies.ListOpts{ListenerID: l.ID}), l7policies.ExtractL7Policies); len(policies) != 0 {
		t.Errorf("the policies are %v", policies)
	}
	a.Must(&cluster.ReportMemberHealth{ID: cluster.LoadBalancerID(b.ID), Node: a.Node.ID, Failed: []string{p.Members[0].ID}})
	tree := must(loadbalancers.GetStatuses(ctx, c, b.ID).Extract()).Loadbalancer
	udp := tree.Listeners[1].Pools[0]
	got := []string{tree.OperatingStatus, tree.Listeners[0].OperatingStatus, udp.OperatingStatus, udp.Members[0].OperatingStatus, udp.Members[1].OperatingStatus}
	if want := []string{"DEGRADED", "ONLINE", "DEGRADED", "ERROR", "ONLINE"}; !slices.Equal(got, want) {
		t.Errorf("the statuses are %v, want %v", got, want)
	}
}

// A node is replaced, the Service changes to externalTrafficPolicy Cluster, loses a port and its
// source ranges, and is deleted.
func TestKubernetes_UpdatesAndDeletesAService(t *testing.T) {
	a, ctx := newAPI(t), t.Context()
	c := a.client()
	b := createService(t, a, c)
	tcp, udp := b.Pools[0], b.Pools[1]
	must(0, pools.BatchUpdateMembers(ctx, c, udp.ID, []pools.BatchUpdateMemberOpts{
		{Name: new("node-2"), Address: "10.1.0.12", ProtocolPort: 30080, SubnetID: &a.subnet},
		{Name: new("node-3"), Address: "10.1.0.13", ProtocolPort: 30080, SubnetID: &a.subnet},
	}).ExtractErr())
	members := listed(t, pools.ListMembers(c, udp.ID, pools.ListMembersOpts{Limit: 1}), pools.ExtractMembers)
	if len(members) != 2 || members[0].ID != udp.Members[1].ID || members[0].MonitorPort != 0 || members[1].Name != "node-3" {
		t.Errorf("the members are %+v", members)
	}
	must(0, monitors.Delete(ctx, c, udp.MonitorID).ExtractErr())
	m := must(monitors.Create(ctx, c, monitors.CreateOpts{PoolID: udp.ID, Type: "UDP-CONNECT", Delay: 5, Timeout: 3, MaxRetries: 1}).Extract())
	if m = must(monitors.Update(ctx, c, m.ID, monitors.UpdateOpts{Name: new("monitor"), Delay: 9}).Extract()); m.Delay != 9 || m.Timeout != 3 {
		t.Errorf("the monitor is %+v", m)
	}
	must(pools.Update(ctx, c, udp.ID, pools.UpdateOpts{LBMethod: pools.LBMethodSourceIp}).Extract())
	l := must(listeners.Update(ctx, c, b.Listeners[1].ID, listeners.UpdateOpts{AllowedCIDRs: &[]string{"0.0.0.0/0"}, ConnLimit: new(10)}).Extract())
	if l.AllowedCIDRs[0] != "0.0.0.0/0" || l.ConnLimit != 10 || l.DefaultPoolID != udp.ID {
		t.Errorf("the listener is %+v", l)
	}
	must(0, pools.Delete(ctx, c, tcp.ID).ExtractErr())
	must(0, listeners.Delete(ctx, c, b.Listeners[0].ID).ExtractErr())
	b = must(loadbalancers.Update(ctx, c, b.ID, loadbalancers.UpdateOpts{Tags: &[]string{}}).Extract())
	if len(b.Tags) != 0 || len(b.Listeners) != 1 || len(b.Pools) != 1 || b.Name != serviceName {
		t.Errorf("the load balancer is %+v", b)
	}
	must(0, loadbalancers.Delete(ctx, c, b.ID, loadbalancers.DeleteOpts{Cascade: true}).ExtractErr())
	if err := loadbalancers.Get(ctx, c, b.ID).Err; !gophercloud.ResponseCodeIs(err, http.StatusNotFound) {
		t.Errorf("after its deletion: %v", err)
	}
	a.expect(404, "", "demo", "GET", neutron+"/ports/"+b.VipPortID, "")
}
