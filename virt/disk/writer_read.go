package disk

import (
	"context"
	"os"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
)

// ReadAt reads what the disk holds so far.
func (w *Writer) ReadAt(p []byte, offset int64) (int, error) { return w.disk.ReadAt(p, offset) }

// Data returns the ranges of the disk that may hold data, ascending.
func (w *Writer) Data(ctx context.Context) ([]virt.Extent, error) {
	if image, ok := w.disk.(*nbd.Process); ok {
		return image.Data(ctx)
	}
	r, err := FileReader(w.disk.(*os.File))
	return r.Extents, err
}
