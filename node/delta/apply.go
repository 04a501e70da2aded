package delta

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
)

// Apply makes the disks with these keys equal to a backup, from the staging file with a name, and then
// removes the file. It writes nothing unless the whole file is intact. After an error or a crash it
// must be called again, unless the error is ErrLost. It does nothing if the disks equal the backup and
// there is no file.
//
// open is called for each disk that changes, and must return one of at least the given size.
func (d Dir) Apply(ctx context.Context, name, manifestID string, keys []string, open func(ctx context.Context, disk Disk, size int64) (Writer, error)) error {
	header, err := d.check(ctx, name, manifestID, keys)
	if errors.Is(err, fs.ErrNotExist) {
		if !slices.ContainsFunc(keys, func(key string) bool { return d.Applied(key) != manifestID }) {
			return nil
		}
		return fmt.Errorf("%w: %v", ErrLost, err)
	}
	if err != nil {
		return lostIfDamaged(err)
	}
	a := &applier{dir: d, name: name, header: header, open: open}
	if err := errors.Join(a.writeDisks(ctx), a.closeDisk()); err != nil {
		return lostIfDamaged(err)
	}
	if err := a.writeIndexes(); err != nil {
		return lostIfDamaged(err)
	}
	path, _ := d.path(name, stagedSuffix)
	return os.Remove(path) // If a crash brings it back, it is applied again.
}

func lostIfDamaged(err error) error {
	if errors.Is(err, errDamaged) {
		return fmt.Errorf("%w: %w", ErrLost, err)
	}
	return err
}

// check reads a whole staging file, and makes sure that it fits the backup and the disks.
func (d Dir) check(ctx context.Context, name, manifestID string, keys []string) (header stagedHeader, err error) {
	r, err := d.openFile(name, stagedSuffix, &header)
	if err != nil {
		return header, err
	}
	defer r.close()
	var staged []string
	for _, disk := range header.Disks {
		staged = append(staged, disk.Key)
		if now := d.readIndexHeader(disk.Key).version; now != disk.Base && now.Update != header.Update {
			return header, fmt.Errorf("%w: disk %s has changed since", ErrLost, disk.Name)
		}
	}
	if header.Manifest != manifestID || !slices.Equal(slices.Sorted(slices.Values(keys)), slices.Sorted(slices.Values(staged))) {
		return header, fmt.Errorf("%w: the file is for backup %s and the disks %v", ErrLost, header.Manifest, staged)
	}
	return header, r.each(func(next record) error {
		if next.disk >= len(header.Disks) || next.kind == kindZeros && len(next.body) != 8 {
			return errDamaged
		}
		return ctx.Err()
	})
}

type applier struct {
	dir    Dir
	name   string
	header stagedHeader
	open   func(ctx context.Context, disk Disk, size int64) (Writer, error)

	current int    // the disk that is open
	disk    Writer // nil if none is
}

func (a *applier) writeDisks(ctx context.Context) error {
	r, err := a.dir.openFile(a.name, stagedSuffix, &stagedHeader{})
	if err != nil {
		return err
	}
	defer r.close()
	return r.each(func(next record) error {
		if next.kind == kindSegment || ctx.Err() != nil {
			return ctx.Err()
		}
		err := a.openDisk(ctx, next.disk)
		if err == nil && next.kind == kindZeros {
			err = a.disk.WriteZeroes(next.number, int64(binary.BigEndian.Uint64(next.body)))
		} else if err == nil {
			_, err = a.disk.WriteAt(next.body, next.number)
		}
		if err != nil {
			return fmt.Errorf("update disk %s: %w", a.header.Disks[next.disk].Name, err)
		}
		return nil
	})
}

// openDisk finishes the disk before, and marks this one as half written.
func (a *applier) openDisk(ctx context.Context, i int) error {
	if a.disk != nil && a.current == i {
		return nil
	}
	if err := a.closeDisk(); err != nil {
		return err
	}
	disk := a.header.Disks[i]
	w, err := a.open(ctx, disk.Disk, disk.Size)
	if err != nil {
		return err
	}
	a.current, a.disk = i, w
	if w.Size() < disk.Size {
		return fmt.Errorf("it has %d bytes, and the backup has %d", w.Size(), disk.Size)
	}
	mark := indexHeader{version: version{Update: a.header.Update, Writing: true}}
	return a.dir.writeFile(disk.Key, indexSuffix, mark, func(*fileWriter) error { return nil })
}

func (a *applier) closeDisk() error {
	if a.disk == nil {
		return nil
	}
	w := a.disk
	a.disk = nil
	if err := errors.Join(w.Sync(), w.Close()); err != nil {
		return fmt.Errorf("sync disk %s: %w", a.header.Disks[a.current].Name, err)
	}
	return nil
}

// writeIndexes copies the index of each disk from the start of the staging file.
func (a *applier) writeIndexes() error {
	r, err := a.dir.openFile(a.name, stagedSuffix, &stagedHeader{})
	if err != nil {
		return err
	}
	defer r.close()
	next, err := r.decodeRecord()
	for i := 0; err == nil && i < len(a.header.Disks); i++ {
		disk := a.header.Disks[i]
		header := indexHeader{version{Update: a.header.Update}, a.header.Manifest, disk.Size}
		err = a.dir.writeFile(disk.Key, indexSuffix, header, func(w *fileWriter) (err error) {
			for err == nil && next.kind == kindSegment && next.disk == i {
				if err = w.add(record{kindSegment, 0, next.number, next.body}); err == nil {
					next, err = r.decodeRecord()
				}
			}
			return err
		})
	}
	return err
}
