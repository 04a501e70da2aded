package libvirt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/resync"
	"github.com/kilonova/kilonova/virt/writerecord"
)

// QEMU allows no second writer below a guest, so this daemon frees discarded blocks itself, while the record keeps the
// guest from writing to them. It punches holes into the local file, and has the replica zero the same ranges. In a qcow2
// file it punches only data clusters. Those stay mapped, so QEMU's metadata remains true.
const (
	freeBlock  = 64 << 10
	freeWindow = 4 << 30 // the part of a disk that is mapped at once

	// One step frees at most so many bytes and ranges. The guest may wait for it.
	freeBytes  = 16 << 20
	freeRanges = 16

	freeFor = 250 * time.Millisecond // after which a call of ReclaimSpace begins no further step
)

var _ virt.SpaceReclaimer = (*Driver)(nil)

// storedRange is a range of a disk, and where it is in the disk's file.
type storedRange struct {
	virt.Extent
	stored int64
}

// ReclaimSpace implements virt.SpaceReclaimer.
func (d *Driver) ReclaimSpace(ctx context.Context, p virt.CopyPair, disks []virt.DiskID) (more bool, err error) {
	at, err := d.store.at(p.Instance)
	if err != nil || d.cfg.mock() {
		return false, err
	}
	if owner, err := os.ReadFile(at.freeing()); string(owner) == fmt.Sprint(p) {
		return false, virt.ErrCopiesDiffer
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if err := d.records.Open(ctx); err != nil {
		return false, err
	}
	err = d.withMirrors(ctx, p.Instance, func(dom rpc.Domain) error {
		due, err := d.withDiscards(ctx, dom, disks)
		if err == nil && len(due) > 0 {
			err = d.checkpoint(ctx, dom, p, due)
		}
		for until, i := time.Now().Add(freeFor), 0; err == nil && !more && i < len(disks); i++ {
			more, err = d.reclaimDisk(ctx, dom, p, disks[i], until)
		}
		return err
	})
	return more, err
}

// reclaimDisk is called with mirrorEnds held, which keeps checkpoints and the verdicts of scrubs away.
func (d *Driver) reclaimDisk(ctx context.Context, dom rpc.Domain, p virt.CopyPair, which virt.DiskID, until time.Time) (more bool, err error) {
	stream := d.records.Stream(p.Instance, which)
	if r, err := d.records.Get(writerecord.NameOf(p.Instance, which)); err != nil || stream == nil || r.NextDiscarded(freeWindow) == nil {
		return false, nil
	}
	f := freeing{driver: d, pair: p, which: which, replica: stream}
	r, path, err := d.domainRecord(ctx, p, which)
	if err == nil {
		err = d.checkMirrored(ctx, dom, []virt.DiskID{which})
	}
	if err != nil {
		return false, err
	}
	nodes, err := d.namedNodes(ctx, dom)
	if name, _ := (&recordGraph{d, dom, which, nodes}).watch(r); name == "" { // Its writes may not have been announced.
		return false, err
	}
	if f.file, err = os.OpenFile(path, os.O_WRONLY, 0); err != nil {
		return false, err
	}
	defer f.file.Close()
	for window := r.NextDiscarded(freeWindow); window != nil; window = r.NextDiscarded(freeWindow) {
		used, err := f.used(ctx, window)
		for err == nil {
			if !f.replica.CanZero() || time.Now().After(until) && f.progress {
				return f.progress, ctx.Err()
			} else if len(used) == 0 {
				break
			}
			step := nextStep(&used)
			err = errors.Join(ctx.Err(), r.Free(extentsOf(step), func(ranges []virt.Extent) error { return f.free(step, ranges) }))
			f.progress = true
		}
		if err != nil && !errors.Is(err, errNoHoles) {
			return false, err
		}
		r.Keep(window)
		f.progress = true
	}
	return false, nil
}

// nextStep takes what is freed at once from the front of some ranges.
func nextStep(all *[]storedRange) (step []storedRange) {
	for left := int64(freeBytes); left > 0 && len(*all) > 0 && len(step) < freeRanges; {
		first := &(*all)[0]
		n := min(left, first.Length)
		step, left = append(step, storedRange{virt.Extent{Offset: first.Offset, Length: n}, first.stored}), left-n
		if first.Offset, first.stored, first.Length = first.Offset+n, first.stored+n, first.Length-n; first.Length == 0 {
			*all = (*all)[1:]
		}
	}
	return step
}

func extentsOf(all []storedRange) (ranges []virt.Extent) {
	for _, s := range all {
		ranges = append(ranges, s.Extent)
	}
	return ranges
}

// within returns the parts of ascending stored ranges that other ascending ranges cover.
func within(all []storedRange, ranges []virt.Extent) (parts []storedRange) {
	for _, e := range resync.Intersect(extentsOf(all), ranges) {
		for all[0].Offset+all[0].Length <= e.Offset {
			all = all[1:]
		}
		parts = append(parts, storedRange{e, all[0].stored + e.Offset - all[0].Offset})
	}
	return parts
}

// freeing frees blocks of one disk.
type freeing struct {
	driver   *Driver
	pair     virt.CopyPair
	which    virt.DiskID
	file     *os.File
	replica  *writerecord.Stream
	progress bool
}

// used returns the blocks among discarded ranges that take space in the file.
func (f *freeing) used(ctx context.Context, ranges []virt.Extent) (used []storedRange, err error) {
	last := ranges[len(ranges)-1]
	span := virt.Extent{Offset: ranges[0].Offset, Length: last.Offset + last.Length - ranges[0].Offset}
	mapped := []storedRange{{span, span.Offset}}
	if formatOf(f.which) == string(disk.QCOW2) {
		if mapped, err = f.clusters(ctx, span); err != nil {
			return nil, err
		}
	}
	for _, s := range within(mapped, ranges) {
		for done := int64(0); done < s.Length; {
			data, err := f.file.Seek(s.stored+done, unix.SEEK_DATA)
			if errors.Is(err, unix.ENXIO) || err == nil && data >= s.stored+s.Length {
				break
			}
			hole, holeErr := f.file.Seek(data, unix.SEEK_HOLE)
			if err := errors.Join(err, holeErr); err != nil {
				return nil, err
			}
			from := (data - s.stored) / freeBlock * freeBlock
			done = min(s.Length, (hole-s.stored+freeBlock-1)/freeBlock*freeBlock)
			used = append(used, storedRange{virt.Extent{Offset: s.Offset + from, Length: done - from}, s.stored + from})
		}
	}
	return used, nil
}

// clusters returns where a qcow2 file itself stores a range. That is right for the blocks that the guest has not written
// since the last checkpoint, because QEMU has flushed its tables then, and no discard reaches them.
func (f *freeing) clusters(ctx context.Context, span virt.Extent) (all []storedRange, err error) {
	err = f.driver.readMap(ctx, f.file.Name(), func(out io.Reader) error {
		var entries []struct{ Start, Length, Depth, Offset int64 } // A compressed cluster has no offset.
		err := json.NewDecoder(out).Decode(&entries)
		for _, e := range entries {
			start, end := (e.Start+freeBlock-1)/freeBlock*freeBlock, (e.Start+e.Length)/freeBlock*freeBlock // It may have subclusters.
			if e.Depth == 0 && e.Offset > 0 && start < end {
				all = append(all, storedRange{virt.Extent{Offset: start, Length: end - start}, e.Offset + start - e.Start})
			}
		}
		return err
	}, fmt.Sprint("--start-offset=", span.Offset), fmt.Sprint("--max-length=", span.Length))
	return all, err
}

var errNoHoles = errors.New("the file system cannot punch holes")

// free zeroes ranges of a step in both copies. A marker tells the next process if that was interrupted. It need not
// be durable, because the record has the ranges.
func (f *freeing) free(step []storedRange, ranges []virt.Extent) error {
	at, err := f.driver.store.at(f.pair.Instance)
	if err == nil {
		err = os.WriteFile(at.freeing(), fmt.Append(nil, f.pair), 0o600)
	}
	if err != nil {
		return err
	}
	for i, s := range within(step, ranges) {
		err := unix.Fallocate(int(f.file.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, s.stored, s.Length)
		if i == 0 && errors.Is(err, unix.EOPNOTSUPP) {
			return errors.Join(errNoHoles, removeFile(at.freeing()))
		} else if err != nil {
			return fmt.Errorf("%w: disk %s: %w", virt.ErrCopiesDiffer, f.which, err)
		}
	}
	if err := errors.Join(f.replica.Zero(ranges), syncData(f.file)); err != nil {
		return fmt.Errorf("%w: disk %s: %w", virt.ErrCopiesDiffer, f.which, err)
	}
	return removeFile(at.freeing())
}
