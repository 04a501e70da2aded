package volumes

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

const (
	// writeMargin allows for the difference between this node's clock and that of the state.
	writeMargin = 2 * time.Second

	checkedAtOnce = 1000 // in one report; the task is then due again
)

// checkPool looks in a pool for data that is newer than the state. See cluster.UncheckedFile.
func (l *Loop) checkPool(ctx context.Context, view *cluster.View, name string) error {
	b, err := l.cfg.Backends.named(name)
	if err != nil {
		return err
	}
	var files map[string][]Ref // by the ID of their volume
	var all []cluster.CheckedFile
	for v, pool := range view.FilesToCheck(l.cfg.Node) {
		if pool.Name() != name || len(all) == checkedAtOnce {
			continue
		}
		r := cluster.CheckedFile{Volume: v.ID, Generation: v.Generation}
		switch {
		case v.File.Unchecked.At.Node != "":
			r.Newer, err = l.countWritten(v, pool)
		case pool.ClusterWide() && v.File.SizeGiB > 0:
			if files == nil {
				files, err = listByVolume(ctx, b)
			}
			r = compareNames(v, files[string(v.ID)])
		}
		if err != nil {
			return err
		}
		all = append(all, r)
	}
	return l.report(ctx, cluster.ReportVolumes{Checked: all})
}

// countWritten returns 1 if a volume's unchecked copy was written to after the state last knew it, or else 0.
func (l *Loop) countWritten(v *cluster.Volume, pool cluster.VolumeBackend) (int, error) {
	u := v.File.Unchecked
	path, err := l.pathIn(pool, refAt(v, u.At.Place))
	if err != nil {
		return 0, err
	}
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return 0, nil
	case err != nil || !info.ModTime().After(u.Since.Std().Add(writeMargin)):
		return 0, err
	}
	return 1, nil
}

// listByVolume lists a pool. A name is a volume's ID, which a dash and a place may follow, so each file is
// listed under both readings.
func listByVolume(ctx context.Context, b Backend) (map[string][]Ref, error) {
	refs, err := b.List(ctx)
	all := map[string][]Ref{}
	for _, ref := range refs {
		all[ref.Name] = append(all[ref.Name], ref)
		if i := strings.LastIndex(ref.Name, "-"); i > 0 {
			all[ref.Name[:i]] = append(all[ref.Name[:i]], ref)
		}
	}
	return all, err
}

// compareNames says which of a cluster-wide volume's files are newer than the one that the state names.
func compareNames(v *cluster.Volume, files []Ref) cluster.CheckedFile {
	r, u := cluster.CheckedFile{Volume: v.ID, Generation: v.Generation, Missing: true}, v.File.Unchecked
	for _, f := range files {
		place, _ := strconv.ParseUint(strings.TrimPrefix(f.Name, string(v.ID)+"-"), 10, 64)
		switch {
		case f.Name != v.FolderAt(place):
		case place == v.File.Place && f.Edition == v.File.Edition:
			r.Missing = false
		case place == v.File.Place && f.Edition > v.File.Edition, place > max(u.After, v.File.Place) && place <= u.Through:
			r.Newer, r.Place, r.Edition = r.Newer+1, place, f.Edition
		}
	}
	return r
}
