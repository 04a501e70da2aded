package reconcile

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/virt"
)

// A port of a private network has a tap device, and its guest is told to use DHCP.
// A second address, which DHCP cannot give it, is static.
func TestGuest_OnAPrivateNetworkUsesATapAndDHCP(t *testing.T) {
	c := newCloud(t)
	c.must(&cluster.PutNetwork{Network: cluster.Network{ID: "net", Project: "p1", Type: cluster.NetworkVXLAN, MTU: 1450}})
	c.must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "sub", Project: "p1", Network: "net", CIDR: "10.0.0.0/24", DHCP: true,
		Pools: []cluster.AddressPool{{Start: "10.0.0.2", End: "10.0.0.9"}}}})
	c.must(&cluster.PutPort{Port: cluster.Port{ID: "port", Project: "p1", Network: "net", MAC: "fa:00:00:00:00:01",
		FixedIPs: []cluster.FixedIP{{Subnet: "sub", Address: "10.0.0.2"}, {Subnet: "sub", Address: "10.0.0.3"}}}})
	c.create(one, here)
	in := c.instance(one).Clone()
	in.Ports = []cluster.PortID{"port"}
	view, _ := c.Latest()
	g, err := Guest(in, view, here, named{})
	if err != nil {
		t.Fatal(err)
	}
	if n := g.NICs[0]; n.Tap != spec.TapName("port") || n.MTU != 1450 || !UsesSwitch(in, view) {
		t.Errorf("its NIC is %+v", n)
	}
	told := string(g.ConfigDrive["openstack/latest/network_data.json"])
	if strings.Count(told, `"ipv4_dhcp"`) != 1 || strings.Contains(told, "10.0.0.2") || !strings.Contains(told, "10.0.0.3") {
		t.Errorf("the guest is told %s", told)
	}
	in.Spec.NoDrive = true
	if g, err := Guest(in, view, here, named{}); err != nil || g.ConfigDrive != nil {
		t.Errorf("a guest that declined its config drive has %d files, %v", len(g.ConfigDrive), err)
	}
}

// Only virtio NICs have several queues, and only with several vCPUs.
func TestNICQueues_FollowTheModelAndTheFlavor(t *testing.T) {
	for _, c := range []struct {
		model, multiqueue string
		vcpus             int64
		want              int
	}{{"", "true", 4, 4}, {"virtio", "true", 1, 1}, {"e1000", "true", 4, 1}, {"", "false", 4, 1}} {
		s := cluster.Spec{Flavor: cluster.Flavor{VCPUs: c.vcpus}, Boot: cluster.BootSource{Firmware: cluster.FirmwareBIOS,
			Properties: map[string]string{"hw_vif_multiqueue_enabled": c.multiqueue}}}
		if c.model != "" {
			s.Boot.Properties["hw_vif_model"] = c.model
		}
		if got := PortQueues(&s, &cluster.Port{}); got != c.want {
			t.Errorf("%+v has %d queues", c, got)
		}
	}
}

// readySwitch counts the calls of Ready.
type readySwitch struct{ calls atomic.Int32 }

func (s *readySwitch) Ready(context.Context, cluster.InstanceID) error {
	s.calls.Add(1)
	return nil
}

// A server is placed on a node that cannot set up networks. It must wait until the node can.
func TestLoop_BuildsNoGuestWithPortsWithoutASwitch(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		network := &readySwitch{}
		w.stop()
		w.network = network
		w.start("boot-1", "boot-1")
		report := func(facts cluster.HostNetwork) {
			view, _ := w.Latest()
			node, _ := view.Node(here)
			node = node.Clone()
			node.Host.Network = facts
			w.must(&cluster.UpdateNode{Node: *node})
		}
		report(cluster.HostNetwork{Problems: []string{"nft is missing"}})
		w.must(&cluster.PutNetwork{Network: cluster.Network{ID: "net", Project: "p1", Physical: "lan"}})
		w.must(&cluster.PutPort{Port: cluster.Port{ID: "port", Project: "p1", Network: "net", MAC: "fa:00:00:00:00:01"}})
		w.must(&cluster.CreateInstances{Request: "req-1", Project: "p1", User: "u1",
			Spec: cluster.Spec{Image: "33333333-3333-4333-8333-333333333333", Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1}},
			Items: []cluster.NewInstance{{ID: one, Name: "web", Hostname: "web", Ports: []cluster.NewPort{{Existing: "port"}},
				Node: here, Explanation: &cluster.Explanation{Node: here}}}})
		w.settle(time.Minute)
		if p := w.power(one); p != virt.PowerUnknown {
			t.Fatalf("before the report its domain is %v", p)
		}
		report(cluster.HostNetwork{Ready: true})
		w.settle(time.Minute)
		if p := w.power(one); p != virt.PowerRunning || network.calls.Load() != 1 {
			t.Errorf("its domain is %v after %d calls of Ready", p, network.calls.Load())
		}
	})
}

// A new instance has a pair of queues for each vCPU up to eight, unless its image says otherwise.
func TestNICQueues_OfANewInstance(t *testing.T) {
	for _, c := range []struct {
		multiqueue  string
		vcpus, want int
	}{{"", 1, 1}, {"", 4, 4}, {"", 32, 8}, {"true", 32, 32}, {"false", 4, 1}} {
		s := cluster.Spec{Flavor: cluster.Flavor{VCPUs: int64(c.vcpus)}}
		s.Boot = cluster.BootSource{Firmware: cluster.FirmwareBIOS, Hardware: cluster.HardwareV1}
		if c.multiqueue != "" {
			s.Boot.Properties = map[string]string{"hw_vif_multiqueue_enabled": c.multiqueue}
		}
		if got := PortQueues(&s, &cluster.Port{}); got != c.want {
			t.Errorf("%+v has %d queues", c, got)
		}
	}
}
