package ops

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// finish judges how the operations ended, brings all guests to where they go on, and sees that they lost nothing.
func (sc *crashCluster) finish(s *harness.Cluster, trials []*trial) {
	s.T.Helper()
	began := time.Now()
	for _, p := range trials {
		p.judge()
	}
	copies := bootImages(s, trials)
	for _, p := range trials {
		if p.Status == "VERIFY_RESIZE" && p.failure == "" {
			p.Reboots(p.before)
			if p.Host == p.home {
				s.T.Errorf("%s: it is still on %s", p.crashCase, p.home)
			}
		}
		if p.Status != "ACTIVE" {
			a, err := p.TryAction(p.serverOp.finish, nil)
			s.Must(errors.Join(err, a.Want(http.StatusAccepted, http.StatusNoContent)))
		}
	}
	for _, p := range trials {
		p.AwaitStatus("ACTIVE")
		p.whole()
		sc.volumeWhole(p)
		if p.serverOp.name == "resize" && p.failure == "" {
			sc.grown[p.ID] = !sc.grown[p.ID]
		}
		if p.serverOp.name == "migrate" && p.Host != p.home {
			s.T.Errorf("%s: it went back to %s, and was on %s", p.crashCase, p.Host, p.home)
		}
	}
	s.LogDuration("all are whole", began)
	for p, id := range copies {
		sc.release(s, p, id)
	}
	s.LogDuration("all copies are gone", began)
}

// judge compares what the answer, the actions and the status say.
func (p *trial) judge() {
	p.T.Helper()
	want := p.serverOp.done
	if p.failure != "" {
		p.T.Logf("%s: it was undone: %s", p.crashCase, p.failure)
		want = p.serverOp.undone
	}
	if p.Status != want {
		p.T.Errorf("%s: its actions say %q, and it is %s", p.crashCase, p.failure, p.Status)
	}
	if p.serverOp.action == "createImage" {
		p.image = p.ImageOf(p.answer)
	}
}

// whole sees that the guest has its memory or its disk.
func (p *trial) whole() {
	p.T.Helper()
	check := p.serverOp.kept
	if p.failure != "" {
		check = wentOnOrBegan
	}
	if p.failure != "" && p.serverOp.keepsMemory() && p.serverOp.undone != "SHUTOFF" {
		check = guest.Console.WentOn
	}
	p.AwaitReport(check, p.before)
}

// wentOnOrBegan is what a guest has to do whose operation was undone that ends its QEMU: it is not said when.
func wentOnOrBegan(now, before guest.Console) error {
	if now.WentOn(before) == nil {
		return nil
	}
	return now.BeganAnew(before)
}

// bootImages boots a guest from every image that was made, and gives their IDs. An image that was not made is gone.
func bootImages(s *harness.Cluster, trials []*trial) map[*trial]string {
	s.T.Helper()
	copies := map[*trial]string{}
	for _, p := range trials {
		switch {
		case p.image == "":
		case p.failure != "":
			s.AwaitGone("/image/v2/images/" + p.image)
		default:
			p.AwaitImage(p.image, "active")
			one := s.PlainServer("copy")
			one["imageRef"], one["metadata"] = p.image, map[string]string{guest.VolumesKey: "yes"}
			copies[p] = s.CreateServer(s.Nodes[0], one)
		}
	}
	return copies
}

// release sees that a guest that was booted from a trial's image has all that was acknowledged when that was asked for, and removes both.
func (sc *crashCluster) release(s *harness.Cluster, p *trial, id string) {
	s.T.Helper()
	copied := s.AwaitBooted(id)
	if found := copied.Report().Last().Found; found < p.before.Count {
		s.T.Errorf("%s: the copy found %d on its disk, and %d was acknowledged before", p.crashCase, found, p.before.Count)
	}
	volumes := sc.copiedWhole(p, copied)
	copied.Release()
	for _, volume := range volumes {
		s.AwaitGone("/volume/v3/volumes/" + volume)
	}
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodDelete, Path: "/image/v2/images/" + p.image}, nil, http.StatusNoContent))
	if p.serverOp.volumed {
		p.forget()
	}
}

// account reads what the cluster, libvirt and the disks of the nodes hold.
func (sc *crashCluster) account(s *harness.Cluster) (*audit.Account, error) {
	a, err := audit.Ask(s.Ctx, func(ctx context.Context, path string, into any) error { return getAny(s, ctx, path, into) }, sc.project)
	if err != nil {
		return nil, err
	}
	for _, n := range s.Nodes {
		if err := a.Look(s.Ctx, n.Name(), n.Host); err != nil {
			return nil, err
		}
	}
	a.Left["the shared directory"] = audit.Files(sc.shared, "volumes")
	return a, nil
}

// disagree says where the cluster, libvirt and the disks of the nodes do not say the same, and what was left over.
func (sc *crashCluster) disagree(s *harness.Cluster) error {
	a, err := sc.account(s)
	if err != nil {
		return err
	}
	if faults := a.Violations(); len(faults) > 0 {
		return errors.New(strings.Join(faults, "\n"))
	}
	return nil
}
