package volumes

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/virt/disk"
)

func TestDemandOf_FollowsSizeAndStorage(t *testing.T) {
	c := resttest.NewCloud(t)
	for kind, want := range map[string]pool{"local": localPool, "shared": "shared"} {
		id := cluster.VolumeID(rest.NewUUID())
		c.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: id, Project: c.Projs["demo"], User: c.Users["demo"], SizeGiB: 400, Type: kind}})
		got := demandOf(c.Local(), c.Node.ID, task{kind: uploadVolume, id: string(id)})
		if got.pool != want || got.limit < 3*disk.CopyTime(400*bytesPerGiB) {
			t.Errorf("the upload of 400 GiB of type %s gets %+v", kind, got)
		}
	}
}

// Every kind of failure is reported in the end: a time limit at once, a refusal at the third attempt,
// and an outage after an hour.
func TestFailures_AreReportedWhenTheyRepeat(t *testing.T) {
	tooSlow := within(t.Context(), time.Nanosecond, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		first, later error
		want         int // the attempt that is reported, with one a minute
	}{
		"time limit":              {tooSlow, tooSlow, 1},
		"refusal":                 {refused, refused, 3},
		"outage":                  {ErrBackendUnavailable, ErrBackendUnavailable, 61},
		"refusal after an outage": {ErrBackendUnavailable, refused, 4},
	} {
		var f failures
		for err, now := c.first, time.Now(); !f.add(err, now) && f.attempts < 1000; {
			err, now = c.later, now.Add(time.Minute)
		}
		if f.attempts != c.want {
			t.Errorf("%s: attempt %d is reported, want %d", name, f.attempts, c.want)
		}
	}
}

// hungBackend blocks in Create whatever becomes of the context, as a system call on a hung mount does.
type hungBackend struct {
	Backend
	entered, release chan struct{}
}

func (b hungBackend) Create(context.Context, Ref, Source, int64) error {
	b.entered <- struct{}{}
	<-b.release
	return ErrBackendUnavailable
}

// Tasks on the shared directory hang in all their slots. A local volume is created all the same, and
// the loop ends when it is told to.
func TestRun_IsNotHeldUpByHungSharedStorage(t *testing.T) {
	h := newVolumeHost(t)
	h.shareDir()
	h.stop()
	backends := directories(t, h.shared)
	hung := hungBackend{backends.builtIn[cluster.BackendShared], make(chan struct{}, maxTasks+1), make(chan struct{})}
	defer close(hung.release)
	backends.builtIn[cluster.BackendShared] = hung
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		New(Config{Node: h.Node.ID, Backends: backends, Cluster: h.Cloud, Driver: h.sim, Log: slog.New(slog.DiscardHandler)}).Run(ctx)
	}()
	needed := func(kind string) cluster.VolumeID {
		id := cluster.VolumeID(rest.NewUUID())
		h.asked(h.Node.ID, cluster.NewVolume{New: &cluster.Volume{ID: id, SizeGiB: 1, Type: kind},
			Attachment: cluster.Attachment{ID: cluster.AttachmentID(id), Boot: true}})
		return id
	}
	for range maxTasks {
		needed("shared")
		<-hung.entered
	}
	local := needed("local")
	h.until("the local volume is created", func(v *cluster.View) bool { vol, _ := v.Volume(local); return vol.File.SizeGiB > 0 })
	cancel()
	select {
	case <-ended:
	case <-time.After(testTimeout):
		t.Error("Run waits for the hung tasks")
	}
}
