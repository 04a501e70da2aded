package disk

import (
	"context"
	"io"
	"os"

	"github.com/kilonova/kilonova/virt"
)

// Extent is a range of a file that holds data, in bytes.
type Extent struct{ Offset, Length int64 }

func convertExtents[To, From Extent | virt.Extent](from []From) []To {
	to := make([]To, len(from))
	for i, e := range from {
		to[i] = To(e)
	}
	return to
}

// Extents lists the parts of an open file that may hold data, ascending; the rest reads as zeros. The position in
// the file moves.
func Extents(f *os.File) ([]Extent, error) {
	r, err := FileReader(f)
	return convertExtents[Extent](r.Extents), err
}

// WriteSparse creates a sparse file of the given size at path, and copies the extents of from into
// it. It is atomic: path is either complete or absent. If path exists, the error wraps fs.ErrExist
// and the file is left alone. If then is not nil, it may change the temporary file before that gets
// its final name.
func WriteSparse(ctx context.Context, path string, bytes int64, from io.ReaderAt, extents []Extent, then func(temp string) error) error {
	r := virt.ExportedDisk{File: from, Bytes: bytes, Extents: convertExtents[virt.Extent](extents)}
	return Copy(ctx, Source{Reader: r}, Target{Location: path, BeforeCommit: then})
}
