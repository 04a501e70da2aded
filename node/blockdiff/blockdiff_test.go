package blockdiff

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// link is a Remote that counts the bytes that it carries.
type link struct {
	*Sender
	sent int
}

func (l *link) Describe(_ context.Context, extents []virt.Extent) ([]byte, error) {
	description, err := l.Sender.Describe(extents)
	l.sent += len(description)
	return description, err
}

func (l *link) ReadBlock(_ context.Context, extents []virt.Extent, into []byte) error {
	l.sent += len(into)
	for _, e := range extents {
		if _, err := l.ReadAt(into[:e.Length], e.Offset); err != nil {
			return err
		}
		into = into[e.Length:]
	}
	return nil
}

// Whatever the similar disks hold, the copy is exact. Only the blocks that none of them has are sent.
func TestReceiver_FetchesOnlyWhatItLacks(t *testing.T) {
	const dataBytes = 1 << 20
	content := make([]byte, 3*dataBytes+100)
	extents := []virt.Extent{{Offset: 4096, Length: dataBytes / 2}, {Offset: 5 * dataBytes / 2, Length: dataBytes/2 + 100}}
	random := rand.NewChaCha8([32]byte{})
	for _, e := range extents {
		random.Read(content[e.Offset:][:e.Length])
	}
	changed := func(at int) io.ReaderAt {
		other := slices.Clone(content)
		other[at]++
		return bytes.NewReader(other)
	}
	raw := virt.ExportedDisk{File: bytes.NewReader(content), Bytes: int64(len(content)), Extents: extents}
	qcow2, err := disk.AsQCOW2(raw)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []virt.ExportedDisk{raw, qcow2} {
		for name, tc := range map[string]struct {
			similar []io.ReaderAt
			lacks   int
		}{
			"one change":        {[]io.ReaderAt{changed(100_000)}, blockBytes},
			"different changes": {[]io.ReaderAt{changed(100_000), changed(200_000)}, 0},
			"unreadable":        {[]io.ReaderAt{bytes.NewReader(nil)}, dataBytes},
		} {
			l := &link{Sender: NewSender(file.File, file.Bytes, file.Format == string(disk.QCOW2))}
			got := bytes.Repeat([]byte{0xff}, int(disk.Length(file.Extents)))
			err := Receiver{l, tc.similar}.ReadBlock(t.Context(), file.Extents, got)
			if err != nil || l.sent < tc.lacks || l.sent > tc.lacks+dataBytes/100 {
				t.Errorf("%s, format %q: %d bytes were sent for %d missing ones: %v", name, file.Format, l.sent, tc.lacks, err)
			}
			want := make([]byte, len(got))
			if err := l.ReadBlock(t.Context(), file.Extents, want); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s, format %q: the copy differs (%v)", name, file.Format, err)
			}
		}
	}
}

// A description that is cut short is refused, and none makes the decoder panic.
func FuzzDecode(f *testing.F) {
	extents := []virt.Extent{{Length: blockBytes + 1}}
	valid, err := NewSender(bytes.NewReader(append(make([]byte, blockBytes), 1)), blockBytes+1, false).Describe(extents)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(valid)
	f.Add(valid[:len(valid)-1])
	f.Fuzz(func(t *testing.T, description []byte) {
		_, err := decode(description, extents, make([]byte, blockBytes+1))
		if bytes.HasPrefix(valid, description) && (err == nil) != (len(description) == len(valid)) {
			t.Errorf("%d of %d bytes: %v", len(description), len(valid), err)
		}
	})
}
