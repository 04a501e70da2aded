package volumes

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// movingHost has a running server that has written to its root disk.
func movingHost(t *testing.T) (*volumeHost, cluster.InstanceID) {
	h, id := newVolumeHost(t), cluster.InstanceID(rest.NewUUID())
	h.shareDir()
	h.Must(&cluster.CreateInstances{Request: "req", Project: h.Projs["demo"], User: h.Users["demo"],
		Spec:  cluster.Spec{Name: "vm", Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1, RxTxFactor: 1}},
		Items: []cluster.NewInstance{{ID: id, Name: "vm", Hostname: "vm", Node: h.Node.ID, Explanation: &cluster.Explanation{Node: h.Node.ID}}}})
	h.until("the server runs", func(v *cluster.View) bool {
		in, _ := v.Instance(id)
		return in.Status.VM == cluster.VMActive
	})
	if err := h.sim.GuestWrite(id, "precious"); err != nil {
		t.Fatal(err)
	}
	return h, id
}

func (h *volumeHost) moveToShared(id cluster.InstanceID) string {
	return h.Must(&cluster.MoveDisks{ID: rest.NewUUID(), Instance: id, Pool: cluster.BackendShared}).IDs[0]
}

// moveEnds waits until a move is in a state, with so many files in the shared pool.
func (h *volumeHost) moveEnds(id string, state cluster.DiskMoveState, count int) (files []string) {
	h.t.Helper()
	h.until("the move is "+string(state), func(v *cluster.View) bool {
		m, _ := v.DiskMove(id)
		open, _ := h.sim.DiskMoves(h.t.Context())
		files, _ = filepath.Glob(filepath.Join(h.shared, "volumes", "*", "disk"))
		return m.State == state && len(open) == 0 && len(files) == count
	})
	return files
}

// One copy fails, and one hangs until it is cancelled. The guest keeps its disk, and the targets go.
func TestDiskMove_AFailureKeepsTheSource(t *testing.T) {
	h, id := movingHost(t)
	h.sim.SetFault(sim.OpCopyDisk, sim.Fault{Fail: 1, At: 50})
	h.moveEnds(h.moveToShared(id), cluster.DiskMoveFailed, 0)

	h.sim.SetFault(sim.OpCopyDisk, sim.Fault{Hang: true, At: 50})
	move := h.moveToShared(id)
	h.until("the target exists", func(*cluster.View) bool {
		files, _ := filepath.Glob(filepath.Join(h.shared, "volumes", "*", "disk"))
		return len(files) == 1
	})
	h.Must(&cluster.CancelDiskMove{ID: move})
	h.moveEnds(move, cluster.DiskMoveCancelled, 0)
	if got, _ := h.sim.Look(id); got.Wrote != "precious\n" || got.Domain.Power != virt.PowerRunning {
		t.Errorf("the host has %+v", got)
	}
}

// The daemon ends between the pivot and its commit. The next one finishes the move if the guest is
// still there. If the guest has gone off, its domain gets the source back.
func TestDiskMove_AfterAPivotTheStateDecides(t *testing.T) {
	for _, off := range []bool{false, true} {
		h, id := movingHost(t)
		if err := failpoint.Set(pointMovePivoted + "@" + string(id) + "=error"); err != nil {
			t.Fatal(err)
		}
		move := h.moveToShared(id)
		h.until("the guest has the target", func(*cluster.View) bool { return h.disks(id) != "" })
		h.stop()
		if err := failpoint.Set(""); err != nil {
			t.Fatal(err)
		}
		if off {
			if err := h.sim.Stop(t.Context(), id, virt.Destroy); err != nil {
				t.Fatal(err)
			}
			h.run()
			h.moveEnds(move, cluster.DiskMoveFailed, 0)
			h.until("the domain has its own disk", func(*cluster.View) bool { got, _ := h.sim.Look(id); return got.Wrote == "precious\n" })
			continue
		}
		h.run()
		f, err := os.Open(h.moveEnds(move, cluster.DiskMoveDone, 1)[0])
		if err != nil {
			t.Fatal(err)
		}
		head := make([]byte, 100)
		_, err = f.Read(head)
		f.Close()
		if got, _ := h.sim.Look(id); !strings.Contains(string(head), "precious") || got.Disks || got.Boot != 1 || got.Domain.Power != virt.PowerRunning {
			t.Errorf("the volume holds %q (%v), and the host has %+v", head, err, got)
		}
	}
}

// A stopped server's disk was changed behind its back. The copy must not make it look intact.
func TestDiskMove_RefusesADamagedDisk(t *testing.T) {
	h, id := movingHost(t)
	h.stop()
	if err := h.sim.Stop(t.Context(), id, virt.Destroy); err != nil {
		t.Fatal(err)
	}
	damaged := errors.New("damaged")
	h.vols.cfg.BeforeGrow = func(context.Context, cluster.InstanceID, cluster.VolumeID) error { return damaged }
	c := &diskCopy{diskMove: &diskMove{loop: h.vols}, view: h.Local(), record: &cluster.DiskMove{Instance: id}}
	if err := c.copyIdle(t.Context(), nil); !errors.Is(err, damaged) {
		t.Errorf("the copy ends with %v", err)
	}
}

// A pivot that hangs fails the move in the end. The time for which the guest is frozen does not count.
func TestDiskMove_GivesUpAPivotThatHangs(t *testing.T) {
	w, now := &diskMove{}, time.Now()
	for i, err := range []error{virt.ErrUnavailable, virt.ErrFrozen, virt.ErrFrozen, virt.ErrUnavailable, virt.ErrUnavailable} {
		if got := w.givesUp(err, now.Add(time.Duration(i)*moveStallTimeout)); got != (i == 4) {
			t.Errorf("attempt %d gives up: %t", i, got)
		}
	}
}
