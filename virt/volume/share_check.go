package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/uuid"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt/disk"
)

// The methods in this file block for as long as the shared file system does not answer. Their errors
// are for operators, and have the same text for as long as the cause is the same.

// ErrUnmarked means that the shared directory lacks a file that MarkShare may be able to write.
var ErrUnmarked = errors.New("the shared directory is not marked")

// unmarkedError is ErrUnmarked with the text that an operator needs.
type unmarkedError struct{ error }

// Unwrap returns ErrUnmarked.
func (unmarkedError) Unwrap() error { return ErrUnmarked }

// CheckShare verifies that the shared directory is this cluster's, and returns the ID stored in it.
// want is the ID that the cluster has recorded, or "" if any will do.
//
// It only reads. A write could have to wait for a dead client's locks, and would then take a healthy
// node out of service during a failover.
func (s *Store) CheckShare(want string) (id string, err error) {
	dir := s.share
	var st unix.Statfs_t
	if err := unix.Statfs(dir.dir, &st); err != nil { // No client answers this from its cache.
		return "", fmt.Errorf("%s cannot be reached (%w): is its file system mounted?", dir, err)
	}
	if err := s.share.trouble(); err != nil {
		return "", err
	}
	if st.Flags&unix.ST_RDONLY != 0 {
		return "", fmt.Errorf("%s is mounted read-only", dir)
	}
	switch id, err = s.share.read(idFile); {
	case errors.Is(err, fs.ErrNotExist):
		return "", unmarkedError{fmt.Errorf("%s has no file %s", dir, idFile)}
	case err != nil:
		return "", s.share.failed("read "+idFile, err)
	case uuid.Validate(id) != nil:
		return "", fmt.Errorf("the file %s in %s is damaged: delete it", idFile, dir)
	case want != "" && id != want:
		return "", fmt.Errorf("%s is not the one that the cluster uses (its ID is %s, not %s): "+
			"is the right file system mounted there? If this is the right one, delete the file %s in it", dir, id, want, idFile)
	}
	return id, nil
}

// MarkShare writes what CheckShare found missing. It writes the cluster's marker only if first is
// true, which means that the cluster has no shared directory yet. A directory that has the marker
// gets the given ID, or a random one if id is "". Existing files stay as they are.
func (s *Store) MarkShare(id string, first bool) error {
	err := s.share.trouble()
	if err != nil && !(errors.Is(err, ErrUnmarked) && first && !s.share.seen()) {
		return err
	}
	if notMounted := s.share.checkMounted(); err != nil && notMounted != nil {
		return notMounted
	}
	if err := s.share.tryWriting(); err != nil { // Otherwise the files might belong to the anonymous user.
		return err
	}
	if err := s.share.claim(); err != nil {
		return err
	}
	if id == "" {
		id = uuid.NewString()
	}
	if err := writeID(filepath.Join(s.share.dir, idFile), id); err != nil {
		return s.share.failed("write "+idFile, err)
	}
	return nil
}

// LocalFile is the file by which an operator confirms that a directory on a local file system is no empty
// mount point, as on a host that exports the shared directory.
const LocalFile = "kilonova-local"

// networkFileSystems are those that several hosts can mount, by their numbers in statfs(2).
var networkFileSystems = []uint32{unix.NFS_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC}

// CheckNetworked refuses a new shared directory on a local file system, because an empty mount point
// looks the same. It accepts one that has LocalFile or the cluster's marker.
func (s *Store) CheckNetworked() error {
	var st unix.Statfs_t
	if err := unix.Statfs(s.share.dir, &st); err != nil {
		return s.share.failed("find the file system", err)
	}
	_, err := os.Lstat(filepath.Join(s.share.dir, LocalFile))
	if err == nil || slices.Contains(networkFileSystems, uint32(st.Type)) || s.share.trouble() == nil {
		return nil
	}
	return fmt.Errorf("%s is not on NFS or CephFS: is its file system mounted? If the other hosts do share it, create the file %s in it", s.share, LocalFile)
}

func (s *share) checkMounted() error {
	if point := unmounted(s.dir); point != "" {
		return fmt.Errorf("%s is not mounted: %s is listed in %s, but nothing is mounted there", s, point, fstab)
	}
	return nil
}

// claim writes the cluster's marker, unless there is one.
func (s *share) claim() error {
	if err := claim(filepath.Join(s.dir, marker), s.cluster); err != nil && !errors.Is(err, fs.ErrExist) {
		return s.failed("write "+marker, err)
	}
	return s.trouble() // Another cluster may have been faster.
}

// writeID writes a directory's ID into a file, unless that exists.
func writeID(path, id string) error {
	err := written(path, id+"\n", func(temp string) error {
		// Only root may read it, so that CheckShare notices an export that begins to squash root.
		if err := os.Chmod(temp, 0o600); err != nil {
			return err
		}
		return os.Link(temp, path)
	})
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// PrepareShare verifies that volumes can be created in the shared directory, which CheckShare has
// accepted, and creates the directory for them.
func (s *Store) PrepareShare() error {
	if err := s.share.tryWriting(); err != nil && !isFull(err) { // A full pool must still delete volumes.
		return err
	}
	if err := makePassable(s.sharedFolder()); err != nil {
		return s.share.failed("create the directory "+folder, err)
	}
	s.share.exported.Store(disk.NeedsStablePages(s.share.dir))
	s.share.buffered.Store(s.share.exported.Load() || !disk.DirectIO(s.share.dir))
	return s.share.remember()
}

// ShareHolds reports whether the shared directory has the directory of a volume, whatever
// SetShareState was told.
func (s *Store) ShareHolds(name string) bool {
	_, err := os.Stat(filepath.Join(s.sharedFolder(), name))
	return err == nil
}

// anotherUser is neither root nor the anonymous user that a server maps root to.
const anotherUser = 1

// tryWriting does to a temporary file what is done to a volume.
func (s *share) tryWriting() error {
	f, err := os.CreateTemp(s.dir, ".probe-*")
	if err != nil {
		return s.failed("create a file", err)
	}
	renamed := f.Name() + ".renamed"
	defer os.Remove(renamed)
	defer os.Remove(f.Name())
	if err := f.Close(); err != nil {
		return s.failed("create a file", err)
	}
	if err := durable.RenameNoReplace(f.Name(), renamed); err != nil {
		return s.failed("rename or link a file", err)
	}
	if os.Geteuid() != 0 {
		return nil
	}
	// EINVAL only says that the file system or the user namespace does not know this user.
	if err := os.Chown(renamed, anotherUser, -1); err != nil && !errors.Is(err, unix.EINVAL) {
		return s.failed("change the owner of a file", err)
	}
	return nil
}

// failed describes a failed system call without the names of temporary files.
func (s *share) failed(action string, err error) error {
	var errno unix.Errno
	if errors.As(err, &errno) {
		err = errno
	}
	if errors.Is(err, fs.ErrPermission) && os.Geteuid() == 0 {
		return fmt.Errorf("root cannot %s in %s (%w): the server probably squashes root, export it with no_root_squash", action, s, err)
	}
	return fmt.Errorf("cannot %s in %s: %w", action, s, err)
}

// The tables of the file systems that should be mounted and that are. Tests replace them.
var fstab, mountTable = "/etc/fstab", "/proc/self/mounts"

// ShareMounts returns a text that changes when a file system is mounted at or above the shared
// directory, or unmounted. Unlike the other methods here it never blocks.
func (s *Store) ShareMounts() string {
	table, _ := os.ReadFile("/proc/self/mountinfo") // It has a number for each mount.
	const pointField = 4
	var text strings.Builder
	for line := range strings.Lines(string(table)) {
		if mountPointAbove(s.share.dir, line, pointField) != "" {
			text.WriteString(line)
		}
	}
	return text.String()
}

// unmounted returns a mount point at or above dir that fstab lists and at which nothing is mounted.
func unmounted(dir string) string {
	wanted, _ := os.ReadFile(fstab)
	have, err := os.ReadFile(mountTable)
	if err != nil {
		return ""
	}
	mounted := map[string]bool{"": true, "/": true}
	for line := range strings.Lines(string(have)) {
		mounted[mountPointAbove(dir, line, 1)] = true
	}
	for line := range strings.Lines(string(wanted)) {
		point := mountPointAbove(dir, line, 1)
		// The kernel lists a mount under the target of a symbolic link, so nothing follows for one.
		if target, err := filepath.EvalSymlinks(point); !mounted[point] && (err != nil || target == point) {
			return point
		}
	}
	return ""
}

// mountPointAbove returns the mount point in the given field of a table's line if dir is at or below
// it. The tables write a space as \040 (fstab(5)).
func mountPointAbove(dir, line string, field int) string {
	fields := strings.Fields(line)
	if len(fields) <= field || strings.HasPrefix(fields[0], "#") {
		return ""
	}
	point := filepath.Clean(strings.ReplaceAll(fields[field], `\040`, " "))
	if point == "/" || strings.HasPrefix(dir+"/", point+"/") {
		return point
	}
	return ""
}
