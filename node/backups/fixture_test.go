package backups

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/volumes"
	"github.com/kilonova/kilonova/virt"
)

const (
	mib      = 1 << 20
	diskSize = 3 * mib
	server   = cluster.InstanceID("web")
)

// testNode is a cluster of one node with a running server and a target. It is also the node's host.
type testNode struct {
	*resttest.Cloud
	t        *testing.T
	dir      string // of the target
	files    string // has a file for each disk and checkpoint
	timing   timing
	registry *prometheus.Registry
	metrics  *Metrics
	stop     func()

	mu          sync.Mutex
	moments     map[string][]byte  // by disk and name
	checkpoints bool               // the volumes' backend is a Checkpointer
	blocked     bool               // and its checkpoints hang
	request     virt.BackupRequest // the last one
	read        func() error       // called before each read through the hypervisor
	outdated    error              // the result of CheckRestored
}

func newTestNode(t *testing.T) *testNode {
	// Unlike t.TempDir, this tolerates a cancelled write that is still under way when the test ends.
	dir, err := os.MkdirTemp("", "target")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	n := &testNode{
		Cloud: resttest.NewCloud(t), t: t, dir: dir, files: t.TempDir(), timing: defaultTiming,
		registry: prometheus.NewRegistry(), moments: map[string][]byte{},
	}
	const brief = 5 * time.Millisecond
	n.timing.pace, n.timing.tick, n.timing.progress, n.timing.linger, n.timing.probeFaulty = 0, brief, brief, time.Minute, brief
	n.timing.attempts, n.timing.retries = backoff.Policy{Min: brief, Max: brief}, backoff.Policy{Min: brief, Max: brief}
	n.metrics = NewMetrics(n.registry, n.Local)

	n.do(&cluster.CreateInstances{Project: n.Projs["demo"], User: "u1", Spec: cluster.Spec{
		Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1},
		Boot:   cluster.BootSource{Properties: map[string]string{"hw_firmware_type": "uefi"}},
	}, Items: []cluster.NewInstance{{ID: server, Name: "web", Hostname: "web", Node: n.Node.ID}}})
	in, _ := n.Local().Instance(server)
	n.do(&cluster.ReportInstances{Node: n.Node.ID, Reports: []cluster.InstanceReport{
		{ID: server, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning},
	}})
	n.write(cluster.RootDiskID, 0, diskSize)

	target := cluster.BackupTarget{ID: "t", Name: "vault", Dir: n.dir, Home: n.Node.ID}
	if _, err := (Targets{}).Prepare(t.Context(), n.Local(), &target, false); err != nil {
		t.Fatal(err)
	}
	n.do(&cluster.CreateBackupTarget{Target: target})
	return n
}

// run starts the loop, as a daemon does. n.stop ends it.
func (n *testNode) run() {
	l := New(Config{
		Node: n.Node.ID, Version: "test", Cluster: n, Driver: n, Firmware: n, Volumes: n, Metrics: n.metrics,
		Log: slog.New(slog.NewTextHandler(n.t.Output(), nil)),
	})
	l.timing = n.timing
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { l.Run(ctx) })
	n.stop = func() { cancel(); wg.Wait() }
	n.t.Cleanup(n.stop)
}

func (n *testNode) do(op cluster.Op) {
	n.t.Helper()
	if err := loop.Propose(context.Background(), n, op); err != nil {
		n.t.Fatalf("%s: %v", op.Kind(), err)
	}
}

func (n *testNode) await(what string, holds func(*cluster.View) bool) {
	n.t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(n.Local()); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			n.t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// finished waits until a backup is no longer being created, and checks its status and fault.
func (n *testNode) finished(id cluster.BackupID, status cluster.BackupStatus, fault string) (b *cluster.Backup) {
	n.t.Helper()
	n.await("the backup is finished", func(v *cluster.View) bool {
		b, _ = v.Backup(id)
		return b.Status != cluster.BackupCreating && !b.Stored.VerifyRequested
	})
	if b.Status != status || !strings.Contains(b.Fault, fault) {
		n.t.Fatalf("backup %s is %s (%q), want %s (%q)", id, b.Status, b.Fault, status, fault)
	}
	return b
}

func (n *testNode) take(o cluster.CreateBackup) *cluster.Backup {
	n.t.Helper()
	n.do(&o)
	return n.finished(o.ID, cluster.BackupAvailable, "")
}

func (n *testNode) target() *cluster.BackupTarget {
	t, _ := n.Local().BackupTarget("t")
	return t
}

func (n *testNode) repository() *Repository {
	n.t.Helper()
	r, err := Open(n.t.Context(), n.Local(), n.target())
	n.check(err)
	n.t.Cleanup(r.Close)
	return r
}

func (n *testNode) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// manifests returns the sorted IDs of the manifests in the repository.
func (n *testNode) manifests() (ids []string) {
	n.t.Helper()
	all, _, err := n.repository().List(n.t.Context())
	n.check(err)
	for _, m := range all {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	return ids
}

// stored returns the start of a disk of a backup.
func (n *testNode) stored(b *cluster.Backup, disk string) []byte {
	n.t.Helper()
	r := n.repository()
	m, err := r.Manifest(n.t.Context(), b.Stored.Manifest)
	n.check(err)
	reader, err := r.OpenDisk(n.t.Context(), m, disk)
	n.check(err)
	defer reader.Close()
	d, _ := m.Disk(disk)
	data, err := io.ReadAll(io.NewSectionReader(reader, 0, min(d.Size, 2*diskSize)))
	n.check(err)
	return data
}

// matches checks that a backup has the present content of disks.
func (n *testNode) matches(b *cluster.Backup, disks ...string) {
	n.t.Helper()
	for _, disk := range disks {
		if !bytes.Equal(n.stored(b, disk), n.content(disk)) {
			n.t.Errorf("disk %s of backup %s differs from its source", disk, b.ID)
		}
	}
}

// pauseAt makes the loop wait at a failpoint. reached waits until it does, and resume lets it go on.
func (n *testNode) pauseAt(point string) (reached, resume func()) {
	file := filepath.Join(n.t.TempDir(), "paused")
	n.inject(point + "=1*wait:" + file)
	return func() {
		n.t.Helper()
		n.await("the loop is at "+point, func(*cluster.View) bool { _, err := os.Stat(file); return err == nil })
	}, func() { os.Remove(file) }
}

func (n *testNode) inject(spec string) {
	n.check(failpoint.Set(spec))
	n.t.Cleanup(func() { _ = failpoint.Set("") })
}

// addVolume gives the server a volume with random content.
func (n *testNode) addVolume(id cluster.VolumeID) {
	n.do(&cluster.CreateVolume{Volume: cluster.Volume{ID: id, Project: n.Projs["demo"], User: "u1", SizeGiB: 1, Type: cluster.DefaultVolumeType}})
	n.attach(id)
	n.write(string(id), 0, diskSize)
}

func (n *testNode) attach(id cluster.VolumeID) {
	n.do(&cluster.AttachVolume{Volume: id, Attachment: cluster.Attachment{ID: cluster.AttachmentID(rand.Text()), Instance: server}})
	v, _ := n.Local().Volume(id)
	n.do(&cluster.ReportVolumes{Node: n.Node.ID, Volumes: []cluster.VolumeReport{{ID: id, Generation: v.Generation, SizeGiB: 1}}})
	n.reportAttachment(id, true)
}

func (n *testNode) detach(id cluster.VolumeID) {
	n.do(&cluster.DetachVolume{Volume: id, Instance: server})
	n.reportAttachment(id, false)
}

func (n *testNode) reportAttachment(id cluster.VolumeID, attached bool) {
	in, _ := n.Local().Instance(server)
	report := n.Local().ReportOn(id, in)
	report.Attached, report.Detached = attached, !attached
	n.do(&cluster.ReportVolumes{Node: n.Node.ID, Attachments: []cluster.AttachmentReport{report}})
}

func (n *testNode) write(disk string, offset, length int64) {
	f, err := os.OpenFile(filepath.Join(n.files, disk), os.O_WRONLY|os.O_CREATE, 0o600)
	n.check(err)
	defer f.Close()
	_, err = io.CopyN(io.NewOffsetWriter(f, offset), rand.Reader, length)
	n.check(err)
}

func (n *testNode) content(disk string) []byte {
	data, _ := os.ReadFile(filepath.Join(n.files, disk))
	return data
}

// changes compares the content of a disk with that of an earlier moment.
func (n *testNode) changes(disk string, now []byte, since string) (changed []virt.Extent, known bool) {
	before, known := n.moments[disk+"@"+since]
	for at := 0; known && at < len(now); at += mib {
		if !bytes.Equal(now[at:at+mib], before[at:at+mib]) {
			changed = append(changed, virt.Extent{Offset: int64(at), Length: mib})
		}
	}
	return changed, known
}

// OpenBackup implements virt.Backups.
func (n *testNode) OpenBackup(ctx context.Context, _ cluster.InstanceID, r virt.BackupRequest) (*virt.Backup, error) {
	if r.AtMoment != nil {
		if err := r.AtMoment(ctx); err != nil {
			return nil, err
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.request = r
	b := &virt.Backup{Quiesced: r.Quiesce, Close: func() error { return nil }}
	for _, d := range r.Disks {
		data := n.content(string(d.ID))
		disk := virt.DiskReader{ReaderAt: hookedReader{bytes.NewReader(data), n.read}, ID: d.ID, Size: diskSize, Data: []virt.Extent{{Length: diskSize}}}
		disk.Changed, disk.ChangesKnown = n.changes(string(d.ID), data, d.Since)
		n.moments[string(d.ID)+"@"+r.Name] = data
		b.Disks = append(b.Disks, disk)
	}
	return b, nil
}

type hookedReader struct {
	io.ReaderAt
	before func() error
}

func (r hookedReader) ReadAt(p []byte, offset int64) (int, error) {
	if r.before != nil {
		if err := r.before(); err != nil {
			return 0, err
		}
	}
	return r.ReaderAt.ReadAt(p, offset)
}

func (n *testNode) FirmwareModified(cluster.InstanceID) (time.Time, error) { return time.Time{}, nil }

func (n *testNode) FirmwareState(context.Context, cluster.InstanceID, uint64, uint64) (cluster.FirmwareState, error) {
	return cluster.FirmwareState{TPM: []byte("the guest's keys")}, nil
}

// ReadIdle implements Volumes. Every image is the file "image".
func (n *testNode) ReadIdle(_ context.Context, _ *cluster.View, d cluster.PlannedDisk) (volumes.Source, func(), error) {
	if d.Image != nil {
		d.Name = "image"
	}
	return volumes.Source{Location: filepath.Join(n.files, d.Name), Format: "raw"}, func() {}, nil
}

// Checkpoints implements Volumes.
func (n *testNode) CheckRestored(context.Context, *cluster.Instance) error { return n.outdated }

func (n *testNode) Checkpoints(v *cluster.Volume) (volumes.Checkpointer, volumes.Ref, error) {
	if !n.checkpoints {
		return nil, volumes.Ref{}, nil
	}
	return n, volumes.Ref{Name: string(v.ID)}, nil
}

func (n *testNode) Checkpoint(ctx context.Context, v volumes.Ref, _, name string) error {
	if n.blocked {
		<-ctx.Done()
		return ctx.Err()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.moments[v.Name+"@"+name] = n.content(v.Name)
	return os.WriteFile(filepath.Join(n.files, v.Name+"@"+name), n.content(v.Name), 0o600)
}

func (n *testNode) ReadCheckpoint(_ context.Context, v volumes.Ref, _, name, since string) (c volumes.CheckpointContent, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	data, ok := n.moments[v.Name+"@"+name]
	if !ok {
		return c, fmt.Errorf("there is no checkpoint %s", name)
	}
	c.Source = volumes.Source{Location: filepath.Join(n.files, v.Name+"@"+name), Format: "raw"}
	c.Changed, c.ChangesKnown = n.changes(v.Name, data, since)
	return c, nil
}

func (n *testNode) PruneCheckpoints(_ context.Context, v volumes.Ref, _ string, keep func(string) bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for key := range n.moments {
		if name, ok := strings.CutPrefix(key, v.Name+"@"); ok && !keep(name) {
			delete(n.moments, key)
		}
	}
	return nil
}
