package changes

import (
	"slices"

	"github.com/kilonova/kilonova/virt"
)

// BlockBytes is the size of a block, which is that of a backup's chunk.
const BlockBytes = 1 << 20

// Blocks has one bit for each block of a disk. Those past its end are clear.
type Blocks []byte

// Add marks every block that a range touches.
func (b *Blocks) Add(offset, length int64) {
	if length <= 0 {
		return
	}
	last := (offset + length - 1) / BlockBytes
	b.grow(int(last/8 + 1))
	for i := offset / BlockBytes; i <= last; i++ {
		(*b)[i/8] |= 1 << (i % 8)
	}
}

func (b *Blocks) grow(bytes int) {
	*b = append(*b, make([]byte, max(bytes-len(*b), 0))...)
}

// With returns the blocks that are in b or in other.
func (b Blocks) With(other Blocks) Blocks {
	both := slices.Clone(b)
	both.grow(len(other))
	for i, bits := range other {
		both[i] |= bits
	}
	return both
}

// Extents lists the marked ranges of a disk of size bytes, ascending.
func (b Blocks) Extents(size int64) (list []virt.Extent) {
	for i := int64(0); i < int64(len(b))*8 && i*BlockBytes < size; i++ {
		if b[i/8]&(1<<(i%8)) == 0 {
			continue
		}
		e := virt.Extent{Offset: i * BlockBytes, Length: min(BlockBytes, size-i*BlockBytes)}
		if n := len(list); n > 0 && list[n-1].Offset+list[n-1].Length == e.Offset {
			list[n-1].Length += e.Length
		} else {
			list = append(list, e)
		}
	}
	return list
}
