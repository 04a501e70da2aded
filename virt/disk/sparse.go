package disk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// copyBlock is how much is copied between two looks at the context, in bytes.
const copyBlock = 1 << 20

// WriteSparse creates a sparse file of the given size at path, and copies the extents of from into
// it. It is atomic: path is either complete or absent. If path exists, the error wraps fs.ErrExist
// and the file is left alone. If then is not nil, it may change the temporary file before that gets
// its final name.
func WriteSparse(ctx context.Context, path string, bytes int64, from io.ReaderAt, extents []Extent, then func(temp string) error) error {
	err := errors.Join(checkPaths(path), checkExtents(bytes, extents))
	if err == nil {
		err = whole(path, func(temp string) error {
			if err := fillSparse(ctx, temp, bytes, from, extents); err != nil || then == nil {
				return err
			}
			return then(temp)
		})
	}
	if err != nil {
		return fmt.Errorf("copy disk to %s: %w", path, err)
	}
	return nil
}

// checkExtents refuses what is no ascending list within the file: it may come from another node.
func checkExtents(bytes int64, extents []Extent) error {
	if bytes <= 0 || bytes > MaxSize {
		return fmt.Errorf("a file of %d bytes: want 1 to %d", bytes, int64(MaxSize))
	}
	at := int64(0)
	for _, e := range extents {
		if e.Offset < at || e.Length <= 0 || e.Length > bytes || e.Offset > bytes-e.Length {
			return fmt.Errorf("extent of %d bytes at %d of %d is out of order or range", e.Length, e.Offset, bytes)
		}
		at = e.Offset + e.Length
	}
	return nil
}

func fillSparse(ctx context.Context, temp string, bytes int64, from io.ReaderAt, extents []Extent) error {
	f, err := os.OpenFile(temp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, diskMode)
	if err != nil {
		return err
	}
	defer f.Close()
	if clone(f, from, bytes) {
		return f.Close()
	}
	if err := f.Truncate(bytes); err != nil {
		return err
	}
	w := newFlusher(f)
	err = w.copy(ctx, from, extents)
	return errors.Join(err, w.end(), f.Close())
}

// flusher fills a file, and has it written to disk meanwhile. Otherwise the sync at the end would find all of it unwritten, and so would
// whoever else syncs a file on that disk, a guest for one, and wait for it.
type flusher struct {
	file  *os.File
	steps chan struct{}
	ended chan error
}

// newFlusher begins. Its end has to be awaited.
func newFlusher(f *os.File) *flusher {
	w := &flusher{file: f, steps: make(chan struct{}, 1), ended: make(chan error, 1)}
	go func() {
		var err error
		for range w.steps {
			if err == nil {
				err = unix.Fdatasync(int(f.Fd()))
			}
		}
		w.ended <- err
	}()
	return w
}

// end waits for what is being written, and says whether all of that was.
func (w *flusher) end() error {
	close(w.steps)
	return <-w.ended
}

// fill copies the extents. It is at most three steps ahead of the disk.
func (w *flusher) fill(ctx context.Context, from io.ReaderAt, extents []Extent) error {
	block := make([]byte, copyBlock)
	written := int64(0) // since the last step
	for _, e := range extents {
		for done := int64(0); done < e.Length; done += copyBlock {
			if err := ctx.Err(); err != nil {
				return err
			}
			part := block[:min(copyBlock, e.Length-done)]
			if n, err := from.ReadAt(part, e.Offset+done); n < len(part) {
				return errors.Join(err, io.ErrUnexpectedEOF)
			}
			if err := w.writeData(part, e.Offset+done); err != nil {
				return err
			}
			if written += int64(len(part)); written < flushEvery {
				continue
			}
			written = 0
			select {
			case w.steps <- struct{}{}:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// minHole is the shortest run of zeros that a copy leaves unallocated. Shorter holes would only
// fragment the file.
const minHole = 64 << 10

// writeData writes p to a part of the file that is still a hole, and skips its long runs of zeros.
func (w *flusher) writeData(p []byte, offset int64) error {
	const page = 4096
	start := 0 // of what is neither written nor skipped
	for at := 0; at < len(p); at += page {
		zeros := at
		for at+page <= len(p) && *(*[page]byte)(p[at:]) == [page]byte{} {
			at += page
		}
		if at-zeros < minHole {
			continue
		}
		if _, err := w.file.WriteAt(p[start:zeros], offset+int64(start)); err != nil {
			return err
		}
		start = at
	}
	_, err := w.file.WriteAt(p[start:], offset+int64(start))
	return err
}

// flushEvery is after how many bytes a step of writing them to disk is due.
const flushEvery = 8 << 20

// clone lets a new file share the blocks of another of so many bytes, where the file system can (ioctl_ficlone(2)).
func clone(to *os.File, from io.ReaderAt, bytes int64) bool {
	f, ok := from.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Size() == bytes && unix.IoctlFileClone(int(to.Fd()), int(f.Fd())) == nil
}

// Rebase changes the backing file of a qcow2 file, which must not be in use. It rewrites only the
// header, so the new base must have the same content as the old one.
func Rebase(ctx context.Context, path, base string, baseFormat Format) error {
	err := checkPaths(path, base)
	if err == nil && !writable(baseFormat) {
		err = fmt.Errorf("a base image in format %q is not supported", baseFormat)
	}
	if err == nil && !liesOn(path, base, baseFormat) {
		_, err = run(ctx, quick, "rebase", "-q", "-u", "-f", string(QCOW2), "-F", string(baseFormat), "-b", base, "--", path)
	}
	if err != nil {
		return fmt.Errorf("rebase %s: %w", path, err)
	}
	return nil
}
