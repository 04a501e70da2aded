package network

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// A guest changes its address, falls silent and then claims many. Its node reports few, and seldom.
func TestAddressReports_AreBoundedAndSettle(t *testing.T) {
	c := newTestCluster(t)
	c.do(&cluster.PutNetwork{Network: cluster.Network{
		ID: "office", Project: project, Type: cluster.NetworkVLAN, Physical: "wan", Segment: 20, Unmanaged: true,
	}})
	c.addGuest("a", "office", nodes[0])
	c.addGuest("b", "office", nodes[0])
	reports, now := addressReports{}, time.Unix(1, 0)
	const many = "10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4 10.0.0.5 10.0.0.8"
	for _, step := range []struct {
		after            time.Duration
		port, seen, want string
	}{
		{0, "a", "0.0.0.0 169.254.1.1 fe80::1", ""},
		{0, "a", "fd00::7 10.0.0.7", "10.0.0.7 fd00::7"},
		{observeEvery, "a", "10.0.0.8", ""},
		{0, "b", "10.0.0.8 10.0.0.9", "10.0.0.8 10.0.0.9"},
		{portReportEvery, "a", "10.0.0.8", "10.0.0.8 fd00::7"},
		{time.Hour, "a", "", ""},
		{time.Hour, "a", many, "10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.8 fd00::7"},
		{time.Hour, "a", many, ""},
	} {
		seen, got := map[string][]netip.Addr{}, ""
		seen[step.port] = nil
		for a := range strings.FieldsSeq(step.seen) {
			seen[step.port] = append(seen[step.port], parseAddress(a))
		}
		now = now.Add(step.after)
		if ports := reports.due(c.state.View(), nodes[0], seen, now); ports != nil {
			c.do(&cluster.ReportAddresses{Node: nodes[0], Ports: ports})
			got = strings.Join(ports[0].Addresses, " ")
		}
		c.want("the report of "+step.seen, got, step.want)
	}
	b, _ := c.state.View().Port("b")
	c.want("the addresses whose connections migrate", undisputedAddresses(c.state.View(), b), "[10.0.0.9]")
	a, _ := c.state.View().Instance("a")
	stopped := cluster.InstanceReport{ID: a.ID, Generation: a.Generation, Epoch: a.Epoch, Power: cluster.PowerShutdown}
	c.do(&cluster.ReportInstances{Node: a.Node, Reports: []cluster.InstanceReport{stopped}})
	c.want("those after the other guest has stopped", undisputedAddresses(c.state.View(), b), "[10.0.0.8 10.0.0.9]")
}
