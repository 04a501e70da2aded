package writerecord

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kilonova/kilonova/virt"
)

func blocks(first, count int64) virt.Extent {
	return virt.Extent{Offset: first * blockBytes, Length: count * blockBytes}
}

func changesOf(ranges ...virt.Extent) (c Changes) {
	for _, e := range ranges {
		c.Add(e)
	}
	return c
}

func expectDiscarded(t *testing.T, r *Record, want ...virt.Extent) {
	t.Helper()
	if got := r.NextDiscarded(1 << 30); !slices.Equal(got, want) {
		t.Errorf("the discarded ranges are %v, want %v", got, want)
	}
}

// Only whole blocks count that were not announced: before the watch under the same filter, during it, or afterwards.
func TestRecord_TellsDiscardsFromWrites(t *testing.T) {
	r, _ := newRecord(t)
	must(t, r.Mark(10*blockBytes, 512))
	r.Watch("first", changesOf(blocks(0, 500))) // Nothing is known of the writes before it.
	expectDiscarded(t, r)
	must(t, r.Mark(70*blockBytes, 512))
	r.Age() // A checkpoint during a backup keeps the watch.
	r.ClearOlder()
	r.Age()
	r.Watch("second", changesOf(virt.Extent{Offset: 512, Length: 200 * blockBytes}))
	must(t, r.Mark(100*blockBytes-1, 2))
	expectDiscarded(t, r, blocks(1, 9), blocks(11, 59), blocks(71, 28), blocks(101, 99))
	r.Keep([]virt.Extent{blocks(0, 101)})
	r.Watch("third", changesOf(blocks(70, 1), blocks(100, 1)))
	expectDiscarded(t, r, blocks(70, 1), blocks(101, 99))
}

// A write waits while its block is freed, and so does the end of the record. The block is marked before.
func TestRecord_HoldsWritesWhileBlocksAreFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, reload := newRecord(t)
		r.Watch("first", Changes{})
		r.Watch("second", changesOf(blocks(64, 8)))
		must(t, r.Mark(64*blockBytes, 512))
		r.Age()
		r.ClearOlder()
		r.ClearOlder()
		done := make(chan bool, 2)
		must(t, r.Free([]virt.Extent{blocks(0, 68)}, func(ranges []virt.Extent) error {
			if !slices.Equal(ranges, []virt.Extent{blocks(65, 3)}) {
				t.Errorf("it frees %v", ranges)
			}
			expectRanges(t, reload(), regionBytes, regionBytes)
			must(t, r.Mark(68*blockBytes, 512))
			go func() { done <- r.Mark(67*blockBytes, 512) == nil }()
			go func() { r.endDiscards(); done <- true }()
			if synctest.Wait(); len(done) > 0 {
				t.Error("a write or the end of the record did not wait")
			}
			return nil
		}))
		if first, second := <-done, <-done; !first || !second {
			t.Error("the write failed")
		}
		expectDiscarded(t, r)
	})
}
