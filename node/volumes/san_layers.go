package volumes

import (
	"context"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/sanpools"
	"github.com/kilonova/kilonova/virt"
)

const (
	tidyEvery      = 3 * time.Second
	tidyAfterFault = time.Minute
)

// onFrozen calls use with the top layer of a source, or returns sanpools.ErrNoLayer if that is not wanted,
// may change or is in another pool.
func (b *sanBackend) onFrozen(ctx context.Context, from Source, wanted bool, use func(frozen string) error) error {
	if !wanted || !from.Frozen || from.Encrypted || from.Location != b.pool.Path(filepath.Base(from.Location)) {
		return sanpools.ErrNoLayer
	}
	from, release, err := from.Acquired(ctx)
	if err != nil {
		return err
	}
	defer release()
	return use(from.Location)
}

// layerGuests implements sanpools.Guests.
type layerGuests struct {
	*Loop
	driver virt.LayerMerger // may be nil
}

// tidyLayers frees the layers of deleted snapshots and volumes, one at a time, until ctx ends.
func (l *Loop) tidyLayers(ctx context.Context) {
	g, pools := layerGuests{Loop: l}, l.cfg.Backends.sanPools
	g.driver, _ = l.cfg.Driver.(virt.LayerMerger)
	rests := map[string]time.Time{}
	for backoff.Sleep(ctx, tidyEvery) {
		view, _ := l.cfg.Cluster.Latest()
		for record := range view.SANPools() {
			if g.driver != nil { // A guest may be paused until then.
				if err := g.driver.EndMerges(ctx, pools.CommitMerge); err != nil && ctx.Err() == nil {
					l.cfg.Log.Warn("failed to end the merge of a layer, will retry", "err", err)
					break
				}
			}
			p, ok := pools.Pool(record.Name)
			if !ok || time.Now().Before(rests[record.Name]) {
				continue
			}
			if err := p.Tidy(ctx, g); err != nil && ctx.Err() == nil {
				rests[record.Name] = time.Now().Add(tidyAfterFault)
				l.cfg.Log.Warn("failed to free a layer of a SAN pool, will retry", "pool", record.Name, "err", err)
			}
		}
	}
}

// serverOf returns the server that has a volume, if that is on a node.
func serverOf(view *cluster.View, id cluster.VolumeID) (*cluster.Instance, *cluster.Volume, bool) {
	vol, ok := view.Volume(id)
	if !ok || len(vol.Attachments) != 1 {
		return nil, nil, false
	}
	in, ok := view.Instance(vol.Attachments[0].Instance)
	return in, vol, ok && in.Node != ""
}

// Elsewhere implements sanpools.Guests.
func (g layerGuests) Elsewhere(id cluster.VolumeID) bool {
	view, _ := g.cfg.Cluster.Latest()
	in, vol, ok := serverOf(view, id)
	if !ok || in.Node == g.cfg.Node {
		return false
	}
	n, ok := view.Node(in.Node)
	return ok && n.ReachesBackend(vol.Backend()) && !view.DeclaredDead(n.ID)
}

// Merge implements sanpools.Guests. It leaves a server alone that the cluster is changing.
func (g layerGuests) Merge(ctx context.Context, l virt.Layer, commit virt.CommitMerge) error {
	view, _ := g.cfg.Cluster.Latest()
	in, _, ok := serverOf(view, cluster.VolumeID(l.Disk))
	busy := !ok || in.Node != g.cfg.Node || in.Op != nil || g.driver == nil
	for m := range view.DiskMovesOn(g.cfg.Node) {
		busy = busy || m.Instance == in.ID
	}
	if busy {
		return cluster.Errorf(cluster.Unavailable, "the server with volume %s is being changed", l.Disk)
	}
	return g.driver.MergeLayer(ctx, in.ID, l, commit)
}
