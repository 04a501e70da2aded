package diskcopies

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/node/setaside"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// host is a hypervisor whose guest has one raw disk.
type host struct {
	dir     string
	running bool
	failed  []virt.DiskID
}

func (h *host) path(epoch uint64) string { return filepath.Join(h.dir, fmt.Sprint("disk-", epoch)) }

func (h *host) OwnDiskFile(_ cluster.InstanceID, epoch uint64, _ virt.DiskID) (string, string, error) {
	return h.path(epoch), "raw", nil
}

func (h *host) SaveDisk(_ cluster.InstanceID, epoch uint64, _ virt.DiskID, path string) error {
	return disk.Link(h.path(epoch), path)
}

func (h *host) RestoreDisk(_ cluster.InstanceID, epoch uint64, _ virt.DiskID, path string) error {
	return disk.Link(path, h.path(epoch))
}

func (h *host) FailedDisks(context.Context, cluster.InstanceID, bool) ([]virt.DiskID, error) {
	return h.failed, nil
}

func (h *host) Mirrored(context.Context, cluster.InstanceID) (map[virt.DiskID]virt.MirrorState, error) {
	if !h.running {
		return nil, virt.ErrNotRunning
	}
	return map[virt.DiskID]virt.MirrorState{virt.DiskRoot: virt.MirrorReady}, nil
}

// pair is a cluster with the instance a, and the guards of its node and of its current replica's.
type pair struct {
	*resttest.Cloud
	t                *testing.T
	primary, replica *Guard
	disk, copy       string
}

func newPair(t *testing.T) *pair {
	p := &pair{Cloud: resttest.NewCloud(t), t: t}
	other := p.Node
	other.ID, other.Name, other.Address = "other", "other", "192.0.2.99"
	p.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
	p.Must(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: other})
	p.Must(&cluster.CreateInstances{Request: "r", Project: p.Projs["demo"], User: p.Users["demo"],
		Spec:  cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64}, Metadata: map[string]string{cluster.KeyReplicas: "2"}},
		Items: []cluster.NewInstance{{ID: "a", Name: "a", Hostname: "a", Node: p.Node.ID, Explanation: &cluster.Explanation{}}}})
	p.power(cluster.PowerRunning)
	p.Must(&cluster.PlaceReplica{ID: "a", Epoch: 1, Node: other.ID, Whole: true})
	p.replicaIs(cluster.ReplicaCurrent)
	guard := func(node cluster.NodeID, epoch uint64) (*Guard, string) {
		h := &host{dir: t.TempDir()}
		p.write(h.path(epoch), "good")
		return New(Config{Node: node, Dir: h.dir, Cluster: p.Cloud, Driver: h, Log: slog.New(slog.DiscardHandler)}), h.path(epoch)
	}
	p.primary, p.disk = guard(p.Node.ID, 1)
	p.replica, p.copy = guard(other.ID, 2)
	return p
}

func (p *pair) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *pair) write(path, text string) { p.must(os.WriteFile(path, []byte(text), 0o600)) }

func (p *pair) in() *cluster.Instance {
	in, _ := p.Local().Instance("a")
	return in
}

func (p *pair) power(s cluster.PowerState) {
	p.Must(&cluster.ReportInstances{Node: p.Node.ID, Reports: []cluster.InstanceReport{{ID: "a", Generation: p.in().Generation, Epoch: 1, Power: s}}})
}

func (p *pair) replicaIs(s cluster.ReplicaState) {
	p.Must(&cluster.ReportReplica{Node: p.Node.ID, ID: "a", Epoch: 1, Replica: p.in().Replica.Epoch, Round: p.in().Replica.Round, State: s})
}

// opens asks for the replica's disk as the primary does.
func (p *pair) opens() error {
	for {
		if err := p.replica.BeforeWrite(p.t.Context(), p.Local(), p.in(), virt.DiskRoot, false); cluster.CodeOf(err) != cluster.Conflict {
			return err
		}
	}
}

// Whatever happens to the disk of a stopped guest, the next daemon does not start it, and the replica
// stays current.
func TestBeforeUse_RefusesADamagedDisk(t *testing.T) {
	for want, damage := range map[string]func(string) error{
		"missing":   os.Remove,
		"truncated": func(path string) error { return os.Truncate(path, 0) },
		"changed":   func(path string) error { return os.Chtimes(path, time.Time{}, time.Now().Add(time.Minute)) },
	} {
		p := newPair(t)
		p.power(cluster.PowerShutdown)
		p.primary.MarkStopped(p.in())
		p.must(damage(p.disk))
		err := New(p.primary.Config).BeforeUse(t.Context(), p.in(), true, true)
		if d := p.in().Copies.Damage; err == nil || d == nil || !strings.Contains(d.Note, want) || d.Changed != (want == "changed") || p.in().CurrentReplica() == nil {
			t.Errorf("%s: the start gives %v, and the damage is %+v", want, err, d)
		}
	}
}

// Without the record of a stopped guest's disks, a change to them cannot be ruled out. A failed read is
// tried again, and a damaged record counts as a change.
func TestBeforeUse_RefusesWhileTheMarksAreUnknown(t *testing.T) {
	p := newPair(t)
	p.power(cluster.PowerShutdown)
	marks := p.primary.marksFile("a")
	p.must(os.MkdirAll(marks, 0o700))
	if err := p.primary.BeforeUse(t.Context(), p.in(), true, true); err == nil || p.in().Copies.Damage != nil {
		t.Errorf("with unreadable marks, the start gives %v, and the damage is %+v", err, p.in().Copies.Damage)
	}
	p.must(os.RemoveAll(marks))
	p.write(marks, "{")
	err := p.primary.BeforeUse(t.Context(), p.in(), true, true)
	if d := p.in().Copies.Damage; err == nil || d == nil || !d.Changed {
		t.Errorf("with damaged marks, the start gives %v, and the damage is %+v", err, d)
	}
}

// What a guest writes before its host crashes is no change by somebody else.
func TestBeforeUse_ForgetsTheMarksAtAStart(t *testing.T) {
	p := newPair(t)
	p.primary.MarkStopped(p.in())
	p.must(p.primary.BeforeUse(t.Context(), p.in(), true, true))
	p.write(p.disk, "the guest's")
	p.must(p.primary.BeforeUse(t.Context(), p.in(), true, true))
}

// A rebuilt instance can get its next replica before its new root disk exists.
func TestBeforeUse_AllowsARootDiskThatIsYetToBeMade(t *testing.T) {
	p := newPair(t)
	p.replicaIs(cluster.ReplicaStale)
	p.Must(&cluster.PlaceReplica{ID: "a", Epoch: 1, Was: 2, Node: "other"})
	p.must(os.Remove(p.disk))
	p.must(p.primary.BeforeUse(t.Context(), p.in(), false, true))
}

// A move must not carry a changed disk to a node that has no mark of it.
func TestBeforeChange_RefusesAChangedDisk(t *testing.T) {
	p := newPair(t)
	p.power(cluster.PowerShutdown)
	p.primary.MarkStopped(p.in())
	p.must(p.primary.BeforeChange(t.Context(), "a", ""))
	p.write(p.disk, "changed")
	if err := p.primary.BeforeChange(t.Context(), "a", ""); err == nil || !p.in().AwaitsRecovery() {
		t.Errorf("the answer is %v, and the copies are %+v", err, p.in().Copies)
	}
}

// A disk that fails under a running guest is reported, and stops the catch-up.
func TestVerify_ReportsErrorsAndUnreadableFiles(t *testing.T) {
	for _, readAll := range []bool{false, true} {
		p := newPair(t)
		h := p.primary.Driver.(*host)
		h.running = true
		p.replicaIs(cluster.ReplicaBuilding)
		if p.must(p.primary.Verify(t.Context(), "a", readAll)); readAll {
			p.must(os.Remove(p.disk))
		} else {
			h.failed = []virt.DiskID{virt.DiskRoot}
		}
		if err := p.primary.Verify(t.Context(), "a", readAll); err == nil || !p.in().AwaitsRecovery() || p.in().Replica.State != cluster.ReplicaStale {
			t.Errorf("the error is %v, and the replica %+v", err, p.in().Replica)
		}
	}
}

// A replica falls behind. Its last consistent state outlasts a catch-up that is not complete, and the
// removal of the replica, and goes when there is a current one.
func TestKeptCopy_OutlastsOverwritingAndRemoval(t *testing.T) {
	for _, removed := range []bool{false, true} {
		p := newPair(t)
		if p.replicaIs(cluster.ReplicaBuilding); removed {
			p.must(p.replica.BeforeRemove("a", 2))
			p.must(os.Remove(p.copy))
		} else {
			p.must(p.opens())
			p.write(p.copy, "half")
			p.must(p.opens())
		}
		p.replica.sweep(t.Context(), p.Local())
		if text, err := os.ReadFile(keptFile(p.replica.Dir, "a", 1, virt.DiskRoot)); string(text) != "good" {
			t.Errorf("the kept copy has %q (%v)", text, err)
		}
		p.replicaIs(cluster.ReplicaCurrent)
		if p.replica.sweep(t.Context(), p.Local()); !missing(setaside.KeptDir(p.replica.Dir, "a")) {
			t.Error("the kept copy is not deleted")
		}
	}
}

// The pool of a kept copy was replaced by an empty one.
func TestStage_SaysThatTheCopyHasLostItsFile(t *testing.T) {
	p := newPair(t)
	p.replicaIs(cluster.ReplicaBuilding)
	p.must(os.Remove(p.copy))
	in := p.in().Clone()
	in.Replica = &cluster.Replica{Node: "other", Epoch: 3, Of: in.Epoch, Recovers: 1}
	if err := p.replica.stage(t.Context(), p.Local(), in); err == nil || !strings.Contains(err.Error(), "lost its file") || strings.Contains(err.Error(), p.copy) {
		t.Errorf("the recovery fails with %v", err)
	}
}

// A replica that cannot be saved is not written to until its primary has discarded the copy.
func TestBeforeWrite_SaysThatItCannotKeepALargeDisk(t *testing.T) {
	p := newPair(t)
	p.replica.copyLimit = -1
	p.replicaIs(cluster.ReplicaBuilding)
	if err := p.opens(); (cluster.CodeOf(err) == cluster.NoRoom) == disk.Reflinks(p.replica.Dir) {
		t.Errorf("the answer is %v", err)
	}
	p.Must(&cluster.DiscardCopy{ID: "a", Copy: 1, Node: p.Node.ID})
	p.must(p.opens())
}

// The replica is the copy that was changed while the guest was off. The guest starts without it.
func TestBeforeWrite_RefusesADamagedReplica(t *testing.T) {
	p := newPair(t)
	p.must(p.opens())
	p.power(cluster.PowerShutdown)
	p.replica.markReplicas(p.Local())
	p.Must(&cluster.SetPower{ID: "a", Wanted: cluster.WantOn})
	p.must(p.opens())
	p.write(p.copy, "changed")
	if err, in := p.opens(), p.in(); err == nil || in.CurrentReplica() != nil || !in.Copies.Kept[0].Damaged || in.Copies.Damage != nil {
		t.Errorf("the answer is %v, and the copies are %+v", err, in.Copies)
	}
}

// The check of a replica fails without a result. The guest does not start with that replica.
func TestBeforeWrite_RefusesAReplicaThatCannotBeChecked(t *testing.T) {
	p := newPair(t)
	p.power(cluster.PowerShutdown)
	p.Must(&cluster.SetPower{ID: "a", Wanted: cluster.WantOn})
	p.must(os.Remove(p.copy))
	p.must(os.Symlink(p.copy, p.copy))
	if err := p.replica.checkReplica(t.Context(), p.Local(), p.in(), virt.DiskRoot); err == nil {
		t.Error("the replica has passed its check")
	}
}

// A start that no command has asked for, as after a reboot of the host, does not use a bad disk either.
func TestBeforeUse_RefusesABadDiskThatHasNoOtherCopy(t *testing.T) {
	p := newPair(t)
	p.replicaIs(cluster.ReplicaStale)
	p.Must(&cluster.DiscardCopy{ID: "a", Copy: 1})
	p.Must(&cluster.ReportDiskDamage{Node: p.Node.ID, ID: "a", Epoch: 1, Generation: p.in().Generation, Note: "it is bad"})
	if err := p.primary.BeforeUse(t.Context(), p.in(), true, true); err == nil || !strings.Contains(err.Error(), "server recover") {
		t.Errorf("the start gives %v", err)
	}
}
