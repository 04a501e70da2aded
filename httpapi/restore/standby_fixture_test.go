package restore

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// secondSite has a standby of the project "shop". The project "blue" has a private network there, and an
// administrator has shared "lan" and made "public" external. It plays its only node, and has no files.
type secondSite struct {
	t       *testing.T
	state   *cluster.State
	node    cluster.Node
	index   uint64
	now     cluster.Time
	backups int
}

func newSecondSite(t *testing.T, commands uint32) *secondSite {
	s := &secondSite{t: t, state: cluster.NewState(), now: cluster.At(time.Now())}
	first := *resttest.NewCloud(t).Applied()[0].(*cluster.InitCluster)
	first.Node.Commands, first.Project.ID, first.Authority.ClusterID = commands, "admin", "second"
	s.node = first.Node
	s.must(&first, &cluster.PutProject{Project: cluster.Project{ID: "blue", Name: "blue"}})
	for i, n := range []cluster.Network{
		{ID: "blue-net", Name: "blue-net", Project: "blue", Type: cluster.NetworkVXLAN, MTU: 1400, PortSecurity: true},
		{ID: "lan", Name: "lan", Project: "admin", Physical: "lan", Shared: true, PortSecurity: true},
		{ID: "public", Name: "public", Project: "admin", Physical: "lan", Type: cluster.NetworkVLAN, Segment: 7, External: true},
	} {
		s.must(&cluster.PutNetwork{Network: n}, &cluster.PutSubnet{Subnet: *subnetOf(&n, fmt.Sprintf("10.%d.0.0/24", i))})
	}
	if err := StandbyProject(s.view(), s.commit, "shop", "shop"); err != nil {
		t.Fatal(err)
	}
	s.must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{
		ID: "t", Name: "t", Dir: "/srv/t", RecoveryKey: "key", Repository: "r", Home: s.node.ID, ReadOnly: true,
	}}, &cluster.PutStandby{ID: "sb", Project: "shop", Target: "t", MaxAge: time.Hour})
	return s
}

func subnetOf(n *cluster.Network, prefix string) *cluster.Subnet {
	cidr := netip.MustParsePrefix(prefix)
	gateway := cluster.DefaultGateway(cidr)
	return &cluster.Subnet{
		ID: cluster.SubnetID(n.ID + "-v4"), Project: n.Project, Network: n.ID, CIDR: prefix, Gateway: gateway, Pools: cluster.DefaultPools(cidr, gateway),
	}
}

func (s *secondSite) view() *cluster.View { return s.state.View() }

func (s *secondSite) standby() *cluster.Standby {
	sb, _ := s.view().Standby("sb")
	return sb
}

func (s *secondSite) commit(op cluster.Op) (*cluster.View, error) {
	s.index++
	s.now = s.now.Add(time.Second)
	results, err := s.state.Apply(s.index, []cluster.Command{{Time: s.now, Op: op}})
	if err == nil && results[0].Err != nil {
		err = results[0].Err
	}
	return s.view(), err
}

func (s *secondSite) must(ops ...cluster.Op) {
	s.t.Helper()
	for _, op := range ops {
		if _, err := s.commit(op); err != nil {
			s.t.Fatalf("%s: %v", op.Kind(), err)
		}
	}
}

func (s *secondSite) upgrade() {
	s.node.Commands = cluster.CommandVersion
	s.must(&cluster.UpdateNode{Node: s.node})
}

// manifest is the description in a manifest.
type manifest struct {
	Version int                   `json:"version"`
	Backup  *cluster.Backup       `json:"backup"`
	Project *cluster.SavedProject `json:"project"`
}

// shopProject has the server "web" with the volume "data", the volume "spare", and a private network behind a router.
func shopProject() *cluster.SavedProject {
	inside := &cluster.Network{ID: "inside", Name: "inside", Project: "shop", Type: cluster.NetworkVXLAN, PortSecurity: true}
	return &cluster.SavedProject{
		ID: "shop", Name: "shop", Limits: map[cluster.QuotaName]int64{cluster.QuotaCores: cluster.Unlimited, cluster.QuotaInstances: 7},
		Servers: []cluster.SavedReference{{ID: "web"}}, Volumes: []cluster.SavedReference{{ID: "data"}, {ID: "spare"}},
		Networks: []*cluster.Network{inside, {ID: "far-public", Name: "public", External: true}},
		Subnets:  []*cluster.Subnet{subnetOf(inside, "10.9.0.0/24")},
		Ports:    []cluster.SavedPort{portOn("vip", "inside", "10.9.0.9")},
		Groups:   []*cluster.SecurityGroup{{ID: "group", Name: "group"}},
		Rules:    []*cluster.SecurityGroupRule{{ID: "rule", Group: "group", Direction: cluster.Ingress, EtherType: "IPv4", RemoteGroup: "group"}},
		Routers: []cluster.SavedRouter{{
			Addresses: []cluster.FixedIP{{Subnet: "inside-v4", Address: "10.9.0.1"}},
			Router: &cluster.Router{
				ID: "edge", Name: "edge", Gateway: cluster.RouterGateway{Network: "far-public", SNAT: true},
				Interfaces: []cluster.RouterInterface{{Port: "edge-port", Network: "inside"}},
			},
		}},
		FloatingIPs: []*cluster.FloatingIP{{ID: "floating", Network: "far-public", Address: "10.2.0.99", Target: "eth0", FixedAddress: "10.9.0.5"}},
	}
}

// portOn returns a port without port security, on a network that has the same text as its ID and its name.
func portOn(id cluster.PortID, network, address string) cluster.SavedPort {
	return cluster.SavedPort{
		ID: id, Network: cluster.SavedReference{ID: network, Name: network}, Addresses: []cluster.SavedAddress{{Address: address}},
		MAC: fmt.Sprintf("fa:16:3e:00:00:%02x", netip.MustParseAddr(address).As4()[3]),
	}
}

func (s *secondSite) backupOf(kind cluster.BackupKind, source string, volume cluster.VolumeID) *manifest {
	s.backups++
	s.now = s.now.Add(time.Minute)
	id := fmt.Sprint("backup-", s.backups)
	return &manifest{Version: 1, Project: shopProject(), Backup: &cluster.Backup{
		ID: cluster.BackupID(id), Kind: kind, Project: "shop", Source: cluster.BackupSource{ID: source}, Times: cluster.BackupTimes{Data: s.now},
		Stored: cluster.StoredBackup{Manifest: id, Project: "shop", Disks: []cluster.BackupDisk{{Name: string(volume), Bytes: 1 << 30}}},
		Saved:  &cluster.BackupContents{Cluster: "first", Volumes: []cluster.SavedVolume{{ID: volume, SizeGiB: 1}}},
	}}
}

func (s *secondSite) volumeBackup(id cluster.VolumeID) *manifest {
	return s.backupOf(cluster.BackupOfVolume, string(id), id)
}

func (s *secondSite) serverBackup() *manifest {
	m := s.backupOf(cluster.BackupOfServer, "web", "data")
	b := m.Backup
	b.Stored.Disks = append(b.Stored.Disks, cluster.BackupDisk{Name: cluster.RootDiskID, Bytes: 1 << 30})
	b.Saved.Volumes[0].Attachment = &cluster.Attachment{ID: "attachment", Instance: "web"}
	b.Saved.Server = &cluster.SavedServer{
		ID: "web", Power: cluster.WantOn, Ports: []cluster.SavedPort{portOn("eth0", "inside", "10.9.0.5")},
		Spec: cluster.Spec{Name: "web", Hostname: "web", Flavor: cluster.Flavor{ID: "s", Name: "s", VCPUs: 1, MemoryMiB: 128, DiskGiB: 1, RxTxFactor: 1}},
	}
	return m
}

// scan proposes what the collector would for a manifest, and returns the first refusal.
func (s *secondSite) scan(m *manifest) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	b, err := cluster.DecodeBackupDescription(text)
	if err == nil {
		_, err = s.commit(&cluster.ImportBackup{Target: "t", Backup: *b})
	}
	if err == nil {
		_, err = s.commit(&cluster.DescribeStandby{ID: "sb", Saved: m.Project, Data: b.Times.Data})
	}
	return err
}

// follow scans manifests, and lets the standby copy them.
func (s *secondSite) follow(all ...*manifest) {
	s.t.Helper()
	for _, m := range all {
		if err := s.scan(m); err != nil {
			s.t.Fatal(err)
		}
	}
	s.settle()
}

func (s *secondSite) settle() {
	s.t.Helper()
	for range 4 {
		s.step()
	}
}

// step runs a pass, and reports the success of whatever it has begun. Refused reports are left to the next pass.
func (s *secondSite) step() {
	s.t.Helper()
	if err := AdvanceStandby(s.view(), s.commit, s.standby(), s.now); err != nil {
		s.t.Fatal(err)
	}
	for _, m := range s.view().StandbyMembers("sb") {
		var restore string
		if in, ok := s.view().Instance(cluster.InstanceID(m.ID)); ok {
			restore = in.Mode.Restore
			_, _ = s.commit(&cluster.PlaceInstance{ID: in.ID, Node: s.node.ID, Generation: in.Generation, Epoch: in.Epoch})
		} else if v, ok := s.view().Volume(cluster.VolumeID(m.ID)); ok {
			restore = v.Restore
		}
		_, _ = s.commit(&cluster.ReportBackupRestore{ID: restore, Node: s.node.ID, Done: true})
		if u := m.Update; u != nil {
			_, _ = s.commit(&cluster.ReportStandbyUpdate{ID: m.ID, Number: u.Number, Node: m.Node, Staged: true})
			_, _ = s.commit(&cluster.ReportStandbyUpdate{ID: m.ID, Number: u.Number, Node: m.Node, Written: true})
		}
	}
}

// activate returns the standby after an activation.
func (s *secondSite) activate(mapping cluster.NetworkMapping) *cluster.Standby {
	s.t.Helper()
	s.must(&cluster.ActivateStandby{ID: "sb", Activation: asked(mapping)})
	for i := 0; i < 10 && s.standby().Activating(); i++ {
		s.step()
	}
	return s.standby()
}

func asked(mapping cluster.NetworkMapping) cluster.StandbyActivation {
	return cluster.StandbyActivation{Now: true, Mapping: mapping, By: cluster.By{User: "operator", Request: "req-1"}}
}

func (s *secondSite) wantStarted(sb *cluster.Standby) {
	s.t.Helper()
	if !slices.Contains(sb.Activation.Released, "web") {
		s.t.Fatalf("the server was not activated: %v", sb.Problems)
	}
}
