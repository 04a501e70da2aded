package images

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt/image/chunk"
)

// How often unused chunks are looked for, and how old they must be to be removed. The chunks of a new
// image are stored and replicated before its record refers to them, so young chunks are kept.
const (
	sweepEvery = time.Hour
	sweepGrace = 6 * time.Hour
)

// RunSweep periodically removes unused image data until ctx ends. read must return a view with
// every acknowledged write: in an older view the chunks of a new image could look unused.
func (s *Store) RunSweep(ctx context.Context, read func(context.Context) (*cluster.View, error)) {
	for backoff.Sleep(ctx, sweepEvery) {
		view, err := read(ctx)
		if err != nil {
			continue // without a quorum nothing is removed
		}
		swept, err := s.sweepOnce(ctx, view, sweepGrace)
		if err != nil {
			s.log.Warn("failed to remove unused image chunks, will retry", "err", err)
		}
		if swept.Files > 0 {
			s.log.Info("removed unused image chunks", "chunks", swept.Files, "bytes", swept.Bytes)
		}
	}
}

// sweepOnce keeps what any image or any instance consists of: an instance outlives its image, and its node needs the image's bytes
// to start it after a reboot, and others to build it again elsewhere. What an instance of this node lies on may also be wanted by a
// deletion that is not finished or by a domain that nobody explains, so base files go only when there is neither.
func (s *Store) sweepOnce(ctx context.Context, view *cluster.View, grace time.Duration) (chunk.Swept, error) {
	if self, ok := view.Node(s.self); ok && self.Witness {
		return s.store.Sweep(ctx, nil, grace) // what it took in for others, they have by now
	}
	var roots []cluster.Hash
	for i := range view.Images() {
		if i.Data != nil {
			roots = append(roots, i.Data.Root)
		}
		if i.Data != nil && slices.Contains(i.Data.Nodes, s.self) && !s.store.Has(i.Data.Root) {
			// Its chunks would look unused, and may be the last copy. RunRepair fetches the manifest.
			err := fmt.Errorf("the manifest of image %s is missing on this node, so unused image data is not removed", i.ID)
			s.warning.Store(err.Error())
			return chunk.Swept{}, err
		}
		if i.Staged != nil {
			roots = append(roots, i.Staged.Root)
		}
	}
	s.warning.Store("")
	for c := range view.SetAsideOn(s.self) {
		for _, img := range c.Copy.Base {
			roots = append(roots, img.Root)
		}
	}
	for in := range view.Instances() {
		for _, img := range in.Needs() {
			roots = append(roots, img.Root)
		}
		for _, kept := range in.Copies.Kept {
			for _, img := range kept.Base {
				roots = append(roots, img.Root)
			}
		}
		if former := in.Mode.FormerMedia; former != nil { // It returns to them if its change of medium fails.
			for _, img := range former.Images {
				roots = append(roots, img.Root)
			}
		}
	}
	for v := range view.Volumes() {
		roots = append(roots, rootsOf(v.Source)...)
	}
	for n := range view.SnapshotsIn("") {
		roots = append(roots, rootsOf(n.Source)...)
	}
	for n := range view.ServerSnapshots("") {
		if img, ok := n.Base(); ok {
			roots = append(roots, img.Root)
		}
	}
	swept, err := s.store.Sweep(ctx, roots, grace)
	if err != nil || !settled(view, s.self) {
		return swept, err
	}
	bases, err := s.store.SweepBases(ctx, roots, grace)
	s.forget()
	return chunk.Swept{Files: swept.Files + bases.Files, Bytes: swept.Bytes + bases.Bytes}, err
}

// rootsOf is the blob that a volume begins as, if any: it may have no file of its own yet.
func rootsOf(s *cluster.VolumeSource) []cluster.Hash {
	if s == nil || s.Root.IsZero() {
		return nil
	}
	return []cluster.Hash{s.Root}
}

// settled tells whether the state explains every disk on a node.
func settled(view *cluster.View, id cluster.NodeID) bool {
	n, ok := view.Node(id)
	if !ok || !n.Host.Ready || len(n.Host.Quarantine) > 0 {
		return false
	}
	for range view.TombstonesOn(id) {
		return false
	}
	return true
}

// Warning returns what kept the last sweep from removing unused data, or "".
func (s *Store) Warning() string {
	text, _ := s.warning.Load().(string)
	return text
}
