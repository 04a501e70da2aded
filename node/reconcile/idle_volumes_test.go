package reconcile

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// offered has the first instance run, and asks for a volume for it, whose file is not made yet.
func (w *world) offered() {
	w.restart(w.sim, attached{}, "boot-1", "boot-1")
	w.create(one, here)
	w.settle(5 * time.Second)
	w.stop()
	w.must(&cluster.CreateVolume{Volume: cluster.Volume{ID: "v", Project: "p1", User: "u1", Name: "v", SizeGiB: 1, Type: cluster.DefaultVolumeType}})
	w.must(&cluster.AttachVolume{Volume: "v", Attachment: cluster.Attachment{ID: "a", Instance: one}})
}

func (w *world) made() {
	view, _ := w.Latest()
	v, _ := view.Volume("v")
	w.must(&cluster.ReportVolumes{Node: here, Volumes: []cluster.VolumeReport{{ID: "v", Generation: v.Generation, SizeGiB: 1}}})
}

// given has the first instance run with the volume, and its daemon be down.
func (w *world) given() {
	w.offered()
	w.made()
	w.works(5 * time.Second)
	w.stop()
	w.must(&cluster.ReportVolumes{Node: here, Attachments: []cluster.AttachmentReport{{Volume: "v", Instance: one, Epoch: w.instance(one).Epoch, Attached: true}}})
}

func (w *world) works(d time.Duration) {
	w.restart(w.sim, attached{}, "boot-1", "boot-1")
	w.settle(d)
}

func (w *world) volumeIs(when string, want cluster.VolumeStatus, disks string) {
	w.t.Helper()
	view, _ := w.Latest()
	v, _ := view.Volume("v")
	if h, _ := w.sim.Look(one); v.Status != want || h.Domain.Disks != disks {
		w.t.Fatalf("%s: the volume is %s, and the domain has %q; want %s and %q", when, v.Status, h.Domain.Disks, want, disks)
	}
}

// A server is put in error while its volume is still being made, and then the hypervisor does not answer. The volume is free at no time: the guest may yet get it,
// and does. The server stays as its administrator left it.
func TestTend_AVolumeWaitsForItsFileAndForTheHypervisor(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.offered()
		w.must(&cluster.ResetInstance{ID: one, State: cluster.VMError})
		w.works(time.Minute)
		w.volumeIs("without a file", cluster.VolumeAttaching, "")
		w.sim.SetFault(sim.OpAttachDisk, sim.Fault{Hang: true})
		w.made()
		w.settle(5 * time.Minute)
		w.volumeIs("without an answer", cluster.VolumeAttaching, "")
		w.sim.SetFault(sim.OpAttachDisk, sim.Fault{})
		w.settle(startTimeout + 3*volumeSyncInterval)
		w.volumeIs("at last", cluster.VolumeInUse, "v")
		w.expects("at last", cluster.VMError, virt.PowerRunning)
	})
}

// The hypervisor refuses a volume to a server in error. It is free again.
func TestTend_AVolumeThatIsRefusedIsFree(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.offered()
		w.made()
		w.must(&cluster.ResetInstance{ID: one, State: cluster.VMError})
		w.sim.SetFault(sim.OpAttachDisk, sim.Fault{FailRate: 1})
		w.works(5 * time.Second)
		w.volumeIs("refused", cluster.VolumeAvailable, "")
	})
}

// The guest of a server in error runs on, and does not let go of its volume. Nobody else gets that, until the guest is off.
func TestTend_AVolumeThatAGuestKeepsStaysInUse(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.given()
		w.sim.SetFault(sim.OpDetachDisk, sim.Fault{Hold: true})
		w.must(&cluster.DetachVolume{Volume: "v", Instance: one})
		w.must(&cluster.ResetInstance{ID: one, State: cluster.VMError})
		w.works(2 * time.Minute)
		w.volumeIs("kept", cluster.VolumeInUse, "v")
		if err := w.sim.Stop(t.Context(), one, virt.Destroy); err != nil {
			t.Fatal(err)
		}
		w.must(&cluster.DetachVolume{Volume: "v", Instance: one})
		w.settle(5 * time.Second)
		w.volumeIs("off", cluster.VolumeAvailable, "")
		w.expects("off", cluster.VMError, virt.PowerOff)
	})
}

// A volume is detached, and its server paused at once. A guest that stands still lets go of nothing, so it is asked before.
func TestLoop_AVolumeGoesBeforeItsGuestIsPaused(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.given()
		w.sim.SetFault(sim.OpDetachDisk, sim.Fault{Slow: 10 * time.Second})
		w.must(&cluster.DetachVolume{Volume: "v", Instance: one})
		w.must(&cluster.SetPower{ID: one, Action: "pause"})
		w.works(5 * time.Second)
		if p := w.power(one); p != virt.PowerRunning {
			t.Errorf("while it is asked for the volume the guest is %v", p)
		}
		w.settle(time.Minute)
		w.expects("paused", cluster.VMPaused, virt.PowerPaused)
	})
}

// detour is a way to the cluster on which what is said of volumes is held up, and nobody is told what became of it.
type detour struct {
	*cloud
	closed atomic.Bool
	held   chan cluster.Command
}

func (d *detour) Propose(ctx context.Context, c cluster.Command) (cluster.Result, error) {
	if _, volumes := c.Op.(*cluster.ReportVolumes); !volumes || !d.closed.Load() {
		return d.cloud.Propose(ctx, c)
	}
	select {
	case d.held <- c:
	default:
	}
	return cluster.Result{}, cluster.Errorf(cluster.Unavailable, "the outcome is unknown")
}

// detoured runs a daemon whose way to the cluster is a detour, closed.
func (w *world) detoured(driver virt.Driver) *detour {
	way := &detour{cloud: w.cloud, held: make(chan cluster.Command, 1)}
	way.closed.Store(true)
	loop := New(Config{Node: here, Cluster: way, Driver: driver, Images: w.images, Volumes: attached{}, Log: slog.New(slog.DiscardHandler)})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); loop.Run(ctx) }()
	w.stop = func() { cancel(); <-done }
	return way
}

// A node says that a suspended guest cannot get its volume, and hears no answer. The server is resumed, and then the word arrives and takes the volume back. The guest must
// not have got it meanwhile.
func TestTend_ALateWordFreesNoVolumeThatAGuestHas(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.offered()
		if err := w.sim.Save(t.Context(), one); err != nil {
			t.Fatal(err)
		}
		w.made()
		w.must(&cluster.SetPower{ID: one, Action: "suspend"})
		way := w.detoured(w.sim)
		w.settle(10 * time.Second)
		w.must(&cluster.SetPower{ID: one, Action: "resume"})
		w.settle(30*time.Second + time.Millisecond)
		if h, _ := w.sim.Look(one); h.Domain.Disks != "" {
			t.Fatal("the guest has got a volume that is about to be free")
		}
		if _, err := w.cloud.Propose(t.Context(), <-way.held); err != nil {
			t.Fatal(err)
		}
		way.closed.Store(false)
		w.settle(10 * time.Second)
		w.volumeIs("resumed", cluster.VolumeAttaching, "") // until those who watch the guests have seen that
		w.expects("resumed", cluster.VMActive, virt.PowerRunning)
	})
}

// A server in error gets a Ceph volume only when fencing allows it, as any other server does.
func TestSyncVolumes_WaitsForCephFencing(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.restart(w.sim, attached{}, "boot-1", "boot-1")
		w.create(one, here)
		w.settle(5 * time.Second)
		w.stop()
		w.must(&cluster.AddCephPool{TypeID: "type", Pool: cluster.CephPool{ID: "pool", Name: "fast", FSID: "fsid", Monitors: []string{"mon"},
			Pool: "vols", User: "u", Key: "AQAAAAAAAAAAABAAMDEyMzQ1Njc4OWFiY2RlZg=="}})
		view, _ := w.Latest()
		pool, _ := view.CephPool("fast")
		node, _ := view.Node(here)
		node = node.Clone()
		node.Host.Traits = append(node.Host.Traits, pool.Backend().Trait())
		w.must(&cluster.UpdateNode{Node: *node})
		w.must(&cluster.CreateVolume{Volume: cluster.Volume{ID: "v", Project: "p1", User: "u1", Name: "v", SizeGiB: 1, Type: "fast"}})
		w.made()
		w.must(&cluster.AttachVolume{Volume: "v", Attachment: cluster.Attachment{ID: "a", Instance: one}})
		w.must(&cluster.ResetInstance{ID: one, State: cluster.VMError})
		w.works(time.Minute)
		w.volumeIs("while the node cannot be fenced", cluster.VolumeAttaching, "")
		w.must(&cluster.RecordCephAddresses{Ceph: "fsid", Node: here, Addresses: []string{"10.0.0.1"}})
		w.settle(5 * time.Minute)
		w.volumeIs("afterwards", cluster.VolumeInUse, "v")
	})
}
