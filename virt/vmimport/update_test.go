package vmimport

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/kilonova/kilonova/internal/sparse"
	"github.com/kilonova/kilonova/virt"
)

// Sectors of a disk with an odd size get data, zeros and holes. With and without a list of those
// changes the target becomes equal, and receives at most one block for each.
func TestDiffering_MakesTheTargetEqual(t *testing.T) {
	const sectors, changed = 1003, 20
	random := rand.New(rand.NewPCG(1, 2))
	source, target := make([]byte, sectors*512), make([]byte, sectors*512)
	allocated := map[int64]bool{}
	var held Extents
	for round := range 100 {
		var changes, data Extents
		for range changed {
			at, kind := random.Int64N(sectors)*512, random.IntN(4)
			allocated[at], source[at] = kind > 1, byte(kind/3*(round+1))
			if round%2 == 0 {
				changes = append(changes, virt.Extent{Offset: at, Length: 512})
			}
		}
		for at := int64(0); at < sectors*512; at += 512 {
			if allocated[at] {
				data = append(data, virt.Extent{Offset: at, Length: 512})
			}
		}
		sent, c := 0, &Content{ReaderAt: bytes.NewReader(source), Data: data}
		err := c.Differing(sectors*512, held, changes).Send(t.Context(), 0, Target{
			Write: func(_ context.Context, stream []byte) error {
				sent += len(stream)
				return sparse.Read(bytes.NewReader(stream), sectors*512, func(p []byte, at int64) error { copy(target[at:], p); return nil })
			},
			Hashes: func(_ context.Context, ranges []sparse.ByteRange) ([]byte, error) {
				return sparse.Hash(bytes.NewReader(target), sectors*512, ranges)
			},
			Progress: func(int64) {},
		})
		if held = data; err != nil || !bytes.Equal(source, target) || sent > changed*(sparse.BlockBytes+12) {
			t.Fatalf("round %d sends %d bytes, and the disks are equal: %t; %v", round, sent, bytes.Equal(source, target), err)
		}
	}
}

func TestSnapshot_EndsBeforeItsStorageIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		free := int64(5 << 30)
		s := Snapshot{Room: func(context.Context) error { free -= 1 << 30; return CheckRoom("the disk", free) }}
		if err := s.Use(t.Context(), func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }); !errors.Is(err, errNoRoom) || free != 1<<30 {
			t.Errorf("it ends with %v at %d free bytes", err, free)
		}
	})
}
