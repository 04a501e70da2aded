package disks

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"time"
)

const (
	recordBytes = 512
	recordMagic = "KILONOVA-RECORD\n"

	slots     = 12 // places for a record on each disk
	coldSlots = 4  // the first ones, which are written only once

	discardBytes = 64 << 10
)

// slotOffset spreads the slots over a disk of 1 GiB, so that each lies in its own region.
func slotOffset(slot int) int64 { return 1<<20 + int64(slot)*(72<<20) }

// A record is one write of a guest. Records form a tree, which branches where a disk is cloned or
// rolled back.
type record struct {
	serial  uint64 // unique in a run, and higher than that of the parent
	parent  *record
	disk    *disk
	slot    int
	after   content // what the disk holds once it has this record
	flipped bool    // a fault has changed a byte in one of its copies

	discards  int       // the slot that the guest discards before its next record; 0: none
	flushedAt time.Time // when a guest was first told that it is durable
}

// content is what a disk holds. An empty slot is nil.
type content [slots]*record

// newest returns the last record that was written, or nil.
func (c *content) newest() (last *record) {
	for _, r := range c {
		if r != nil && (last == nil || r.serial > last.serial) {
			last = r
		}
	}
	return last
}

// whole reports whether a disk has ever held exactly these records.
func (c *content) whole() bool {
	last := c.newest()
	if last == nil {
		return true
	}
	discarded := last.after
	if last.discards != 0 {
		discarded[last.discards] = nil
	}
	return *c == last.after || *c == discarded
}

// flushedBefore returns the last record of r's descent that was flushed before some time, or nil.
func (r *record) flushedBefore(t time.Time) *record {
	for r != nil && (r.flushedAt.IsZero() || !r.flushedAt.Before(t)) {
		r = r.parent
	}
	return r
}

// follows reports whether r is the earlier record or one of its descendants. Everything follows nil.
func (r *record) follows(earlier *record) bool {
	for earlier != nil && r != nil && r.serial > earlier.serial {
		r = r.parent
	}
	return earlier == nil || r == earlier
}

func (r *record) number() uint64 {
	if r == nil {
		return 0
	}
	return r.serial
}

func (r *record) encode() []byte {
	b := make([]byte, recordBytes)
	binary.BigEndian.PutUint64(b[copy(b, recordMagic):], r.serial)
	binary.BigEndian.PutUint32(b[recordBytes-4:], crc32.ChecksumIEEE(b[:recordBytes-4]))
	return b
}

// decodeRecord returns the serial number in a sector, or 0, and whether its checksum is right.
func decodeRecord(b []byte) (serial uint64, intact bool) {
	if len(b) < recordBytes || !bytes.HasPrefix(b, []byte(recordMagic)) {
		return 0, false
	}
	sum := binary.BigEndian.Uint32(b[recordBytes-4:])
	return binary.BigEndian.Uint64(b[len(recordMagic):]), sum == crc32.ChecksumIEEE(b[:recordBytes-4])
}
