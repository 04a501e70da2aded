package delta

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/virt"
)

const (
	indexSuffix  = ".index"
	stagedSuffix = ".staged"
	tempSuffix   = ".new" // follows one of the others
)

// ErrLost says that a staging file cannot be applied, and that Stage must be called again.
var ErrLost = errors.New("the staged update is lost")

// Dir is a directory of indexes and staging files. It is created when it is first needed.
type Dir struct {
	Path   string
	Secret string // encrypts and authenticates the files; it must be random, such as a recovery key
}

// Disk pairs a local disk with a disk of a backup.
type Disk struct {
	Key  string `json:"key"`  // identifies the local disk, with letters, digits, dots, dashes and underscores
	Name string `json:"name"` // in the manifest
}

// Reader reads a local disk. ReadAt is called concurrently.
type Reader interface {
	io.ReaderAt
	io.Closer
	Size() int64
	// Data returns the ranges that may hold data, in ascending order. All else is zeros.
	Data(ctx context.Context) ([]virt.Extent, error)
}

// Writer writes a local disk.
type Writer interface {
	io.WriterAt
	io.Closer
	Size() int64
	WriteZeroes(offset, length int64) error
	Sync() error
}

var validName = lazyregexp.New(`^[A-Za-z0-9_-][A-Za-z0-9._-]{0,199}$`)

func (d Dir) path(name, suffix string) (string, error) {
	if !validName.MatchString(name) {
		return "", fmt.Errorf("%.200q is not a valid name for a disk or a staging file", name)
	}
	return filepath.Join(d.Path, name+suffix), nil
}

// Forget removes the staging files and indexes with these names or keys, if they exist.
func (d Dir) Forget(namesOrKeys ...string) error {
	for _, name := range namesOrKeys {
		for _, suffix := range []string{stagedSuffix, stagedSuffix + tempSuffix, indexSuffix, indexSuffix + tempSuffix} {
			path, err := d.path(name, suffix)
			if err == nil {
				err = os.Remove(path)
			}
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	if err := durable.SyncDir(d.Path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// List returns the sorted names of all staging files and the keys of all indexes, finished or not.
func (d Dir) List() (namesAndKeys []string, err error) {
	files, err := os.ReadDir(d.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, f := range files {
		for _, suffix := range []string{stagedSuffix, indexSuffix} {
			if name, ok := strings.CutSuffix(strings.TrimSuffix(f.Name(), tempSuffix), suffix); ok && validName.MatchString(name) {
				namesAndKeys = append(namesAndKeys, name)
			}
		}
	}
	slices.Sort(namesAndKeys)
	return slices.Compact(namesAndKeys), err
}
