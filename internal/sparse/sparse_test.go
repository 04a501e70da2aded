package sparse

import (
	"bytes"
	"errors"
	"testing"
)

// A disk with data at both ends and a long run in between arrives whole, without its zeros.
func TestAppend_LeavesOutZeros(t *testing.T) {
	disk := make([]byte, 5*maxFrame+100)
	disk[0], disk[len(disk)-1] = 1, 2
	copy(disk[maxFrame:], bytes.Repeat([]byte{3}, maxFrame+blockBytes))
	stream := Append(nil, disk[:2*blockBytes], 0)
	stream = Append(stream, disk[2*blockBytes:], 2*blockBytes)
	got := make([]byte, len(disk))
	write := func(data []byte, offset int64) error { copy(got[offset:], data); return nil }
	if err := Read(bytes.NewReader(stream), int64(len(disk)), write); err != nil || !bytes.Equal(got, disk) || len(stream) > maxFrame+3*blockBytes {
		t.Errorf("a stream of %d bytes gives %v, or other data", len(stream), err)
	}
	if err := Read(bytes.NewReader(stream[:len(stream)-1]), int64(len(disk)), write); !errors.Is(err, ErrInvalid) {
		t.Errorf("a truncated stream gives %v", err)
	}
}

// No stream writes outside its disk.
func FuzzRead(f *testing.F) {
	const size = 1 << 16
	f.Add(Append(nil, []byte{1, 2}, size-1))
	f.Add(Append(nil, []byte{1, 2}, -1))
	f.Fuzz(func(t *testing.T, stream []byte) {
		_ = Read(bytes.NewReader(stream), size, func(data []byte, offset int64) error {
			if offset < 0 || offset+int64(len(data)) > size {
				t.Errorf("%d bytes are written at %d", len(data), offset)
			}
			return nil
		})
	})
}
