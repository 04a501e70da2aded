package mirror

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// builder is a guest whose hypervisor also paces mirrors and sends stopped disks. A number stands for 1 MiB.
type builder struct {
	*guest
	speed, sent atomic.Int64
}

func (b *builder) PaceMirrors(_ context.Context, _ cluster.InstanceID, speed int64) (left int64, _ error) {
	b.speed.Store(speed)
	b.set(func() {
		for _, d := range b.disks {
			if d.mirror != nil {
				left += int64(d.written-d.mirror.answered) << 20
			}
		}
	})
	return left, nil
}

func (b *builder) OpenStopped(_ context.Context, _ cluster.InstanceID, id virt.DiskID) (virt.StoppedDisk, error) {
	s := &stoppedNumbers{of: b}
	b.set(func() { s.count = uint32(b.disks[id].written) })
	return s, nil
}

type stoppedNumbers struct {
	of    *builder
	count uint32
	next  atomic.Uint32
}

func (s *stoppedNumbers) Left() int64  { return int64(s.count-s.next.Load()) << 20 }
func (s *stoppedNumbers) Close() error { return nil }

func (s *stoppedNumbers) Send(_ context.Context, to, _ net.Conn) error {
	for at := s.next.Load(); at < s.count; at = s.next.Add(1) {
		if err := binary.Write(to, binary.BigEndian, [2]uint32{at, at + 1}); err != nil {
			return err
		}
		if _, err := io.ReadFull(to, make([]byte, 1)); err != nil {
			return err
		}
		s.of.sent.Add(1)
		time.Sleep(time.Second / 4)
	}
	return nil
}

// newBuilder returns a world in which a build takes about half a minute.
func newBuilder(t *testing.T) (*world, *builder) {
	w := newWorld(t)
	for range 40 {
		w.guest.write()
	}
	w.guest.disks[virt.DiskRoot].pace = 750 * time.Millisecond
	return w, &builder{guest: w.guest}
}

func (b *builder) daemon() (end func()) {
	ctx, cancel := context.WithCancel(b.w.t.Context())
	b.w.sender = NewSender(SenderConfig{Node: here, Cluster: b.w, Driver: b, Peers: b.w, Sockets: b.w.sockets, Dir: "/s", StopDir: b.w.stops, GoOn: true, Log: quiet})
	var running sync.WaitGroup
	running.Go(func() { b.w.sender.Run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// A build is limited and reports its progress. It continues after a restart of the daemon.
func TestSender_ResumesABuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, b := newBuilder(t)
		settings := w.Local().Settings()
		settings.ReplicaBuilds.MiBps = 200
		w.must(&cluster.PutSettings{Settings: settings})
		defer w.open()()
		end := b.daemon()
		w.goOn(12 * time.Second)
		first := w.instance().Replica
		if p := first.Build.Progress; p.Left == 0 || p.Left >= p.Total || p.BytesPerSecond == 0 || b.speed.Load() != 200<<20 {
			t.Errorf("the progress is %+v, and the limit %d", p, b.speed.Load())
		}
		end()
		defer b.daemon()()
		w.goOn(25 * time.Second)
		if r := w.instance().Replica; r.State != cluster.ReplicaCurrent || r.Epoch != first.Epoch {
			t.Errorf("the replica was %+v, and is %+v", first, r)
		}
	})
}

// A more urgent build takes the only slot. The first one almost stands still until that has ended.
func TestSender_SuspendsABuildForAMoreUrgentOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, b := newBuilder(t)
		settings := w.Local().Settings()
		settings.ReplicaBuilds = cluster.ReplicaBuildSettings{PerNode: 1, MiBps: 7}
		w.must(&cluster.PutSettings{Settings: settings})
		defer w.open()()
		defer b.daemon()()
		w.goOn(2 * time.Second)
		spec := cluster.Spec{Flavor: w.instance().Spec.Flavor, Metadata: map[string]string{cluster.KeyReplicas: "2", cluster.KeyHA: "true"}}
		w.must(&cluster.CreateInstances{Request: "req-2", Project: "p1", User: "u1", Spec: spec,
			Items: []cluster.NewInstance{{ID: "db", Name: "db", Hostname: "db", Node: there, Explanation: &cluster.Explanation{Node: there}}}})
		db, _ := w.Local().Instance("db")
		w.must(&cluster.ReportInstances{Node: there, Reports: []cluster.InstanceReport{{ID: "db", Generation: db.Generation, Epoch: db.Epoch, Power: cluster.PowerRunning}}})
		w.must(&cluster.PlaceReplica{ID: "db", Epoch: db.Epoch, Node: here, Whole: true})
		w.goOn(10 * time.Second)
		suspended := b.speed.Load()
		w.must(&cluster.UpdateInstance{ID: "db", Metadata: &map[string]string{}})
		if w.goOn(25 * time.Second); suspended != suspendedSpeed || b.speed.Load() != 7<<20 {
			t.Errorf("the limit was %d, and then %d", suspended, b.speed.Load())
		}
	})
}

// A build may take any time, but not stand still for stallLimit.
func TestObserve_FailsOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.lead()
		c := NewSender(SenderConfig{Node: here, Cluster: w, Log: quiet}).newLink(w.instance())
		const step = 15 * time.Second
		began, left := time.Now(), int64(1<<30)
		for ; c.observe(t.Context(), left) == nil && time.Since(began) < 5*stallLimit; time.Sleep(step) {
			if time.Since(began) < 2*stallLimit {
				left -= leastProgress
			}
		}
		if took := time.Since(began); (took - 3*stallLimit).Abs() > 2*step {
			t.Errorf("it ended after %v", took)
		}
	})
}

// The copy of a stopped guest continues where its connection broke, and counts as a clean stop. It never
// becomes current if a disk has changed meanwhile.
func TestSender_BuildsTheReplicaOfAStoppedGuest(t *testing.T) {
	for _, changed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w, b := newBuilder(t)
			w.guest.end(true)
			w.must(&cluster.SetPower{ID: vm, Wanted: cluster.WantOff})
			in := w.instance()
			w.must(&cluster.ReportInstances{Node: here, Reports: []cluster.InstanceReport{{ID: vm, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerShutdown}}})
			defer w.open()()
			defer b.daemon()()
			w.goOn(15100 * time.Millisecond)
			w.receiver.end(func(part, *session) bool { return true })
			if changed {
				b.set(func() { b.disks[virt.DiskRoot].written, b.disks[virt.DiskRoot].at = 41, time.Now() })
			}
			time.Sleep(20 * time.Second)
			w.check()
			switch r := w.instance().Replica; {
			case changed && (r.State != cluster.ReplicaStale || !strings.Contains(r.Note, "were changed")):
				t.Errorf("a disk has changed, and the replica is %+v", r)
			case !changed && (r.State != cluster.ReplicaCurrent || b.sent.Load() != 120 || w.sender.recordedStop(w.instance()) == ""):
				t.Errorf("after %d writes the replica is %+v", b.sent.Load(), r)
			}
		})
	}
}

// A disk grows without its replica only after the state has made that stale.
func TestGrowDisk_GivesUpAReplicaThatCannotFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.underWay()()
		w.must(&cluster.ExtendVolume{ID: data, SizeGiB: 2, InUse: true})
		for _, mute := range []bool{true, false} {
			w.set(&w.mute, mute)
			resized := false
			err := w.sender.GrowDisk(t.Context(), vm, virt.DiskID(data), 2<<30, func() error {
				w.is("at the resize", cluster.ReplicaStale)
				resized = true
				return nil
			})
			if resized == mute || (err != nil) != mute {
				t.Errorf("without a quorum: %t; resized: %t, %v", mute, resized, err)
			}
		}
		w.goOn(3 * time.Second)
	})
}
