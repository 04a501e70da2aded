package harness

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// restartLimit is how soon a guest must run elsewhere once its node can be declared dead.
const restartLimit = 10 * time.Second

// AwaitProtected waits until the guest is HA-protected and its node's watchdog runs.
func (l *Guest) AwaitProtected() {
	l.T.Helper()
	l.Eventually("its node guards it", ActiveLimit, func() error {
		on := l.Node(l.Refresh().Host)
		said, err := on.Kilonova(l.Ctx, "node", "show", on.Name())
		if err == nil && !strings.Contains(said, `"ha_protected": 1`) {
			err = fmt.Errorf("node show says %s", said)
		}
		return err
	})
	if out, err := l.Node(l.Host).Host.Run(l.Ctx, "pgrep", "-f", "node watchdog"); err != nil {
		l.T.Fatalf("no watchdog runs: %v %s", err, out)
	}
}

// QEMUWatcher polls the number of QEMU processes of a guest.
type QEMUWatcher struct {
	once sync.Once
	stop func()
	seen error
}

// WatchQEMUs starts to watch for a second QEMU of the guest.
func (l *Guest) WatchQEMUs() *QEMUWatcher {
	ctx, cancel := context.WithCancel(l.Ctx)
	w := &QEMUWatcher{}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			if on := l.Hosts(); len(on) > 1 && w.seen == nil {
				w.seen = fmt.Errorf("at %v it ran on %v", time.Now(), on)
			}
			time.Sleep(50 * time.Millisecond)
		}
	}()
	w.stop = func() { cancel(); <-done }
	return w
}

// Close stops watching. It returns an error if the guest ever ran twice.
func (w *QEMUWatcher) Close() error {
	if w == nil {
		return nil
	}
	w.once.Do(w.stop)
	return w.seen
}

// Hosts returns the hosts that have a QEMU of the guest that is not frozen.
func (l *Guest) Hosts() (on []string) {
	all, err := l.Lab.QEMUs()
	if err != nil {
		return nil
	}
	for _, q := range all {
		if q.UUID == l.ID && !q.Frozen && !q.Killed {
			on = append(on, q.Host)
		}
	}
	return on
}

// AwaitFailover waits until the guest runs on another host, and checks the time since began. wait
// is the time after which the dead node can be declared dead.
func (l *Guest) AwaitFailover(dead *cloud.Node, wait time.Duration, began time.Time) {
	l.T.Helper()
	l.Via = l.Other(dead.Name())
	l.Eventually("the guest has a QEMU elsewhere", time.Until(began.Add(InTime(wait+restartLimit))), func() error {
		if on := l.Hosts(); len(on) != 1 || on[0] == dead.Name() {
			return fmt.Errorf("its QEMUs are on %v", on)
		}
		return nil
	})
	l.LogDuration("until it had a QEMU elsewhere, of which "+wait.String()+" were to be waited", began)
	l.Eventually("the guest is elsewhere", ActLimit, func() error {
		if v := l.Refresh(); v.Host == dead.Name() || v.Status != "ACTIVE" || v.TaskState != "" {
			return fmt.Errorf("it is %s (%s) on %s: %s", v.Status, v.TaskState, v.Host, v.Fault.Message)
		}
		return nil
	})
}

// AwaitFrozen waits until the guest's QEMU on a node is frozen.
func (l *Guest) AwaitFrozen(on *cloud.Node) {
	l.T.Helper()
	l.Eventually("the guest is frozen", time.Minute, func() error {
		all, err := on.Host.QEMUs()
		l.Must(err)
		for _, q := range all {
			if q.UUID == l.ID && q.Frozen {
				return nil
			}
		}
		return fmt.Errorf("the QEMUs of %s are %+v", on.Name(), all)
	})
}
