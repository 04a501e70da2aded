package operate

import (
	"bytes"
	"context"
	"testing"

	"pgregory.net/rapid"

	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// Any sparse file, read in any pieces and any order, is what it is at its source.
func TestRemoteFile_IsTheFile(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		content, extents := drawSparse(t)
		f := remoteFile{context.Background(), int64(len(content)), from(content)}
		var block []virt.Extent
		for _, e := range extents {
			block = append(block, virt.Extent(e))
		}
		data := make([]byte, disk.Length(block))
		if err := disk.BlockReader(f).ReadBlock(f.ctx, block, data); err != nil || !bytes.Equal(data, bytes.ReplaceAll(content, []byte{0}, nil)) {
			t.Fatalf("the block is %v, %v", data, err)
		}
		for range rapid.IntRange(1, 20).Draw(t, "reads") {
			off := rapid.IntRange(0, len(content)).Draw(t, "offset")
			p := bytes.Repeat([]byte{0xee}, rapid.IntRange(0, 200).Draw(t, "length"))
			want := bytes.NewReader(content)
			expect := bytes.Repeat([]byte{0xee}, len(p))
			n, err := f.ReadAt(p, int64(off))
			m, wantErr := want.ReadAt(expect, int64(off))
			if len(p) == 0 {
				continue
			}
			if n != m || err != wantErr || !bytes.Equal(p, expect) {
				t.Fatalf("read %d at %d: %d, %v; want %d, %v", len(p), off, n, err, m, wantErr)
			}
		}
	})
}

// drawSparse draws a file and where it holds data.
func drawSparse(t *rapid.T) ([]byte, []peer.Extent) {
	var content []byte
	var extents []peer.Extent
	for range rapid.IntRange(1, 10).Draw(t, "extents") {
		content = append(content, make([]byte, rapid.IntRange(0, 50).Draw(t, "hole"))...)
		data := bytes.Repeat([]byte{byte(len(extents) + 1)}, rapid.IntRange(1, 150).Draw(t, "data"))
		extents = append(extents, peer.Extent{Offset: int64(len(content)), Length: int64(len(data))})
		content = append(content, data...)
	}
	return append(content, make([]byte, rapid.IntRange(0, 50).Draw(t, "tail"))...), extents
}

// from fetches out of memory, through a buffer that is as large as a real one.
func from(content []byte) func(context.Context, []peer.Extent, []byte) error {
	return func(_ context.Context, parts []peer.Extent, into []byte) error {
		for _, p := range parts {
			into = into[copy(into, content[p.Offset:p.Offset+p.Length]):]
		}
		return nil
	}
}
