package scrub

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/virt"
)

const (
	diskBytes = 1 << 40
	far       = 700 << 30 // the offset of the last block with data
	bad       = 0xff      // a block of this cannot be read
)

// host is a hypervisor with one copy of a sparse disk. Each block is one byte and zeros.
type host struct {
	*testCluster
	blocks map[int64]byte
	size   int64
	fails  error // to open
	reads  int
}

func (h *host) OpenCopy(context.Context, cluster.InstanceID, virt.ReplicaDisk, bool) (virt.DiskCopy, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h, h.fails
}

func (h *host) WhileInSync(_ context.Context, _ cluster.InstanceID, _ []virt.DiskID, do func() error) error {
	if h.off {
		return virt.ErrNotRunning
	}
	h.pauses++
	h.onPause()
	return do()
}

func (h *host) Size() int64  { return h.size }
func (h *host) Close() error { return nil }

func (h *host) ReadAt(p []byte, offset int64) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reads++
	clear(p)
	if p[0] = h.blocks[offset]; p[0] == bad {
		return 0, virt.ErrDamaged
	}
	return len(p), nil
}

// readsSoFar may be called while the reads of a cancelled scrub are still ending.
func (h *host) readsSoFar() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.reads
}

func (h *host) Data(_ context.Context, within virt.Extent) (all []virt.Extent, _ error) {
	for _, at := range slices.Sorted(maps.Keys(h.blocks)) {
		if at >= within.Offset && at < within.Offset+within.Length {
			all = append(all, virt.Extent{Offset: at, Length: 4096})
		}
	}
	return all, nil
}

// testCluster has the instance a, with equal copies on the nodes n0, n1 and perhaps n2.
type testCluster struct {
	*resttest.Cloud
	t         *testing.T
	hosts     []*host
	scrubbers map[cluster.NodeID]*Scrubber

	mu         sync.Mutex
	off, clean bool
	pauses     int
	onPause    func()
}

func newTestCluster(t *testing.T, copies int) *testCluster {
	c := &testCluster{Cloud: resttest.NewCloud(t), t: t, scrubbers: map[cluster.NodeID]*Scrubber{}, onPause: func() {}}
	c.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: 9, Expires: cluster.At(time.Now().Add(time.Hour))}})
	for i := range copies {
		n := c.Node
		n.Name, n.Address = fmt.Sprint("n", i), fmt.Sprint("192.0.2.10", i)
		n.ID = cluster.NodeID(n.Name)
		c.Must(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: n})
		h := &host{testCluster: c, size: diskBytes, blocks: map[int64]byte{far: 1}}
		for b := range int64(200) { // Zeros are read, but need no hashing.
			h.blocks[b*blockBytes] = 0
		}
		h.blocks[0] = 1
		c.hosts = append(c.hosts, h)
		c.scrubbers[n.ID] = New(Config{Node: n.ID, Cluster: c.Cloud, Driver: h, Peers: c, Log: slog.New(slog.DiscardHandler),
			StoppedCleanly: func(context.Context, *cluster.Instance) bool { return c.clean }})
	}
	c.Must(&cluster.CreateInstances{Request: "r", Project: c.Projs["demo"], User: c.Users["demo"],
		Spec:  cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64}, Metadata: map[string]string{cluster.KeyReplicas: fmt.Sprint(copies)}},
		Items: []cluster.NewInstance{{ID: "a", Name: "a", Hostname: "a", Node: "n0", Explanation: &cluster.Explanation{}}}})
	c.runs()
	c.Must(&cluster.PlaceReplica{ID: "a", Epoch: 1, Node: "n1", Whole: true})
	c.replicaIs(cluster.ReplicaCurrent)
	if r := c.in().Replica; copies == 3 {
		c.Must(&cluster.PlaceThird{ID: "a", Replica: r.Epoch, Node: "n2"})
		c.Must(&cluster.ReportThird{Node: "n1", ID: "a", Replica: r.Epoch, Third: c.in().Third.Epoch, Round: 1, State: cluster.ReplicaCurrent})
	}
	return c
}

func (c *testCluster) HashCopy(ctx context.Context, r peer.HashRequest) (peer.Hashes, error) {
	return c.scrubbers[r.Copy.Node].HashCopy(ctx, r)
}

func (c *testCluster) in() *cluster.Instance {
	in, _ := c.Local().Instance("a")
	return in
}

func (c *testCluster) runs() {
	in := c.in()
	c.Must(&cluster.ReportInstances{Node: "n0", Reports: []cluster.InstanceReport{
		{ID: "a", Generation: in.Generation, Epoch: 1, Boot: in.Boot, Power: cluster.PowerRunning}}})
}

func (c *testCluster) replicaIs(s cluster.ReplicaState) {
	r := c.in().Replica
	c.Must(&cluster.ReportReplica{Node: "n0", ID: "a", Epoch: 1, Replica: r.Epoch, Round: r.Round, State: s})
}

// run lets a new daemon of the instance's node work for a while.
func (c *testCluster) run(d time.Duration) cluster.Scrub {
	ctx, cancel := context.WithTimeout(c.t.Context(), d)
	defer cancel()
	New(c.scrubbers["n0"].Config).Run(ctx)
	return c.in().Scrub()
}

func (c *testCluster) scrub() cluster.Scrub {
	c.Must(&cluster.RequestScrub{ID: "a"})
	return c.run(2 * time.Minute)
}

func (c *testCluster) want(s cluster.Scrub, result cluster.ScrubResult, note string) {
	c.t.Helper()
	if s.Last.Result != result || s.Last.Note != note {
		c.t.Fatalf("the scrub is %+v, want %s: %s", s, result, note)
	}
}

func (c *testCluster) limitSpeed(mibps int64) {
	settings := c.Local().Settings()
	settings.Scrubs.MiBps = mibps
	c.Must(&cluster.PutSettings{Settings: settings})
}

// Some copies have a wrong or unreadable block. A repair needs a copy that is right everywhere.
func TestScrub_RepairsOnlyWhatTheVoteDecides(t *testing.T) {
	type faults map[int]map[int64]byte
	const atFar = " at offset 751619276800 of disk root"
	for name, tc := range map[string]struct {
		copies  int
		faults  faults
		result  cluster.ScrubResult
		note    string
		current cluster.NodeID // has the current replica afterwards
	}{
		"equal":            {2, nil, cluster.ScrubClean, "", "n1"},
		"allocated zeros":  {2, faults{1: {1 << 30: 0}}, cluster.ScrubClean, "", "n1"},
		"two differ":       {2, faults{1: {far: 2}}, cluster.ScrubDiffers, "the copies differ" + atFar, "n1"},
		"data in a hole":   {2, faults{1: {1 << 30: 2}}, cluster.ScrubDiffers, "the copies differ at offset 1073741824 of disk root", "n1"},
		"bad replica":      {2, faults{1: {far: bad}}, cluster.ScrubRepaired, "the copy on n1 is unreadable" + atFar, ""},
		"bad primary":      {2, faults{0: {far: bad}}, cluster.ScrubDamaged, "the copy on n0 is unreadable" + atFar, "n1"},
		"both bad":         {2, faults{1: {0: bad}, 0: {far: bad}}, cluster.ScrubDiffers, "the copy on n1 is unreadable at offset 0 of disk root, and the copy on n0 is unreadable" + atFar, "n1"},
		"outvoted replica": {3, faults{1: {far: 2}}, cluster.ScrubRepaired, "the copy on n1 is outvoted" + atFar, "n2"},
		"outvoted third":   {3, faults{2: {far: 2}}, cluster.ScrubRepaired, "the copy on n2 is outvoted" + atFar, "n1"},
		"outvoted primary": {3, faults{0: {far: 2}}, cluster.ScrubDiffers, "the server's own copy differs from the replica and from the third copy, which is made from the replica," + atFar, "n1"},
		"three differ":     {3, faults{0: {far: 2}, 1: {far: 3}}, cluster.ScrubDiffers, "the copies differ" + atFar, "n1"},
		"only the third":   {3, faults{1: {0: 2}, 0: {far: bad}}, cluster.ScrubDamaged, "the copy on n1 is outvoted at offset 0 of disk root, and the copy on n0 is unreadable" + atFar, "n2"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTestCluster(t, tc.copies)
				if s := c.run(2 * time.Minute); tc.copies == 3 && (s.Last.Result != cluster.ScrubClean || !s.Last.Unbroken) {
					t.Fatalf("the new third copy was not compared: %+v", s)
				}
				for i, blocks := range tc.faults {
					maps.Copy(c.hosts[i].blocks, blocks)
				}
				c.want(c.scrub(), tc.result, tc.note)
				in, current := c.in(), cluster.NodeID("")
				if r := in.CurrentReplica(); r != nil {
					current = r.Node
				}
				if current != tc.current || (in.Copies.Damage != nil) != (tc.result == cluster.ScrubDamaged) {
					t.Errorf("the replica is %+v, and the damage %+v", in.Replica, in.Copies.Damage)
				}
				if rebuilt := len(tc.faults[1])+len(tc.faults[2]) > 0 && tc.result != cluster.ScrubDiffers; tc.copies == 3 && rebuilt != (in.CurrentThird() == nil) {
					t.Errorf("the third copy is %+v", in.Third)
				}
			})
		})
	}
}

// The guest's writes are visible in one file only, until a pause flushes them.
func TestScrub_AWriteInFlightIsNoDifference(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 2)
		for b := range int64(20) {
			c.hosts[1].blocks[b*blockBytes] = 2
		}
		c.onPause = func() { c.hosts[0].blocks = maps.Clone(c.hosts[1].blocks) }
		if c.want(c.scrub(), cluster.ScrubClean, ""); c.pauses != 1 {
			t.Errorf("the guest was paused %d times", c.pauses)
		}
	})
}

// The replica misses a write just before the pause, and catches up. That reading does not count.
func TestScrub_GivesNoVerdictAcrossRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 2)
		c.hosts[0].blocks[far] = 2
		old := c.Local().ScrubCopies(c.in())
		c.onPause = func() {
			c.replicaIs(cluster.ReplicaBuilding)
			c.replicaIs(cluster.ReplicaCurrent)
			c.onPause = func() { c.hosts[1].blocks[far] = 2 }
		}
		c.want(c.scrub(), cluster.ScrubClean, "")
		// Apply refuses it too, in case the nodes' views are behind.
		res, _ := c.Propose(t.Context(), cluster.Command{Op: &cluster.ReportScrub{ID: "a", Done: true, Progress: cluster.ScrubProgress{Copies: old}}})
		if res.Err == nil || res.Err.Code != cluster.Stale {
			t.Errorf("a report about the earlier round gave %+v", res)
		}
	})
}

// A copy cannot be opened, or a guest was killed. The scrub stalls without a finding, and continues later.
func TestScrub_StallsWhileItCannotTell(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 2)
		stalls := func(why string) {
			t.Helper()
			if s := c.scrub(); !strings.Contains(s.Error, why) || s.Last.Result != "" || s.Progress.Findings != nil {
				t.Fatalf("the scrub is %+v", s)
			}
		}
		c.hosts[1].fails = errors.New("no such file")
		stalls("read the copy on n1: no such file")
		c.hosts[1].fails, c.hosts[1].size, c.off = nil, diskBytes/2, true
		stalls("did not stop cleanly")
		c.clean = true
		c.want(c.scrub(), cluster.ScrubDiffers, "the copies differ in the size of disk root")
	})
}

// An unreadable replica is not reused. Its successor is scrubbed at once, and is not rebuilt again.
func TestScrub_ChecksARepairOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 2)
		c.hosts[1].blocks[0] = bad
		const note = "the copy on n1 is unreadable at offset 0 of disk root"
		if c.want(c.scrub(), cluster.ScrubRepaired, note); c.Local().KeepsOldCopy("a", "n1") || c.pauses > 0 {
			t.Errorf("the files are reused, or the guest was paused (%d times)", c.pauses)
		}
		rebuild := func() {
			c.Must(&cluster.PlaceReplica{ID: "a", Epoch: 1, Was: c.in().Replica.Epoch, Node: "n1", Whole: true})
			c.replicaIs(cluster.ReplicaCurrent)
		}
		rebuild()
		c.want(c.run(time.Minute), cluster.ScrubDiffers, note)
		c.Must(&cluster.RecoverInstance{ID: "a"})
		c.runs()
		c.hosts[1].blocks[0] = 1
		rebuild()
		c.want(c.run(time.Minute), cluster.ScrubClean, "")
	})
}

// A scrub is due after the interval, keeps to its speed, and resumes after a restart.
func TestScrub_IsPeriodicPacedAndResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 2)
		c.limitSpeed(1)
		time.Sleep(cluster.DefaultScrubDays*24*time.Hour - time.Hour)
		if c.run(time.Minute); c.hosts[0].readsSoFar() > 0 {
			t.Fatal("it began too early")
		}
		time.Sleep(time.Hour)
		if s := c.run(40 * time.Second); s.Progress.Offset < 30<<20 || c.hosts[1].readsSoFar() > 161 {
			t.Fatalf("after %d reads the scrub is %+v", c.hosts[1].readsSoFar(), s)
		}
		if c.want(c.run(25*time.Second), cluster.ScrubClean, ""); c.Local().ScrubDue(c.in(), time.Now().Add(time.Hour)) {
			t.Error("it is due again")
		}
		settings := c.Local().Settings()
		settings.Scrubs.Days = cluster.NoPeriodicScrubs
		if c.Must(&cluster.PutSettings{Settings: settings}); c.Local().ScrubDue(c.in(), time.Now().AddDate(1, 0, 0)) {
			t.Error("it is due although periodic scrubs are off")
		}
	})
}

// Only the instance's node gets hashes, and only of a disk of the current copy.
func TestHashCopy_RefusesOtherRequests(t *testing.T) {
	c := newTestCluster(t, 2)
	for name, change := range map[string]func(*peer.HashRequest){
		"asker":  func(r *peer.HashRequest) { r.Asker = "n1" },
		"epoch":  func(r *peer.HashRequest) { r.Copy.Epoch++ },
		"disk":   func(r *peer.HashRequest) { r.Disk = "../other" },
		"offset": func(r *peer.HashRequest) { r.Blocks = []int64{-blockBytes} },
		"":       func(*peer.HashRequest) {},
	} {
		r := peer.HashRequest{Asker: "n0", Instance: "a", Copy: c.Local().ScrubCopies(c.in())[1], Disk: "root", Blocks: []int64{0}}
		change(&r)
		if _, err := c.HashCopy(t.Context(), r); (err == nil) != (name == "") {
			t.Errorf("with a wrong %q the error is %v", name, err)
		}
	}
}
