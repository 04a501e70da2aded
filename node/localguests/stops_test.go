package localguests

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt/sim"
)

const (
	web   = "11111111-1111-4111-8111-111111111111"
	image = "33333333-3333-4333-8333-333333333333"
)

// host is a node with the HA guest web.
type host struct {
	*resttest.Cloud
	Server
	t      *testing.T
	file   string
	frozen bool
	halt   func()
}

func (*host) Base(cluster.BootImage) (string, string, bool)                  { return "/base", "raw", true }
func (*host) Prepare(context.Context, cluster.BootImage, func(string)) error { return nil }

func newHost(t *testing.T) *host {
	driver, err := sim.New(sim.Config{Boot: time.Second, Shutdown: 5 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	h := &host{Cloud: resttest.NewCloud(t), t: t, file: filepath.Join(t.TempDir(), "stops"), halt: func() {}}
	h.Server = Server{ClusterID: h.Local().Authority().ClusterID, Driver: driver, Frozen: func(cluster.InstanceID) bool { return h.frozen }}
	t.Cleanup(func() { h.halt(); driver.Close() })
	h.Must(&cluster.PutImage{Image: cluster.Image{ID: image, Status: cluster.ImageActive, Visibility: cluster.Public,
		Format: cluster.ImageFormat{Disk: "raw", Container: "bare"}, Data: &cluster.ImageData{Root: cluster.Hash{1}, Size: 1}}})
	h.Must(&cluster.CreateInstances{
		Project: h.Projs["demo"], User: h.Users["demo"], Items: []cluster.NewInstance{{ID: web, Name: "web", Hostname: "web", Node: h.Node.ID}},
		Spec: cluster.Spec{Image: image, Metadata: map[string]string{cluster.KeyHA: "true"},
			Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1}},
	})
	h.boot()
	h.expect("running", cluster.VMActive)
	return h
}

// boot starts a reconciler as after a reboot, when it starts every guest that the state wants on.
func (h *host) boot() {
	h.halt()
	log := slog.New(slog.DiscardHandler)
	var err error
	if h.Stops, err = OpenStops(h.file, h.Node.ID, h.Cloud, log); err != nil {
		h.t.Fatal(err)
	}
	l := reconcile.New(reconcile.Config{
		Node: h.Node.ID, Cluster: h.Cloud, Driver: h.Driver, Images: h, Log: log, Incarnation: "new", StopPending: h.Stops.Pending,
	})
	ctx, cancel := context.WithCancel(h.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { l.Run(ctx) })
	h.halt = func() { cancel(); wg.Wait() }
}

func (h *host) askToStop(query, want string) {
	h.t.Helper()
	reply := httptest.NewRecorder()
	h.Handler().ServeHTTP(reply, httptest.NewRequest(http.MethodPost, Path+"stop?"+query, nil))
	if !strings.Contains(reply.Body.String(), want) {
		h.t.Fatalf("stop %s: %s", query, reply.Body)
	}
}

func (h *host) expect(state string, vm cluster.VMState) {
	h.t.Helper()
	time.Sleep(time.Minute)
	in, _ := h.Local().Instance(web)
	if g, err := h.find(h.t.Context(), web); g.State != state || in.Status.VM != vm || in.Status.Task != cluster.TaskNone || in.Crashes != nil {
		h.t.Fatalf("the guest is %s (%v) with %+v, want %s and %s", g.State, err, in.Status, state, vm)
	}
}

// Root powers off a frozen guest without a quorum, and the host reboots. The guest is neither started
// nor reported while the stop is pending. Then it is stopped, also during an upgrade, and can be started.
func TestStop_OutlastsARebootAndTheOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.LoseQuorum(true)
		h.frozen = true
		h.askToStop("guest=db&timeout=1m", "has no guest")
		h.askToStop("guest=web&timeout=1m", "is frozen")
		h.askToStop("guest=web&timeout=1m&force=true", `"off"`)
		h.frozen = false
		h.boot()
		h.LoseQuorum(false)
		h.expect("off", cluster.VMActive)
		go h.Stops.Run(t.Context())
		h.expect("off", cluster.VMStopped)
		h.Must(&cluster.SetPower{ID: web, Wanted: cluster.WantOn})
		h.expect("running", cluster.VMActive)
	})
}

// The stop of an earlier guest of the instance is dropped. A guest that is too slow keeps its power.
func TestStop_OfAFormerOrSlowGuest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		go h.Stops.Run(t.Context())
		if err := h.Stops.add(web, 0); err != nil {
			t.Fatal(err)
		}
		h.expect("running", cluster.VMActive)
		h.LoseQuorum(true)
		h.askToStop("guest=web&timeout=1s", "has not shut down, and is running")
		h.expect("off", cluster.VMActive)
		h.LoseQuorum(false)
		h.expect("off", cluster.VMStopped)
	})
}

// The stop cannot be written at first. The guest stops all the same, and the file follows.
func TestStop_NeedsNoDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.file = filepath.Join(h.file, "stops")
		h.boot()
		h.LoseQuorum(true)
		go h.Stops.Run(t.Context())
		h.askToStop("guest=web&timeout=1m", "could not be saved")
		if err := os.Mkdir(filepath.Dir(h.file), 0o700); err != nil {
			t.Fatal(err)
		}
		h.expect("off", cluster.VMActive)
		h.boot()
		if in, _ := h.Local().Instance(web); !h.Stops.Pending(in) {
			t.Error("the next daemon does not know the stop")
		}
	})
}
