package vmimport

import (
	"cmp"
	"context"
	"slices"
	"sort"

	"github.com/kilonova/kilonova/internal/sparse"
	"github.com/kilonova/kilonova/virt"
)

// Extents is ascending ranges of a disk that do not overlap.
type Extents []virt.Extent

// ExtentsOf converts the ranges that a target reports.
func ExtentsOf(ranges []sparse.ByteRange) (all Extents) {
	for _, r := range ranges {
		all = append(all, virt.Extent(r))
	}
	return all
}

// Differing returns the content with only the ranges in which a target may differ from it, and so
// with the holes where the target has data. held is where the target may have data. changes, unless
// it is nil, covers all that was written to the source since the two were equal.
func (c *Content) Differing(size int64, held, changes Extents) *Content {
	ranges := wholeBlocks(size, c.Data, held)
	if changes != nil {
		ranges = ranges.within(wholeBlocks(size, changes))
	}
	return &Content{ReaderAt: c.ReaderAt, Data: ranges, Close: c.Close, held: held}
}

// wholeBlocks returns the blocks of a disk that any of the lists touches.
func wholeBlocks(size int64, lists ...Extents) (union Extents) {
	const mask = sparse.BlockBytes - 1
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b virt.Extent) int { return cmp.Compare(a.Offset, b.Offset) })
	for _, e := range all {
		start, end := e.Offset&^mask, min((e.Offset+e.Length+mask)&^mask, size)
		if last := len(union) - 1; last >= 0 && start <= union[last].Offset+union[last].Length {
			union[last].Length = max(union[last].Length, end-union[last].Offset)
		} else if start < end {
			union = append(union, virt.Extent{Offset: start, Length: end - start})
		}
	}
	return union
}

// within returns the intersection of two lists.
func (all Extents) within(other Extents) (both Extents) {
	for _, o := range other {
		i := sort.Search(len(all), func(i int) bool { return all[i].Offset+all[i].Length > o.Offset })
		for ; i < len(all) && all[i].Offset < o.Offset+o.Length; i++ {
			start := max(all[i].Offset, o.Offset)
			both = append(both, virt.Extent{Offset: start, Length: min(all[i].Offset+all[i].Length, o.Offset+o.Length) - start})
		}
	}
	return both
}

// encoder returns the function that adds the ranges of a part to a stream, one after the other.
func (c *Content) encoder(ctx context.Context, p *part, to Target) (func(stream, data []byte, offset int64) []byte, error) {
	if len(c.held.within(p.ranges)) == 0 {
		return sparse.Append, nil
	}
	var ranges []sparse.ByteRange
	for _, e := range p.ranges {
		ranges = append(ranges, sparse.ByteRange(e))
	}
	hashes, err := to.Hashes(ctx, ranges)
	return func(stream, data []byte, offset int64) []byte {
		stream, hashes = sparse.AppendChanges(stream, data, offset, hashes)
		return stream
	}, err
}
