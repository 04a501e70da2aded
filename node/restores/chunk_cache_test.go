package restores

import (
	"bytes"
	"testing"

	"github.com/kilonova/kilonova/internal/backup/repository"
)

// A cache that is full gives the slot of its oldest chunk to the next one, and no longer answers for that.
func TestChunkCache_NeverReturnsAnotherChunk(t *testing.T) {
	c := &chunkCache{dir: t.TempDir(), limit: 2}
	defer c.close()
	for position := range int64(5) {
		c.add(chunkID{"root", position}, bytes.Repeat([]byte{byte(position + 1)}, repository.ChunkSize))
		for earlier := range position + 1 {
			got := make([]byte, 1)
			if hit := c.read(chunkID{"root", earlier}, got, 7); hit != (earlier >= position-1) || hit && got[0] != byte(earlier+1) {
				t.Fatalf("after chunk %d, the cache answers for chunk %d with %t and %v", position, earlier, hit, got)
			}
		}
	}
	if c.read(chunkID{"swap", 4}, make([]byte, 1), 0) {
		t.Error("the cache answers for another disk")
	}
}
