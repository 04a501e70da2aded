package images

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/image/chunk"
)

// wantedCopies is how many nodes an image is kept on, where there are that many.
const wantedCopies = 3

// MinFreeBytes is the free space that Pull leaves on the disk. A node with less neither leads nor
// accepts instances.
const MinFreeBytes = 64 << 20

// repairEvery is how often a node looks whether it has all chunks of its images. That reads none of them.
const repairEvery = 10 * time.Minute

// Peers reads chunks from other nodes.
type Peers interface {
	Chunk(ctx context.Context, node cluster.NodeID, h cluster.Hash) (io.ReadCloser, error)
}

// Config holds the dependencies of a Store.
type Config struct {
	Node   cluster.NodeID
	Chunks *chunk.Store // the caller closes it
	Peers  Peers
	View   func() *cluster.View // this node's latest view
	Log    *slog.Logger
}

// Store holds the image data on this node and fetches missing data from other nodes. It implements
// peer.Blobs, image.Store and reconcile.Images.
type Store struct {
	warning atomic.Value // a string; see Warning

	self  cluster.NodeID
	store *chunk.Store
	peer  func(cluster.NodeID) chunk.Source
	view  func() *cluster.View
	log   *slog.Logger

	mu    sync.Mutex
	bases map[baseKey]base // the base images that are ready
}

type baseKey struct {
	root              cluster.Hash
	part              cluster.BootPart
	format, container string
}

func keyOf(img cluster.BootImage) baseKey {
	return baseKey{img.Root, img.Part, img.Format, img.Container}
}

// NewStore returns a Store. The caller runs RunRepair and RunSweep.
func NewStore(c Config) *Store {
	from := func(id cluster.NodeID) chunk.Source { return source{c.Peers, id} }
	return &Store{self: c.Node, store: c.Chunks, peer: from, view: c.View, log: c.Log, bases: map[baseKey]base{}}
}

// Chunk implements peer.Blobs.
func (s *Store) Chunk(ctx context.Context, h cluster.Hash) (io.ReadCloser, error) {
	r, err := s.store.Chunk(ctx, h)
	if errors.Is(err, chunk.ErrMissing) {
		return nil, cluster.Errorf(cluster.NotFound, "chunk %s is not on this node", h)
	}
	return r, err
}

// Pull implements peer.Blobs. A copy for others' sake must not keep this node from leading and from taking guests.
func (s *Store) Pull(ctx context.Context, root cluster.Hash, from []cluster.NodeID) error {
	return s.fetch(ctx, MinFreeBytes, root, from, nil)
}

// source asks one peer for chunks.
type source struct {
	peers Peers
	node  cluster.NodeID
}

// Chunk implements chunk.Source.
func (s source) Chunk(ctx context.Context, h cluster.Hash) (io.ReadCloser, error) {
	return s.peers.Chunk(ctx, s.node, h)
}

// fetch brings a blob here from the nodes that have it, if it leaves spare bytes of the disk.
func (s *Store) fetch(ctx context.Context, spare int64, root cluster.Hash, from []cluster.NodeID, progress func(chunk.Progress)) error {
	if s.store.Complete(root) {
		return nil
	}
	var sources []chunk.Source
	for _, id := range from {
		if id != s.self {
			sources = append(sources, s.peer(id))
		}
	}
	if len(sources) == 0 {
		return cluster.Errorf(cluster.Unavailable, "no other node has image data %s", root)
	}
	err := s.store.FetchLeaving(ctx, spare, root, sources, progress)
	switch {
	case errors.Is(err, chunk.ErrFull):
		return cluster.Errorf(cluster.NoRoom, "the disk of node %s is full", s.self)
	case errors.Is(err, chunk.ErrMissing) && ctx.Err() == nil:
		s.log.Warn("failed to fetch image data from any node, the request fails", "root", root, "err", err)
		return cluster.Errorf(cluster.Unavailable, "no reachable node has a complete copy of image data %s", root)
	}
	return err
}

// forget drops the base images whose files are gone.
func (s *Store) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.bases, func(_ baseKey, b base) bool {
		_, err := os.Lstat(b.path)
		return errors.Is(err, os.ErrNotExist)
	})
}

// Base implements reconcile.Images.
func (s *Store) Base(img cluster.BootImage) (path, format string, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, ok := s.bases[keyOf(img)]
	return b.path, b.format, ok
}

// Prepare implements reconcile.Images: the chunks come here, and become a file that disks can lie on.
func (s *Store) Prepare(ctx context.Context, img cluster.BootImage, progress func(note string)) error {
	b, err := s.materialize(ctx, img)
	if errors.Is(err, chunk.ErrMissing) {
		if err = s.fetch(ctx, 0, img.Root, s.holders(img), s.progressReporter(img, progress)); err != nil {
			return err
		}
		b, err = s.materialize(ctx, img)
	}
	if errors.Is(err, chunk.ErrFull) {
		return cluster.Errorf(cluster.NoRoom, "the disk of this node is full")
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bases[keyOf(img)] = b
	return nil
}

// RootBase returns the base file of a root disk, and fetches the image first if necessary.
func (s *Store) RootBase(ctx context.Context, img cluster.BootImage) (virt.RootDisk, error) {
	if _, _, ok := s.Base(img); !ok {
		if err := s.Prepare(ctx, img, func(string) {}); err != nil {
			return virt.RootDisk{}, fmt.Errorf("fetch image %s: %w", img.Image, err)
		}
	}
	path, format, _ := s.Base(img)
	return virt.RootDisk{Base: path, BaseFormat: format}, nil
}

// holders are the nodes that have an image: those that its record names, or, when the record is gone, any.
func (s *Store) holders(img cluster.BootImage) []cluster.NodeID {
	view := s.view()
	if rec, ok := view.Image(img.Image); ok && rec.Data != nil && rec.Data.Root == img.Root {
		return rec.Data.Nodes
	}
	var all []cluster.NodeID
	for n := range view.Nodes() {
		all = append(all, n.ID)
	}
	return all
}

// progressReporter reports each tenth of a download in the log and to the user.
func (s *Store) progressReporter(img cluster.BootImage, progress func(note string)) func(chunk.Progress) {
	said := int64(-1)
	return func(p chunk.Progress) {
		tenth := p.Done * 10 / max(1, p.Total)
		if tenth == said {
			return
		}
		said = tenth
		s.log.Info("fetching image", "image", img.Image, "percent", tenth*10, "bytes", p.Total)
		progress(fmt.Sprintf("fetching image %s: %d %%", img.Image, tenth*10))
	}
}

// baseFormat is the format of an image that is used without conversion. ISO images and Amazon's
// three-part images are raw.
func baseFormat(disk string) string {
	if disk == "qcow2" {
		return "qcow2"
	}
	return "raw"
}

// RunRepair checks periodically that this node has every chunk of its images, until ctx ends.
func (s *Store) RunRepair(ctx context.Context) {
	for backoff.Sleep(ctx, repairEvery) {
		s.repairOnce(ctx)
	}
}

// repairOnce fetches the missing chunks of the images that this node should have. A chunk goes
// missing when a read finds it corrupt and sets it aside.
func (s *Store) repairOnce(ctx context.Context) {
	for img := range s.view().Images() {
		if ctx.Err() != nil || img.Data == nil || !slices.Contains(img.Data.Nodes, s.self) || s.store.Complete(img.Data.Root) {
			continue
		}
		if err := s.Pull(ctx, img.Data.Root, img.Data.Nodes); err != nil {
			s.log.Warn("failed to repair damaged local copy of image, will retry", "image", img.ID, "err", err)
		} else {
			s.log.Warn("local copy of image was damaged and has been repaired, check the disk of this node", "image", img.ID)
		}
	}
}
