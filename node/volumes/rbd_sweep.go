package volumes

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

const (
	sweepCheckEvery = 10 * time.Second // between looks at whether a sweep is due
	sweepEvery      = time.Hour        // unless the data of a Glance image is deleted earlier
	sweepRetry      = 5 * time.Minute

	// abandonedAfter is the age from which a temporary image that no client has open is removed.
	abandonedAfter = time.Hour
)

// sweepRecord is what a node remembers of its last sweep of a pool.
type sweepRecord struct {
	due   time.Time      // when the next one is
	roots []cluster.Hash // of the images that existed
}

// sweepPools removes what nothing needs any more from the Ceph pools, until ctx ends.
func (l *Loop) sweepPools(ctx context.Context) {
	tick := time.NewTicker(sweepCheckEvery)
	defer tick.Stop()
	last := map[string]sweepRecord{}
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		view, _ := l.cfg.Cluster.Latest()
		for record := range view.CephPools() {
			b, err := l.cfg.Backends.pools.backend(record.Name)
			if err != nil {
				continue // The monitor has reported it.
			}
			err = b.sweepNode(ctx)
			if sweeper(view, record) == l.cfg.Node {
				roots, before := imageRoots(view), last[record.ID]
				deleted := slices.ContainsFunc(before.roots, func(root cluster.Hash) bool { return !roots[root] })
				if deleted || time.Now().After(before.due) {
					before.due = time.Now().Add(sweepEvery)
					if err = errors.Join(err, b.sweepPool(ctx, l.cfg.Cluster.Read)); err != nil {
						before.due = time.Now().Add(sweepRetry)
					}
				}
				last[record.ID] = sweepRecord{before.due, slices.Collect(maps.Keys(roots))}
			} else {
				b.pool.SetWarning("") // Only the sweeper keeps it current.
			}
			if err != nil && ctx.Err() == nil {
				l.cfg.Log.Warn("failed to remove unused data from Ceph pool, will retry", "pool", record.Name, "err", err)
			}
		}
	}
}

// sweeper returns the node that sweeps a pool. It is harmless if two nodes do.
func sweeper(view *cluster.View, p *cluster.CephPool) cluster.NodeID {
	for n := range view.Nodes() {
		if n.ReachesBackend(p.Backend()) && n.Lost == nil {
			return n.ID
		}
	}
	return ""
}

func imageRoots(view *cluster.View) map[cluster.Hash]bool {
	roots := map[cluster.Hash]bool{}
	for img := range view.Images() {
		if img.Data != nil {
			roots[img.Data.Root] = true
		}
	}
	return roots
}

// sweepNode removes the temporary files and RBD snapshots that this node no longer uses.
func (b *rbdBackend) sweepNode(ctx context.Context) error {
	entries, err := os.ReadDir(b.pool.Dir)
	for _, e := range entries {
		path := filepath.Join(b.pool.Dir, e.Name())
		if _, active := b.pools.active.Load(path); active {
			continue
		}
		if snapshot, ok := strings.CutPrefix(e.Name(), markerPrefix); ok {
			if failed := b.removeMarked(ctx, snapshot); !errors.Is(failed, os.ErrNotExist) {
				err = errors.Join(err, failed)
			}
		} else if strings.HasPrefix(e.Name(), temporaryMark) {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	return err
}

// sweepPool removes abandoned temporary images and the bases of deleted Glance images, and empties
// the trash of what has no clones any more. It touches only images that Kilonova has named.
func (b *rbdBackend) sweepPool(ctx context.Context, read func(context.Context) (*cluster.View, error)) error {
	b = b.forDeleting(ctx)
	images, err := b.client.List(ctx)
	if err != nil {
		return err
	}
	view, err := read(ctx) // after the list, so that it has the image of every base in it
	if err != nil {
		return err
	}
	needed := map[string]bool{}
	for root := range imageRoots(view) {
		needed[b.blobPrefix(root)] = true
	}
	trash, err := b.client.Trash(ctx)
	warning := ""
	for _, image := range trash {
		switch {
		case !strings.HasPrefix(image.Name, imagePrefix):
		case !holdsData(view, b.pool.Record.Name, image.Name):
			err = errors.Join(err, b.client.Purge(ctx, image.ID))
		case !slices.Contains(images, image.Name):
			b.pools.log.Error("image of a volume or snapshot that exists is in Ceph's trash, restore it with rbd trash restore",
				"pool", b.pool.Record.Name, "image", image.Name, "id", image.ID)
			warning = "the image " + image.Name + " is still in use, but is in the trash of the Ceph pool " + b.pool.Record.Name +
				": restore it with rbd trash restore " + image.ID
		}
	}
	b.pool.SetWarning(warning)
	for _, image := range images {
		began, temporary := temporarySince(image)
		switch {
		case temporary && time.Since(began) > abandonedAfter:
			if open, failed := b.client.InUse(ctx, image); open || failed != nil {
				continue
			}
		case temporary, !strings.HasPrefix(image, b.basePrefix()), needed[image[:strings.LastIndex(image, "-")+1]]:
			continue
		}
		err = errors.Join(err, b.client.Remove(ctx, image))
	}
	return err
}

// holdsData reports whether an image is the current one of a volume or a snapshot that is not being
// deleted. That such an image is in the trash is no permission to delete it.
func holdsData(view *cluster.View, pool, image string) bool {
	name := strings.TrimPrefix(image, imagePrefix)
	for v := range view.Volumes() {
		if strings.HasPrefix(name, string(v.ID)) && v.Traits.Pool == pool && !v.File.Remove && imageOf(refOf(v)) == image {
			return true
		}
	}
	if id, _, ok := strings.Cut(name, "-disk"); ok {
		n, ok := view.ServerSnapshot(id)
		return ok && n.Files.At.Place != 0 // A snapshot that has ended has no location.
	}
	n, ok := view.Snapshot(cluster.SnapshotID(name))
	return ok && n.File.Pool == pool && !n.File.Remove
}

// temporarySince returns when a temporary image was begun, or false for any other image.
func temporarySince(image string) (time.Time, bool) {
	_, suffix, _ := strings.Cut(image, "."+temporaryMark)
	millis, _, _ := strings.Cut(suffix, "-")
	n, err := strconv.ParseInt(millis, 10, 64)
	return time.UnixMilli(n), err == nil && strings.HasPrefix(image, imagePrefix)
}
