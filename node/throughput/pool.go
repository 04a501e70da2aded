package throughput

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/reclaim"
)

const (
	fileBytes    = 1 << 30 // the most that a measurement writes
	streamBlocks = fileBytes / blockBytes / streams

	// syncBlocks is how many blocks a stream writes between syncs. A cache could otherwise take the
	// whole file at once, and the Raft log on the same disk would wait until that is written out.
	syncBlocks = 16
)

// measurePool writes a file for the Span, syncs it, and reads it back.
func (m *Meter) measurePool(pool string) (result peer.Throughput, err error) {
	dir, err := m.Directory(pool)
	if err != nil {
		return result, err
	}
	// As much again stays free for others. disk.CheckFreeSpace would delete kept files to make room.
	if missing := reclaim.Missing(dir, func(int64) int64 { return 2 * fileBytes }); missing > 0 {
		return result, fmt.Errorf("that needs %d MiB more free space", missing>>20+1)
	}
	f, err := openScratch(dir)
	if err != nil {
		return result, err
	}
	defer f.Close()
	buffers, err := unix.Mmap(-1, 0, streams*blockBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON) // aligned
	if err != nil {
		return result, fmt.Errorf("allocate buffers: %w", err)
	}
	defer func() { _ = unix.Munmap(buffers) }() // It fails only for a wrong address.
	rand.Read(buffers)                          // Some disks and file systems compress.

	blocks := make([]int, streams) // of each stream's part of the file
	pass := func(i, most int, transfer func([]byte, int64) (int, error)) (done int, err error) {
		for began := time.Now(); err == nil && done < most && (done == 0 || time.Since(began) < m.Span); done++ {
			_, err = transfer(buffers[i*blockBytes:][:blockBytes], int64(i*streamBlocks+done)*blockBytes)
		}
		blocks[i] = done
		return done * blockBytes, err
	}
	write := func(block []byte, offset int64) (int, error) {
		n, err := f.WriteAt(block, offset)
		if err == nil && (offset/blockBytes+1)%syncBlocks == 0 {
			err = f.Sync()
		}
		return n, err
	}
	result.Write, err = rate(func(i int) (int, error) {
		n, err := pass(i, streamBlocks, write)
		return n, errors.Join(err, f.Sync())
	})
	if err == nil {
		_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // This matters only without direct I/O.
		result.Read, err = rate(func(i int) (int, error) { return pass(i, blocks[i], f.ReadAt) })
	}
	return result, err
}

// openScratch returns a sparse file without a name, with direct I/O if the file system has that.
func openScratch(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, ".throughput-*") // NFS has no O_TMPFILE.
	if err != nil {
		return nil, err
	}
	// Writes that extend a file would wait for each other.
	if err := errors.Join(os.Remove(f.Name()), f.Truncate(fileBytes)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	_, _ = unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_DIRECT)
	return f, nil
}
