package changes

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/kilonova/kilonova/virt"
)

// Random ranges go into two sets. Their union has exactly the blocks that a range touches, and
// changes neither set.
func TestBlocks_CoverExactlyTheTouchedBlocks(t *testing.T) {
	const size = 100*BlockBytes + 512
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var sets [2]Blocks
		var want, got [101]bool
		for i := range 8 {
			offset := random.Int64N(size) &^ (BlockBytes/2 - 1)
			length := min(random.Int64N(5)*BlockBytes/2+random.Int64N(2), size-offset)
			sets[i%2].Add(offset, length)
			for block := range int64(len(want)) {
				want[block] = want[block] || length > 0 && offset < (block+1)*BlockBytes && block*BlockBytes < offset+length
			}
		}
		before, end := slices.Clone(sets[0]), int64(-1)
		for _, e := range sets[0].With(sets[1]).Extents(size) {
			if e.Offset <= end || e.Offset+e.Length > size {
				t.Fatalf("the range %v follows one that ends at %d", e, end)
			}
			end = e.Offset + e.Length
			for at := e.Offset; at < end; at += BlockBytes {
				got[at/BlockBytes] = true
			}
		}
		if got != want || !slices.Equal(before, sets[0]) {
			t.Fatalf("got %v, want %v, or the first set has changed", got, want)
		}
	}
}

func example() Set {
	mark := virt.DiskMark{File: "1:2.3", Size: 4, Written: time.Unix(5, 6).UTC(), Changed: time.Unix(7, 8).UTC()}
	return Set{"root": {Size: 1 << 30, Backups: []Backup{{"new", nil}, {"old", Blocks{0, 5}}}, Seal: &Seal{Path: "/disk", Mark: mark}}}
}

func TestDecode_NeverReturnsOtherBlocksForDamagedData(t *testing.T) {
	data := example().Encode()
	if got, err := Decode(data); err != nil || !reflect.DeepEqual(got, example()) {
		t.Fatalf("got %+v, %v", got, err)
	}
	for i := range data {
		if _, err := Decode(data[:i]); err == nil {
			t.Errorf("the first %d bytes were accepted", i)
		}
		for bit := range 8 {
			flipped := slices.Clone(data)
			flipped[i] ^= 1 << bit
			if got, err := Decode(flipped); err == nil && !reflect.DeepEqual(got, example()) {
				t.Errorf("with bit %d of byte %d flipped, got %+v", bit, i, got)
			}
		}
	}
}

func TestSeal_HoldsOnlyForTheSameMark(t *testing.T) {
	seal := example()["root"].Seal
	if !seal.Holds(seal.Mark) || (*Seal)(nil).Holds(seal.Mark) || new(Seal).Holds(virt.DiskMark{}) {
		t.Error("the same mark does not hold, or a missing one does")
	}
	for name, change := range map[string]func(*virt.DiskMark){
		"replaced":                         func(m *virt.DiskMark) { m.File += "0" },
		"resized":                          func(m *virt.DiskMark) { m.Size++ },
		"written":                          func(m *virt.DiskMark) { m.Written = m.Written.Add(-1) },
		"written, with its mtime restored": func(m *virt.DiskMark) { m.Changed = m.Changed.Add(1) },
	} {
		mark := seal.Mark
		if change(&mark); seal.Holds(mark) {
			t.Errorf("the seal holds for a file that was %s", name)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(example().Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		set, _ := Decode(data)
		for _, r := range set {
			for _, b := range r.With(Blocks{1}).Backups {
				b.Written.Extents(r.Size)
			}
		}
	})
}
