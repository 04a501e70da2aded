package disk

import (
	"errors"
	"io/fs"
	"os"

	"github.com/kilonova/kilonova/durable"
)

// Link durably makes path another name of the file from, and replaces what is at path.
func Link(from, path string) error {
	temp := path + ".link"
	if err := os.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Link(from, temp); err != nil {
		return err
	}
	defer os.Remove(temp) // A rename does nothing if both names are of one file already.
	return durable.Rename(temp, path)
}
