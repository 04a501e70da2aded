// Package scratch stores the old contents of the blocks that a guest overwrites during a backup.
//
// A scratch file is sparse and has no name, so its space is freed when it is closed or the process
// dies. It is encrypted with a random key that exists only in memory, because it may hold the
// plaintext of an encrypted volume. It never takes the last free space of its file system.
package scratch

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/virt"
)

const (
	sectorBytes = 512
	blockBytes  = 64 << 10 // QEMU copies whole blocks of this size
)

// A scratch file leaves a tenth of the file system, or at most 8 GiB, for the guests' disks to grow
// into. That is more than the reserve for the node's Raft log.
const (
	reserveShare    = 10
	maxReserveBytes = 8 << 30
)

// errFull says that the file system has no more free space than the reserve.
var errFull = errors.New("the host's disk is almost full")

var zeroSector [sectorBytes]byte

// File is a scratch file. Reads must cover whole sectors, and writes whole blocks of 64 KiB. Each
// block may be written with only one content, which is what makes a stream cipher safe. A File is
// safe for concurrent use.
type File struct {
	file   *os.File
	size   int64
	cipher cipher.Block
	failed func(error)

	mu      sync.Mutex
	saved   []uint64 // one bit for each block that has been written
	syncErr error    // The kernel reports a failed writeback only once.
}

// Create makes a scratch file of size bytes in dir. failed is called with every later error.
func Create(dir string, size int64, failed func(error)) (*File, error) {
	key := make([]byte, 32)
	rand.Read(key)
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(dir, "scratch-")
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.Remove(f.Name()), f.Truncate(size)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &File{file: f, size: size, cipher: block, failed: failed, saved: make([]uint64, size/blockBytes/64+1)}, nil
}

// Close frees the file's space.
func (f *File) Close() error { return f.file.Close() }

// WriteAt implements io.WriterAt, except that it encrypts p in place.
func (f *File) WriteAt(p []byte, offset int64) (int, error) {
	err := errors.Join(f.checkAligned(offset, int64(len(p)), blockBytes), f.checkSpace(len(p)))
	if err == nil {
		f.crypt(p, offset)
		_, err = f.file.WriteAt(p, offset)
	}
	if err == nil {
		f.markSaved(offset, int64(len(p)))
	}
	return f.result(len(p), err)
}

// WriteZeroes saves blocks of zeros, which take no space.
func (f *File) WriteZeroes(offset, length int64) error {
	_, err := f.result(0, f.checkAligned(offset, length, blockBytes))
	if err == nil {
		f.markSaved(offset, length)
	}
	return err
}

func (f *File) markSaved(offset, length int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for block := offset / blockBytes; block*blockBytes < offset+length; block++ {
		f.saved[block/64] |= 1 << (block % 64)
	}
}

// Saved returns the written blocks that overlap a range, ascending.
func (f *File) Saved(offset, length int64) (saved []virt.Extent) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for block, end := offset/blockBytes, min(offset+length, f.size); block*blockBytes < end; block++ {
		if f.saved[block/64]&(1<<(block%64)) == 0 {
			continue
		}
		e := virt.Extent{Offset: block * blockBytes, Length: min(blockBytes, f.size-block*blockBytes)}
		if n := len(saved); n > 0 && saved[n-1].Offset+saved[n-1].Length == e.Offset {
			saved[n-1].Length += e.Length
		} else {
			saved = append(saved, e)
		}
	}
	return saved
}

// Overlay replaces those parts of p, which was read at offset, that the file has saved.
func (f *File) Overlay(p []byte, offset int64) error {
	for _, e := range f.Saved(offset, int64(len(p))) {
		blocks := make([]byte, e.Length)
		if _, err := f.ReadAt(blocks, e.Offset); err != nil {
			return err
		}
		start := max(offset, e.Offset)
		copy(p[start-offset:], blocks[start-e.Offset:])
	}
	return nil
}

// ReadAt implements io.ReaderAt. What was never written reads as zeros.
func (f *File) ReadAt(p []byte, offset int64) (int, error) {
	err := f.checkAligned(offset, int64(len(p)), sectorBytes)
	if err == nil {
		_, err = f.file.ReadAt(p, offset)
	}
	if err == nil {
		err = f.checkWriteback()
	}
	for start := 0; err == nil && start < len(p); {
		end := start // A sector of zeros is a hole: no ciphertext looks like that.
		for end < len(p) && !bytes.Equal(p[end:end+sectorBytes], zeroSector[:]) {
			end += sectorBytes
		}
		if end > start {
			f.crypt(p[start:end], offset+int64(start))
		}
		start = end + sectorBytes
	}
	return f.result(len(p), err)
}

func (f *File) result(n int, err error) (int, error) {
	if err != nil {
		f.failed(err)
		return 0, err
	}
	return n, nil
}

func (f *File) checkAligned(offset, length, unit int64) error {
	if end := offset + length; offset%unit != 0 || length%sectorBytes != 0 || end%unit != 0 && end != f.size {
		return fmt.Errorf("a request for %d bytes at offset %d is not aligned to %d bytes", length, offset, unit)
	}
	return nil
}

// crypt encrypts or decrypts with AES-CTR, whose counter is the position in the file.
func (f *File) crypt(p []byte, offset int64) {
	var counter [aes.BlockSize]byte
	binary.BigEndian.PutUint64(counter[8:], uint64(offset/aes.BlockSize))
	cipher.NewCTR(f.cipher, counter[:]).XORKeyStream(p, p)
}

func (f *File) checkSpace(length int) error {
	var fs unix.Statfs_t
	if err := unix.Fstatfs(int(f.file.Fd()), &fs); err != nil {
		return err
	}
	block := uint64(fs.Bsize)
	free, reserve := fs.Bavail*block, min(fs.Blocks*block/reserveShare, maxReserveBytes)
	if free < reserve+uint64(length) {
		return fmt.Errorf("%w: %d MiB are free, and %d MiB are reserved for guests", errFull, free>>20, reserve>>20)
	}
	return nil
}

// checkWriteback fails if the kernel could not write a page to the disk, because a read may then
// return something else. sync_file_range(2) reports that for the whole file, without a flush.
func (f *File) checkWriteback() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.syncErr == nil {
		f.syncErr = unix.SyncFileRange(int(f.file.Fd()), 0, 1, unix.SYNC_FILE_RANGE_WAIT_BEFORE)
	}
	return f.syncErr
}
