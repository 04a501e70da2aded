package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt/disk"
)

const (
	folder   = "volumes"   // below the data directory, and below the shared one
	diskFile = "disk"      // a volume's
	snapFile = "snapshot." // a snapshot's, before its format

	// dirMode lets QEMU, which is not root, reach its guests' disks, and nobody list them.
	dirMode = 0o711
)

// ErrNoShare says that this node does not have the directory that a shared volume is in.
var ErrNoShare = errors.New("this node has no directory for shared volumes: see --shared-dir")

// Store manages the volume files that a node can reach.
type Store struct {
	local string
	share *share
}

// OpenUnchecked opens the store and creates its local directory. shared, if set, is a directory that
// other nodes also mount. It is not touched, and stays unusable until the caller has run CheckShare
// and PrepareShare, and has passed their result to SetShareState.
func OpenUnchecked(dataDir, shared, clusterID string) (*Store, error) {
	s, err := newStore(dataDir, shared, clusterID)
	if err == nil {
		s.SetShareState("", errors.New("the shared directory has not been checked yet"))
	}
	return s, err
}

func newStore(dataDir, shared, clusterID string) (*Store, error) {
	s := &Store{local: filepath.Join(dataDir, folder)}
	if err := makePassable(s.local); err != nil {
		return nil, fmt.Errorf("create the directory for volumes: %w", err)
	}
	var err error
	s.share, err = newShare(dataDir, shared, clusterID)
	return s, err
}

func (s *Store) makeShared() error {
	if err := makePassable(s.sharedFolder()); err != nil {
		return fmt.Errorf("create the directory for shared volumes: %w", err)
	}
	return nil
}

// makePassable makes a directory that QEMU's user passes through, whatever the umask is, or opens to it one that an earlier start left closed.
func makePassable(dir string) error {
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return err
	}
	info, err := os.Stat(dir)
	if err != nil || info.Mode().Perm()&0o011 == 0o011 {
		return err
	}
	return os.Chmod(dir, info.Mode().Perm()|0o011)
}

// Reflinks reports whether local volumes can be copied with reflinks while they are in use.
func (s *Store) Reflinks() bool { return disk.Reflinks(s.local) }

func (s *Store) sharedFolder() string { return filepath.Join(s.share.dir, folder) }

// Volume names a volume, and where its file is.
type Volume struct {
	ID     string
	Shared bool
	Secret []byte    // passphrase of an encrypted one; nil: it is not encrypted
	By     Ownership // by what right it is worked on; not needed to find it

	// Edition distinguishes the file from those that the volume had before it was reimaged.
	Edition uint64
}

func (v Volume) file() string {
	if v.Edition == 0 {
		return diskFile
	}
	return diskFile + "." + strconv.FormatUint(v.Edition, 10)
}

// Snapshot names a snapshot, and where its file is.
type Snapshot struct {
	ID     string
	Shared bool
	Format string    // raw or qcow2
	By     Ownership // as of a volume
}

func (s *Store) dir(id string, shared bool) (string, error) {
	if id == "" || id == "." || id == ".." || strings.ContainsAny(id, "/\x00") {
		return "", fmt.Errorf("%q is not a valid volume ID", id)
	}
	if !shared && s.share.pool == "" {
		return filepath.Join(s.local, id), nil
	}
	if s.share.dir == "" {
		return "", ErrNoShare
	}
	if !s.Shares() {
		return "", errUnusable{s.share.pool}
	}
	return filepath.Join(s.sharedFolder(), id), nil
}

// Path is where a volume's file is or will be. It is for the hypervisor.
func (s *Store) Path(v Volume) (string, error) {
	dir, err := s.dir(v.ID, v.Shared)
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, v.file()), nil
}

// SnapshotPath is where a snapshot's file is or will be.
func (s *Store) SnapshotPath(n Snapshot) (string, error) {
	dir, err := s.dir(n.ID, n.Shared)
	if err != nil {
		return "", err
	}
	if n.Format != string(disk.Raw) && n.Format != string(disk.QCOW2) {
		return "", fmt.Errorf("a snapshot in format %q is not supported", n.Format)
	}
	return filepath.Join(dir, snapFile+n.Format), nil
}

// prepare makes the directory of a path. Nobody else comes in before what is made in it is finished.
func prepare(path string) error {
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return durable.SyncDir(filepath.Dir(filepath.Dir(path)))
}

// finish lets QEMU reach a file, and nobody else read it: the hypervisor gives it to the guest's own user.
func finish(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if err := os.Chmod(path, info.Mode().Perm()&^0o077); err != nil {
		return err
	}
	return os.Chmod(filepath.Dir(path), dirMode)
}

// Size is how large a volume is for its guest, in bytes. The error wraps fs.ErrNotExist when it has no file.
func (s *Store) Size(ctx context.Context, v Volume) (int64, error) {
	path, err := s.Path(v)
	if err != nil {
		return 0, err
	}
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return 0, err
	case v.Secret != nil:
		return disk.SizeLUKS(ctx, path)
	}
	return info.Size(), nil
}

// List returns the ID and the edition of each volume's file in the local or the shared directory.
func (s *Store) List(shared bool) (all []Volume, err error) {
	some, err := s.dir(diskFile, shared) // Any name will do.
	if err != nil {
		return nil, err
	}
	parent := filepath.Dir(some)
	entries, err := os.ReadDir(parent)
	for _, e := range entries {
		editions, failed := editionsIn(filepath.Join(parent, e.Name()))
		if e.IsDir() && !errors.Is(failed, fs.ErrNotExist) { // Another volume may just have been deleted.
			err = errors.Join(err, failed)
		}
		for _, edition := range editions {
			all = append(all, Volume{ID: e.Name(), Shared: shared, Edition: edition})
		}
	}
	return all, err
}

// editionsIn lists the files in a volume's directory.
func editionsIn(dir string) (all []uint64, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		edition, _ := strconv.ParseUint(strings.TrimPrefix(e.Name(), diskFile+"."), 10, 64)
		if e.Name() == (Volume{Edition: edition}).file() {
			all = append(all, edition)
		}
	}
	return all, err
}

// Remove deletes the files of a volume or of a snapshot. What is not there is not an error.
func (s *Store) Remove(ctx context.Context, id string, shared bool, by Ownership) error {
	dir, err := s.dir(id, shared)
	if err == nil {
		err = by.holds(ctx)
	}
	if err != nil {
		return err
	}
	if err := os.RemoveAll(dir); err != nil {
		return fmt.Errorf("remove volume %s: %w", id, err)
	}
	return durable.SyncDir(filepath.Dir(dir))
}
