package vmimport

import (
	"cmp"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// folders are the absolute paths where a descriptor's files may be. The first is the descriptor's own.
type folders []string

// find returns the file that a descriptor names. A file that was copied here from another machine
// is the one whose path ends most like the name.
func (dirs folders) find(name string) (file, error) { return dirs.findExcept(nil, name) }

// findExcept is find, but takes none of some files for a copy.
func (dirs folders) findExcept(taken []string, name string) (file, error) {
	path := name
	if !filepath.IsAbs(name) {
		path = filepath.Join(dirs[0], name)
	}
	path, found := resolved(path)
	if !found {
		copied, err := dirs.closest(name, taken)
		if copied == "" {
			return file{}, cmp.Or(err, errNotInFolders(name))
		}
		path, found = resolved(copied)
	}
	switch {
	case !found:
		return file{}, errNotInFolders(name)
	case !dirs.contain(path): // A namesake elsewhere could be another disk.
		return file{}, fmt.Errorf("%s is outside the descriptor's folder; allow its folder with --disk-dir", path)
	}
	return file{path: path}, nil
}

// closest returns the file whose path has the most final parts of a name, or "" if none has the
// last. A folder may hold the file itself, or any number of the folders above it.
func (dirs folders) closest(name string, taken []string) (string, error) {
	const maxParts = 16
	parts := slices.DeleteFunc(strings.Split(filepath.Clean(name), "/"), func(part string) bool { return part == "" || part == ".." })
	parts = parts[max(0, len(parts)-maxParts):]
	var all, best []string
	most := 0
	for _, dir := range dirs {
		for i := range parts {
			path := filepath.Join(dir, filepath.Join(parts[i:]...))
			if target, found := resolved(path); !found || slices.Contains(taken, target) {
				continue
			}
			all = append(all, path)
			if common := commonEnd(path, name); common > most {
				best, most = []string{path}, common
			} else if common == most {
				best = append(best, path)
			}
		}
	}
	// A machine's folder has one name on every datastore, so that name says nothing for a file beside the descriptor.
	if most == 2 && filepath.Dir(best[0]) == dirs[0] {
		best = all
	}
	return folders{"/"}.only(best...)
}

// commonEnd counts the final parts that two paths share.
func commonEnd(one, other string) (n int) {
	a, b := strings.Split(one, "/"), strings.Split(filepath.Clean(other), "/")
	for n < min(len(a), len(b)) && a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	return n
}

func errNotInFolders(name string) error {
	return fmt.Errorf("%q is not beside the descriptor or in a folder given with --disk-dir: %w", name, fs.ErrNotExist)
}

// only returns the path of the file that has one of the names, or "" if there is none. It fails if
// there are several.
func (dirs folders) only(names ...string) (string, error) {
	var first, firstTarget string
	for _, dir := range dirs {
		for _, name := range names {
			path := filepath.Join(dir, name)
			if target, found := resolved(path); found && first == "" {
				first, firstTarget = path, target
			} else if found && target != firstTarget {
				return "", fmt.Errorf("it could be %s or %s; keep the folders of the source, or move the wrong one away", first, path)
			}
		}
	}
	return first, nil
}

func (dirs folders) contain(path string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool {
		dir, found := resolved(dir)
		relative, err := filepath.Rel(dir, path)
		return found && err == nil && filepath.IsLocal(relative)
	})
}

// resolved returns the absolute path of a file, without symbolic links.
func resolved(path string) (_ string, found bool) {
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	return path, err == nil
}
