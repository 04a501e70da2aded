package placement

import (
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// An instance's volumes say where it can be: with the local ones, where the directory of the shared ones is, with room for those
// without a file. A host that was asked for and does not have them will not do where they cannot be brought; else it needs the room for them.
func TestWithVolumes_AsksForWhatTheyNeed(t *testing.T) {
	s := cluster.NewState()
	node := cluster.Node{ID: "n1", Name: "one", Address: "192.0.2.1", Host: cluster.HostFacts{Ready: true}}
	_, err := s.Apply(1, []cluster.Command{{Op: &cluster.InitCluster{
		Node: node, Roles: []cluster.Role{{ID: "r", Name: cluster.RoleAdmin}},
		Project: cluster.Project{ID: "p", Name: "p"}, Admin: cluster.User{ID: "u", Name: "u"},
		Authority: cluster.Authority{ClusterID: "c"},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	v := s.View()
	plain := newRequest(&cluster.Spec{}, nil, nil)
	if got := plain.withVolumes(v, cluster.VolumeNeeds{}); got.key != plain.key || got.Host != "" {
		t.Errorf("no volumes ask for something: %+v", got)
	}
	got := plain.withVolumes(v, cluster.VolumeNeeds{Node: "n1", Shared: true, DiskGiB: 7})
	if got.Host != "one" || got.Resources.DiskGiB != 7 || len(got.needs.traits) != 1 || got.key == plain.key {
		t.Errorf("got %+v", got)
	}
	pools := plain.withVolumes(v, cluster.VolumeNeeds{Pools: "ssd-1 disk"})
	if want := []string{"CUSTOM_KILONOVA_CEPH_DISK", "CUSTOM_KILONOVA_CEPH_SSD_1"}; !slices.Equal(pools.needs.traits, want) {
		t.Errorf("volumes in two Ceph pools ask for %v", pools.needs.traits)
	}
	elsewhere := newRequest(&cluster.Spec{Scheduling: cluster.Scheduling{Host: "two"}}, nil, nil)
	if got := elsewhere.withVolumes(v, cluster.VolumeNeeds{Node: "n1", Bound: true}); got.Host != "two" || len(got.needs.traits) != 1 || got.Otherwise != nil {
		t.Errorf("got %+v", got)
	}
	if got := plain.withVolumes(v, cluster.VolumeNeeds{Node: "n1", Split: true, Bound: true}); len(got.needs.traits) != 1 {
		t.Errorf("got %+v", got)
	}
	got = plain.withVolumes(v, cluster.VolumeNeeds{Node: "n1", DiskGiB: 1, ComeGiB: 3})
	if o := got.Otherwise; got.Host != "one" || got.Resources.DiskGiB != 1 || o == nil || o.Host != "" || o.Resources.DiskGiB != 4 || len(o.needs.traits) != 0 {
		t.Errorf("got %+v, and otherwise %+v", got, o)
	}
	if got := elsewhere.withVolumes(v, cluster.VolumeNeeds{Node: "n1", ComeGiB: 3}); got.Host != "two" || got.Resources.DiskGiB != 3 || len(got.needs.traits) != 0 {
		t.Errorf("got %+v", got)
	}
}
