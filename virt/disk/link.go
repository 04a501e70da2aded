package disk

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"syscall"

	"github.com/kilonova/kilonova/internal/durable"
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

// LinkOrCopy is Link, but copies the file if path is on another file system.
func LinkOrCopy(from, path string) error {
	err := Link(from, path)
	if errors.Is(err, syscall.EXDEV) {
		return CopyFile(context.Background(), from, path)
	}
	return err
}

// CopyFile durably replaces path with a copy of the file from, which nothing may write to. The copy
// is a reflink where that is possible, and is sparse otherwise. from may be path itself, which then
// no longer shares its data with its other names.
func CopyFile(ctx context.Context, from, path string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	r, err := FileReader(f)
	if err != nil {
		return err
	}
	temp := path + ".copy"
	if err := os.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := Copy(ctx, Source{Reader: r}, Target{Location: temp}); err != nil {
		return err
	}
	return durable.Rename(temp, path)
}
