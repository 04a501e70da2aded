package scrub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
)

const (
	requestTimeout = 5 * time.Minute // A failing disk can take a minute for one read.

	maxSuspects = 16              // blocks that are read again together, without a speed limit
	maxPause    = 2 * time.Second // after which the guest continues without a verdict
	pauseGap    = 5 * time.Second // from one pause to the next, at least
)

// recheckDelays are the waits before a suspect is read again beside the guest.
var recheckDelays = []time.Duration{0, 100 * time.Millisecond, time.Second}

// disk is one disk that all copies have.
type disk struct {
	id    string
	bytes int64 // only for the progress
}

// disksOf returns the replicated disks of an instance, ordered by their IDs.
func disksOf(in *cluster.Instance) (all []disk) {
	if !in.Spec.Boot.Volume {
		all = append(all, disk{string(virt.DiskRoot), max(1, in.Spec.Flavor.DiskGiB) << 30})
	}
	if in.Replica.Whole {
		for _, d := range reconcile.OwnDisks(in) {
			all = append(all, disk{string(d.ID), d.Make.SizeMiB << 20})
		}
	}
	for _, v := range in.Replica.Volumes {
		all = append(all, disk{string(v.ID), v.SizeGiB << 30})
	}
	slices.SortFunc(all, func(a, b disk) int { return cmp.Compare(a.id, b.id) })
	return all
}

// comparison is a scrub for as long as its copies stay the same.
type comparison struct {
	*Scrubber
	cluster.ScrubProgress
	view *cluster.View
	in   *cluster.Instance
}

// reading holds the answers of all copies to one request, in the order of the copies.
type reading []peer.Hashes

// step compares the next part of the disks, and reports whether that was the last.
func (c *comparison) step(ctx context.Context) (done bool, err error) {
	disks := disksOf(c.in)
	i := slices.IndexFunc(disks, func(d disk) bool { return d.id >= c.Disk })
	if i < 0 {
		return true, nil
	}
	if disks[i].id != c.Disk {
		c.Disk, c.Offset = disks[i].id, 0
	}
	r, err := c.read(ctx, nil, nil)
	if err != nil {
		return false, err
	}
	end, blocks := int64(math.MaxInt64), map[int64]string{cluster.OffsetOfSize: ""}
	for _, h := range r {
		if maps.Copy(blocks, h.Blocks); h.End < h.Size {
			end = min(end, h.End)
		}
	}
	maps.DeleteFunc(blocks, func(offset int64, _ string) bool { return offset >= end })
	for left := slices.Sorted(maps.Keys(blocks)); ; {
		if left = c.suspects(r, left); len(left) == 0 {
			break
		}
		n := min(len(left), maxSuspects)
		if err := c.examine(ctx, slices.Clone(left[:n])); err != nil {
			return false, err
		}
		left = left[n:]
	}
	c.Percent = percent(disks, i, end)
	if end < math.MaxInt64 {
		c.Offset = end
	} else if done = i == len(disks)-1; !done {
		c.Disk, c.Offset = disks[i+1].id, 0
	}
	return done, nil
}

// percent returns how much of the disks lies before an offset of one of them.
func percent(disks []disk, at int, offset int64) int {
	done, total := min(offset, disks[at].bytes), int64(1)
	for i, d := range disks {
		if total += d.bytes; i < at {
			done += d.bytes
		}
	}
	return int(100 * done / total)
}

// examine reads suspects again until they match or have become findings.
func (c *comparison) examine(ctx context.Context, blocks []int64) error {
	var r reading
	failures := map[place]int{}
	for _, delay := range recheckDelays {
		if !backoff.Sleep(ctx, delay) {
			return ctx.Err()
		}
		var err error
		if r, err = c.read(ctx, blocks, nil); err != nil {
			return err
		}
		if blocks = c.suspects(r, blocks); len(blocks) == 0 {
			return nil
		}
		for _, offset := range blocks {
			for i, h := range r {
				if h.Blocks[offset] == peer.Unreadable {
					failures[place{i, offset}]++
				}
			}
		}
	}
	// Writes cause no read errors, and a bad sector can take too long for a paused guest.
	maps.DeleteFunc(failures, func(_ place, n int) bool { return n < len(recheckDelays) })
	c.record(r, blocks, failures, false)
	if blocks = c.suspects(r, blocks); len(blocks) == 0 {
		return nil
	}
	err := c.whileInSync(ctx, func(ctx context.Context) (err error) {
		r, err = c.read(ctx, blocks, failures)
		return err
	})
	if err == nil {
		c.record(r, blocks, failures, true)
	}
	return err
}

// place is a block of the copy with an index.
type place struct {
	copy   int
	offset int64
}

// record adds the findings about some blocks: the read errors that have recurred, and the differences if
// nothing was written during the reading.
func (c *comparison) record(r reading, blocks []int64, unreadable map[place]int, inSync bool) {
	for _, offset := range blocks {
		for _, f := range c.judge(r, offset) {
			i := slices.IndexFunc(c.Copies, func(one cluster.ScrubCopy) bool { return one.Node == f.Node })
			if f.Kind == cluster.FindingUnreadable && unreadable[place{i, offset}] > 0 || f.Kind != cluster.FindingUnreadable && inSync {
				f.Disk, f.Offset = c.Disk, offset
				c.Findings = append(slices.Clip(c.Findings), f)
			}
		}
	}
}

// suspects removes the blocks about which a reading says nothing new.
func (c *comparison) suspects(r reading, blocks []int64) []int64 {
	return slices.DeleteFunc(blocks, func(offset int64) bool { return len(c.judge(r, offset)) == 0 })
}

// judge votes on a block, or on the size of the disk.
func (c *comparison) judge(r reading, offset int64) []cluster.ScrubFinding {
	volume, isVolume := c.view.Volume(cluster.VolumeID(c.Disk))
	hashes := make([]string, len(r))
	for i, h := range r {
		hashes[i] = h.Blocks[offset]
		if offset == cluster.OffsetOfSize && !(isVolume && volume.Traits.Encrypted) { // LUKS headers vary in size.
			hashes[i] = strconv.FormatInt(h.Size, 10)
		}
	}
	return unknown(vote(c.Copies, hashes), c.Findings)
}

// read asks all copies at once for some blocks, or without any for the next step. It does not touch
// the places that are known to be unreadable.
func (c *comparison) read(ctx context.Context, blocks []int64, unreadable map[place]int) (reading, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, errs := make(reading, len(c.Copies)), make([]error, len(c.Copies))
	var wg sync.WaitGroup
	for i, one := range c.Copies {
		request := peer.HashRequest{Asker: c.Node, Instance: c.in.ID, Copy: one, Disk: c.Disk, Offset: c.Offset}
		for _, offset := range blocks {
			if offset == cluster.OffsetOfSize || unreadable[place{i, offset}] > 0 {
				offset = pastTheEnd
			}
			request.Blocks = append(request.Blocks, offset)
		}
		holder := c.Peers
		if one.Node == c.Node {
			holder = c.Scrubber
		}
		wg.Go(func() { // A local disk that hangs must not keep the guest paused.
			answer := make(reading, 1)
			errs[i] = abandon.On(ctx, func() (err error) {
				answer[0], err = holder.HashCopy(ctx, request)
				return err
			})
			if errs[i] == nil {
				r[i] = answer[0]
			}
		})
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil {
			return nil, fmt.Errorf("read the copy on %s: %w", c.view.HostInText(c.Copies[i].Node), err)
		}
	}
	for p := range unreadable {
		r[p.copy].Blocks[p.offset] = peer.Unreadable
	}
	return r, nil
}

// pastTheEnd is a block that no disk has, so that a request for it reads nothing.
const pastTheEnd = 1 << 62

// whileInSync calls do while all copies have all writes, and no more are made.
func (c *comparison) whileInSync(ctx context.Context, do func(context.Context) error) error {
	if !backoff.Sleep(ctx, time.Until(c.paused.Add(pauseGap))) {
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := c.Driver.WhileInSync(ctx, c.in.ID, []virt.DiskID{virt.DiskID(c.Disk)}, func() error {
		ctx, cancel := context.WithTimeout(ctx, maxPause)
		defer cancel()
		began := time.Now()
		err := do(ctx)
		c.paused = time.Now()
		c.Log.Info("paused guest to compare its copies", "instance", c.in.ID, "took", c.paused.Sub(began))
		return err
	})
	if !errors.Is(err, virt.ErrNotRunning) {
		return err
	}
	if !c.StoppedCleanly(ctx, c.in) {
		return errors.New("the guest did not stop cleanly, so its copies may differ until it is started")
	}
	return do(ctx)
}
