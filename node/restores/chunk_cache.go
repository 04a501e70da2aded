package restores

import (
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/virt/disk"
)

// cachedChunks is how many chunks of a backup are kept for its guest, which is 1 GiB.
const cachedChunks = 1024

type chunkID struct {
	disk     string
	position int64
}

// chunkCache keeps the chunks that a guest has read last in a file without a name, because each small read
// would otherwise fetch a whole chunk. It only loses speed if the file fails. It is safe for concurrent use.
type chunkCache struct {
	dir   string
	limit int // in chunks

	mu     sync.RWMutex
	file   *os.File
	closed bool
	slots  map[chunkID]int
	owners []chunkID // by slot
	next   int       // the slot that is used next
}

// read fills p from an offset within a chunk, and reports whether it could.
func (c *chunkCache) read(id chunkID, p []byte, offset int64) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	slot, ok := c.slots[id]
	if !ok {
		return false
	}
	_, err := c.file.ReadAt(p, int64(slot)*repository.ChunkSize+offset)
	return err == nil
}

// add stores a whole chunk in place of the oldest, unless it is all zeros or the space is needed.
func (c *chunkCache) add(id chunkID, data []byte) {
	if *(*[repository.ChunkSize]byte)(data) == zeroChunk {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, has := c.slots[id]; has || !c.open() {
		return
	}
	if c.next == len(c.owners) && (c.next == c.limit || disk.CheckFreeSpace(c.dir, int64(c.limit)*repository.ChunkSize) != nil) {
		if c.next = 0; len(c.owners) == 0 {
			return
		}
	}
	if c.next == len(c.owners) {
		c.owners = append(c.owners, chunkID{})
	}
	delete(c.slots, c.owners[c.next])
	c.owners[c.next] = chunkID{}
	if _, err := c.file.WriteAt(data, int64(c.next)*repository.ChunkSize); err == nil {
		c.slots[id], c.owners[c.next] = c.next, id
		c.next++
	}
}

var zeroChunk [repository.ChunkSize]byte

// open creates the file at first use, and reports whether there is one. Writes are synchronous, so that
// none can fail later and leave another chunk's data in its slot.
func (c *chunkCache) open() bool {
	if c.file == nil && !c.closed {
		if f, err := os.OpenFile(c.dir, os.O_RDWR|unix.O_TMPFILE|unix.O_DSYNC, 0o600); err == nil {
			c.file, c.slots = f, map[chunkID]int{}
		}
	}
	return c.file != nil
}

func (c *chunkCache) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.file != nil {
		_ = c.file.Close() // Nothing in it is needed.
	}
	c.file, c.slots, c.closed = nil, nil, true
}
