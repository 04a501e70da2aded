package purge

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// site is a cloud whose project demo is purged.
type site struct {
	*resttest.Cloud
	t           *testing.T
	demo, other cluster.ProjectID
	user        cluster.UserID
	ports       int
}

func newSite(t *testing.T) *site {
	c := resttest.NewCloud(t)
	return &site{Cloud: c, t: t, demo: c.Projs["demo"], other: c.Projs["other"], user: c.Users["admin"]}
}

func (s *site) plan(o Options) []Item {
	project, _ := s.Local().Project(s.demo)
	return Plan(s.Local(), project, o)
}

// want compares items by their sorted IDs.
func (s *site) want(what string, items []Item, want string) {
	s.t.Helper()
	var ids []string
	for _, item := range items {
		ids = append(ids, strings.Replace(item.ID, string(s.demo), "project", 1))
	}
	if slices.Sort(ids); strings.Join(ids, " ") != want {
		s.t.Errorf("%s: got %q, want %q", what, ids, want)
	}
}

func (s *site) wantPlan(goes, stays string) {
	s.t.Helper()
	s.want("deleted", slices.DeleteFunc(s.plan(Options{}), func(i Item) bool { return len(i.Requests) == 0 }), goes)
	s.want("left", slices.DeleteFunc(s.plan(Options{}), func(i Item) bool { return i.Stays == "" }), stays)
}

// server creates a running server. change may be nil.
func (s *site) server(id cluster.InstanceID, project cluster.ProjectID, change func(*cluster.CreateInstances)) {
	s.t.Helper()
	op := &cluster.CreateInstances{
		Project: project, User: s.user,
		Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "small", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1}},
		Items: []cluster.NewInstance{
			{ID: id, Name: string(id), Hostname: "web", Node: s.Node.ID, Explanation: &cluster.Explanation{Node: s.Node.ID}},
		},
	}
	if change != nil {
		change(op)
	}
	s.Must(op)
	in, _ := s.Local().Instance(id)
	s.Must(&cluster.ReportInstances{Node: in.Node, Reports: []cluster.InstanceReport{
		{ID: id, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning},
	}})
}

func (s *site) lock(id cluster.InstanceID, by string) {
	s.Must(&cluster.UpdateInstance{ID: id, Locked: &by})
}

func (s *site) image(id cluster.ImageID, format string, protected bool) {
	s.t.Helper()
	s.Must(&cluster.PutImage{Image: cluster.Image{
		ID: id, Name: string(id), Owner: s.demo, Status: cluster.ImageActive, Visibility: cluster.Public, Protected: protected,
		Format: cluster.ImageFormat{Disk: format, Container: "bare"},
		Data:   &cluster.ImageData{Root: cluster.Hash{1}, Size: 1, Nodes: []cluster.NodeID{s.Node.ID}},
	}})
}

func (s *site) volume(id cluster.VolumeID) {
	s.t.Helper()
	s.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: id, Project: s.demo, User: s.user, SizeGiB: 1, Type: "local"}})
}

func (s *site) network(id string, project cluster.ProjectID) {
	s.t.Helper()
	s.Must(&cluster.PutNetwork{
		Network: cluster.Network{ID: cluster.NetworkID(id), Project: project, Type: cluster.NetworkVXLAN, MTU: 1450, Shared: true},
		Subnet: &cluster.PutSubnet{Subnet: cluster.Subnet{
			ID: cluster.SubnetID(id + "4"), Project: project, Network: cluster.NetworkID(id), CIDR: "10.0.0.0/24", Gateway: "10.0.0.1",
			Pools: []cluster.AddressPool{{Start: "10.0.0.2", End: "10.0.0.99"}},
		}},
	})
}

func (s *site) newMAC() string {
	s.ports++
	return fmt.Sprintf("fa:16:3e:00:00:%02x", s.ports)
}

// A volume is created and a server is unlocked after the agreement. Both go beyond it, and so does the
// project, which was to stay.
func TestBeyond_FindsWhatWasCreatedOrUnlocked(t *testing.T) {
	s := newSite(t)
	s.server("web", s.demo, nil)
	s.server("db", s.demo, nil)
	s.lock("db", "admin")
	agreed := IDs(s.plan(Options{}))
	s.Must(&cluster.DeleteInstance{ID: "web"})
	s.want("after a deletion", Beyond(s.plan(Options{}), agreed), "")
	s.volume("late")
	s.lock("db", "")
	s.want("after the changes", Beyond(s.plan(Options{}), agreed), "db late project")
}

// A server that has yet to go to the recycle bin already keeps its project.
func TestPlan_KeepsTheProjectOfARecycledServer(t *testing.T) {
	s := newSite(t)
	s.server("web", s.demo, nil)
	if ids := IDs(s.plan(Options{RecycleBin: true})); !slices.Equal(ids, []string{"web"}) {
		t.Errorf("the purge deletes %q", ids)
	}
}

// The data of a protected image is in a volume's snapshot.
func TestPlan_KeepsTheSnapshotsOfAnImageThatStays(t *testing.T) {
	s := newSite(t)
	for _, id := range []string{"kept", "old"} {
		s.image(cluster.ImageID(id), "raw", id == "kept")
		s.volume(cluster.VolumeID(id + "-volume"))
		s.Must(&cluster.CreateVolumeSnapshot{Snapshot: cluster.VolumeSnapshot{
			ID: cluster.SnapshotID(id + "-snapshot"), Volume: cluster.VolumeID(id + "-volume"), Project: s.demo, User: s.user,
			For: &cluster.SnapshotPurpose{Image: cluster.ImageID(id)},
		}})
	}
	s.wantPlan("old old-snapshot old-volume", "kept kept-snapshot kept-volume project")
}

// A locked server boots a kernel, and shares a group and its snapshot with a detached volume.
func TestPlan_KeepsAllThatALockedServerNeeds(t *testing.T) {
	s := newSite(t)
	s.image("kernel", "aki", false)
	s.image("disk", "raw", false)
	s.server("db", s.demo, func(op *cluster.CreateInstances) { op.Spec.Image, op.Spec.Boot.Kernel = "disk", "kernel" })
	for _, id := range []cluster.VolumeID{"data", "logs", "spare"} {
		s.volume(id)
	}
	s.Must(&cluster.PutVolumeGroupType{Type: cluster.VolumeGroupType{ID: "any", Name: "any"}})
	s.Must(&cluster.CreateVolumeGroup{Group: cluster.VolumeGroup{
		ID: "group", Project: s.demo, User: s.user, Type: "any", VolumeTypes: []string{"local"},
	}})
	s.Must(&cluster.UpdateVolumeGroup{ID: "group", Add: []cluster.VolumeID{"data", "logs"}})
	s.Must(&cluster.CreateGroupSnapshot{
		Snapshot: cluster.GroupSnapshot{ID: "moment", Group: "group", User: s.user}, Snapshots: []cluster.SnapshotID{"s1", "s2"},
	})
	s.Must(&cluster.AttachVolume{Volume: "data", Attachment: cluster.Attachment{ID: "a", Instance: "db"}})
	s.lock("db", "admin")
	s.wantPlan("spare", "data db disk group kernel logs moment project s1 s2")
}

// Another project's server is rescued with one image, and has another in its CD-ROM drive.
func TestPlan_KeepsImagesThatOthersUse(t *testing.T) {
	s := newSite(t)
	s.image("disk", "raw", false)
	s.image("rescue", "raw", false)
	s.image("cd", "iso", false)
	s.image("unused", "raw", false)
	for _, id := range []cluster.InstanceID{"a", "b"} {
		s.server(id, s.other, func(op *cluster.CreateInstances) {
			op.Spec.Image, op.Spec.Boot.Layout = "disk", &cluster.DiskLayout{DiskBus: cluster.BusSCSI, ConfigBus: cluster.BusSCSI}
		})
	}
	s.Must(&cluster.ChangeMedium{ID: "a", Image: "cd"})
	s.Must(&cluster.RescueInstance{ID: "b", Image: "rescue"})
	s.wantPlan("unused", "cd disk project rescue")
}

// The project's router is on another project's network, and its port is an interface of that project's router.
func TestPlan_KeepsNetworkingThatOthersUse(t *testing.T) {
	s := newSite(t)
	for id, project := range map[string]cluster.ProjectID{"own": s.demo, "theirs": s.other, "third": s.other} {
		s.network(id, project)
	}
	for router, subnet := range map[cluster.RouterID]cluster.SubnetID{"idle": "own4", "edge": "theirs4"} {
		s.Must(&cluster.PutRouter{Router: cluster.Router{ID: router, Project: s.demo}, Interface: &cluster.AddRouterInterface{
			Router: router, Subnet: subnet, NewPort: cluster.PortIdentity{ID: cluster.PortID(router + "-port"), MAC: s.newMAC()},
		}})
	}
	for _, id := range []cluster.PortID{"lent", "spare"} {
		s.Must(&cluster.PutPort{Port: cluster.Port{ID: id, Project: s.demo, Network: "third", MAC: s.newMAC()}})
	}
	s.Must(&cluster.PutRouter{
		Router: cluster.Router{ID: "far", Project: s.other}, Interface: &cluster.AddRouterInterface{Router: "far", Port: "lent"},
	})
	s.wantPlan("idle own own4 spare", "edge lent project")
}
