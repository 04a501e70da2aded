package repository

import (
	"fmt"
	"time"
)

// This file lets a backup take chunks from its parent without asking the store for each of them.
//
// That is safe beside a collector. The parent is complete, and its manifest is read after the lease is
// stored and the tombstones are read. So its chunks existed then, and only those with a tombstone can
// be deleted before this backup ends.

// lastCheck says what the writers of a backup and its parents knew of its chunks.
type lastCheck struct {
	Time       time.Time `json:"time"`                 // since which each chunk was found or stored
	Tombstones string    `json:"tombstones,omitempty"` // identifies those that the backup avoids; see tombstoneSum
}

// tombstoneSum returns the sum of the fingerprints with a tombstone, or "" if there are none.
func (u *uploader) tombstoneSum() string {
	if len(u.tombstones) == 0 {
		return ""
	}
	var sum uint64
	for fingerprint := range u.tombstones {
		sum += fingerprint
	}
	return fmt.Sprintf("%016x", sum)
}

// relyOnCheck decides how far a disk relies on the last check of its parent.
func (w *Writer) relyOnCheck(d *diskWriter, parent lastCheck) {
	if age := time.Since(parent.Time); age < 0 || age >= d.TrustParent {
		return
	}
	own := &w.manifest.checked
	if parent.Time.Before(own.Time) {
		own.Time = parent.Time
	}
	w.chunks.trustParent = true
	d.inherit = len(w.chunks.damaged) == 0 && (own.Tombstones == "" || own.Tombstones == parent.Tombstones)
}

// unchangedSegment returns the parent's segment if the disk can use it as it is, and counts it as done.
func (d *diskWriter) unchangedSegment(number int64) (segment, bool) {
	s, ok := d.parent.segment(number)
	if !ok || !d.inherit || s.DataBytes <= 0 || d.parent.Size > d.Size {
		return s, false
	}
	var done int64
	for position := number * segmentChunks; position < min((number+1)*segmentChunks, chunksIn(d.Size)); position++ {
		if d.changed.has(position) {
			return s, false
		} else if d.data.has(position) {
			done += chunkLength(position, d.Size)
		}
	}
	d.meter.add(Progress{Done: done})
	return s, true
}
