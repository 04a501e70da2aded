package volume

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/kilonova/kilonova/internal/durable"
)

const (
	marker     = "kilonova-cluster"   // in a shared directory: the ID of the cluster that it belongs to
	idFile     = "kilonova-directory" // in a shared directory: a random ID that tells it from others of the same cluster
	after      = marker + ".after."   // before a cluster's ID: the cluster that has the directory after that one
	seenBefore = "shared-dir"         // in the data directory: the shared directory that was there once
	maxOwner   = 128                  // bytes of an ID
)

// share is a directory outside the data directory. A marker in it says of which cluster, so that two clusters never take each other's
// volumes for their own, and one that is not mounted is noticed: it has no marker.
type share struct {
	dir     string // "": there is none
	cluster string
	dataDir string
	pool    string // the name of the pool; "": it is the built-in shared directory

	state    shareState
	buffered atomic.Bool // see ShareBuffered
	exported atomic.Bool // see ShareExported
}

// newShare does not touch the directory.
func newShare(dataDir, dir, clusterID string) (*share, error) {
	if dir != "" && (!filepath.IsAbs(dir) || filepath.Clean(dir) != dir) {
		return nil, fmt.Errorf("the shared directory %q is not a clean absolute path", dir)
	}
	return &share{dir: dir, cluster: clusterID, dataDir: dataDir}, nil
}

// seen reports whether this node has used the directory before.
func (s *share) seen() bool {
	if s.pool != "" {
		return true // Only Adopt marks the directory of a named pool.
	}
	seen, err := os.ReadFile(filepath.Join(s.dataDir, seenBefore))
	return string(seen) == s.dir || err != nil && !errors.Is(err, fs.ErrNotExist)
}

// remember records that this node uses the directory.
func (s *share) remember() error {
	if s.seen() {
		return nil
	}
	if err := replace(filepath.Join(s.dataDir, seenBefore), s.dir); err != nil {
		return fmt.Errorf("record the shared directory: %w", err)
	}
	return nil
}

// owner reads of which cluster a directory is.
func (s *share) owner() (string, error) { return s.read(marker) }

// read returns the ID in one of the directory's marker files.
func (s *share) read(name string) (string, error) {
	f, err := os.Open(filepath.Join(s.dir, name))
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxOwner))
	return strings.TrimSpace(string(b)), err
}

// trouble says why the directory cannot be used right now.
func (s *share) trouble() error {
	switch owner, err := s.owner(); {
	case errors.Is(err, fs.ErrNotExist):
		return unmarkedError{fmt.Errorf("%s has no file %s: is its file system mounted? If it is a new and empty one, write %s into that file", s, marker, s.cluster)}
	case err != nil:
		return s.failed("read "+marker, err)
	case owner != s.cluster:
		return fmt.Errorf("%s belongs to cluster %q, not to this one, %s", s, owner, s.cluster)
	}
	return nil
}

// TakeOver claims the shared directory of the cluster former, from whose backup this cluster was
// restored. It is idempotent, and several nodes may call it at once. If two clusters were restored
// from the same one, only one of them gets the directory. A directory of any other cluster is left
// alone.
func (s *Store) TakeOver(former string) error {
	if s.share.dir == "" || former == "" || strings.ContainsAny(former, "/\x00") {
		return nil
	}
	if owner, err := s.share.owner(); err != nil || owner != former {
		return nil // ShareTrouble says why, if it is not this cluster's already
	}
	successor := filepath.Join(s.share.dir, after+former)
	if err := claim(successor, s.share.cluster); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("take over the shared directory: %w", err)
	}
	b, err := os.ReadFile(successor)
	if err != nil {
		return fmt.Errorf("take over the shared directory: %w", err)
	}
	if other := strings.TrimSpace(string(b)); other != s.share.cluster {
		return fmt.Errorf("%s was taken over from cluster %q by another cluster, %q", s.share, former, other)
	}
	if err := replace(filepath.Join(s.share.dir, marker), s.share.cluster+"\n"); err != nil {
		return fmt.Errorf("take over the shared directory: %w", err)
	}
	return s.makeShared()
}

// claim writes a cluster's ID into a file that is not there yet, whole or not at all. It is an error that wraps fs.ErrExist when there is one.
func claim(path, clusterID string) error {
	return written(path, clusterID+"\n", func(temp string) error { return os.Link(temp, path) })
}

// replace writes a file, over one that may be there, whole or not at all.
func replace(path, text string) error {
	return written(path, text, func(temp string) error { return os.Rename(temp, path) })
}

// written makes a file beside path, and lets name give it its name.
func written(path, text string, name func(temp string) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Chmod(0o644), f.Sync(), f.Close()); err == nil {
		err = name(f.Name())
	}
	if err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}
