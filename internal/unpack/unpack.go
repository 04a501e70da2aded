package unpack

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// File saves r as a file in dir that only the user can read. A zero time leaves the current one.
func File(dir, name string, modified time.Time, r io.Reader) error {
	return publish(dir, name, func(staging *os.Root) error { return writeFile(staging, name, 0o600, modified, r) })
}

// Folder unpacks a tar archive into a new folder in dir that only the user can enter. It returns a
// line of printable text for each entry that it left out.
func Folder(dir, name string, r io.Reader) (skipped []string, err error) {
	err = publish(dir, name, func(staging *os.Root) error {
		if err := staging.Mkdir(name, 0o700); err != nil {
			return err
		}
		root, err := staging.OpenRoot(name)
		if err != nil {
			return err
		}
		defer root.Close()
		x := extraction{root: root, links: map[string]string{}}
		err = x.run(r)
		skipped = x.skipped
		return err
	})
	return skipped, err
}

// publish lets fill create name in a temporary folder, and then moves it to dir.
func publish(dir, name string, fill func(staging *os.Root) error) error {
	if !filepath.IsLocal(name) || name == "." || strings.Contains(name, "/") {
		return fmt.Errorf("%q is not the name of a file", name)
	}
	target := filepath.Join(dir, name)
	if err := errors.Join(os.MkdirAll(dir, 0o777), checkAbsent(target)); err != nil {
		return err
	}
	temp, err := os.MkdirTemp(dir, ".kilonova-partial-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	staging, err := os.OpenRoot(temp)
	if err != nil {
		return err
	}
	defer staging.Close()
	if err := fill(staging); err != nil {
		return err
	}
	from := filepath.Join(temp, name)
	if unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, target, unix.RENAME_NOREPLACE) == nil {
		return nil
	}
	if err := checkAbsent(target); err != nil {
		return err
	}
	return os.Rename(from, target) // Some file systems, such as NFS, lack RENAME_NOREPLACE.
}

func checkAbsent(target string) error {
	if _, err := os.Lstat(target); err == nil {
		return fmt.Errorf("%s exists already", target)
	}
	return nil
}

func writeFile(root *os.Root, name string, mode fs.FileMode, modified time.Time, r io.Reader) error {
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, r)
	return errors.Join(err, f.Close(), root.Chtimes(name, time.Time{}, modified))
}

// extraction unpacks one archive. It creates symbolic links last, so that no entry is written through one.
type extraction struct {
	root    *os.Root
	links   map[string]string // the targets of symbolic links, by name
	skipped []string
}

func (x *extraction) run(r io.Reader) error {
	source := &endDetector{Reader: r}
	archive := tar.NewReader(source)
	for {
		h, err := archive.Next()
		if err == io.EOF {
			break
		}
		if err == nil {
			err = x.add(h, archive)
		}
		if err != nil {
			return err
		}
	}
	if source.ended { // archive/tar accepts an archive that is cut between two entries.
		return errors.New("the archive is incomplete")
	}
	if _, err := io.Copy(io.Discard, r); err != nil { // The sender may report a failure after the last entry.
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(x.links)) {
		if target := x.links[name]; IsPlaceholder(target) {
			x.skipped = append(x.skipped, placeholderLine(name))
		} else if !staysInside(name, target) {
			x.skipped = append(x.skipped, fmt.Sprintf("%q is a symbolic link to %q, which may be outside the folder", name, target))
		} else if err := x.root.Symlink(target, name); err != nil {
			return err
		}
	}
	return nil
}

func (x *extraction) add(h *tar.Header, content io.Reader) error {
	name, mode := path.Clean(h.Name), fs.FileMode(h.Mode).Perm()
	if !filepath.IsLocal(name) {
		return fmt.Errorf("the archive's entry %q is outside the folder", h.Name)
	}
	if err := x.root.MkdirAll(path.Dir(name), 0o700); err != nil {
		return err
	}
	switch h.Typeflag {
	case tar.TypeDir:
		return x.root.MkdirAll(name, mode|0o700)
	case tar.TypeReg:
		return writeFile(x.root, name, mode, h.ModTime, content)
	case tar.TypeSymlink:
		x.links[name] = h.Linkname
	case tar.TypeLink:
		if target, ok := x.links[path.Clean(h.Linkname)]; ok {
			x.links[name] = target
		} else if err := x.root.Link(h.Linkname, name); err != nil {
			x.skipped = append(x.skipped, fmt.Sprintf("%q is a hard link to %q, which could not be created", name, h.Linkname))
		}
	default:
		x.skipped = append(x.skipped, fmt.Sprintf("%q is a device or another special file", name))
	}
	return nil
}

// staysInside reports whether a symbolic link cannot lead out of the folder. A ".." after another
// component is refused, because that component may be a link itself.
func staysInside(name, target string) bool {
	rest := target
	for strings.HasPrefix(rest, "../") || strings.HasPrefix(rest, "./") {
		_, rest, _ = strings.Cut(rest, "/")
	}
	return target != "" && !path.IsAbs(target) && filepath.IsLocal(path.Join(path.Dir(name), target)) &&
		(rest == ".." || !slices.Contains(strings.Split(rest, "/"), ".."))
}

// endDetector notes whether a read found no more data.
type endDetector struct {
	io.Reader
	ended bool
}

func (d *endDetector) Read(p []byte) (int, error) {
	n, err := d.Reader.Read(p)
	d.ended = d.ended || err == io.EOF && n < len(p)
	return n, err
}
