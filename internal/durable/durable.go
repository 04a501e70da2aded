// Package durable makes changes to files survive a power loss.
//
// Its functions are safe for concurrent use. If two calls replace the same file, the file ends up
// with the complete contents of one of them.
package durable

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// Replace gives a file new content as a whole, or leaves it as it was. It is for its owner alone (mode 0600).
func Replace(path string, content []byte) error { return ReplaceFrom(path, bytes.NewReader(content)) }

// ReplaceFrom is Replace for content that is too large to be held in memory.
func ReplaceFrom(path string, content io.Reader) error {
	tmp, err := os.CreateTemp(filepath.Dir(path), ".new-*") // mode 0600
	if err != nil {
		return err
	}
	defer os.Remove(tmp.Name())
	_, err = io.Copy(tmp, content)
	if err := errors.Join(err, tmp.Sync(), tmp.Close()); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return Rename(tmp.Name(), path)
}

// Rename gives a file, whose content is synced, another name in the same directory.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// SyncDir makes it last which files a directory holds, and under which names.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("sync directory: %w", err)
	}
	if err := errors.Join(dir.Sync(), dir.Close()); err != nil {
		return fmt.Errorf("sync directory: %w", err)
	}
	return nil
}
