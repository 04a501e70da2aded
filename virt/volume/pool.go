package volume

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/durable"
)

// offerPrefix begins the name of the file that Offer writes. The directory's ID follows.
const offerPrefix = ".kilonova-new-"

// OpenPool returns a Store that keeps all of its volumes in the directory of a named pool, whatever
// their field Shared says. The methods for the shared directory apply to that directory, and as with
// OpenUnchecked it is unusable until it has been checked.
func OpenPool(name, dir, clusterID string) (*Store, error) {
	share, err := newShare("", dir, clusterID)
	if err != nil {
		return nil, err
	}
	share.pool = name
	s := &Store{share: share, local: filepath.Join(dir, folder)}
	s.SetShareState("", errors.New(share.String()+" has not been checked yet"))
	return s, nil
}

// String names the directory in messages for operators.
func (s *share) String() string {
	if s.pool != "" {
		return "the directory " + s.dir
	}
	return "the shared directory " + s.dir
}

// Root returns the directory of a named pool, or the data directory. It fails as Path does.
func (s *Store) Root() (string, error) {
	if s.share.pool != "" && !s.Shares() {
		return "", errUnusable{s.share.pool}
	}
	return filepath.Dir(s.local), nil
}

// Marker returns the cluster's ID and the directory's ID from the marker files in any directory.
// Each is empty if its file is missing.
func Marker(dir string) (clusterID, id string, err error) {
	s := share{dir: dir}
	if clusterID, err = s.owner(); err == nil {
		id, err = s.read(idFile)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return clusterID, id, err
}

// CheckUnused refuses a directory for a new pool if its file system is not mounted, or if it has
// files that could be mistaken for the pool's volumes. It only reads.
func (s *Store) CheckUnused() error {
	if err := s.share.checkMounted(); err != nil {
		return err
	}
	switch entries, err := os.ReadDir(s.local); {
	case len(entries) > 0:
		return errors.New(s.local + " already holds files: move them away, or choose another directory")
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return s.share.failed("read the directory "+folder, err)
	}
	return nil
}

func (s *Store) offerPath(id string) string {
	return filepath.Join(s.share.dir, offerPrefix+filepath.Base(id))
}

// Offer checks that volumes can be created in a pool's future directory, and leaves a file with an ID
// there. The file shows which other hosts see the directory, and later lets Adopt recognize it.
func (s *Store) Offer(id string) error {
	if err := s.share.tryWriting(); err != nil {
		return err
	}
	if err := writeID(s.offerPath(id), id); err != nil {
		return s.share.failed("write a file", err)
	}
	return nil
}

// Offers returns the IDs that any host has passed to Offer for the directory.
func (s *Store) Offers() (ids []string, err error) {
	entries, err := os.ReadDir(s.share.dir)
	for _, e := range entries {
		if id, ok := strings.CutPrefix(e.Name(), offerPrefix); ok {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// Withdraw undoes Offer.
func (s *Store) Withdraw(id string) error { return os.RemoveAll(s.offerPath(id)) }

// Adopt marks the directory if it was offered with the given ID, and does nothing otherwise. So an
// empty mount point is never marked. Several hosts may call it at once.
func (s *Store) Adopt(id string) error {
	if _, err := os.Lstat(s.offerPath(id)); err != nil {
		return nil // CheckShare says what is wrong, if anything.
	}
	if err := s.share.claim(); err != nil {
		return err
	}
	err := makePassable(s.share.dir)
	if err == nil {
		err = durable.Rename(s.offerPath(id), filepath.Join(s.share.dir, idFile))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s.share.failed("write "+idFile, err)
	}
	return nil
}

// CheckDevice notices a failed disk or a frozen file system, for which CheckShare still gets answers
// from the cache. It writes, so it is only for a directory that no other host uses.
func (s *Store) CheckDevice() error {
	path := filepath.Join(s.share.dir, idFile)
	if err := os.Chtimes(path, time.Now(), time.Time{}); err != nil && !isFull(err) {
		return s.share.failed("write "+idFile, err)
	}
	block, err := unix.Mmap(-1, 0, os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON) // aligned
	if err != nil {
		return nil // This says nothing about the disk.
	}
	defer unix.Munmap(block)
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECT, 0)
	if err == nil {
		defer f.Close()
		_, err = f.Read(block)
	}
	if errors.Is(err, unix.EIO) { // Not every file system has direct I/O.
		return s.share.failed("read "+idFile, err)
	}
	return nil
}

func isFull(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }
