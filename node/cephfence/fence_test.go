package cephfence

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/rbd"
	"github.com/kilonova/kilonova/virt"
)

const (
	fsid = "fsid"
	lost = cluster.NodeID("lost")
)

var (
	lostAddress = netip.MustParseAddr("10.0.0.2")
	monAddress  = netip.MustParseAddr("10.0.0.100")
	osdAddress  = netip.MustParseAddr("10.0.0.101")
)

// fakeCeph keeps a blocklist as Ceph does: adding an entry again does not prolong it.
type fakeCeph struct {
	mu        sync.Mutex
	blocklist map[netip.Prefix]time.Time
	seen      netip.Addr // the address of whoever asks
	down      bool
	forgets   bool   // Block succeeds without an effect
	onUnblock func() // is called first
}

func (f *fakeCeph) Address(context.Context) (netip.Addr, error) { return f.seen, nil }

func (f *fakeCeph) Monitors(context.Context) (map[netip.Addr]string, error) {
	return map[netip.Addr]string{monAddress: "mon.a"}, nil
}

func (f *fakeCeph) OSDMap(context.Context) (*rbd.OSDMap, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.down {
		return nil, rbd.ErrUnavailable
	}
	return &rbd.OSDMap{FSID: fsid, OSDs: map[netip.Addr]string{osdAddress: "osd.0"}, Blocklist: maps.Clone(f.blocklist)}, nil
}

func (f *fakeCeph) Block(_ context.Context, a netip.Addr, d time.Duration) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p := netip.PrefixFrom(a, 32); f.blocklist[p].IsZero() && !f.forgets {
		f.blocklist[p] = time.Now().Add(d)
	}
	return nil
}

func (f *fakeCeph) Unblock(_ context.Context, a netip.Addr) error {
	if hook := f.onUnblock; hook != nil {
		f.onUnblock = nil
		hook()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.blocklist, netip.PrefixFrom(a, 32))
	return nil
}

// site is a cluster of a leader and the node lost, which has recorded its address, and a Ceph.
type site struct {
	*resttest.Cloud
	t       *testing.T
	ceph    *fakeCeph
	leader  *leader
	agent   *agent // of the node lost
	domains []virt.Domain
	route   netip.Addr // the source address of lost's routes
	answers bool       // gossip hears lost
	plugs   bool       // a hot-plug was interrupted
}

func newSite(t *testing.T) *site {
	s := &site{Cloud: resttest.NewCloud(t), t: t, route: lostAddress,
		ceph: &fakeCeph{blocklist: map[netip.Prefix]time.Time{}, seen: lostAddress}}
	s.Must(&cluster.AddCephPool{TypeID: "type", Pool: cluster.CephPool{ID: "pool", Name: "fast", FSID: fsid, Monitors: []string{"mon"},
		Pool: "vols", User: "u", Key: "AQAAAAAAAAAAABAAMDEyMzQ1Njc4OWFiY2RlZg=="}})
	pool, _ := s.Local().CephPool("fast")
	n := s.Node.Clone()
	n.ID, n.Name, n.Address, n.Voter, n.Host.Traits = lost, "lost", "192.0.2.2", cluster.VoterAuto, []string{pool.Backend().Trait()}
	s.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "join", Hash: cluster.Hash{1}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
	s.Must(&cluster.EnrolNode{Token: "join", Secret: cluster.Hash{1}, Node: *n})
	s.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: "volume", Project: s.Projs["demo"], User: s.Users["demo"], SizeGiB: 1, Type: "fast"}})
	l := link{Config{Cluster: s, Log: slog.New(slog.DiscardHandler), Connect: func(string) (Ceph, error) { return s.ceph, nil }}, fsid}
	s.leader = &leader{link: l, answers: func(cluster.NodeID) bool { return s.answers }}
	s.agent = &agent{link: l, node: lost, driver: s, proc: t.TempDir(), source: func(netip.Addr) netip.Addr { return s.route }}
	s.pass(s.agent, "")
	return s
}

func (s *site) Latest() (*cluster.View, <-chan struct{}) { return s.Local(), nil }

func (s *site) Domains(context.Context) ([]virt.Domain, error) {
	return append([]virt.Domain{}, s.domains...), nil
}

func (s *site) Stop(_ context.Context, id cluster.InstanceID, _ virt.StopMode) error {
	for i := range s.domains {
		if s.domains[i].ID == id {
			s.domains[i].Power = virt.PowerOff
		}
	}
	return nil
}

func (s *site) HotplugPending(cluster.InstanceID) bool { return s.plugs }

// requireFence has the cluster recover without hearing from the node lost.
func (s *site) requireFence() {
	s.Must(&cluster.RecoverCluster{ID: fmt.Sprint("r", s.Local().Index()), Leader: s.Node.ID, Silent: []cluster.NodeID{lost}})
}

// pass runs a worker once. words are those of the expected error.
func (s *site) pass(w worker, words string) {
	s.t.Helper()
	if err := w.pass(s.t.Context()); (err == nil) != (words == "") || err != nil && !strings.Contains(err.Error(), words) {
		s.t.Fatalf("the pass returns %v, want %q", err, words)
	}
}

// want checks the fence of the node lost, and whether its address is on the blocklist for years.
func (s *site) want(state cluster.CephFenceState, blocked bool, problem string) *cluster.CephClient {
	s.t.Helper()
	c, _ := s.Local().CephClient(fsid, lost)
	left := time.Until(s.ceph.blocklist[netip.PrefixFrom(lostAddress, 32)])
	if c.Fence.State != state || (left > 9*year) != blocked || !strings.Contains(c.Problem, problem) || problem == "" && c.Problem != "" {
		s.t.Fatalf("the client is %+v with the blocklist %v, want %q, %v, %q", c, s.ceph.blocklist, state, blocked, problem)
	}
	return c
}

func (s *site) writeProc(name, text string) {
	s.t.Helper()
	path := filepath.Join(s.agent.proc, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// A silent node is fenced. It comes back, kills only its guest in Ceph, and lifts the fence.
func TestFence_IsSetByTheLeaderAndLiftedByTheNode(t *testing.T) {
	s := newSite(t)
	s.domains = []virt.Domain{{ID: "old", Power: virt.PowerPaused, Disks: "other,volume"}, {ID: "local", Power: virt.PowerRunning}}
	s.requireFence()
	s.pass(s.leader, "")
	s.want(cluster.CephFenceActive, true, "")
	s.pass(s.agent, "")
	s.want(cluster.CephFenceActive, true, "")
	if s.domains[0].Power != virt.PowerOff || s.domains[1].Power != virt.PowerRunning {
		t.Fatalf("the domains are %+v", s.domains)
	}
	s.pass(s.agent, "")
	s.pass(s.leader, "")
	s.want(cluster.CephFenceLifting, true, "")
	s.pass(s.agent, "")
	s.want("", false, "")
}

// Ceph is down, then drops the entry, then has one that expires soon. None counts as a fence.
func TestLeader_ReadsTheEntryBack(t *testing.T) {
	s := newSite(t)
	s.requireFence()
	s.ceph.down = true
	s.pass(s.leader, "does not answer")
	s.want(cluster.CephFenceRequired, false, "does not answer")
	s.ceph.down, s.ceph.forgets = false, true
	s.pass(s.leader, "after it was added")
	s.want(cluster.CephFenceAdding, false, "after it was added")
	s.ceph.forgets = false
	_ = s.ceph.Block(t.Context(), lostAddress, time.Hour)
	s.pass(s.leader, "")
	s.want(cluster.CephFenceActive, true, "")
}

// A late removal and a late addition, as a deposed leader could make them, are both noticed.
func TestLeader_NoticesStaleChanges(t *testing.T) {
	s := newSite(t)
	_ = s.ceph.Block(t.Context(), lostAddress, blockFor)
	s.pass(s.leader, "")
	s.want("", true, "no fence for it")
	s.Must(&cluster.LiftCephFence{Ceph: fsid, Node: lost})
	s.pass(s.leader, "")
	s.want(cluster.CephFenceActive, true, "")

	_ = s.ceph.Unblock(t.Context(), lostAddress)
	if !s.leader.due(s.Local(), time.Now().Add(auditFencedEvery)) {
		t.Error("no comparison is due")
	}
	s.pass(s.leader, "")
	s.want(cluster.CephFenceAdding, false, "")
	s.pass(s.leader, "")
	s.want(cluster.CephFenceActive, true, "")
}

// The node is fenced again while it removes its entry. The newer fence wins.
func TestAgent_ALateLiftEndsNoNewerFence(t *testing.T) {
	s := newSite(t)
	s.requireFence()
	s.pass(s.leader, "")
	s.pass(s.agent, "")
	s.ceph.onUnblock = func() { s.requireFence(); s.pass(s.leader, "") }
	s.pass(s.agent, "changed")
	s.pass(s.leader, "")
	s.pass(s.leader, "")
	s.want(cluster.CephFenceActive, true, "")
}

// The node shares its address. The problem is shown before a failure, and nothing is blocked.
func TestLeader_SparesSharedAddresses(t *testing.T) {
	for words, address := range map[string]netip.Addr{
		"mon.a": monAddress, "osd.0": osdAddress, "node node-1": netip.MustParseAddr("127.0.0.1"),
	} {
		s := newSite(t)
		s.ceph.seen = address
		s.pass(s.agent, "")
		s.pass(s.leader, "")
		s.want("", false, words+" also uses")
		s.requireFence()
		s.pass(s.leader, words+" also uses")
		if s.want(cluster.CephFenceRequired, false, words); len(s.ceph.blocklist) > 0 {
			t.Errorf("the blocklist is %v", s.ceph.blocklist)
		}
	}
}

// A node that answers ends its old guest in time, so that its other guests are not hit.
func TestLeader_LetsALivingNodeEndItsGuests(t *testing.T) {
	s := newSite(t)
	s.answers, s.domains = true, []virt.Domain{{ID: "old", Power: virt.PowerRunning, Disks: "volume"}}
	s.requireFence()
	s.pass(s.leader, "")
	s.pass(s.agent, "still runs")
	if c := s.want(cluster.CephFenceRequired, false, ""); !s.leader.hasWork(s.Local(), c, time.Now().Add(grace+time.Second)) {
		t.Error("the leader would wait for ever")
	}
	s.domains = nil
	s.pass(s.agent, "")
	s.want("", false, "")
}

// The leader lifts the fence of a removed node when asked. A restored cluster touches nothing.
func TestLeader_RemovedAndRestored(t *testing.T) {
	s := newSite(t)
	s.requireFence()
	s.Must(&cluster.RemoveNode{ID: lost, Force: true})
	s.pass(s.leader, "")
	s.want(cluster.CephFenceActive, true, "")
	s.Must(&cluster.LiftCephFence{Ceph: fsid, Node: lost})
	s.pass(s.leader, "")
	if _, ok := s.Local().CephClient(fsid, lost); ok || len(s.ceph.blocklist) > 0 {
		t.Errorf("the record (%v) or the entry %v is left", ok, s.ceph.blocklist)
	}

	s = newSite(t)
	n := s.Node
	n.ID, n.Voter = "new", cluster.VoterAuto
	s.Must(&cluster.RestoreCluster{From: s.Local().Authority().ClusterID, Authority: cluster.Authority{ClusterID: "second"}, Node: n,
		Project: cluster.Project{ID: "p", Name: "admin"}, Admin: cluster.User{ID: "u", Name: "admin", PasswordHash: "$x"}})
	if s.leader.due(s.Local(), time.Now()) {
		t.Error("an unconfirmed restore would fence the original cluster")
	}
	s.Must(&cluster.ConfirmRestore{})
	s.pass(s.leader, "")
	s.want(cluster.CephFenceActive, true, "")
}

const orphanToOSD = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n" +
	"   0: 0200000A:9C40 6500000A:1A90 04 00001001:00000000 01:00000140 00000005     0        0 0 2 0000000000000000\n" +
	"   1: 0200000A:9C41 6600000A:1A90 04 00000001:00000000 01:00000140 00000005     0        0 0 2 0000000000000000\n" +
	"   2: 0200000A:9C42 6700000A:1A90 01 00001001:00000000 01:00000140 00000005     0        0 4711 2 0000000000000000\n"

// libvirt lists no guest, but TCP still has a dead QEMU's write. The fence stays until it is gone.
func TestAgent_WaitsForUnsentWrites(t *testing.T) {
	s := newSite(t)
	s.requireFence()
	s.pass(s.leader, "")
	s.writeProc("net/tcp", orphanToOSD)
	s.pass(s.agent, "still sending")
	s.want(cluster.CephFenceActive, true, "osd.0")
	s.writeProc("net/tcp", strings.Replace(orphanToOSD, "00001001", "00000001", 1))
	s.pass(s.agent, "")
	s.want(cluster.CephFenceLifting, true, "")
}

func TestFindQEMU_FindsOnlyAGuestWithTheVolume(t *testing.T) {
	s := newSite(t)
	s.writeProc("1/cmdline", "watch\x00volume-a")
	s.writeProc("2/cmdline", "/usr/bin/qemu-system-x86_64\x00-blockdev\x00{\"image\":\"volume-b\"}")
	for id, want := range map[cluster.VolumeID]string{"volume-a": "", "volume-b": "2"} {
		if got, err := findQEMU(s.agent.proc, []cluster.VolumeID{id}); got != want || err != nil {
			t.Errorf("%s: got %q, %v", id, got, err)
		}
	}
}

// A process whose command line cannot be read may be a guest with the volume.
func TestFindQEMU_FailsForAProcessThatCannotBeRead(t *testing.T) {
	s := newSite(t)
	s.writeProc("1/cmdline/unreadable", "")
	if got, err := findQEMU(s.agent.proc, []cluster.VolumeID{"volume"}); err == nil {
		t.Errorf("got %q without an error", got)
	}
}

func FuzzParseOrphanedSenders(f *testing.F) {
	f.Add(orphanToOSD)
	f.Fuzz(func(t *testing.T, table string) { parseOrphanedSenders(table) })
}

// The host's address changes. The old one stays recorded for as long as a guest may use it.
func TestAgent_KeepsAnAddressWhileAGuestMayUseIt(t *testing.T) {
	s := newSite(t)
	s.domains = []virt.Domain{{ID: "old", Power: virt.PowerRunning, Disks: "volume"}}
	if s.agent.due(s.Local(), time.Now()) {
		t.Error("a probe is due without a change")
	}
	s.route = netip.MustParseAddr("10.0.0.3")
	s.ceph.seen = s.route
	if !s.agent.due(s.Local(), time.Now().Add(2*tick)) {
		t.Error("the new route is not noticed")
	}
	for _, want := range []string{"10.0.0.2 10.0.0.3", "10.0.0.3"} {
		s.pass(s.agent, "")
		if got := strings.Join(s.want("", false, "").Addresses, " "); got != want {
			t.Errorf("the addresses are %s, want %s", got, want)
		}
		s.domains = nil
	}
}

// The loops find their work by themselves, and end with their context.
func TestRun_FencesAndLifts(t *testing.T) {
	s := newSite(t)
	s.requireFence()
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	await := func(want cluster.CephFenceState) {
		for c, _ := s.Local().CephClient(fsid, lost); c.Fence.State != want; c, _ = s.Local().CephClient(fsid, lost) {
			time.Sleep(rest)
		}
	}
	wg.Go(func() { RunLeader(ctx, s.leader.Config, func(cluster.NodeID) bool { return false }) })
	await(cluster.CephFenceActive)
	wg.Go(func() { s.agent.work(ctx, "failed", s.agent) })
	await("")
}

// A guest is to get its first Ceph volume. It is killed only if it may have opened the volume.
func TestAgent_SparesAGuestThatOnlyWaitsForItsVolume(t *testing.T) {
	for name, c := range map[string]struct {
		disks      string
		plugs, old bool
		want       virt.Power
	}{
		"waits":                {want: virt.PowerRunning},
		"has the disk":         {disks: "volume", want: virt.PowerOff},
		"interrupted hot-plug": {plugs: true, want: virt.PowerOff},
		"of another epoch":     {old: true, want: virt.PowerOff},
	} {
		s := newSite(t)
		s.Must(&cluster.CreateInstances{Request: "req", Project: s.Projs["demo"], User: s.Users["demo"],
			Spec:  cluster.Spec{Name: "vm", Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64, RxTxFactor: 1}},
			Items: []cluster.NewInstance{{ID: "vm", Name: "vm", Hostname: "vm", Node: lost, Explanation: &cluster.Explanation{Node: lost}}}})
		in, _ := s.Local().Instance("vm")
		s.Must(&cluster.ReportInstances{Node: lost, Reports: []cluster.InstanceReport{
			{ID: "vm", Generation: in.Generation, Epoch: in.Epoch, Boot: in.Boot, Power: cluster.PowerRunning}}})
		s.Must(&cluster.UpdateVolume{ID: "volume", Status: cluster.VolumeAvailable})
		s.Must(&cluster.AttachVolume{Volume: "volume", Attachment: cluster.Attachment{ID: "a", Instance: "vm"}})
		stamp := virt.Stamp{Cluster: s.Local().Authority().ClusterID, Epoch: in.Epoch}
		if c.old {
			stamp.Epoch--
		}
		s.plugs, s.domains = c.plugs, []virt.Domain{{ID: "vm", Stamp: stamp, Power: virt.PowerRunning, Disks: c.disks}}
		s.requireFence()
		s.pass(s.leader, "")
		s.pass(s.agent, "")
		in, _ = s.Local().Instance("vm")
		if s.domains[0].Power != c.want || (in.Status.Task == cluster.TaskPoweringOn) != (c.want == virt.PowerOff) {
			t.Errorf("%s: the guest is %v with the task %q", name, s.domains[0].Power, in.Status.Task)
		}
		if c.want == virt.PowerRunning {
			s.want(cluster.CephFenceLifting, true, "")
		}
	}
}
