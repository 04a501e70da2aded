package setaside

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

const volumeID = "0b6f5f0e-7c58-4d8e-9c0a-3f1e2d4c5b6a"

// files keeps volumes in a directory.
type files string

func (f files) path(place uint64) string {
	return filepath.Join(string(f), fmt.Sprint("volume-", place))
}

func (f files) DirectoryOf(cluster.VolumeBackend) (string, error) { return string(f), nil }

func (f files) CopyPath(_ *cluster.Volume, at cluster.ReplicaVolume) (string, error) {
	return f.path(at.Place), nil
}

func (f files) SnapshotPaths(*cluster.View, string) ([]string, error) { return nil, nil }

func (f files) FindDamage(ctx context.Context, v *cluster.Volume) (string, error) {
	return FindDamage(ctx, f.path(v.File.Place), v.File.SizeGiB<<30)
}

func (f files) WriteRecovered(ctx context.Context, _ *cluster.Volume, place uint64, from disk.Source) error {
	return disk.CopyFile(ctx, from.Location, f.path(place))
}

// move is a cluster whose volume has just moved from the source to the destination. The source has not
// released its file yet.
type move struct {
	*resttest.Cloud
	t                   *testing.T
	source, destination *Store
	old, current        string
	unreachable         bool
}

func (m *move) CheckCopy(ctx context.Context, _ cluster.NodeID, r peer.CopyCheck) error {
	if m.unreachable {
		return errors.New("no route to host")
	}
	return m.destination.CheckCopy(ctx, r)
}

func newMove(t *testing.T) *move {
	m := &move{Cloud: resttest.NewCloud(t), t: t}
	other := m.Node
	other.ID, other.Name, other.Address = "other", "other", "192.0.2.99"
	m.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
	m.Must(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: other})
	m.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: volumeID, Project: m.Projs["demo"], User: m.Users["demo"], SizeGiB: 1, Type: "local"}})
	m.Must(&cluster.CreateInstances{Request: "r", Project: m.Projs["demo"], User: m.Users["demo"],
		Spec:  cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64}},
		Items: []cluster.NewInstance{{ID: "a", Name: "a", Hostname: "a", Node: m.Node.ID, Explanation: &cluster.Explanation{}}}})
	m.Must(&cluster.AttachVolume{Volume: volumeID, Attachment: cluster.Attachment{ID: "at", Instance: "a"}})
	m.Must(&cluster.ReportVolumes{Node: m.Node.ID, Volumes: []cluster.VolumeReport{{ID: volumeID, Generation: m.volume().Generation, SizeGiB: 1}}})
	m.Must(&cluster.DeleteInstance{ID: "a"})
	m.Must(&cluster.ReportInstances{Node: m.Node.ID, Reports: []cluster.InstanceReport{{ID: "a", Epoch: 1, Gone: true}}})
	m.Must(&cluster.MoveVolume{ID: volumeID, Node: other.ID})
	m.Must(&cluster.ReportVolumes{Node: other.ID, Volumes: []cluster.VolumeReport{{ID: volumeID, Generation: m.volume().Generation, Came: 1}}})
	open := func(node cluster.NodeID, place uint64) (*Store, string) {
		dir := files(t.TempDir())
		m.write(dir.path(place))
		s := New(Config{Node: node, Dir: string(dir), Cluster: m.Cloud, Volumes: dir, Peers: m, Log: slog.New(slog.DiscardHandler)})
		s.headroom = func(int64) int64 { return 0 }
		return s, dir.path(place)
	}
	m.source, m.old = open(m.Node.ID, 0)
	m.destination, m.current = open(other.ID, 1)
	return m
}

func (m *move) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *move) write(path string) {
	m.must(errors.Join(os.WriteFile(path, []byte("data"), 0o600), os.Truncate(path, 1<<30)))
}

// repair puts the destination's file back, and resets the volume's status as an operator would.
func (m *move) repair() {
	m.write(m.current)
	m.Must(&cluster.UpdateVolume{ID: volumeID, Status: cluster.VolumeAvailable})
}

func (m *move) volume() *cluster.Volume {
	v, _ := m.Local().Volume(volumeID)
	return v
}

// release does what the source's loop does with its orphaned file.
func (m *move) release(f File) error {
	err := m.source.Release(m.t.Context(), func() error { return os.Remove(m.old) }, f)
	if err == nil {
		m.Must(&cluster.ReportVolumes{Node: m.Node.ID, Cleared: []cluster.ClearedPlace{{Volume: volumeID}}})
	}
	return err
}

func (m *move) setAside() { m.must(m.release(OfVolume(volumeID, 0, m.source.Dir, m.old))) }

// after lets time pass, and checks whether the source then has the file and its record.
func (m *move) after(pause time.Duration, kept bool) {
	m.t.Helper()
	time.Sleep(pause)
	m.source.sweep(m.t.Context(), m.source.directory(m.source.Dir))
	m.source.dropEmptyRecords(m.t.Context(), m.Local())
	m.source.updateAlerts(m.t.Context(), m.Local())
	names, err := list(m.source.Dir)
	if records := slices.Collect(m.Local().SetAsideOn(m.Node.ID)); err != nil || len(names) != len(records) || (len(names) == 1) != kept {
		m.t.Fatalf("the source has the files %v (%v) and %d records", names, err, len(records))
	}
}

func (m *move) alert() string {
	if a, ok := m.Local().StorageAlert(m.Node.ID, cluster.AlertUnproved, volumeID); ok {
		return a.Message
	}
	return ""
}

// Whatever is wrong with the copy that should stay, the released one outlasts its day and a full disk,
// and an alert says why. It goes when the other one is back.
func TestSweep_DeletesNothingWithoutAProof(t *testing.T) {
	for want, fault := range map[string]func(*move){
		"missing":         func(m *move) { m.must(os.Remove(m.current)) },
		"truncated":       func(m *move) { m.must(os.Truncate(m.current, 4096)) },
		"does not answer": func(m *move) { m.unreachable = true },
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMove(t)
			m.setAside()
			m.after(time.Second, true) // This first proof does not count later.
			fault(m)
			m.source.headroom = func(int64) int64 { return math.MaxInt64 }
			m.after(cluster.SetAsideFor, true)
			if m.after(alertAfter, true); !strings.Contains(m.alert(), want) {
				t.Errorf("the alert is %q, want %q", m.alert(), want)
			}
			m.unreachable = false
			m.repair()
			if m.after(retryProofEvery, false); m.alert() != "" {
				t.Errorf("the alert %q stays", m.alert())
			}
		})
	}
}

// A copy stays for a day, unless its space is needed or its volume is deleted.
func TestSweep_KeepsACopyForADay(t *testing.T) {
	for name, end := range map[string]func(*move){
		"a day passes":       func(*move) { time.Sleep(time.Minute) },
		"the disk fills":     func(m *move) { m.source.headroom = func(int64) int64 { return math.MaxInt64 } },
		"a copy needs space": func(m *move) { m.source.Reclaim(m.device(), math.MaxInt64) },
		"the owner deletes":  func(m *move) { m.unreachable = true; m.Must(&cluster.DeleteVolume{ID: volumeID}) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMove(t)
				m.setAside()
				if m.after(cluster.SetAsideFor-time.Minute, true); m.source.Reclaimable(m.device()) == 0 {
					t.Error("the copy does not count as free space")
				}
				end(m)
				if m.after(time.Second, false); m.source.Reclaimable(m.device()) != 0 {
					t.Error("its space still counts")
				}
			})
		})
	}
}

func (m *move) device() uint64 {
	var st unix.Stat_t
	m.must(unix.Stat(m.source.Dir, &st))
	return st.Dev
}

// A file that cannot be set aside stays in its place until there is a proof, and so does one that would
// be overwritten.
func TestRelease_WaitsInPlaceForItsProof(t *testing.T) {
	m := newMove(t)
	m.must(os.Remove(m.current))
	for _, err := range []error{
		m.release(InPlace(volumeID)),
		m.release(OfVolume(volumeID, 0, filepath.Join(m.source.Dir, "no such pool", "\x00"), m.old)),
		m.source.BeforeOverwrite(t.Context(), "a", volumeID, m.source.Dir, false),
	} {
		if _, gone := os.Stat(m.old); gone != nil || cluster.CodeOf(err) != cluster.Unavailable || !strings.Contains(err.Error(), missingFile) {
			t.Errorf("the answer is %v, and the file: %v", err, gone)
		}
	}
	m.write(m.current)
	if err := m.release(InPlace(volumeID)); err == nil {
		t.Error("a file that was reported as lost counts as a proof")
	}
	m.repair()
	m.must(m.release(InPlace(volumeID)))
}

// A file that is set aside is never changed through another name.
func TestBeforeOverwrite_LeavesNoCopyThatWouldChange(t *testing.T) {
	m := newMove(t)
	reused := m.old + "-reused"
	m.must(os.Link(m.old, reused))
	m.setAside()
	m.must(m.source.BeforeOverwrite(t.Context(), "a", volumeID, m.source.Dir, false))
	var st unix.Stat_t
	if m.must(unix.Stat(reused, &st)); st.Nlink != 1 {
		t.Errorf("the file has %d names", st.Nlink)
	}
	m.after(0, disk.Reflinks(m.source.Dir))
}

// Two names in the directory of released files do not make a file the one that is about to be written.
func TestBeforeOverwrite_KeepsACopyThatIsOnlySetAside(t *testing.T) {
	m := newMove(t)
	m.setAside()
	first := name{id: volumeID, version: "0"}
	second := name{id: volumeID, version: keptVersion("a", 1)}
	m.must(os.Link(first.in(m.source.Dir), second.in(m.source.Dir)))
	m.must(m.source.BeforeOverwrite(t.Context(), "a", volumeID, m.source.Dir, false))
	if left, err := list(m.source.Dir); len(left) != 2 {
		t.Errorf("the files that are left are %v (%v)", left, err)
	}
}

// The file that stayed is lost, and an operator continues from the one that was set aside.
func TestRecoverVolume_ContinuesFromTheCopy(t *testing.T) {
	m := newMove(t)
	m.setAside()
	m.must(os.Remove(m.current))
	if m.after(0, true); !m.volume().Lost() {
		t.Errorf("the volume is %+v", m.volume())
	}
	m.Must(&cluster.RecoverVolume{ID: volumeID, Copy: 1})
	m.source.recoverVolumes(t.Context(), m.Local())
	v := m.volume()
	f, err := os.Open(files(m.source.Dir).path(v.File.Place))
	m.must(err)
	defer f.Close()
	head := make([]byte, 4)
	if _, err := f.Read(head); string(head) != "data" || v.File.Node != m.Node.ID || v.Status != cluster.VolumeAvailable {
		t.Errorf("the volume is %+v, and begins with %q (%v)", v, head, err)
	}
}

// A copy of several disks keeps its record until each of them has its proof.
func TestDelete_KeepsTheRecordThatAnotherDiskNeeds(t *testing.T) {
	m := newMove(t)
	m.setAside()
	m.unreachable = true
	record := slices.Collect(m.Local().SetAsideOn(m.Node.ID))[0]
	if err := m.source.delete(t.Context(), m.source.Dir, name{id: "a", disk: "root"}, record); cluster.CodeOf(err) != cluster.Unavailable {
		t.Errorf("the answer is %v", err)
	}
	m.after(0, true)
}

// The file of a detached volume in the default pool vanishes. Neither the source's released file nor a
// single look causes a report.
func TestAudit_ReportsAMissingFileOfTheDefaultPool(t *testing.T) {
	m := newMove(t)
	look := func(lost bool) {
		t.Helper()
		m.source.audit(t.Context(), m.Local())
		if m.destination.audit(t.Context(), m.Local()); m.volume().Lost() != lost {
			t.Fatalf("the volume is %s: %q", m.volume().Status, m.volume().Fault)
		}
	}
	m.setAside()
	look(false)
	look(false)
	m.must(os.Remove(m.current))
	look(false)
	m.write(m.current)
	look(false)
	m.must(os.Remove(m.current))
	look(false)
	look(true)
}

// silentHypervisor fails every question about a guest's disks.
type silentHypervisor struct {
	virt.DiskKeeper
	err error
}

func (h silentHypervisor) OwnDisks(cluster.InstanceID) (map[uint64][]virt.DiskID, error) {
	return nil, h.err
}

func (h silentHypervisor) FailedDisks(context.Context, cluster.InstanceID, bool) ([]virt.DiskID, error) {
	return nil, h.err
}

// A guest whose I/O errors cannot be read proves nothing. One that is off has none.
func TestCheckGuest_FailsWhileTheErrorsAreUnknown(t *testing.T) {
	m := newMove(t)
	m.Must(&cluster.CreateInstances{Request: "r2", Project: m.Projs["demo"], User: m.Users["demo"],
		Spec:  cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64}},
		Items: []cluster.NewInstance{{ID: "b", Name: "b", Hostname: "b", Node: m.Node.ID, Explanation: &cluster.Explanation{}}}})
	for answer, passes := range map[error]bool{virt.ErrUnavailable: false, virt.ErrNotRunning: true, virt.ErrNotFound: true} {
		m.source.Driver = silentHypervisor{err: answer}
		if err := m.source.checkGuest(t.Context(), m.Local(), "b", virt.DiskRoot); (err == nil) != passes {
			t.Errorf("%v: the check gives %v", answer, err)
		}
	}
}
