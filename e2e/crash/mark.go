package crash

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/e2e/internal/audit"
)

// markAt is where in a volume's file a mark is written: behind what its image has there, in MiB after its beginning.
const markAt = 3 << 20

// volumeFiles are the files that there are of a volume, on all hosts and in the directory that they share.
func (t *testCluster) volumeFiles(id string) (all []string) {
	dirs := []string{t.shared()}
	for _, p := range t.peers {
		dirs = append(dirs, p.Dir)
	}
	for _, dir := range dirs {
		found, _ := filepath.Glob(filepath.Join(dir, "volumes", "*", "disk*")) // the pattern is a good one
		for _, path := range found {
			if audit.VolumeOf(filepath.Base(filepath.Dir(path))) == id {
				all = append(all, path)
			}
		}
	}
	return all
}

// mark writes the trial's name into the volume that its operation is about, if that has a file, as a guest would have.
func (p *trial) mark() error {
	if p.extra == "" {
		return nil
	}
	for _, path := range p.runner.cluster.volumeFiles(p.extra) {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = f.WriteAt([]byte(p.name), markAt)
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
		p.marked = true
	}
	return nil
}

// look looks whether what was written into the volume is there, in one file, or also in that of its second copy, unless the volume is gone.
func (p *trial) look(ctx context.Context) error {
	if !p.marked {
		return nil
	}
	files := p.runner.cluster.volumeFiles(p.extra)
	if len(files) == 0 {
		_, err := p.volume(ctx)
		if client.IsMissing(err) {
			return nil
		}
	}
	if len(files) != 1 && (len(files) != 2 || p.operation == nil || !p.operation.copied) {
		return fmt.Errorf("volume %s has the files %q", p.extra, files)
	}
	var wrong []error
	for _, path := range files {
		wrong = append(wrong, p.holds(path))
	}
	return errors.Join(wrong...)
}

// holds returns an error unless a file of the volume holds what was written. A rebuild has made it anew, so nothing of that may be left.
func (p *trial) holds(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	got := make([]byte, len(p.name))
	_, err = f.ReadAt(got, markAt)
	if p.operation != nil && p.operation.action == "rebuild" && p.undone == "" {
		if err == nil && string(got) == p.name {
			err = fmt.Errorf("volume %s was made anew, and %s holds what was written before", p.extra, path)
		}
		return err
	}
	if err != nil || string(got) != p.name {
		return fmt.Errorf("volume %s lost what was written into it: %s holds %q (%v)", p.extra, path, got, err)
	}
	return nil
}
