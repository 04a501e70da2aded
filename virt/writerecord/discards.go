package writerecord

import (
	"maps"
	"math/bits"
	"slices"

	"github.com/kilonova/kilonova/virt"
)

// A Record also knows which blocks the guest has discarded and not written since. The guest cannot write such
// a block without announcing it first, so the Record can keep it waiting while another process frees the block.
// All this is only in memory. If it is lost, the blocks stay in use.

// blockSet has one bit for each block, by region.
type blockSet map[int64]uint64

func (s blockSet) has(block int64) bool { return s[block/regionBlocks]>>(block%regionBlocks)&1 != 0 }

func (s blockSet) add(block int64) { s[block/regionBlocks] |= 1 << (block % regionBlocks) }

func (s blockSet) remove(block int64) {
	n := block / regionBlocks
	if rest := s[n] &^ (1 << (block % regionBlocks)); rest != 0 {
		s[n] = rest
	} else {
		delete(s, n)
	}
}

// eachRegion calls f with the blocks that lie wholly within a range.
func eachRegion(e virt.Extent, f func(region int64, blocks uint64)) {
	for first, end := (e.Offset+blockBytes-1)/blockBytes, (e.Offset+e.Length)/blockBytes; first < end; {
		count := min(end-first, regionBlocks-first%regionBlocks)
		f(first/regionBlocks, (1<<count-1)<<(first%regionBlocks))
		first += count
	}
}

// appendBlocks appends blocks of a region to ascending ranges. Unlike an nbd.ExtentList, it never covers a gap.
func appendBlocks(ranges []virt.Extent, region int64, blocks uint64) []virt.Extent {
	for at := region * regionBytes; blocks != 0; at, blocks = at+blockBytes, blocks>>1 {
		if n := len(ranges); blocks&1 != 0 && n > 0 && ranges[n-1].Offset+ranges[n-1].Length == at {
			ranges[n-1].Length += blockBytes
		} else if blocks&1 != 0 {
			ranges = append(ranges, virt.Extent{Offset: at, Length: blockBytes})
		}
	}
	return ranges
}

// discards is guarded by Record.mu.
type discards struct {
	watch     string        // see Watch
	written   blockSet      // includes every block that was written since that began
	discarded blockSet      // and not announced since
	freeing   blockSet      // by Free
	freed     chan struct{} // closed when that has returned; nil: it is not running
	closed    bool
}

// admit waits until ranges may be written, and takes note of that. The caller holds mu.
func (r *Record) admit(ranges []virt.Extent) {
	d := &r.discards
	for _, e := range ranges {
		for block := e.Offset / blockBytes; block*blockBytes < e.Offset+e.Length; block++ {
			if d.freeing.has(block) {
				r.awaitFree()
			}
			if d.discarded.remove(block); d.written != nil {
				d.written.add(block)
			}
		}
	}
}

// awaitFree returns when Free is not running. The caller holds mu.
func (r *Record) awaitFree() {
	for freed := r.discards.freed; freed != nil; freed = r.discards.freed {
		r.mu.Unlock()
		<-freed
		r.mu.Lock()
	}
}

// endDiscards is called before the guest's writes are no longer announced to this Record.
func (r *Record) endDiscards() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.awaitFree()
	r.discards = discards{closed: true}
}

// Changes collects the ranges that a guest has written or discarded.
type Changes struct{ whole blockSet }

// Add adds a range. Blocks that it covers only in part are left out.
func (c *Changes) Add(e virt.Extent) {
	if c.whole == nil {
		c.whole = blockSet{}
	}
	eachRegion(e, func(region int64, blocks uint64) { c.whole[region] |= blocks })
}

// Watch takes note that something with this name has begun to track the guest's writes and discards. It must have
// begun after the present filter was put in place, and that after the last call of Age. The changes are what the last
// watch has tracked, up to a moment before this call. Those that were not announced are discards.
func (r *Record) Watch(name string, last Changes) {
	r.mu.Lock()
	defer r.mu.Unlock()
	d := &r.discards
	if d.closed {
		return
	} else if d.watch == "" {
		d.discarded, last = blockSet{}, Changes{}
	}
	for n, blocks := range last.whole {
		if blocks &^= d.written[n]; blocks != 0 {
			d.discarded[n] |= blocks
		}
	}
	d.watch, d.written = name, blockSet{}
	for n, g := range r.regions {
		if g.recent != 0 {
			d.written[n] = g.recent
		}
	}
}

// Watched returns the name of the present watch, or "", and an upper limit for the bytes that it has seen written.
func (r *Record) Watched() (name string, written int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, blocks := range r.discards.written {
		written += int64(bits.OnesCount64(blocks)) * blockBytes
	}
	return r.discards.watch, written
}

// NextDiscarded returns the discarded ranges that lie within so many bytes of the first, ascending.
func (r *Record) NextDiscarded(span int64) (ranges []virt.Extent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.discards.discarded) == 0 {
		return nil
	}
	first := slices.Min(slices.Collect(maps.Keys(r.discards.discarded)))
	for n := first; n < first+span/regionBytes; n++ {
		ranges = appendBlocks(ranges, n, r.discards.discarded[n])
	}
	return ranges
}

// Keep forgets that ranges were discarded.
func (r *Record) Keep(ranges []virt.Extent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.discards.take(ranges)
}

// take removes ranges from the discarded blocks, and returns those that were.
func (d *discards) take(ranges []virt.Extent) (taken []virt.Extent) {
	for _, e := range ranges {
		eachRegion(e, func(n int64, blocks uint64) {
			if taken = appendBlocks(taken, n, d.discarded[n]&blocks); d.discarded[n]&^blocks == 0 {
				delete(d.discarded, n)
			} else {
				d.discarded[n] &^= blocks
			}
		})
	}
	return taken
}

// Free durably marks those parts of ascending ranges that are still discarded, and calls free with them, if there
// are any. The guest's writes to them wait meanwhile. They no longer count as discarded afterwards.
func (r *Record) Free(ranges []virt.Extent, free func([]virt.Extent) error) error {
	r.mu.Lock()
	r.awaitFree()
	d, needed := &r.discards, uint64(0)
	if ranges = d.take(ranges); len(ranges) == 0 {
		r.mu.Unlock()
		return nil
	}
	d.freeing, d.freed = blockSet{}, make(chan struct{})
	for _, e := range ranges {
		for block := e.Offset / blockBytes; block*blockBytes < e.Offset+e.Length; block++ {
			d.freeing.add(block)
			needed = max(needed, r.markBlock(block, true))
		}
	}
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		close(d.freed)
		d.freeing, d.freed = nil, nil
	}()
	if err := r.store(needed); err != nil {
		return err
	}
	return free(ranges)
}
