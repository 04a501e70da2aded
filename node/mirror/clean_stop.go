package mirror

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

// The record of a clean stop is a stopHeader and a fingerprint. It is never parsed, only compared
// with the text that the present state and disks give, so any damage makes it a mismatch.

// stopHeader names a replica in one round. Every start of the guest, also by a release that knows
// no records, first begins another round or makes the replica stale.
func (k *Sender) stopHeader(in *cluster.Instance) string {
	r := in.Replica
	return fmt.Sprintln(in.ID, in.Epoch, r.Lineage(), r.State, r.Round, r.Changes, disksOf(in))
}

// fingerprint returns a text that is equal for equal marks. A replica that has become a guest's disk keeps its
// former name for a moment, so the line of such a file leaves out the time that the removal of a name changes.
func fingerprint(marks map[virt.DiskID]virt.DiskMark) string {
	var text strings.Builder
	for _, disk := range slices.Sorted(maps.Keys(marks)) {
		m := marks[disk]
		if m.Linked {
			fmt.Fprintln(&text, disk, m.File, m.Size, m.Written.UTC())
		} else {
			fmt.Fprintln(&text, disk, m.File, m.Size, m.Written.UTC(), m.Changed.UTC())
		}
	}
	return text.String()
}

// includes reports whether an earlier fingerprint has each disk of the marks, and none has changed since.
func includes(earlier string, marks map[virt.DiskID]virt.DiskMark) bool {
	lines := slices.Collect(strings.Lines(earlier))
	for disk, m := range marks {
		has := func(linked bool) bool {
			m.Linked = linked
			return slices.Contains(lines, fingerprint(map[virt.DiskID]virt.DiskMark{disk: m}))
		}
		if !has(false) && !has(true) {
			return false
		}
	}
	return true
}

// unchanged is includes for a fingerprint that has no other disk.
func unchanged(earlier string, marks map[virt.DiskID]virt.DiskMark) bool {
	return strings.Count(earlier, "\n") == len(marks) && includes(earlier, marks)
}

func (k *Sender) stopFile(id cluster.InstanceID) string {
	return filepath.Join(k.StopDir, filepath.Base(string(id)))
}

// recordedStop returns the fingerprint of the disks at a clean stop in this round, or "".
func (k *Sender) recordedStop(in *cluster.Instance) string {
	if k.StopDir == "" || !k.GoOn {
		return ""
	}
	text, err := os.ReadFile(k.stopFile(in.ID))
	if disks, ok := strings.CutPrefix(string(text), k.stopHeader(in)); ok && err == nil {
		return disks
	}
	return ""
}

func (k *Sender) forgetStop(id cluster.InstanceID) {
	if k.StopDir != "" {
		_ = os.Remove(k.stopFile(id)) // A record that stays matches no later round.
	}
}

// sweepStops removes the records whose replicas ended while no daemon ran.
func (k *Sender) sweepStops(view *cluster.View) {
	files, _ := os.ReadDir(k.StopDir) // It does not exist before the first record.
	for _, f := range files {
		id := cluster.InstanceID(f.Name())
		if in, ok := view.Instance(id); !ok || !k.counts(in) {
			k.forgetStop(id)
		}
	}
}

// awaitLink is linkOf, but gives a daemon that has just started the time to read a record, and waits
// for the link of a replica that was just rolled back.
func (k *Sender) awaitLink(ctx context.Context, in *cluster.Instance) *replicaLink {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	for {
		c := k.linkOf(in.ID)
		due := (c == nil || !c.isOf(in.Replica)) && (in.Replica.Restored || k.recordedStop(in) != "")
		if !due || !backoff.Sleep(ctx, partEvery) {
			return c
		}
	}
}

// recordStop stores what the link knows of a guest that has just stopped, if that was clean.
func (c *replicaLink) recordStop() {
	k := c.sender
	if k.StopDir == "" || c.left == "" || !c.equals(c.now) {
		return
	}
	err := os.MkdirAll(k.StopDir, 0o700)
	if err == nil {
		err = durable.Replace(k.stopFile(c.in.ID), []byte(k.stopHeader(c.now)+c.left))
	}
	if err != nil {
		c.log.Warn("failed to record a clean stop, the replica will be compared if the daemon restarts", "err", err)
	}
}

// recallStop makes a new link continue from the clean stop that an earlier daemon recorded.
func (c *replicaLink) recallStop() {
	if left := c.sender.recordedStop(c.in); left != "" {
		c.markEqual(left)
	}
}

// settleStop is the worker's last act. A daemon that ends may do so right after its guests, before
// the worker has seen them stopped. Otherwise it is the replica that has ended.
func (c *replicaLink) settleStop(daemon context.Context) {
	if daemon.Err() == nil {
		view, _ := c.sender.Cluster.Latest()
		if in, ok := view.Instance(c.in.ID); !ok || !c.sender.counts(in) || in.Replica.Repair.Origin != c.in.Replica.Lineage() {
			c.sender.forgetStop(c.in.ID) // A third copy that has taken its place would continue from the record.
		}
	} else if at, _ := c.parted(); !at.IsZero() && !c.off {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(daemon), endsWithin)
		defer cancel()
		_, err := c.sender.states(ctx, c.in.ID)
		c.ended(ctx, err)
	}
}

// StoppedCleanly reports whether a guest that is off has left its replica equal to its disks, and nothing
// has written to those since.
func (k *Sender) StoppedCleanly(ctx context.Context, in *cluster.Instance) bool {
	marks, err := k.Driver.Marks(ctx, in.ID, disksOf(in))
	return err == nil && unchanged(k.recordedStop(in), marks)
}
