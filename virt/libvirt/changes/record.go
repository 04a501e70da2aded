package changes

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/kilonova/kilonova/virt"
)

// header begins an encoded Set. A release that changes the meaning of a field must change it.
const header = "kilonova changes 1\n"

// maxBytes limits the JSON of a Set. One backup of 1 TiB takes at most 171 KiB of it.
const maxBytes = 256 << 20

// Set has the records of one instance.
type Set map[virt.DiskID]Record

// Record has the blocks of one disk that were written since each of some backups.
type Record struct {
	Size    int64    `json:"size"`    // of the disk as the guest sees it, in bytes
	Backups []Backup `json:"backups"` // the newest first

	// Bitmap names the dirty bitmap that has all later writes. No other bitmap ever has that name.
	Bitmap string `json:"bitmap,omitempty"`

	// Seal is set instead while no guest has the disk.
	Seal *Seal `json:"seal,omitempty"`
}

// Backup has the blocks that were written since one backup.
type Backup struct {
	Name    string `json:"name"`
	Written Blocks `json:"written"`
}

// Seal describes a disk's file at a time when its Record had every write.
type Seal struct {
	Path string        `json:"path"`
	Mark virt.DiskMark `json:"mark"`

	// ByGuest says that the guest was the last to write, so that a current replica has the same content.
	ByGuest bool `json:"by_guest,omitempty"`

	// Linked says that the file had a second name, as a replica has when a server moves onto it. The
	// removal of that name changes Mark.Changed, which is therefore ignored.
	Linked bool `json:"linked,omitempty"`
}

// Since returns the blocks that were written since a backup, and whether the record has that backup.
func (r Record) Since(name string) (Blocks, bool) {
	i := slices.IndexFunc(r.Backups, func(b Backup) bool { return b.Name == name })
	if i < 0 {
		return nil, false
	}
	return r.Backups[i].Written, true
}

// With returns the record after more blocks were written.
func (r Record) With(written Blocks) Record {
	r.Backups = slices.Clone(r.Backups)
	for i, b := range r.Backups {
		r.Backups[i].Written = b.Written.With(written)
	}
	return r
}

// Holds reports whether a file with this mark is the sealed one, unchanged. A nil Seal never holds.
func (s *Seal) Holds(m virt.DiskMark) bool {
	return s != nil && SameContent(s.Mark, m) && (s.Linked || s.Mark.Changed.Equal(m.Changed))
}

// SameContent reports whether a file was neither replaced nor written to between two marks. It
// ignores the change of owner with which libvirt starts and ends a guest.
func SameContent(a, b virt.DiskMark) bool {
	return a.File == b.File && a.Size == b.Size && !a.Written.IsZero() && a.Written.Equal(b.Written)
}

// Encode returns the set as JSON in gzip, whose checksum reveals damage.
func (s Set) Encode() []byte {
	out := bytes.NewBufferString(header)
	w, _ := gzip.NewWriterLevel(out, gzip.BestSpeed) // None of these calls can fail.
	_ = json.NewEncoder(w).Encode(s)
	_ = w.Close()
	return out.Bytes()
}

// Decode reads what Encode returned.
func Decode(data []byte) (Set, error) {
	data, known := bytes.CutPrefix(data, []byte(header))
	if !known {
		return nil, fmt.Errorf("read changed blocks: the data does not begin with %q", header)
	}
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(r, maxBytes))
	}
	if err == nil && len(data) == maxBytes { // The checksum was not reached.
		err = fmt.Errorf("they exceed %d bytes", maxBytes)
	}
	var s Set
	if err == nil {
		err = json.Unmarshal(data, &s)
	}
	if err != nil {
		return nil, fmt.Errorf("read changed blocks: %w", err)
	}
	return s, nil
}
