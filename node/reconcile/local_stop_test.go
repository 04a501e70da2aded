package reconcile

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/internal/localguests"
	"github.com/kilonova/kilonova/virt"
)

// Root powers off a frozen guest without a quorum, and the host reboots. The guest is neither resumed
// nor reported while the stop is pending. Then it is stopped, and its user can start it.
func TestLoop_LeavesOffWhatRootStopped(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		file := filepath.Join(t.TempDir(), "stops")
		open := func() *localguests.Stops {
			stops, err := localguests.OpenStops(file, here, w.cloud, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			return stops
		}
		w.create(one, here)
		w.settle(5 * time.Second)
		w.stop()
		w.LoseQuorum(true)
		api := (&localguests.Server{ClusterID: "c1", Driver: w.sim, Stops: open(), Frozen: func(cluster.InstanceID) bool { return true }}).Handler()
		for _, x := range [][2]string{{"db", "has no guest"}, {"web", "is frozen"}, {"web&force=true", `"off"`}} {
			reply := httptest.NewRecorder()
			api.ServeHTTP(reply, httptest.NewRequest(http.MethodPost, "/local/stop?timeout=1m&guest="+x[0], nil))
			if !strings.Contains(reply.Body.String(), x[1]) {
				t.Fatalf("stop %s: %s", x[0], reply.Body)
			}
		}
		stops := open()
		w.lease, w.stopPending = fencing{}, stops.Pending
		w.start("boot-2", "boot-1")
		w.LoseQuorum(false)
		expect := func(power virt.Power, vm cluster.VMState) {
			t.Helper()
			w.settle(time.Minute)
			if status := w.instance(one).Status; w.power(one) != power || status.VM != vm || status.Task != cluster.TaskNone {
				t.Fatalf("the guest is %v with %+v, want %v and %s", w.power(one), status, power, vm)
			}
		}
		expect(virt.PowerOff, cluster.VMActive)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go stops.Run(ctx)
		expect(virt.PowerOff, cluster.VMStopped)
		w.must(&cluster.SetPower{ID: one, Wanted: cluster.WantOn})
		expect(virt.PowerRunning, cluster.VMActive)

		epoch := w.instance(one).Epoch
		for _, late := range []*cluster.RecordLocalStop{{ID: one, Node: there, Epoch: epoch}, {ID: one, Node: here, Epoch: epoch - 1}} {
			if _, err := w.Propose(ctx, cluster.Command{Time: cluster.At(time.Now()), Op: late}); cluster.CodeOf(err) != cluster.Stale {
				t.Errorf("the stop of another guest, %+v: %v", late, err)
			}
		}
	})
}
