// Package poolusage measures what the files in a directory take on their disk, and sums that by owner.
//
// A block counts once, however many hard links or reflinks it has. Measure blocks on a file system
// that hangs. The functions keep no state.
package poolusage

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// The kinds of items.
const (
	Disk     = "disk" // a server's own disks
	Volume   = "volume"
	Replica  = "replica"
	Snapshot = "snapshot"
	Image    = "image"
	SetAside = "set_aside" // a copy that a move, a failover or a deletion has left
	Node     = "node"      // the node's own files, such as the Raft log
	Foreign  = "foreign"   // files that the cluster has no record of
)

// Kinds lists all kinds. Of the items that share a block, it counts for the one whose kind is first.
var Kinds = []string{Disk, Volume, Replica, Snapshot, Image, SetAside, Node, Foreign}

// An Owner is what files belong to.
type Owner struct {
	Kind    string `json:"kind"`
	ID      string `json:"id"` // empty if the files belong to no object
	Name    string `json:"name"`
	Project string `json:"project"` // its name
}

// An Item is the files of one owner.
type Item struct {
	Owner
	Bytes    int64     `json:"bytes"`
	Modified time.Time `json:"modified,omitzero"` // the last write to any of its files
}

// A Report says what fills a pool on one node.
type Report struct {
	Largest   []Item           `json:"largest"`
	ByKind    map[string]int64 `json:"by_kind"`    // the bytes of all items
	UsedBytes int64            `json:"used_bytes"` // of the whole file system
}

// MaxItems is the length to which Summarize cuts Report.Largest.
const MaxItems = 20

// Summarize returns a report whose UsedBytes are those of the items. It sorts them.
func Summarize(items []Item) Report {
	r := Report{ByKind: map[string]int64{}}
	for _, item := range items {
		r.ByKind[item.Kind] += item.Bytes
		r.UsedBytes += item.Bytes
	}
	slices.SortFunc(items, func(a, b Item) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name)) })
	r.Largest = slices.Clone(items[:min(len(items), MaxItems)])
	return r
}

// A Range is a run of bytes on a disk.
type Range struct{ Start, Length int64 }

// A Scan says how to measure a directory.
type Scan struct {
	Dir string

	// OwnerOf gets the parts of a file's path below Dir.
	OwnerOf func(path []string) Owner

	// Shared returns the blocks that a file shares through reflinks. It may be nil.
	Shared func(path string) []Range
}

// claim is a range that counts for an item, unless an earlier claim has it.
type claim struct {
	Range
	item *Item
}

func rank(item *Item) int { return slices.Index(Kinds, item.Kind) }

// Measure returns the items that take space. It skips other file systems and files that vanish.
func (s Scan) Measure() ([]Item, error) {
	type file struct {
		path  string
		bytes int64
		item  *Item
	}
	owners, files := map[Owner]*Item{}, map[uint64]file{} // The files are by inode.
	err := walk(s.Dir, func(path string, parts []string, info fs.FileInfo, st *syscall.Stat_t) {
		owner := s.OwnerOf(parts)
		item := cmp.Or(owners[owner], &Item{Owner: owner})
		owners[owner] = item
		if info.ModTime().After(item.Modified) {
			item.Modified = info.ModTime().UTC()
		}
		if first, linked := files[st.Ino]; !linked || rank(item) < rank(first.item) {
			files[st.Ino] = file{path, st.Blocks * 512, item}
		}
	})
	var claims []claim
	for _, f := range files {
		if s.Shared != nil && f.bytes > 0 {
			for _, r := range s.Shared(f.path) {
				claims, f.bytes = append(claims, claim{r, f.item}), f.bytes-r.Length
			}
		}
		f.item.Bytes += max(f.bytes, 0)
	}
	settle(claims)
	var items []Item
	for _, item := range owners {
		if item.Bytes > 0 {
			items = append(items, *item)
		}
	}
	return items, err
}

// settle adds each claimed byte to one item.
func settle(claims []claim) {
	slices.SortFunc(claims, func(a, b claim) int {
		return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(rank(a.item), rank(b.item)), cmp.Compare(a.item.ID, b.item.ID))
	})
	var counted int64 // up to this offset
	for _, c := range claims {
		if end := c.Start + c.Length; end > counted {
			c.item.Bytes += end - max(c.Start, counted)
			counted = end
		}
	}
}

// walk visits the regular files below a directory that are on its file system.
func walk(dir string, visit func(path string, parts []string, info fs.FileInfo, st *syscall.Stat_t)) error {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}
	var device uint64
	return filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			if path != dir && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)) {
				return nil // What cannot be read stays in the unexplained rest.
			}
			return err
		}
		switch st := info.Sys().(*syscall.Stat_t); {
		case path == dir:
			device = st.Dev
		case info.IsDir() && st.Dev != device:
			return filepath.SkipDir
		case info.Mode().IsRegular():
			visit(path, strings.Split(strings.TrimPrefix(path[len(dir):], "/"), "/"), info, st)
		}
		return nil
	})
}
