package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/durable"
)

const (
	// dirTimeout limits one operation on a directory, whose file server may hang.
	dirTimeout = 5 * time.Minute
	// listPage is the number of names that a list reads at once.
	listPage = 1000
)

// dirStore keeps each object in a file. It holds no file open between operations, so the directory
// can be unmounted.
type dirStore struct{ root string }

func openDir(root string) (Store, error) {
	if !filepath.IsAbs(root) || strings.ContainsRune(root, 0) {
		return nil, fmt.Errorf("the backup directory %q is not an absolute path", root)
	}
	return &dirStore{filepath.Clean(root)}, nil
}

func (d *dirStore) String() string { return d.root }
func (d *dirStore) Close() error   { return nil }

func (d *dirStore) path(name string) string { return filepath.Join(d.root, name) }

// run calls f without waiting for it longer than ctx and dirTimeout allow.
func (d *dirStore) run(ctx context.Context, action, name string, f func() error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, dirTimeout, errDirTimeout)
	defer cancel()
	if err := abandon.On(ctx, func() error { return d.classify(name, f()) }); err != nil {
		return fmt.Errorf("%s %s: %w", action, d.path(name), err)
	}
	return nil
}

var errDirTimeout = fmt.Errorf("%w: no answer within %v", ErrOutage, dirTimeout)

// classify turns an error of the file system into one of this package.
func (d *dirStore) classify(name string, err error) error {
	var errno syscall.Errno
	if !errors.As(err, &errno) {
		return err
	}
	switch errno {
	case syscall.ENOSPC, syscall.EDQUOT:
		return fmt.Errorf("%w: %w", ErrFull, errno)
	case syscall.EACCES, syscall.EPERM, syscall.EROFS:
		return fmt.Errorf("%w: %w", ErrDenied, errno)
	case syscall.EIO, syscall.ESTALE, syscall.ETIMEDOUT, syscall.EAGAIN, syscall.ENOTCONN, syscall.ECONNRESET,
		syscall.ECONNABORTED, syscall.ECONNREFUSED, syscall.EHOSTDOWN, syscall.EHOSTUNREACH, syscall.ENETUNREACH:
		return fmt.Errorf("%w: %w", ErrOutage, errno) // Soft NFS mounts, SMB and FUSE report outages so.
	case syscall.ENOENT:
		if _, err := os.Stat(d.root); err != nil {
			return fmt.Errorf("%w: the directory %s does not exist", ErrUnavailable, d.root)
		}
		if name != Marker && !d.mounted() {
			return fmt.Errorf("%w: %s has no %s; check that it is mounted", ErrUnavailable, d.root, Marker)
		}
		return ErrNotFound
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, errno)
}

// mounted reports whether the directory holds a repository, even one that has lost its marker.
func (d *dirStore) mounted() bool {
	has := func(name string) bool {
		_, err := os.Stat(d.path(name))
		return err == nil
	}
	return has(Marker) || has("backups") && has("chunks")
}

// mkdir creates a subdirectory, but only in a directory that has the marker. It works through one
// handle of the root, so that an unmount cannot come between the check and the creation.
func (d *dirStore) mkdir(dir string) error {
	root, err := os.OpenRoot(d.root)
	if err != nil {
		return err
	}
	defer root.Close()
	if _, err := root.Stat(Marker); err != nil {
		return err
	}
	return root.MkdirAll(dir, 0o700)
}

// writeTemp writes the content of an object to a temporary file, which it returns open.
func (d *dirStore) writeTemp(name string, data []byte) (*os.File, error) {
	temp := d.path(TempPrefix + rand.Text())
	if name == Marker {
		temp = d.path("." + rand.Text())
	}
	const flags = os.O_WRONLY | os.O_CREATE | os.O_EXCL
	f, err := os.OpenFile(temp, flags, 0o600)
	if errors.Is(err, fs.ErrNotExist) && name != Marker {
		if err = d.mkdir(path.Clean(TempPrefix)); err == nil {
			f, err = os.OpenFile(temp, flags, 0o600)
		}
	}
	if err != nil {
		return nil, err
	}
	if _, err := f.Write(data); err != nil {
		discard(f)
		return nil, err
	}
	return f, nil
}

func discard(f *os.File) {
	f.Close()
	os.Remove(f.Name())
}

// publish syncs a temporary file and gives it the object's name. The content is durable first, so
// a crash cannot leave a partial object that a later backup would take for a whole one.
func (d *dirStore) publish(f *os.File, name string) error {
	err := errors.Join(f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), d.path(name))
	}
	if errors.Is(err, fs.ErrNotExist) {
		if err = d.mkdir(path.Dir(name)); err == nil {
			err = os.Rename(f.Name(), d.path(name))
		}
	}
	if err != nil {
		os.Remove(f.Name())
	}
	return err
}

// addParents adds the directories that lead to an object to a set.
func addParents(dirs map[string]bool, name string) {
	for name != "." {
		name = path.Dir(name)
		dirs[name] = true
	}
}

func (d *dirStore) Put(ctx context.Context, name string, data []byte) error {
	if err := checkName(name); err != nil {
		return err
	}
	return d.run(ctx, "write", name, func() error {
		f, err := d.writeTemp(name, data)
		if err == nil {
			err = d.publish(f, name)
		}
		for dir := name; err == nil && dir != "."; {
			dir = path.Dir(dir)
			err = durable.SyncDir(d.path(dir))
		}
		return err
	})
}

// open opens an object. Unlike stat, open makes an NFS client ask the server instead of its cache.
func (d *dirStore) open(name string) (*os.File, fs.FileInfo, error) {
	if err := checkName(name); err != nil {
		return nil, nil, err
	}
	f, err := os.OpenFile(d.path(name), os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%w: it is not a regular file", ErrCorrupt)
	}
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return f, info, nil
}

func (d *dirStore) Get(ctx context.Context, name string, buf []byte, limit int) ([]byte, error) {
	var data []byte
	err := d.run(ctx, "read", name, func() error {
		f, info, err := d.open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		if data, err = sized(buf, info.Size(), limit); err != nil {
			return err
		}
		_, err = io.ReadFull(f, data)
		if err == io.EOF || err == io.ErrUnexpectedEOF || errors.Is(err, syscall.EIO) && d.mounted() {
			return fmt.Errorf("%w: %v", ErrCorrupt, err)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return data, nil
}

func (d *dirStore) Stat(ctx context.Context, name string) (Object, error) {
	var o Object
	err := d.run(ctx, "look up", name, func() error {
		f, info, err := d.open(name)
		if err != nil {
			return err
		}
		o = Object{Name: name, Size: info.Size(), Modified: info.ModTime()}
		return f.Close()
	})
	if err != nil {
		return Object{}, err
	}
	return o, nil
}

func (d *dirStore) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	err := d.run(ctx, "delete", name, func() error {
		// The directory is synced even if somebody else removed the file, who may not have synced yet.
		if err := os.Remove(d.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return durable.SyncDir(d.path(path.Dir(name)))
	})
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

func (d *dirStore) List(ctx context.Context, prefix string, each func(Object) error) error {
	dir, start := path.Split(prefix)
	var f *os.File
	err := d.run(ctx, "list", dir, func() (err error) {
		f, err = os.Open(d.path(dir))
		return err
	})
	if errors.Is(err, ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	// A read that was abandoned may still be running, and it panics if Close overtakes it.
	var reading sync.Mutex
	defer func() {
		go func() {
			reading.Lock()
			defer reading.Unlock()
			f.Close()
		}()
	}()
	for more := true; more; {
		var page []Object
		var hasMore bool
		err := d.run(ctx, "list", dir, func() (err error) {
			reading.Lock()
			defer reading.Unlock()
			page, hasMore, err = readPage(f, dir, start)
			return err
		})
		if err != nil {
			return err
		}
		more = hasMore
		for _, o := range page {
			if strings.HasSuffix(o.Name, "/") {
				err = d.List(ctx, o.Name, each)
			} else {
				err = each(o)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// readPage returns the next entries of a directory whose names begin with start. The name of a
// subdirectory ends with a slash. Hidden files, lost+found and names such as @eaDir and #recycle
// belong to the file system, a NAS or its users, and are left out.
func readPage(f *os.File, dir, start string) (page []Object, more bool, err error) {
	names, err := f.Readdirnames(listPage)
	if err == io.EOF {
		return nil, false, nil
	} else if err != nil {
		return nil, false, err
	}
	for _, name := range names {
		if !strings.HasPrefix(name, start) || strings.ContainsAny(name[:1], ".@#") || name == "lost+found" {
			continue
		}
		info, err := os.Lstat(filepath.Join(f.Name(), name))
		if errors.Is(err, fs.ErrNotExist) {
			// The file was deleted, or the directory was unmounted and the list would be incomplete.
			if _, err := os.Stat(f.Name()); err != nil {
				return nil, false, err
			}
			continue
		} else if err != nil {
			return nil, false, err
		}
		if info.IsDir() {
			name += "/"
		}
		page = append(page, Object{Name: dir + name, Size: info.Size(), Modified: info.ModTime()})
	}
	return page, true, nil
}
