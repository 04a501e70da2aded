package lease

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
)

// watchEvery is how often a watchdog looks.
const watchEvery = 100 * time.Millisecond

// Watch is the watchdog: when the lease in a store is over and the daemon's grace, too, it kills the QEMU of each instance named there,
// without libvirt and without the daemon, and goes on until a new lease is posted. Those of barred instances it kills whenever it sees them.
// A guest with a Deadline is frozen instead.
// It ends with ctx, when no instance is left to guard, or when another watchdog of the same program has the store. One of another program makes room for it.
func Watch(ctx context.Context, b *Store, proc string, clock Clock, log *slog.Logger) error {
	w := &watchdog{store: b, proc: proc, clock: clock, log: log, async: newAsyncLogger(), told: map[process]bool{}, device: device{timeout: setTimeout}}
	w.freezer = Freezer{Guests: Processes(proc), Store: b}
	defer w.async.close() // last: it may wait for the log, and another watchdog should not
	for {
		release, ok, err := b.take(proc)
		if err != nil || !ok {
			return err
		}
		err = w.watch(ctx)
		release()
		if err != nil || ctx.Err() != nil {
			return err
		}
		// Who posted something just before the release took this watchdog for one that stays.
		if n, err := b.Read(); err != nil || !n.watches() {
			return err
		}
	}
}

type watchdog struct {
	store   *Store
	proc    string // where /proc is mounted
	clock   Clock
	device  device
	freezer Freezer
	fails   map[string]string // what could not be done when it was last tried, and why
	told    map[process]bool  // of whose end was told: one that waits for its disk may outlive many looks
	unfed   *bool             // what the store says of the device; nil: nothing yet
	log     *slog.Logger
	async   *asyncLogger
}

// watch looks again and again until ctx ends or there is nothing to do. While the store cannot be read the last notice holds, as long as a guest of it runs.
func (w *watchdog) watch(ctx context.Context) error {
	defer w.device.close()
	var last Notice
	for unread := false; backoff.Sleep(ctx, watchEvery); {
		n, err := w.store.Read()
		switch {
		case err != nil && len(w.find(slices.Concat(last.Instances, last.Barred))) == 0:
			return err
		case err != nil:
			unread = true
		case unread: // a store that was created again has another lock
			return nil
		case !n.watches():
			w.freeze(n)
			return nil
		default:
			last = n
		}
		w.logResult("read the lease file", err)
		w.look(last)
	}
	return nil
}

// look does what is to be done now.
func (w *watchdog) look(n Notice) {
	left := w.freeze(n)
	switch now := w.clock(); {
	case now >= n.Until+n.Grace:
		left += w.kill(n.PoweredOff(), true)
	case n.Device != "" && !mayFeed(n, now):
		left += len(w.find(n.PoweredOff()))
	}
	if left += w.kill(n.Barred, false); left > 0 {
		return
	}
	err := w.device.feed(n.Device, deviceTime(n))
	w.logResult("feed the hardware watchdog", err)
	if unfed := err != nil; w.unfed == nil || *w.unfed != unfed {
		w.unfed = &unfed
		w.logResult("record the state of the hardware watchdog", w.store.noteDevice(unfed))
	}
}

// freeze enforces the notice's deadlines, and returns how many guests may have outrun theirs.
func (w *watchdog) freeze(n Notice) int {
	c, err := w.freezer.Enforce(n.Deadlines, w.clock())
	if len(c.Frozen) > 0 {
		w.async.enqueue(func() { w.log.Warn("lease expired, froze guests", "instances", c.Frozen) })
	}
	if w.logResult("freeze or resume guests", err); err != nil {
		return len(n.Deadlines)
	}
	return 0
}

// logResult logs the result of an action that runs ten times a second, but only when the result
// changes.
func (w *watchdog) logResult(what string, err error) {
	why := ""
	if err != nil {
		why = err.Error()
	}
	if why == w.fails[what] {
		return
	}
	if w.fails == nil {
		w.fails = map[string]string{}
	}
	w.fails[what] = why
	w.async.enqueue(func() {
		if err != nil {
			w.log.Warn("failed to "+what+", will retry", "err", err)
		} else {
			w.log.Info("watchdog can " + what + " again")
		}
	})
}

// mayFeed tells whether the hardware watchdog may be fed although guarded guests run. If the machine hangs right after that, it is restarted when the device's
// time is over, and by then nobody may have started them elsewhere.
func mayFeed(n Notice, now time.Duration) bool { return now+deviceTime(n) <= n.Until+n.Kill }

// deviceTime is how long a machine may hang until the hardware watchdog restarts it: half a lease, so that one which renews its lease in time is always fed in time.
func deviceTime(n Notice) time.Duration { return max(time.Second, (n.Stop / 2).Truncate(time.Second)) }

// find gives the QEMUs of instances. When it cannot be known, they count as running.
func (w *watchdog) find(ids []cluster.InstanceID) []process {
	if len(ids) == 0 {
		return nil
	}
	running, err := processes(w.proc, ids)
	if w.logResult("list guest processes", err); err != nil {
		return make([]process, len(ids))
	}
	return running
}

// kill ends the QEMUs of instances and returns how many there were, since one that was killed may not be gone yet. ours are those that are to be
// started again if nobody else did. What happened is told afterwards: the log may be on a disk that hangs.
func (w *watchdog) kill(ids []cluster.InstanceID, ours bool) int {
	running := w.find(ids)
	if len(running) == 0 || running[0].pid == 0 {
		return len(running)
	}
	why := "guest started after its instance left this node, killing it"
	fresh := slices.DeleteFunc(slices.Clone(running), func(p process) bool { return w.told[p] })
	if ours {
		why = "lease expired and the daemon did not stop this guest, killing it"
		var fenced []cluster.InstanceID
		for _, p := range fresh {
			fenced = append(fenced, p.id)
		}
		err := w.store.Fence(fenced)
		if w.logResult("record fenced instances", err); err != nil {
			fresh = nil // once more at the next look
		}
	}
	for _, p := range fresh {
		w.told[p] = true
		w.async.enqueue(func() { w.log.Warn(why, "instance", p.id, "pid", p.pid) })
	}
	for _, p := range running {
		w.logResult("kill guest "+string(p.id), p.kill())
	}
	return len(running)
}
