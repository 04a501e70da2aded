package ops

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// bootGuests are those that there are.
func bootGuests(w *harness.Failpoints) []*harness.Guest {
	return slices.DeleteFunc([]*harness.Guest{w.Grown, w.Moved, w.Flown, w.Slept, w.Saved, w.Renewed}, func(l *harness.Guest) bool { return l == nil })
}

// guestOn binds the guests of w to the cluster handle of a subtest.
func guestOn(w *harness.Failpoints, s *harness.Cluster) {
	for _, l := range bootGuests(w) {
		l.Cluster, l.Via = s, w.Away
	}
}

// fill boots the guests at home. The node that leads is to have none.
func fill(w *harness.Failpoints, s *harness.Cluster, guests ...**harness.Guest) {
	w.Leads = s.AwaitLeader()
	for _, n := range s.Nodes {
		switch {
		case n == w.Leads:
		case w.Home == nil:
			w.Home = n
		default:
			w.Away = n
		}
	}
	s.SetEnabled(w.Home, w.Leads, false)
	one := s.PlainServer("patient")
	one["availability_zone"] = "nova:" + w.Home.Name()
	one["min_count"], one["max_count"] = len(guests), len(guests)
	s.Must(s.Do(s.Ctx, w.Home, cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/servers", Body: map[string]any{"server": one}},
		nil, http.StatusAccepted))
	all, err := s.Servers(w.Home)
	s.Must(err)
	for i, l := range guests {
		v := s.AwaitSettled(all[i].ID)
		if v.Status != "ACTIVE" || v.Host != w.Home.Name() {
			s.T.Fatalf("%s is %s on %s: %s", v.Name, v.Status, v.Host, v.Fault.Message)
		}
		*l = s.AwaitGuest(w.Away, v)
	}
}

// otherEnd is where a guest goes that moves.
func otherEnd(w *harness.Failpoints, l *harness.Guest) *cloud.Node {
	if l.Host == w.Home.Name() {
		return w.Away
	}
	return w.Home
}

// nextFlavor is the one of the two flavors that the guest that is resized does not have.
func nextFlavor(w *harness.Failpoints) string {
	if w.Grown.Host == w.Home.Name() {
		return opsAsSmall
	}
	return harness.SmallFlavor
}

// migrateInBackground begins a live migration, and waits until both ends have a QEMU.
func migrateInBackground(w *harness.Failpoints, s *harness.Cluster) {
	s.T.Helper()
	w.Flown.Action("os-migrateLive", map[string]any{"host": nil, "block_migration": "auto"})
	to := otherEnd(w, w.Flown)
	s.Eventually(w.Flown.Name+" is on its way to "+to.Name(), harness.ActLimit, func() error {
		all, err := to.Host.QEMUs()
		for _, q := range all {
			if q.UUID == w.Flown.ID {
				return err
			}
		}
		return fmt.Errorf("it has no QEMU there: %+v, %v", all, err)
	})
}

// killLeader kills the daemon that leads, and starts it again when another one does.
func killLeader(w *harness.Failpoints, s *harness.Cluster) {
	leads := s.AwaitLeader()
	s.Must(leads.Daemon.Kill())
	s.Eventually("another node leads", harness.ActiveLimit, func() error {
		now, err := s.Leader(s.Ctx)
		if err == nil && now == leads {
			err = errors.New("the dead one does")
		}
		return err
	})
	s.Must(leads.Start(s.Ctx))
	isBack(w, s)
}

// killDaemon kills the daemon at home, and starts it again.
func killDaemon(w *harness.Failpoints, s *harness.Cluster) {
	s.Must(w.Home.Daemon.Kill())
	s.Must(w.Home.Start(s.Ctx))
	isBack(w, s)
}

// killLibvirt kills the libvirtd at home, and starts it again, as often as it takes, as systemd does: one that was killed in the middle of
// something may leave what the next one ends at.
func killLibvirt(w *harness.Failpoints, s *harness.Cluster) {
	s.Must(w.Home.KillLibvirt(s.Ctx))
	s.Eventually("libvirtd runs again", harness.ActiveLimit, func() error { return w.Home.StartLibvirt(s.Ctx) })
	isBack(w, s)
}

// isBack waits until both nodes that have guests take guests.
func isBack(w *harness.Failpoints, s *harness.Cluster) {
	s.T.Helper()
	s.Eventually("both ends take guests", harness.ActiveLimit, func() error {
		members, err := s.Members(s.Ctx, w.Away)
		for _, m := range members {
			if m.Name != w.Leads.Name() && (m.State != "up" || m.Status != "enabled") {
				err = errors.Join(err, fmt.Errorf("%s is %s and %s %s", m.Name, m.State, m.Status, m.Why))
			}
		}
		return err
	})
}
