package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/kilonova/kilonova/internal/durable"
)

// workPrefix begins the name of the directory, beside the files of a volume, in which one owner makes a file.
const workPrefix = "work-"

// Ownership is a node's right to work on the files of a volume. In a shared directory, the cluster
// may have given the work to another node while this one was slow or partitioned. A file is
// therefore built in a work directory of its own, gets its final name only while the ownership
// holds, and never replaces an existing file. The zero Ownership is for files that no other node
// can reach.
type Ownership struct {
	Name  string                      // no other decision to give some node the work has it; letters, digits, dashes
	Still func(context.Context) error // why the ownership is over, as the cluster says and not the node's memory; nil: it never is
}

func (o Ownership) holds(ctx context.Context) error {
	if o.Still == nil {
		return nil
	}
	if err := o.Still(ctx); err != nil {
		return fmt.Errorf("confirm ownership of the volume: %w", err)
	}
	return nil
}

// errTorn means that only some files of a set that must show one point in time exist. The missing
// ones can no longer be created.
var errTorn = errors.New("some snapshots of the group are missing")

// produce has make make a file apart from others, and then gives it its name. fs.ErrExist when a file has that name: it is left alone.
func (o Ownership) produce(ctx context.Context, path string, mode fs.FileMode, make func(temp string) error) error {
	return produceAll(ctx, []product{{path, o}}, mode, func(temps []string) error { return make(temps[0]) })
}

// product is a file that is made, and by what right.
type product struct {
	path string
	by   Ownership
}

func (p product) work() string { return filepath.Join(filepath.Dir(p.path), workPrefix+p.by.Name) }
func (p product) temp() string { return filepath.Join(p.work(), filepath.Base(p.path)) }

// produceAll is produce for files that belong together. fs.ErrExist when all of them are there, and errTorn when some are. An earlier owner that is still at it
// cannot add any to those of this one: what it made is cleared away before this one looks what is there.
func produceAll(ctx context.Context, all []product, mode fs.FileMode, make func(temps []string) error) error {
	if err := missing(all); errors.Is(err, fs.ErrExist) {
		// A crash just after a file got its name leaves an empty work directory. One with a file stays,
		// because a later owner may be making another edition in it.
		for _, p := range all {
			_ = clearWork(filepath.Dir(p.path), os.Remove)
		}
		return err
	}
	for _, p := range all {
		if err := clearWork(filepath.Dir(p.path), os.RemoveAll); err != nil {
			return err
		}
	}
	if err := missing(all); err != nil {
		return err
	}
	var temps []string
	for _, p := range all {
		defer os.RemoveAll(p.work())
		if err := os.Mkdir(p.work(), mode); err != nil {
			return err
		}
		temps = append(temps, p.temp())
	}
	if err := make(temps); err != nil {
		return err
	}
	for _, p := range all {
		if err := errors.Join(durable.SyncDir(p.temp()), p.by.holds(ctx)); err != nil {
			return err
		}
	}
	return name(all)
}

// missing is nil when none of the files is there.
func missing(all []product) error {
	there := 0
	for _, p := range all {
		if _, err := os.Lstat(p.path); err == nil {
			there++
		}
	}
	switch there {
	case 0:
		return nil
	case len(all):
		return fs.ErrExist
	}
	return errTorn
}

// name gives files that are complete their names.
func name(all []product) error {
	for _, p := range all {
		err := durable.RenameNoReplace(p.temp(), p.path)
		if err != nil && len(all) > 1 {
			return fmt.Errorf("%w: %s", errTorn, err.Error())
		}
		if err := errors.Join(err, os.RemoveAll(p.work()), durable.SyncDir(filepath.Dir(p.path))); err != nil {
			return err
		}
	}
	return nil
}

// clearWork removes what earlier owners, and earlier attempts, left unfinished. If one of them is still at it, its file never gets a name.
func clearWork(dir string, remove func(path string) error) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), workPrefix) {
			if err := remove(filepath.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}
