package writerecord

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
)

const (
	blockBytes   = 64 << 10
	regionBlocks = 64
	regionBytes  = regionBlocks * blockBytes

	// markAhead is how many regions one sync covers for a guest that writes sequentially.
	markAhead = 8
)

// A checkpoint clears the old marks of a record. It holds the guest's requests for a flush, and every
// block is announced again afterwards, so a small record is left alone.
const (
	busyInterval = 5 * time.Second
	busyMarked   = 128 << 20 // see Activity
	busyDurable  = 1 << 30

	quietInterval = time.Minute
	quietDurable  = 64 << 20

	// FloodMarked within busyInterval ends the record for a while. The guest is probably zeroing its
	// disk, which a filter would read and announce in pieces of 1 MiB.
	FloodMarked = 8 << 30
)

// region is a marked region. Each mask has one bit for each block.
type region struct {
	recent, older uint64 // marked since the last call of Age, and before it
	change        uint64 // that set its bit in the file
}

// Record is the record of one disk. It is safe for concurrent use.
type Record struct {
	writing sync.Mutex // held, before mu, while the file is used
	file    *os.File

	mu      sync.Mutex
	header  header
	content []byte
	dirty   map[int64]bool // the sectors that the file lacks
	regions map[int64]region
	changes uint64 // counts the bits that were set
	synced  uint64 // the last of them that is durable
	broken  error  // A sync that has failed once cannot be repeated.
	aged    time.Time
	marked  int64 // bytes since then

	discards discards
}

// create replaces a file with an incomplete record.
func create(path, label string, size int64) (*Record, error) {
	h := header{Version: formatVersion, Seed: rand.Uint32(), Label: sha256.Sum256([]byte(label)), Size: size}
	content := make([]byte, h.sectors()*sectorBytes)
	for i := range h.sectors() {
		h.seal(content, i)
	}
	if err := durable.Replace(path, content); err != nil {
		return nil, err
	}
	return load(path)
}

func load(path string) (_ *Record, err error) {
	r := &Record{dirty: map[int64]bool{}, regions: map[int64]region{}}
	if r.content, err = os.ReadFile(path); err != nil {
		return nil, err
	}
	if r.header, err = verify(r.content); err != nil {
		return nil, err
	}
	for n := int64(0); n*regionBytes < r.header.Size; n++ {
		if at, mask := bitOf(n); r.content[at]&mask != 0 {
			r.regions[n] = region{older: math.MaxUint64}
		}
	}
	if r.file, err = os.OpenFile(path, os.O_WRONLY, 0); err != nil {
		return nil, err
	}
	if err := r.file.Sync(); err != nil { // The last process may have died between a write and its sync.
		return nil, errors.Join(err, r.file.Close())
	}
	return r, nil
}

func (r *Record) close() {
	r.endDiscards()
	r.writing.Lock()
	defer r.writing.Unlock()
	r.file.Close()
}

// Check returns an error unless the record is complete, has this label, and was still kept when its
// disk was last written. The error wraps virt.ErrDamaged if the disk has gone back in time.
func (r *Record) Check(label string, written time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !r.header.Complete:
		return errors.New("the record is incomplete")
	case r.header.Label != sha256.Sum256([]byte(label)):
		return errors.New("the record is that of another file or replica")
	case written.Before(time.Unix(0, r.header.Written)):
		return fmt.Errorf("%w: it was last written at %s, but had been at %s", virt.ErrDamaged,
			written.UTC().Format(time.RFC3339), time.Unix(0, r.header.Written).UTC().Format(time.RFC3339))
	case written.After(time.Unix(0, r.header.Until)):
		return errors.New("the disk was written after the record had ended")
	}
	return r.broken
}

// Size returns the size of the disk in bytes.
func (r *Record) Size() int64 { return r.header.Size }

// Mark returns when the regions of a write are durably marked.
func (r *Record) Mark(offset, length int64) error {
	return r.mark([]virt.Extent{{Offset: offset, Length: length}}, false)
}

// MarkOlder is Mark for writes that count as older than the last call of Age.
func (r *Record) MarkOlder(ranges []virt.Extent) error { return r.mark(ranges, true) }

func (r *Record) mark(ranges []virt.Extent, older bool) error {
	for _, e := range ranges {
		if e.Offset < 0 || e.Length < 0 || e.Length > r.Size()-e.Offset {
			return fmt.Errorf("%d bytes at offset %d are not on the disk", e.Length, e.Offset)
		}
	}
	r.mu.Lock()
	r.admit(ranges)
	var needed uint64
	for _, e := range ranges {
		for block := e.Offset / blockBytes; block*blockBytes < e.Offset+e.Length; block++ {
			needed = max(needed, r.markBlock(block, older))
		}
	}
	done := needed <= r.synced
	r.mu.Unlock()
	if done {
		return nil
	}
	return r.store(needed)
}

// markBlock returns the change that has to be durable.
func (r *Record) markBlock(block int64, older bool) uint64 {
	n, bit := block/regionBlocks, uint64(1)<<(block%regionBlocks)
	if r.addRegion(n) && r.regions[n-1].recent == math.MaxUint64 {
		for next := n + 1; next < n+markAhead && next*regionBytes < r.Size(); next++ {
			r.addRegion(next)
		}
	}
	g := r.regions[n]
	if older {
		g.older |= bit
	} else {
		g.recent |= bit
		r.marked += blockBytes
	}
	r.regions[n] = g
	return g.change
}

func (r *Record) addRegion(n int64) (added bool) {
	if _, there := r.regions[n]; there {
		return false
	}
	at, mask := bitOf(n)
	r.content[at] |= mask
	r.changes++
	r.dirty[at/sectorBytes], r.regions[n] = true, region{change: r.changes}
	return true
}

// store makes a change durable, with all others so far. With 0, it writes them without a sync.
func (r *Record) store(change uint64) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.broken != nil || change != 0 && change <= r.synced {
		return r.broken
	}
	sectors, through := map[int64][]byte{}, r.changes
	for i := range r.dirty {
		sectors[i] = r.header.seal(r.content, i)
	}
	clear(r.dirty)
	r.mu.Unlock() // Further marks gather for the next sync.
	err := r.write(sectors, change != 0)
	r.mu.Lock()
	if r.broken = err; err == nil && change != 0 {
		r.synced = through
	}
	return err
}

func (r *Record) write(sectors map[int64][]byte, sync bool) error {
	for i, sector := range sectors {
		if _, err := r.file.WriteAt(sector, i*sectorBytes); err != nil {
			return err
		}
	}
	if !sync {
		return nil
	}
	return unix.Fdatasync(int(r.file.Fd()))
}

// Cover says that the disk's writes are recorded for this long from now, and no longer.
func (r *Record) Cover(span time.Duration) error {
	r.mu.Lock()
	r.header.Until, r.dirty[0] = time.Now().Add(span).UnixNano(), true
	r.mu.Unlock()
	return r.store(0)
}

// Age makes all marks older ones.
func (r *Record) Age() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for n, g := range r.regions {
		r.regions[n] = region{older: g.older | g.recent, change: g.change}
	}
	r.aged, r.marked = time.Now(), 0
}

// ClearOlder removes the older marks. A region keeps its bit in the file until the next call, because
// the guest may well return to it.
func (r *Record) ClearOlder() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for n, g := range r.regions {
		r.regions[n] = region{recent: g.recent, change: g.change}
		if at, mask := bitOf(n); g.recent|g.older == 0 {
			r.content[at] &^= mask
			r.dirty[at/sectorBytes] = true
			delete(r.regions, n)
		}
	}
}

// SetWritten notes a durable modification time of the disk. The next call of Complete stores it.
func (r *Record) SetWritten(at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.header.Written = at.UnixNano()
}

// Complete durably declares that the copies are equal outside the marked regions.
func (r *Record) Complete() error {
	r.mu.Lock()
	r.header.Complete, r.header.Until, r.dirty[0] = true, time.Now().Add(CoverSpan).UnixNano(), true
	r.mu.Unlock()
	return r.store(math.MaxUint64)
}

// Ranges returns the marked ranges, ascending: the older ones, and with recent the others too.
func (r *Record) Ranges(recent bool) []virt.Extent {
	r.mu.Lock()
	regions := maps.Clone(r.regions)
	r.mu.Unlock()
	var list nbd.ExtentList
	for _, n := range slices.Sorted(maps.Keys(regions)) {
		blocks := regions[n].older
		if recent {
			blocks |= regions[n].recent
		}
		for at := n * regionBytes; blocks != 0; at, blocks = at+blockBytes, blocks>>1 {
			if blocks&1 != 0 {
				list.Add(at, min(blockBytes, r.Size()-at))
			}
		}
	}
	return list.Extents
}

// Activity describes how much a record has grown.
type Activity struct {
	Complete bool
	Aged     time.Time // when this process last called Age
	Marked   int64     // bytes since then
	Durable  int64     // bytes that the file marks
}

// Activity returns the record's present Activity.
func (r *Record) Activity() Activity {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Activity{r.header.Complete && r.broken == nil, r.aged, r.marked, int64(len(r.regions)) * regionBytes}
}

// CheckpointDue reports whether the old marks should be cleared now.
func (a Activity) CheckpointDue() bool {
	age := time.Since(a.Aged)
	return !a.Complete || a.Aged.IsZero() || age > quietInterval && a.Durable > quietDurable ||
		age > busyInterval && (a.Marked > busyMarked || a.Durable > busyDurable)
}
