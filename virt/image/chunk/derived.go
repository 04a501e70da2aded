package chunk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
)

// TempDir returns a directory on the store's file system. Files there whose names end in ".tmp" are
// removed when the store is opened.
func (s *Store) TempDir() string { return s.temp }

// Derive is like Materialize for a base image whose content is computed from the image, such as a
// converted disk. If the file does not exist, write is called to create and sync it under a temporary
// name. The suffix must differ from every format that is passed to Materialize.
func (s *Store) Derive(ctx context.Context, root cluster.Hash, suffix string, write func(temp string) error) (string, error) {
	if !baseFormat.MatchString(suffix) {
		return "", fmt.Errorf("derive a base from image %s: suffix %q is not a name", root, suffix)
	}
	name := root.String() + "." + suffix
	done, err := s.turns.take(ctx, name)
	if err != nil {
		return "", err
	}
	defer done()
	path, now := filepath.Join(s.base, name), time.Now()
	if err := os.Chtimes(path, now, now); !errors.Is(err, fs.ErrNotExist) {
		return path, err // The new time keeps it from being swept before a disk lies on it.
	}
	temp := path + tempSuffix
	defer os.Remove(temp)
	if err = write(temp); err == nil {
		err = os.Chmod(temp, baseMode)
	}
	if err == nil {
		err = os.Rename(temp, path)
	}
	if err != nil {
		return "", fullOr(err)
	}
	return path, durable.SyncDir(s.base)
}
