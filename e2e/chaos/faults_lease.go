package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// leastOutage outlasts both leases, and a promise of the replica's node.
const leastOutage = 15 * time.Second

// freezable reports whether a server is highly available by its replica alone, with no shared volume.
func freezable(a *audit.Account, s *audit.Server) bool {
	return a.Replicated(s) && s.Metadata[cluster.KeyHA] != "" && !slices.ContainsFunc(a.Volumes, func(v audit.Volume) bool {
		return v.Type == audit.SharedType && slices.Contains(s.Volumes, struct{ ID string }{v.ID})
	})
}

// qemus lists the server's QEMUs that are frozen, or those that are not.
func (r *replicatedServer) qemus(frozen bool) ([]lab.QEMU, error) {
	all, err := r.Lab.QEMUs()
	return slices.DeleteFunc(all, func(q lab.QEMU) bool { return q.UUID != r.server.ID || q.Frozen != frozen }), err
}

// freezableQEMU returns the server's QEMU, or errNotNow if the end of its lease would not freeze it.
func (r *replicatedServer) freezableQEMU(ctx context.Context) (lab.QEMU, error) {
	pause(ctx, 2*time.Second) // Its node reports the protection after the replica has become current.
	all, err := r.qemus(false)
	if err != nil {
		return lab.QEMU{}, err
	}
	shared := len(r.disks) != 1+len(r.server.Volumes) // A client was just attaching one.
	if len(all) != 1 || shared || r.formerPeer() != nil || !r.hasTwoCopies(ctx) {
		return lab.QEMU{}, errNotNow
	}
	return all[0], nil
}

// hostsBut lists all hosts but those of some nodes.
func (t *testCluster) hostsBut(but ...*peer) (hosts []*lab.Host) {
	for _, p := range t.peers {
		if !slices.Contains(but, p) {
			hosts = append(hosts, p.Host)
		}
	}
	return hosts
}

// cutAllLinks is the reboot of a switch. The guest must be frozen, and the same QEMU must write again.
func (r *replicatedServer) cutAllLinks(ctx context.Context, w *activeFault) error {
	before, err := r.freezableQEMU(ctx)
	if err != nil {
		return err
	}
	hosts := r.hostsBut()
	w.partition = &partition{sides: [2][]*lab.Host{hosts, hosts}}
	if err := r.Lab.Partition(ctx, slices.Collect(slices.Chunk(hosts, 1))...); err != nil {
		return err
	}
	pause(ctx, max(r.last, leastOutage))
	during, err := r.qemus(true)
	if err := errors.Join(err, r.Lab.Heal(ctx), r.awaitProtected(ctx)); err != nil {
		return err
	}
	after, err := r.qemus(false)
	return errors.Join(err, checkOutlasted(before, during, after))
}

// checkOutlasted checks that a QEMU was the only frozen one in an outage, and is the only one that runs.
func checkOutlasted(q lab.QEMU, frozen, running []lab.QEMU) error {
	if len(frozen) != 1 || frozen[0].PID != q.PID {
		return fmt.Errorf("the guest was not frozen: its QEMU was %+v, and the frozen ones were %+v", q, frozen)
	}
	if len(running) != 1 || running[0].PID != q.PID {
		return fmt.Errorf("the guest did not resume: its QEMU was %+v, and the running ones are %+v", q, running)
	}
	return nil
}

// leaveOnlyTheReplica cuts the server's host off from all but its replica's. Unless one of the two
// leads, that host gives promises and then takes the guest over. Either way the guest must run
// before the links return.
func (r *replicatedServer) leaveOnlyTheReplica(ctx context.Context, w *activeFault) error {
	before, err := r.freezableQEMU(ctx)
	if err != nil {
		return err
	}
	w.partition = &partition{sides: [2][]*lab.Host{{r.home.Host}, r.hostsBut(r.home, r.replica)}}
	if err := r.Lab.Partition(ctx, w.partition.sides[:]...); err != nil {
		return err
	}
	pause(ctx, max(r.last, leastOutage))
	err = r.await(ctx, "the guest runs on one host", func() error {
		all, err := r.qemus(false)
		if err != nil || len(all) != 1 {
			return errors.Join(err, fmt.Errorf("its running QEMUs are %+v", all))
		}
		r.said.say("the guest ran on %s, and runs on %s", before.Host, all[0].Host)
		return nil
	})
	r.hearAll() // The former host deletes the console log when it returns.
	return errors.Join(err, r.Lab.Heal(ctx))
}
