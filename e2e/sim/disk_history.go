package sim

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/sim"
)

// How often guests write, and how soon after a change all domains are looked at.
const (
	leastScribble, mostScribble = 250 * time.Millisecond, 350 * time.Millisecond
	watchEvery                  = 250 * time.Millisecond
)

// diskKey names a root disk: an instance has one for each disk epoch.
type diskKey struct {
	id    cluster.InstanceID
	epoch uint64
}

// diskHistory is the expected content of a root disk and of the memory last booted from it. A disk
// starts as its source and is only appended to. So a reverted migration returns to the same disk,
// and a rebuild starts a new history.
type diskHistory struct {
	text   string
	boots  int           // of the disk
	boot   int           // that the memory lives in
	uptime time.Duration // of the memory, when it was seen last
}

// diskHistories holds the histories of all disks. The lock of records protects it.
type diskHistories struct {
	disks map[diskKey]*diskHistory
	from  map[diskKey]origin
	last  map[cluster.InstanceID]uint64 // disk epoch that is committed
}

// origin is what a disk was made from.
type origin struct {
	parent uint64 // disk epoch; 0: an image
	image  cluster.Hash
}

func newDiskHistories() diskHistories {
	return diskHistories{disks: map[diskKey]*diskHistory{}, from: map[diskKey]origin{}, last: map[cluster.InstanceID]uint64{}}
}

// lineage takes down where the disks of an instance come from. anew tells that what was committed begins with an image.
func (a *diskHistories) lineage(in *cluster.Instance, anew bool) {
	image := origin{}
	for _, img := range in.Images {
		if img.Part == cluster.BootDisk {
			image.image = img.Root
		}
	}
	if m := moveOf(in); m != nil && m.Epoch != 0 {
		from := origin{parent: m.WasDisk}
		if in.Op.Kind == cluster.OpEvacuate {
			from = image
		}
		a.note(diskKey{in.ID, m.Epoch}, from)
	}
	now := in.DiskEpoch()
	from := origin{parent: a.last[in.ID]}
	if anew || from.parent == 0 {
		from = image
	}
	a.note(diskKey{in.ID, now}, from)
	a.last[in.ID] = now
}

func (a *diskHistories) note(k diskKey, from origin) {
	if _, known := a.from[k]; !known {
		a.from[k] = from
	}
}

func moveOf(in *cluster.Instance) *cluster.Move {
	if in.Op == nil {
		return nil
	}
	return in.Op.Move
}

// diskHistory returns a disk's history, and creates it on first use. By then nothing writes to the
// disk's source any more.
func (w *World) diskHistory(k diskKey) *diskHistory {
	all := &w.records.diskHistories
	if a := all.disks[k]; a != nil {
		return a
	}
	a := &diskHistory{}
	switch from := all.from[k]; {
	case from.parent == k.epoch: // never: an epoch is not made from itself
	case from.parent != 0:
		*a = *w.diskHistory(diskKey{k.id, from.parent})
	default:
		a.text = w.blobs.text(from.image)
	}
	all.disks[k] = a
	return a
}

// examine compares a domain with what it has to hold. Records are locked.
func (w *World) examine(m *machine, h sim.Held) {
	if !h.Defined || h.Root.Epoch == 0 || h.Domain.Stamp.Instance != h.Domain.ID {
		return
	}
	k := diskKey{h.Domain.ID, h.Root.Epoch}
	if _, known := w.records.diskHistories.from[k]; !known {
		return // of an instance that was planted, or that the start's own check finds
	}
	a := w.diskHistory(k)
	if h.Root.Wrote != a.text {
		w.broken(CheckContent, "the disk of %s on machine %d, made for epoch %d, holds %q, and %q was written to it", k.id, m.number, k.epoch,
			tail(h.Root.Wrote), tail(a.text))
	}
	if h.Root.Boots < a.boots {
		w.broken(CheckContent, "the disk of %s on machine %d, made for epoch %d, was booted %d times, and %d times before", k.id, m.number, k.epoch,
			h.Root.Boots, a.boots)
	}
	a.boots = h.Root.Boots
	if h.Rescued || h.Boot == 0 {
		return
	}
	if h.Boot < a.boot || h.Boot == a.boot && h.Uptime < a.uptime {
		w.broken(CheckMemory, "the memory of %s on machine %d lives %v in boot %d: it lived %v in boot %d before", k.id, m.number, h.Uptime, h.Boot,
			a.uptime, a.boot)
	}
	a.boot, a.uptime = h.Boot, h.Uptime
}

// tail is the end of a text.
func tail(s string) string { return s[max(0, len(s)-shownText):] }

const shownText = 60

// fill wakes whoever waits for a channel that holds one. It never waits.
func fill(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// watch looks at all domains soon after anything has changed about them, as long as it does four times a second. In between only guests' processors run on.
func (w *World) watch(ctx context.Context) {
	if !w.thorough() {
		return // what starts is looked at
	}
	for {
		select {
		case <-w.stirred:
		case <-ctx.Done():
			return
		}
		if !pause(ctx, watchEvery) {
			return
		}
		w.look()
	}
}

// write lets guests write to their disks, again and again.
func (w *World) write(ctx context.Context) {
	if !w.thorough() {
		return
	}
	for line := 1; pause(ctx, w.dice.between(leastScribble, mostScribble, "write", uint64(line))*w.seldom()); line++ {
		w.scribble(line)
	}
}

// look asks of all domains together that no instance runs twice, and of each that it holds what it has to.
func (w *World) look() {
	w.records.mu.Lock()
	defer w.records.mu.Unlock()
	at := map[cluster.InstanceID]*machine{}
	seen := make([][]sim.Held, len(w.machines))
	for i, m := range w.machines {
		seen[i] = m.driver.LookAll()
		for _, h := range seen[i] {
			if !runs(h) {
				continue
			}
			id := h.Domain.ID
			if other := at[id]; other != nil {
				if again, _ := other.driver.Look(id); runs(again) {
					w.broken(CheckOne, "instance %s runs on machines %d and %d", id, other.number, m.number)
				}
			}
			at[id] = m
		}
	}
	for i, m := range w.machines {
		for _, h := range seen[i] {
			w.examine(m, h)
		}
	}
}

// scribble lets a guest write a line to its disk.
func (w *World) scribble(line int) {
	m := w.machines[w.dice.below(len(w.machines), "scribble at", w.now())]
	all := m.driver.LookAll()
	if len(all) == 0 {
		return
	}
	h := all[w.dice.below(len(all), "scribble in", w.now())]
	if !runs(h) || h.Rescued {
		return
	}
	if in, ok := w.ledger.latest().Instance(h.Domain.ID); w.cfg.Replicas && (!ok || in.Spec.AsksReplica()) {
		return // Its write could wait for the replica, and a history has no unacknowledged writes.
	}
	w.records.mu.Lock()
	defer w.records.mu.Unlock()
	w.examine(m, h)
	text := fmt.Sprintf("line %d", line)
	if m.driver.GuestWrite(h.Domain.ID, text) != nil {
		return // it stopped at this very moment
	}
	now, _ := m.driver.Look(h.Domain.ID)
	if strings.HasSuffix(now.Root.Wrote, text+"\n") {
		w.diskHistory(diskKey{h.Domain.ID, now.Root.Epoch}).text += text + "\n"
	}
}
