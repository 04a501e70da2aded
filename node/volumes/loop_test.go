package volumes

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// testTimeout limits how long a test waits. It is generous because only failing tests reach it.
const testTimeout = 2 * time.Minute

// noImages is an image service that is not needed.
type noImages struct{}

func (noImages) Base(cluster.BootImage) (path, format string, ok bool) { return "", "", false }

func (noImages) Prepare(context.Context, cluster.BootImage, func(string)) error {
	return errors.New("there are no images")
}

// volumeHost is one node with a simulated hypervisor, real files, and the loops that tend them.
type volumeHost struct {
	*resttest.Cloud
	t    *testing.T
	dir  string
	sim  *sim.Driver
	vols *Loop

	images  reconcile.Images
	sources operate.DiskSources // nil: there are no other nodes
	stop    func()
	shared  string // directory for shared volumes; "": none
}

func newVolumeHost(t *testing.T) *volumeHost {
	t.Helper()
	testenv.NeedPrograms(t, "qemu-img", "prlimit")
	d, err := sim.New(sim.Config{})
	if err != nil {
		t.Fatal(err)
	}
	h := &volumeHost{Cloud: resttest.NewCloud(t), t: t, dir: t.TempDir(), sim: d, images: noImages{}}
	h.run()
	t.Cleanup(func() {
		h.stop()
		d.Close()
	})
	return h
}

// run starts the loops, or starts them again as a new daemon would.
func (h *volumeHost) run() {
	files, err := openStore(h.dir, h.shared)
	if err != nil {
		h.t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	h.vols = New(Config{
		Node: h.Node.ID, Backends: Directories(files, h.Node.ID, log), Cluster: h.Cloud, Driver: h.sim,
		Images: h.images, Sources: h.sources, Log: log,
	})
	loop := reconcile.New(reconcile.Config{Node: h.Node.ID, Cluster: h.Cloud, Driver: h.sim, Images: h.images,
		Volumes: h.vols, Log: log, Starts: 2, Incarnation: "b", LastKnown: "b",
		Changed: h.vols.GuestsChanged, Fitted: h.vols.VolumeHotplugged})
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { h.vols.Run(ctx) })
	wg.Go(func() { loop.Run(ctx) })
	h.stop = func() { cancel(); wg.Wait() }
}

// shareDir gives the node a directory for shared volumes.
func (h *volumeHost) shareDir() {
	h.t.Helper()
	h.stop()
	h.shared = h.t.TempDir()
	h.run()
	h.Node.Host.Traits = []string{cluster.TraitSharedVolumes}
	h.Must(&cluster.UpdateNode{Node: h.Node})
}

// until waits for something to be so.
func (h *volumeHost) until(what string, so func(*cluster.View) bool) {
	h.t.Helper()
	for deadline := time.Now().Add(testTimeout); !so(h.Local()); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			h.t.Fatalf("it never came to be that %s", what)
		}
	}
}

func (h *volumeHost) status(id cluster.VolumeID, want cluster.VolumeStatus) {
	h.t.Helper()
	h.until("volume "+string(id)+" is "+string(want), func(v *cluster.View) bool {
		vol, ok := v.Volume(id)
		return ok && vol.Status == want
	})
}

func (h *volumeHost) volume(source *cluster.VolumeSource) cluster.VolumeID {
	h.t.Helper()
	id := cluster.VolumeID(rest.NewUUID())
	h.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: id, Project: h.Projs["demo"], User: h.Users["demo"], SizeGiB: 1, Type: "local", Source: source}})
	return id
}

// server is a running server on this node.
func (h *volumeHost) server(volumes ...cluster.NewVolume) cluster.InstanceID {
	h.t.Helper()
	id := h.asked(h.Node.ID, volumes...)
	h.until("the server runs", func(v *cluster.View) bool {
		in, ok := v.Instance(id)
		return ok && in.Status.VM == cluster.VMActive
	})
	return id
}

// asked is a server that a node was asked for.
func (h *volumeHost) asked(node cluster.NodeID, volumes ...cluster.NewVolume) cluster.InstanceID {
	h.t.Helper()
	id := cluster.InstanceID(rest.NewUUID())
	spec := cluster.Spec{Name: "vm", Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64, RxTxFactor: 1}}
	spec.Boot.Volume = len(volumes) > 0
	h.Must(&cluster.CreateInstances{Request: "req", Project: h.Projs["demo"], User: h.Users["demo"], Spec: spec,
		Items: []cluster.NewInstance{{ID: id, Name: "vm", Hostname: "vm", Node: node, Volumes: volumes,
			Explanation: &cluster.Explanation{Node: node}}}})
	return id
}

func (h *volumeHost) disks(id cluster.InstanceID) string {
	h.t.Helper()
	domains, err := h.sim.Domains(context.Background())
	if err != nil {
		h.t.Fatal(err)
	}
	for _, d := range domains {
		if d.ID == id {
			return d.Disks
		}
	}
	return "no domain"
}

func (h *volumeHost) file(id cluster.VolumeID) string {
	return filepath.Join(h.dir, "volumes", string(id), "disk")
}

// A volume goes the whole way: its file is made where the server runs, the guest gets it, it grows, is copied, and goes with its last byte
// only when it is deleted. In the middle the daemon dies and comes back.
func TestVolumes_GoTheWholeWay(t *testing.T) {
	h := newVolumeHost(t)
	in := h.server()
	v := h.volume(nil)
	h.Must(&cluster.AttachVolume{Volume: v, Attachment: cluster.Attachment{ID: "a1", Instance: in}})
	h.stop()
	h.run()
	h.status(v, cluster.VolumeInUse)
	if got := h.disks(in); got != string(v) {
		t.Errorf("the guest has %q", got)
	}
	if err := os.WriteFile(h.file(v), []byte("precious"), 0o600); err != nil { // cuts it short, as no guest could
		t.Fatal(err)
	}
	if err := os.Truncate(h.file(v), 1<<30); err != nil {
		t.Fatal(err)
	}
	h.Must(&cluster.ExtendVolume{ID: v, SizeGiB: 2, InUse: true})
	h.status(v, cluster.VolumeInUse)
	if info, err := os.Stat(h.file(v)); err != nil || info.Size() != 2<<30 || info.Mode().Perm()&0o077 != 0 {
		t.Errorf("%v, %v", info, err)
	}
	h.Must(&cluster.DetachVolume{Volume: v, Instance: in})
	h.status(v, cluster.VolumeAvailable)
	if got := h.disks(in); got != "" {
		t.Errorf("the guest has %q", got)
	}
	c := cluster.VolumeID(rest.NewUUID())
	h.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: c, Project: h.Projs["demo"], User: h.Users["demo"], SizeGiB: 2, Type: "local",
		Source: &cluster.VolumeSource{Volume: v}}})
	h.status(c, cluster.VolumeAvailable)
	f, err := os.Open(h.file(c))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 8)
	if _, err := f.Read(b); err != nil || string(b) != "precious" {
		t.Errorf("the copy begins with %q, %v", b, err)
	}
	h.Must(&cluster.DeleteVolume{ID: v})
	h.until("the volume is gone", func(view *cluster.View) bool { _, there := view.Volume(v); return !there })
	if _, err := os.Stat(h.file(v)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("its file is there: %v", err)
	}
}

// A server boots from a volume that is made with it and goes with it.
func TestVolumes_ServersBootFromThem(t *testing.T) {
	h := newVolumeHost(t)
	boot := cluster.VolumeID(rest.NewUUID())
	in := h.server(cluster.NewVolume{New: &cluster.Volume{ID: boot, SizeGiB: 1, Type: "local"},
		Attachment: cluster.Attachment{ID: "a1", Boot: true, DeleteOnTermination: true}})
	h.status(boot, cluster.VolumeInUse)
	h.Must(&cluster.DeleteInstance{ID: in, Request: "req"})
	h.until("server and volume are gone", func(v *cluster.View) bool {
		_, server := v.Instance(in)
		_, disk := v.Volume(boot)
		return !server && !disk
	})
}

// The state asks for a volume whose original is gone. The user is told after a few attempts, and no server waits for it for ever.
func TestVolumes_WhatCannotBeMadeIsTold(t *testing.T) {
	h := newVolumeHost(t)
	in := h.server()
	h.Must(&cluster.PutImage{Image: cluster.Image{ID: "33333333-3333-4333-8333-333333333333", Owner: h.Projs["demo"], Name: "i", Status: cluster.ImageActive,
		Visibility: cluster.Private, Format: cluster.ImageFormat{Disk: "raw", Container: "bare"},
		Data: &cluster.ImageData{Root: cluster.Hash{9}, Size: 1, VirtualSize: 1}}})
	v := h.volume(&cluster.VolumeSource{Image: "33333333-3333-4333-8333-333333333333"})
	h.Must(&cluster.AttachVolume{Volume: v, Attachment: cluster.Attachment{ID: "a1", Instance: in}})
	h.status(v, cluster.VolumeError)
	h.until("the server is without it", func(view *cluster.View) bool {
		vol, _ := view.Volume(v)
		return len(vol.Attachments) == 0 && vol.Fault != ""
	})
}

// A domain that was built for an older generation may still get a disk. Nothing is said of it.
func TestAttachments_OnlyThePresentGenerationCounts(t *testing.T) {
	h := newVolumeHost(t)
	h.stop()
	in := cluster.InstanceID(rest.NewUUID())
	h.Must(&cluster.CreateInstances{Request: "req", Project: h.Projs["demo"], User: h.Users["demo"],
		Spec:  cluster.Spec{Name: "vm", Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64, RxTxFactor: 1}},
		Items: []cluster.NewInstance{{ID: in, Name: "vm", Hostname: "vm", Node: h.Node.ID, Explanation: &cluster.Explanation{Node: h.Node.ID}}}})
	v := h.volume(nil)
	h.Must(&cluster.AttachVolume{Volume: v, Attachment: cluster.Attachment{ID: "a1", Instance: in}})
	view := h.Local()
	rec, _ := view.Instance(in)
	d := virt.Domain{ID: in, Stamp: virt.Stamp{Epoch: rec.Epoch, Generation: rec.Generation - 1}, Disks: string(v)}
	if got := attachments(view, rec, d, true); len(got) != 0 {
		t.Errorf("an old domain says %+v", got)
	}
	d.Stamp.Generation++
	if got := attachments(view, rec, d, true); len(got) != 1 || !got[0].Attached {
		t.Errorf("the present domain says %+v", got)
	}
	if got := attachments(view, rec, virt.Domain{}, false); len(got) != 0 {
		t.Errorf("no domain says %+v", got)
	}
}

// attached gives a volume that a running server has.
func (h *volumeHost) attached() (cluster.VolumeID, cluster.InstanceID) {
	h.t.Helper()
	in, v := h.server(), h.volume(nil)
	h.Must(&cluster.AttachVolume{Volume: v, Attachment: cluster.Attachment{ID: "a1", Instance: in}})
	h.status(v, cluster.VolumeInUse)
	return v, in
}

// snapshot has one made of a volume, whoever has that.
func (h *volumeHost) snapshot(v cluster.VolumeID) cluster.SnapshotID {
	n := cluster.VolumeSnapshot{ID: cluster.SnapshotID(rest.NewUUID()), Volume: v, Project: h.Projs["demo"], User: h.Users["demo"]}
	h.Must(&cluster.CreateVolumeSnapshot{Snapshot: n, Force: true})
	return n.ID
}

// A volume is to grow while a snapshot of it is being made. QEMU refuses that as long as it copies, so the volume waits for its turn instead of
// ending in error.
func TestErrands_AVolumeGrowsAfterItsSnapshotIsMade(t *testing.T) {
	h := newVolumeHost(t)
	v, _ := h.attached()
	h.stop()
	h.snapshot(v)
	h.Must(&cluster.ExtendVolume{ID: v, SizeGiB: 2, InUse: true})
	if all := dueTasks(h.Local(), h.Node.ID, cluster.At(time.Now())); len(all) != 1 || all[0].kind != createSnapshot {
		t.Errorf("due at the same time: %v", all)
	}
	h.run()
	h.status(v, cluster.VolumeInUse)
	h.until("the volume has grown", func(view *cluster.View) bool { vol, _ := view.Volume(v); return vol.File.SizeGiB == 2 })
}

// A volume is taken from a running server while a snapshot of it is being made. QEMU does not let go of it before it has copied it, and the server's owner is not
// told that it cannot be done.
func TestVolumes_AreDetachedWhenTheirSnapshotIsMade(t *testing.T) {
	h := newVolumeHost(t)
	v, in := h.attached()
	h.sim.SetFault(sim.OpOpenBackup, sim.Fault{Slow: 2 * time.Second})
	n := h.snapshot(v)
	h.Must(&cluster.DetachVolume{Volume: v, Instance: in})
	h.until("the guest has let go of the volume", func(*cluster.View) bool { return h.disks(in) == "" })
	if made, _ := h.Local().Snapshot(n); made.Status != cluster.SnapshotAvailable {
		t.Errorf("the snapshot is %s", made.Status)
	}
	h.status(v, cluster.VolumeAvailable)
}

// The daemon was killed while it copied a volume, and what the copy was for is gone by the time that it is back. Nothing is left of the copy.
func TestVolumes_HalfACopyIsRemoved(t *testing.T) {
	h := newVolumeHost(t)
	v, _ := h.attached()
	h.stop()
	var left []string
	for _, purpose := range []string{"copy-" + rest.NewUUID(), "copy-" + string(v) + "-upload", "export-" + rest.NewUUID()} {
		path := filepath.Join(filepath.Dir(h.file(v)), purpose+"-"+string(h.Node.ID))
		left = append(left, path, path+".tmp")
	}
	for _, path := range left {
		if err := os.WriteFile(path, make([]byte, 1<<20), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	h.run()
	h.until("nothing is left", func(*cluster.View) bool {
		there, err := os.ReadDir(filepath.Dir(h.file(v)))
		return err == nil && len(there) == 1 && there[0].Name() == "disk"
	})
}

// The file system of the shared directory is away for a while, just when a server with a shared volume is switched on. The server waits for it.
func TestVolumes_AServerWaitsForTheSharedDirectory(t *testing.T) {
	h := newVolumeHost(t)
	h.shareDir()
	in := h.server(cluster.NewVolume{New: &cluster.Volume{ID: cluster.VolumeID(rest.NewUUID()), SizeGiB: 1, Type: "shared"},
		Attachment: cluster.Attachment{ID: "a1", Boot: true}})
	is := func(want cluster.VMState) func(*cluster.View) bool {
		return func(v *cluster.View) bool {
			now, _ := v.Instance(in)
			return now.Status.VM == want && now.Status.Task == cluster.TaskNone
		}
	}
	h.Must(&cluster.SetPower{ID: in, Request: "req", Wanted: cluster.WantOff})
	h.until("it is off", is(cluster.VMStopped))
	away := h.shared + ".away"
	if err := os.Rename(h.shared, away); err != nil {
		t.Fatal(err)
	}
	h.Must(&cluster.SetPower{ID: in, Request: "req", Wanted: cluster.WantOn})
	h.until("it waits", func(v *cluster.View) bool {
		now, _ := v.Instance(in)
		return now.Status.VM == cluster.VMError || strings.HasPrefix(now.Status.Note, "waiting")
	})
	if err := os.Rename(away, h.shared); err != nil {
		t.Fatal(err)
	}
	h.until("it runs", is(cluster.VMActive))
}

// The file system of the shared directory is away for longer than it takes to try three times, just when a volume is to be made there.
func TestVolumes_WaitForTheSharedDirectory(t *testing.T) {
	h := newVolumeHost(t)
	h.shareDir()
	away := h.shared + ".away"
	if err := os.Rename(h.shared, away); err != nil {
		t.Fatal(err)
	}
	id := cluster.VolumeID(rest.NewUUID())
	h.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: id, Project: h.Projs["demo"], User: h.Users["demo"], SizeGiB: 1, Type: "shared"}})
	time.Sleep(minRetry<<maxAttempts - minRetry)
	if err := os.Rename(away, h.shared); err != nil {
		t.Fatal(err)
	}
	h.status(id, cluster.VolumeAvailable)
}

// A volume that several servers have is made larger by another node, whose server was the first to have it. The server here is told.
func TestVolumes_GrownElsewhereAreToldHere(t *testing.T) {
	h := newVolumeHost(t)
	h.shareDir()
	other := h.shareWithAnother()
	v := cluster.VolumeID(rest.NewUUID())
	h.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: v, Project: h.Projs["demo"], User: h.Users["demo"], SizeGiB: 1, Type: "shared",
		Traits: cluster.VolumeTraits{Multiattach: true}}})
	h.status(v, cluster.VolumeAvailable)
	far := h.asked(other.ID)
	h.Must(&cluster.AttachVolume{Volume: v, Attachment: cluster.Attachment{ID: "a1", Instance: far}})
	file := filepath.Join(h.shared, "volumes", string(v), "disk")
	otherMakesIt := func(gib int64) {
		vol, _ := h.Local().Volume(v)
		h.Must(&cluster.ReportVolumes{Node: other.ID, Volumes: []cluster.VolumeReport{{ID: v, Generation: vol.Generation, SizeGiB: gib}}})
	}
	if err := os.Mkdir(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	otherMakesIt(1)
	in, _ := h.Local().Instance(far)
	h.Must(&cluster.ReportVolumes{Node: other.ID, Attachments: []cluster.AttachmentReport{{Volume: v, Instance: far, Epoch: in.Epoch, Attached: true}}})
	h.Must(&cluster.AttachVolume{Volume: v, Attachment: cluster.Attachment{ID: "a2", Instance: h.server()}})
	h.status(v, cluster.VolumeInUse)
	h.Must(&cluster.ExtendVolume{ID: v, SizeGiB: 2, InUse: true})
	otherMakesIt(2)
	h.until("the guest here knows", func(*cluster.View) bool { // a simulated one makes the file as large as it is told
		info, err := os.Stat(file)
		return err == nil && info.Size() == 2*bytesPerGiB
	})
}

// A hypervisor that refuses a volume leaves the server well and the volume free, with the reason.
func TestVolumes_RefusedByTheHypervisorLeaveTheServerWell(t *testing.T) {
	h := newVolumeHost(t)
	in := h.server()
	h.sim.SetFault(sim.OpAttachDisk, sim.Fault{FailRate: 1})
	v := h.volume(nil)
	h.Must(&cluster.AttachVolume{Volume: v, Attachment: cluster.Attachment{ID: "a1", Instance: in}})
	h.status(v, cluster.VolumeAvailable)
	view := h.Local()
	if now, _ := view.Instance(in); now.Status.VM != cluster.VMActive {
		t.Errorf("the server is %+v", now.Status)
	}
	if vol, _ := view.Volume(v); vol.Fault == "" || len(vol.Attachments) > 0 {
		t.Errorf("the volume is %+v", vol)
	}
}
