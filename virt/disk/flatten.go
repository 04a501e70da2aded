package disk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

// Flatten replaces a qcow2 overlay, which must not be in use, with a file that has the same content
// and no backing file. It leaves any other qcow2 file as it is, and also an overlay if it fails.
func Flatten(ctx context.Context, path string) error {
	if _, overlay, err := Inspect(path); err != nil || !overlay {
		return err
	}
	flat := path + ".flat"
	err := os.Remove(flat) // A crash may have left it, and the overlay may have changed since.
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = Source{Location: path, Format: string(QCOW2)}.read(ctx, func(raw virt.ExportedDisk) error {
			image, err := AsQCOW2(raw)
			if err != nil {
				return err
			}
			return Copy(ctx, Source{Reader: image}, Target{Location: flat})
		})
	}
	if err == nil {
		err = durable.Rename(flat, path)
	}
	if err != nil {
		return fmt.Errorf("flatten %s: %w", path, err)
	}
	return nil
}
