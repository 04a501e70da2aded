package disks

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
)

// A file is a file with records on some host's device.
type file struct {
	path    string
	has     content
	offsets [slots]int64
	damaged [slots]bool
	written time.Time
}

// scan reads every file below the directories, whatever its name or format.
func (m *model) scan(dirs []string) (all []file) {
	buffer := make([]byte, 1<<16)
	for _, dir := range dirs {
		_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			switch {
			case err != nil: // The daemon has removed it meanwhile.
			case e.IsDir() && e.Name() == "raft":
				return filepath.SkipDir
			case e.Type().IsRegular():
				if f := m.scanFile(path, buffer); f.has.newest() != nil {
					if info, err := e.Info(); err == nil {
						f.written = info.ModTime()
					}
					all = append(all, f)
				}
			}
			return nil
		})
	}
	return all
}

func (m *model) scanFile(path string, buffer []byte) file {
	found := file{path: path}
	_ = eachExtent(path, buffer, func(offset int64, data []byte) error {
		for at := 0; at < len(data); at += recordBytes {
			serial, intact := decodeRecord(data[at:])
			if serial == 0 {
				continue
			}
			if r := m.find(serial); r != nil && r.serial > found.has[r.slot].number() {
				found.has[r.slot], found.offsets[r.slot], found.damaged[r.slot] = r, offset+int64(at), !intact
			}
		}
		return nil
	})
	return found
}

// eachExtent passes the data of a file without its holes.
func eachExtent(path string, buffer []byte, do func(offset int64, data []byte) error) error {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	for offset := int64(0); ; {
		if offset, err = unix.Seek(fd, offset, unix.SEEK_DATA); err != nil {
			return nil // No data follows.
		}
		end, err := unix.Seek(fd, offset, unix.SEEK_HOLE)
		if err != nil {
			return nil // It was truncated.
		}
		n, err := unix.Pread(fd, buffer[:min(int64(len(buffer)), end-offset)], offset)
		if n <= 0 {
			return err
		}
		if err := do(offset, buffer[:n]); err != nil {
			return err
		}
		offset += int64(n)
	}
}

// keeps reports whether the file has the record, or a later write or a discard of the same disk in its place.
func (f *file) keeps(d *disk, r *record, mustBeIntact bool) bool {
	has := f.has[r.slot]
	isOwn := func(later *record) bool { return later.disk == d || f.belongsTo(d) } // A copy begins with its source's records.
	if last := f.has.newest(); has == nil {
		return isOwn(last) && last.follows(r) && (last.after[r.slot] == nil || last.discards == r.slot && r.slot != 0)
	}
	return (has == r || isOwn(has) && has.follows(r)) && !(mustBeIntact && f.damaged[r.slot])
}

// isCopyOf reports whether the file is a whole copy of the disk, with all that was flushed. A snapshot
// does not count, because a user may delete it at any time.
func (f *file) isCopyOf(d *disk) bool {
	return f.has.whole() && f.has.newest().follows(d.flushed) && f.belongsTo(d)
}

func (f *file) belongsTo(d *disk) bool {
	return !strings.Contains(f.path, "snapshot") && slices.ContainsFunc(d.ids, func(id string) bool { return strings.Contains(f.path, id) })
}

func (f *file) isImage() bool { return strings.Contains(f.path, "/images/") }

// lost returns a flushed write of a living disk that none of its files has. Those include images, because a
// shelved server is one, but no snapshot and no clone.
func (w *world) lost() *violation {
	promised := map[*disk]promise{}
	var all []*disk
	w.model.update(func() {
		for _, d := range w.model.all() {
			switch {
			case d.flushed == nil || d.givenUp > 0:
			case d.destroyed:
				w.model.excuse(d, excuseDestroyed)
			default:
				all, promised[d] = append(all, d), promise{d.flushed, d.replaced}
			}
		}
	})
	files := w.model.scan(w.devices())
	for _, d := range all {
		for _, r := range promised[d].flushed.after {
			kept := func(f file) bool { return (f.belongsTo(d) || f.isImage()) && f.keeps(d, r, d.disputed || !r.flipped) }
			if r != nil && !slices.ContainsFunc(files, kept) && w.model.holds(d, promised[d]) {
				if c := d.claim; c != nil && c.hasAllData() {
					return &violation{checkStatus, fmt.Sprintf("%v, but record %d is on no device", c, r.serial)}
				}
				return &violation{checkLost, fmt.Sprintf("record %d of %s", r.serial, d.name)}
			}
		}
	}
	return nil
}

// checkDevices looks twice, because a scan can miss a file that is being renamed.
func (w *world) checkDevices() {
	w.noteDisputes()
	w.checkReplicas()
	w.report(w.spreadFlip())
	if w.lost() != nil {
		time.Sleep(time.Microsecond)
		w.report(w.lost())
	}
}

// noteDisputes finds the disks whose users have been told of a flipped byte while an intact copy exists.
// Before that, nobody can know which copy to keep.
func (w *world) noteDisputes() {
	view := w.view()
	for _, in := range servers(view) {
		if !in.CopiesDiffer() {
			continue
		}
		files := w.model.scan(w.devices())
		for _, d := range w.model.disksOf(view, in) {
			w.model.update(func() {
				if !d.disputed && !d.discarded && hasIntactCopy(files, d) {
					d.disputed, d.disputedAt = true, time.Now()
				}
			})
		}
	}
}

func hasIntactCopy(files []file, d *disk) bool {
	return slices.ContainsFunc(files, func(f file) bool { return f.isCopyOf(d) && f.damaged == [slots]bool{} })
}

// destroy runs a fault that damages what is below a directory, and excuses the losses that it causes.
func (w *world) destroy(dir string, fault func()) {
	w.checkDevices()
	var paths strings.Builder
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		paths.WriteString(path + "\n")
		return nil
	})
	before := w.model.scan([]string{dir})
	fault()
	w.noteDestroyedReplicas(dir)
	view := w.view()
	files := slices.DeleteFunc(w.model.scan(w.devices()), func(f file) bool { return w.isRewound(f) || w.isUnfinished(view, f) })
	var overlaid []*disk // Only their host knows which of them are merged.
	for _, in := range servers(view) {
		if h := w.hostOf(in.Node); h != nil && h.dir == dir {
			paths.WriteString(string(in.ID) + "\n") // Its root disk may have no file yet.
			if in.RunsFromBackup() {
				overlaid = append(overlaid, w.model.disksOf(view, in)...)
			}
		}
		w.model.root(in)
	}
	for v := range view.Volumes() {
		w.model.volume(view, v)
	}
	w.model.update(func() {
		for _, d := range w.model.all() {
			hit := slices.ContainsFunc(d.ids, func(id string) bool { return strings.Contains(paths.String(), id) }) ||
				slices.ContainsFunc(before, func(f file) bool { return f.has.newest().disk == d })
			unknown := d.flushed == nil && d.replaced > 0 // Files from before a restore would pass for copies.
			if slices.Contains(overlaid, d) || hit && (unknown || !slices.ContainsFunc(files, func(f file) bool { return f.isCopyOf(d) })) {
				w.trace("no whole copy of %s is left", d.name)
				d.destroyed = true
			}
			d.disputed = d.disputed && hasIntactCopy(files, d)
		}
	})
}

// isRewound reports whether a file came back with an earlier state of its pool. Even if it happens to
// have every write, nobody can know that.
func (w *world) isRewound(f file) bool {
	return w.hostWhere(func(h *host) bool {
		inPool := strings.HasPrefix(f.path, h.pool.dir) || strings.HasPrefix(f.path, h.pool.away)
		return inPool && slices.ContainsFunc(h.pool.rewound, func(old file) bool { return old.written.Equal(f.written) })
	}) != nil
}

// isUnfinished reports whether a file belongs to a replica that has never been current. It may have every
// write a moment before its build ends, but nobody can know that either.
func (w *world) isUnfinished(view *cluster.View, f file) bool {
	for in := range view.InstancesWithReplica() {
		r, h := in.Replica, w.hostOf(in.Replica.Node)
		kept := slices.ContainsFunc(in.Copies.Kept, func(c cluster.KeptCopy) bool { return c.Node == r.Node })
		if r.State != cluster.ReplicaBuilding || kept || h == nil || !strings.HasPrefix(f.path, h.dir+"/") {
			continue
		}
		inFolder := func(v cluster.ReplicaVolume) bool {
			return strings.Contains(f.path, fmt.Sprintf("/%s-%d/", v.ID, v.Place))
		}
		if strings.Contains(f.path, fmt.Sprintf("/%s/disks-%d/", in.ID, r.Epoch)) || slices.ContainsFunc(r.Volumes, inFolder) {
			return true
		}
	}
	return false
}

// flipByte changes a byte in a host's copies of a disk, as a failing device does: the files keep their times.
func (w *world) flipByte(h *host, name string) (flipped bool) {
	w.checkDevices()
	var d *disk
	w.model.update(func() {
		if i := slices.IndexFunc(w.model.all(), func(d *disk) bool { return d.name == name }); i >= 0 {
			d = w.model.all()[i]
		}
	})
	if d == nil {
		return false
	}
	for _, f := range w.model.scan([]string{h.dir}) {
		info, err := os.Stat(f.path)
		if err != nil || !f.isCopyOf(d) {
			continue
		}
		w.model.update(func() { f.has[0].flipped, d.thirdFlip = true, nil; w.model.excuse(d, excuseFlipped) })
		device, err := os.OpenFile(f.path, os.O_WRONLY, 0)
		w.must(err)
		_, err = device.WriteAt([]byte{byte(h.number)}, f.offsets[0]+recordBytes/2)
		w.must(err, device.Sync(), device.Close(), os.Chtimes(f.path, time.Time{}, info.ModTime()))
		flipped = true
	}
	files := w.model.scan(w.devices())
	w.model.update(func() { d.disputed = d.disputed && hasIntactCopy(files, d) })
	return flipped
}
