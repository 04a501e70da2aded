package chaos

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

const hearEvery = 2 * time.Second

// guestLogs holds the write logs of real guests. Each guest counts on its disk, reads back what it
// wrote and reports on its console. The disk is a shared volume, a replicated disk or a local disk.
type guestLogs struct {
	guests  guest.WriteLogs // by server
	volumes guest.WriteLogs // of what was attached to one server after the other
}

// hear listens to all guests of a host that has power.
func (g *guestLogs) hear(p *peer) error {
	p.reading.Lock() // the host's disk does not go meanwhile
	defer p.reading.Unlock()
	dir, err := p.file("instances")
	if errors.Is(err, lab.ErrPowerOff) {
		return nil
	}
	if err != nil {
		return err
	}
	logs, err := filepath.Glob(filepath.Join(dir, "*", "console.log"))
	if err != nil {
		return err
	}
	for _, path := range logs {
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted meanwhile
		}
		if err != nil {
			return err
		}
		id := filepath.Base(filepath.Dir(path))
		g.guests.Hear(id, p.Name(), string(text))
		g.volumes.HearVolumes(p.Name(), id, string(text))
	}
	return nil
}

// diskLog is the write log of one disk, with the records that the disk had at some time.
type diskLog struct {
	logs *guest.WriteLogs
	name string
	span guest.Span
}

// disksOf returns the present state of a server's root disk, and then of its volumes.
func (g *guestLogs) disksOf(s audit.Server) []diskLog {
	all := []diskLog{{&g.guests, s.ID, g.guests.Span(s.ID)}}
	for _, v := range s.Volumes {
		serial := guest.SerialOf(v.ID)
		all = append(all, diskLog{&g.volumes, serial, g.volumes.Span(serial)})
	}
	return all
}

// rollBack lets one boot find the disk as it was then, or with later records up to ceiling.
func (d diskLog) rollBack(ceiling int) *guest.Rollback {
	return d.logs.RollBack(d.name, guest.Span{Floor: d.span.Floor, Ceiling: ceiling})
}

// counted is how many have something written.
func counted(of *guest.WriteLogs) (n int) {
	for _, last := range of.Counts() {
		n += min(1, last)
	}
	return n
}

// tally sums up what was heard; "" without guests that count.
func (g *guestLogs) tally() string {
	sum := func(of map[string]int) (n int) {
		for _, last := range of {
			n += last
		}
		return n
	}
	guests, volumes := g.guests.Counts(), g.volumes.Counts()
	if sum(guests) == 0 {
		return ""
	}
	return fmt.Sprintf("%d guests wrote %d records, and %d volumes have %d\n", len(guests), sum(guests), len(volumes), sum(volumes))
}

// violations lists the guests that lost a write or ran twice.
func (g *guestLogs) violations() []string {
	var all []string
	for what, of := range map[string]*guest.WriteLogs{"guest": &g.guests, "volume": &g.volumes} {
		for name := range of.Counts() {
			for _, f := range of.Violations(name) {
				all = append(all, fmt.Sprintf("%s %s: %s", what, name, f))
			}
		}
	}
	slices.Sort(all)
	return all
}

// hearGuests listens until ctx ends.
func (t *testCluster) hearGuests(ctx context.Context) {
	for pause(ctx, hearEvery) {
		t.hearAll()
	}
}

func (t *testCluster) hearAll() {
	if t.sim {
		return
	}
	for _, p := range t.peers {
		if err := t.told.hear(p); err != nil {
			t.violation("hear the guests of %s: %v", p.Name(), err)
		}
	}
}

// silent waits until each guest that should run counts on, and lists those that do not.
func (t *testCluster) silent(ctx context.Context) []string {
	if t.sim {
		return nil
	}
	a, err := t.account(ctx)
	if err != nil {
		return []string{err.Error()}
	}
	running := slices.DeleteFunc(a.Servers, func(s audit.Server) bool { return s.Status != "ACTIVE" })
	before := map[string]int{}
	for _, s := range running {
		before[s.ID] = t.told.guests.Last(s.ID)
	}
	for until := time.Now().Add(bootLimit); len(running) > 0 && time.Now().Before(until) && pause(ctx, hearEvery); {
		t.hearAll()
		running = slices.DeleteFunc(running, func(s audit.Server) bool { return t.told.guests.Last(s.ID) != before[s.ID] })
	}
	var all []string
	for _, s := range running {
		all = append(all, fmt.Sprintf("server %s (%s) is ACTIVE on %s, and has not counted on from %d", s.Name, s.ID, s.Host, before[s.ID]))
	}
	return all
}
