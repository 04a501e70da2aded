package disks

import (
	"bytes"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/sim"
)

// This file measures for how long an operation leaves a server without protection.

const (
	// largeData is added to each disk, beyond the last slot. At 1 MiB/s, copying or comparing it takes 8 s.
	// A simulated migration cannot send much more.
	largeData = 8 << 20

	// confirmAfter is how long a user takes to confirm or revert. That time is measured too.
	confirmAfter = 20 * time.Second

	sampleEvery = 100 * time.Millisecond
)

// enlargeData makes a server's disks large and slow: its guest writes more data, and builds get a low speed limit.
func enlargeData(s *step) (ok bool) {
	w := s.w
	w.eachGuest(func(_ *host, driver *sim.Driver, id cluster.InstanceID) {
		if id != s.server().ID {
			return
		}
		for _, one := range driver.GuestDisks(id) {
			const piece = 1 << 20
			for at := int64(0); at < largeData; at += piece {
				w.must(driver.GuestWriteAt(id, one, bytes.Repeat([]byte{1}, piece), slotOffset(slots)+at))
			}
			w.must(driver.GuestFlush(id, one))
			ok = true
		}
	})
	w.client.insist("cluster settings --replica-build-mibps 1")
	return ok
}

// measureLapse runs an operation without a fault, and counts the time in which "server show" does not call the
// server protected. While the API does not answer, its last answer stands.
func measureLapse(s *step) bool {
	w, server := s.w, s.args["server"]
	w.awaitSettled(server, nil)
	_, settled := s.beginOperation(0)
	defer w.watch.Store(nil)
	var lapse time.Duration
	protected := true
	sample := func() {
		began := time.Now()
		if p, err := w.protectionOf(s.server()); err == nil {
			protected = p.HA == "protected"
		}
		if time.Sleep(sampleEvery); !protected {
			lapse += time.Since(began)
		}
	}
	for !isClosed(settled) {
		sample()
	}
	for end := time.Now().Add(confirmAfter); !protected && time.Now().Before(end); {
		sample()
	}
	w.count(countLapse, int(lapse.Milliseconds()))
	return true
}
