package disk

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Extent is a range of a file that holds data, in bytes.
type Extent struct{ Offset, Length int64 }

// maxExtents limits a list of extents to 4 MiB of memory.
const maxExtents = 1 << 18

// ExtentList collects ascending ranges. It bounds their number by merging the closest ones, so it
// may cover more than was added. The zero value is an empty list.
type ExtentList[E ~struct{ Offset, Length int64 }] struct {
	Extents []E
	gap     int64 // ranges that are at most this far apart are merged
}

// Add adds a range that does not begin before the last one.
func (l *ExtentList[E]) Add(offset, length int64) {
	if length <= 0 {
		return
	}
	l.merge(Extent{offset, length})
	for len(l.Extents) > maxExtents {
		old := l.Extents
		l.Extents, l.gap = old[:0], max(2*l.gap, 4096)
		for _, e := range old {
			l.merge(Extent(e))
		}
	}
}

func (l *ExtentList[E]) merge(e Extent) {
	if n := len(l.Extents); n > 0 {
		if last := Extent(l.Extents[n-1]); e.Offset <= last.Offset+last.Length+l.gap {
			l.Extents[n-1] = E{last.Offset, max(last.Length, e.Offset+e.Length-last.Offset)}
			return
		}
	}
	l.Extents = append(l.Extents, E(e))
}

// AddFile adds the ranges of a file's first size bytes that are not holes. It moves the file's position.
func (l *ExtentList[E]) AddFile(ctx context.Context, f *os.File, size int64) error {
	for at := int64(0); at < size && ctx.Err() == nil; {
		start, err := f.Seek(at, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			break
		}
		if err == nil {
			at, err = f.Seek(start, unix.SEEK_HOLE)
		}
		if err != nil {
			return fmt.Errorf("find data and holes: %w", err)
		}
		l.Add(start, min(at, size)-start)
	}
	return ctx.Err()
}

// Extents lists the parts of an open file that may hold data, ascending; the rest reads as zeros. The position in
// the file moves.
func Extents(f *os.File) ([]Extent, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	list := ExtentList[Extent]{Extents: []Extent{}}
	if err := list.AddFile(context.Background(), f, info.Size()); err != nil {
		return nil, err
	}
	return list.Extents, nil
}
