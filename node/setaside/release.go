package setaside

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/google/uuid"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// File is a copy of one disk on this node.
type File struct {
	name
	root string // of its pool; empty if it cannot be set aside
	path string // empty if the driver knows where it is
	save func(to string) error
}

// InPlace describes a copy that cannot be set aside. id is that of its server, volume or snapshot.
func InPlace(id string) File { return File{name: name{id: id}} }

// ofServer is InPlace for a disk of a server, which is one of its own or the ID of a volume.
func ofServer(server cluster.InstanceID, which virt.DiskID) File {
	if uuid.Validate(string(which)) == nil {
		return InPlace(string(which))
	}
	return File{name: name{id: string(server), disk: which}}
}

// OfVolume describes the file of a volume at a location in the pool with the directory root.
func OfVolume(id cluster.VolumeID, place uint64, root, path string) File {
	return File{name: name{id: string(id), version: decimal(place)}, root: root, path: path}
}

// OfKeptCopy describes a file below KeptDir.
func OfKeptCopy(server cluster.InstanceID, number uint64, root, path string) File {
	f := ofServer(server, virt.DiskID(filepath.Base(path)))
	f.version, f.root, f.path = keptVersion(server, number), root, path
	return f
}

// OwnDisk describes one of a server's own disks.
func (s *Store) OwnDisk(id cluster.InstanceID, epoch uint64, which virt.DiskID) File {
	if s == nil || s.Driver == nil {
		return ofServer(id, which)
	}
	return File{name: name{string(id), which, decimal(epoch)}, root: s.Dir,
		save: func(to string) error { return s.Driver.SaveDisk(id, epoch, which, to) }}
}

// ReleaseDisks is Release for the own disks that a tombstone covers.
func (s *Store) ReleaseDisks(ctx context.Context, t virt.Tombstone, remove func() error) error {
	view, _ := s.Cluster.Latest()
	if s.Driver == nil || !survivorOf(view, name{id: string(t.Instance)}).exists {
		return s.Release(ctx, remove, InPlace(string(t.Instance)))
	}
	epochs, err := s.Driver.OwnDisks(t.Instance)
	if err != nil {
		return err
	}
	var files []File
	for epoch, disks := range epochs {
		for _, which := range disks {
			if epoch <= t.Epoch && (epoch != t.Keep || epoch == 0) && which != virt.DiskRescue {
				files = append(files, s.OwnDisk(t.Instance, epoch, which))
			}
		}
	}
	return s.Release(ctx, remove, files...)
}

// ReleaseInPlace is Release for a copy of a server's disk that cannot be set aside.
func (s *Store) ReleaseInPlace(ctx context.Context, server cluster.InstanceID, which virt.DiskID, remove func() error) error {
	return s.Release(ctx, remove, ofServer(server, which))
}

// Release calls remove, which deletes the files, once that destroys no data without a proof: each file is
// set aside, its disk no longer exists, or the copy that stays has passed its check. Otherwise the error has
// the code Unavailable, and says why. A nil Store only calls remove.
func (s *Store) Release(ctx context.Context, remove func() error, files ...File) error {
	if s == nil {
		return remove()
	}
	view, _ := s.Cluster.Latest()
	for _, f := range files {
		if !survivorOf(view, f.name).exists {
			continue
		}
		if f.root != "" {
			switch err := f.setAside(); {
			case errors.Is(err, fs.ErrNotExist):
				continue
			case err == nil:
				if err := failpoint.Hit(failpoint.Within(ctx, f.id), pointLinked); err != nil {
					return err
				}
				continue
			default:
				s.Log.Warn("failed to set a copy aside, it is deleted once the copy that stays is checked", "id", f.id, "err", err)
			}
		}
		if err := s.prove(ctx, f.name, true); err != nil {
			return err
		}
	}
	return remove()
}

func (f File) setAside() error {
	if f.path != "" { // Nothing is created in the mount point of a pool that has just been unmounted.
		if _, err := os.Lstat(f.path); err != nil {
			return err
		}
	}
	if err := os.Mkdir(filepath.Join(f.root, folder), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := durable.SyncDir(f.root); err != nil {
		return err
	}
	if f.path == "" {
		return f.save(f.in(f.root))
	}
	return disk.Link(f.path, f.in(f.root))
}

// BeforeOverwrite returns nil if this node's copy of a server's disk may be written to out of order. The
// disk is one of its own or the ID of a volume, and root is the directory of its pool. A file that is set
// aside and may be that very copy gets data of its own if that is free, and is deleted otherwise.
//
// With rebuild, the copy is an old one that a new replica may reuse. A file that has to stay is then no
// error, because one with a second name is not reused.
func (s *Store) BeforeOverwrite(ctx context.Context, server cluster.InstanceID, which virt.DiskID, root string, rebuild bool) error {
	if s == nil {
		return nil
	}
	view, _ := s.Cluster.Latest()
	subject := ofServer(server, which).name
	if err := s.prove(ctx, subject, false); err != nil {
		return err
	}
	names, err := list(root)
	recorded := recordsOn(view, s.Node)
	for _, n := range names {
		switch c := recorded.of(n); {
		case err != nil, n.id != subject.id, n.disk != subject.disk, !hasNameElsewhere(root, n, names):
		case c == nil:
			err = os.Remove(n.in(root))
		case view.Recovers(c): // It is never written to while it has a second name.
		case disk.Reflinks(root) && disk.CopyFile(ctx, n.in(root), n.in(root)) == nil:
		default:
			if err = s.delete(ctx, root, n, c); rebuild {
				err = nil
			}
		}
	}
	if err != nil {
		return cluster.Errorf(cluster.Unavailable, "release the copy that is set aside: %v", err)
	}
	return nil
}

// hasNameElsewhere reports whether a file that is set aside has a name besides those in all. It has
// two of those if it was a replica and a kept copy.
func hasNameElsewhere(root string, n name, all []name) bool {
	var file, other unix.Stat_t
	if unix.Lstat(n.in(root), &file) != nil {
		return false
	}
	for _, m := range all {
		if m.id == n.id && unix.Lstat(m.in(root), &other) == nil && other.Ino == file.Ino {
			file.Nlink--
		}
	}
	return file.Nlink > 0
}
