package harness

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
)

// NothingElsewhere waits until no host other than the guest's own has a domain or a disk.
func (l *Guest) NothingElsewhere() {
	l.T.Helper()
	for _, n := range l.Nodes {
		if n.Name() != l.Host {
			l.Eventually("nothing is left on "+n.Name(), ActLimit, func() error { return l.NoGuests(n) })
		}
	}
}

// ActLimit bounds one operation on a guest.
const ActLimit = WaitLimit

// Guest is a server that runs the small guest. That guest counts in memory and on its disk, and
// reports the count on its console.
type Guest struct {
	*Cluster
	Server
	Via *cloud.Node // the node that gets all requests; it is not the guest's own
}

// BootGuest boots a guest on a node and waits until it counts. more are extra arguments of
// "openstack server create".
func (s *Cluster) BootGuest(name string, on *cloud.Node, more ...string) *Guest {
	s.T.Helper()
	via := s.Other(on.Name())
	if via == nil {
		via = on
	}
	if len(more) > 0 {
		return s.AwaitGuest(via, s.Boot(via, GuestImage, name, append([]string{"--availability-zone", "nova:" + on.Name()}, more...)...))
	}
	return s.AwaitGuest(via, s.BootPlain(via, name, on.Name()))
}

// AwaitGuest waits until a guest counts.
func (s *Cluster) AwaitGuest(via *cloud.Node, v Server) *Guest {
	s.T.Helper()
	l := &Guest{Cluster: s, Server: v, Via: via}
	s.Eventually(v.Name+" counts", BootLimit, func() error {
		text, err := l.Console(via, l.ID)
		if c := guest.ReadConsole(text); err == nil && (!c.Ready || c.Count == 0 || len(c.Alarms) > 0) {
			err = fmt.Errorf("boots %+v, count %d, alarms %q; the console ends with:\n%s", c.Boots, c.Count, c.Alarms, text[max(0, len(text)-10_000):])
		}
		return err
	})
	return l
}

// On returns the same guest for a subtest.
func (l *Guest) On(s *Cluster) *Guest { return &Guest{Cluster: s, Server: l.Server, Via: l.Via} }

// ReadConsole reads the guest's console.
func (l *Guest) ReadConsole() (guest.Console, error) {
	text, err := l.Console(l.Via, l.ID)
	return guest.ReadConsole(text), err
}

// Report returns what the guest has reported so far, and fails the test on an alarm. It retries
// while the guest's node does not answer.
func (l *Guest) Report() (c guest.Console) {
	l.T.Helper()
	l.Eventually(l.Name+" is heard", ActiveLimit, func() (err error) {
		c, err = l.ReadConsole()
		return err
	})
	if len(c.Alarms) > 0 {
		l.T.Fatalf("%s raised alarm: %q", l.Name, c.Alarms)
	}
	return c
}

// KeepsRunning waits until the guest has counted further without a reboot.
func (l *Guest) KeepsRunning(before guest.Console) guest.Console {
	return l.AwaitReport(guest.Console.WentOn, before)
}

// Reboots waits until the guest counts again after a reboot, with no write to its disk lost.
func (l *Guest) Reboots(before guest.Console) guest.Console {
	return l.AwaitReport(guest.Console.BeganAnew, before)
}

// AwaitReport waits until check accepts the guest's report, and then checks RunsOnce.
func (l *Guest) AwaitReport(check func(now, before guest.Console) error, before guest.Console) (now guest.Console) {
	l.T.Helper()
	done := false
	defer func() {
		if !done {
			l.diagnose()
		}
	}()
	l.Eventually(l.Name+" counts as it should", BootLimit, func() (err error) {
		if now, err = l.ReadConsole(); err != nil {
			return err
		}
		return check(now, before)
	})
	done = true
	l.RunsOnce()
	return now
}

// RunsOnce checks that the guest has one QEMU in the whole lab, on the node that the API names.
func (l *Guest) RunsOnce() {
	l.T.Helper()
	l.Eventually(l.Name+" has one QEMU", ActiveLimit, func() error {
		all, err := l.Lab.QEMUs()
		if err != nil {
			return err
		}
		var on []string
		for _, q := range all {
			if q.UUID == l.ID {
				on = append(on, q.Host)
			}
		}
		if len(on) != 1 || on[0] != l.Refresh().Host {
			return fmt.Errorf("its QEMUs run on %v, it is on %s", on, l.Host)
		}
		return nil
	})
}

// Refresh reads the server again.
func (l *Guest) Refresh() Server {
	l.T.Helper()
	l.Eventually(l.Name+" is shown", ActiveLimit, func() error {
		v, err := l.Show(l.Via, l.ID)
		if err == nil {
			l.Server = v
		}
		return err
	})
	return l.Server
}

// AwaitStatus waits until the server has the given status and no task.
func (l *Guest) AwaitStatus(status string) {
	l.T.Helper()
	l.Eventually(l.Name+" becomes "+status, ActLimit, func() error {
		v, err := l.Show(l.Via, l.ID)
		if err != nil {
			return err
		}
		if v.Status != status || v.TaskState != "" {
			return fmt.Errorf("it is %s (%s) on %q: %s %s", v.Status, v.TaskState, v.Host, v.Fault.Message, v.Fault.Details)
		}
		l.Server = v
		return nil
	})
}

// ServerCommand runs "openstack server ..." and waits for the status that it leads to.
func (l *Guest) ServerCommand(status string, args ...string) {
	l.T.Helper()
	l.StockClient(l.Via, append([]string{"server"}, args...)...)
	l.AwaitStatus(status)
}

// TryAction sends an action and returns the answer, whatever it is.
func (l *Guest) TryAction(name string, body any) (cloud.Answer, error) {
	return l.Ask(l.Ctx, l.Via, l.actionRequest(name, body))
}

func (l *Guest) actionRequest(name string, body any) cloud.Request {
	return cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/servers/" + l.ID + "/action",
		Header: map[string]string{"X-OpenStack-Nova-API-Version": "2.79"}, Body: map[string]any{name: body}}
}

// Action sends an action that must be accepted.
func (l *Guest) Action(name string, body any) cloud.Answer {
	l.T.Helper()
	a, err := l.Insist(l.Ctx, l.Via, l.actionRequest(name, body))
	l.Must(errors.Join(err, a.Want(http.StatusAccepted, http.StatusOK, http.StatusNoContent)))
	return a
}
