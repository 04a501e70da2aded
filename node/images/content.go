package images

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/image"
	"github.com/kilonova/kilonova/virt/image/chunk"
)

const (
	chunkTimeout    = 30 * time.Second // to get one chunk from one peer
	maxManifestSize = chunk.MaxImage/chunk.Size*32 + 64
)

// Import implements image.Store.
func (s *Store) Import(ctx context.Context, r io.Reader, size, limit int64, check image.Check) (image.Blob, error) {
	res, err := s.store.ImportChecked(ctx, r, size, limit, func(r io.ReaderAt, came chunk.Result) error { return check(r, blobOf(came)) })
	switch {
	case err == nil:
		return blobOf(res), nil
	case errors.Is(err, chunk.ErrTooLarge):
		return image.Blob{}, cluster.Errorf(cluster.TooLarge, "The provided image is too large: the limit is %d bytes.", limit)
	case errors.Is(err, chunk.ErrTruncated):
		return image.Blob{}, cluster.Errorf(cluster.Invalid, "The upload ended before the whole image was received.")
	case errors.Is(err, chunk.ErrFull):
		return image.Blob{}, cluster.Errorf(cluster.NoRoom, "the disk of node %s is full", s.self)
	}
	return image.Blob{}, err
}

func blobOf(r chunk.Result) image.Blob {
	return image.Blob{Root: r.Root, Size: r.Manifest.Size, MD5: r.MD5, SHA512: r.SHA512}
}

// Open implements image.Store. What is not here is not brought here: it passes through.
func (s *Store) Open(ctx context.Context, data *cluster.ImageData) (*io.SectionReader, error) {
	c := &content{ctx: ctx, store: s.store, at: -1}
	for _, id := range data.Nodes {
		if id != s.self {
			c.peers = append(c.peers, s.peer(id))
		}
	}
	encoded, err := c.get(data.Root, maxManifestSize)
	if err != nil {
		s.log.Warn("failed to open image on any node, the download fails", "root", data.Root, "err", err)
		return nil, cluster.Errorf(cluster.Unavailable, "No node that has the image is reachable.")
	}
	if c.manifest, err = chunk.ParseManifest(encoded); err != nil {
		return nil, fmt.Errorf("open image %s: %w", data.Root, err)
	}
	if c.manifest.Size != data.Size {
		return nil, fmt.Errorf("open image %s: it has %d bytes, and its record says %d", data.Root, c.manifest.Size, data.Size)
	}
	return io.NewSectionReader(c, 0, c.manifest.Size), nil
}

// content reads an image chunk by chunk; one is in memory. Its ReadAt is safe for concurrent use.
type content struct {
	ctx      context.Context // of the request that reads; a reader has no other way to it
	store    *chunk.Store
	manifest chunk.Manifest

	mu    sync.Mutex
	peers []chunk.Source // those that failed are at the end
	at    int            // which chunk data is; -1: none
	data  []byte
}

// ReadAt implements io.ReaderAt.
func (c *content) ReadAt(p []byte, off int64) (n int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for n < len(p) {
		pos := off + int64(n)
		if pos >= c.manifest.Size {
			return n, io.EOF
		}
		i := int(pos / chunk.Size)
		if err := c.load(i); err != nil {
			return n, err
		}
		n += copy(p[n:], c.data[pos-int64(i)*chunk.Size:])
	}
	return n, nil
}

// load makes data the chunk i.
func (c *content) load(i int) error {
	if err := c.ctx.Err(); err != nil {
		return err
	}
	if c.at == i {
		return nil
	}
	length, h := c.manifest.Length(i), c.manifest.Chunks[i]
	if h.IsZero() {
		c.at, c.data = i, make([]byte, length)
		return nil
	}
	data, err := c.get(h, length)
	if err != nil {
		return err
	}
	if len(data) != length {
		return fmt.Errorf("chunk %s has %d bytes, its manifest says %d", h, len(data), length)
	}
	c.at, c.data = i, data
	return nil
}

// get gives the bytes that have a hash, from here or from the first peer that gives them.
func (c *content) get(h cluster.Hash, limit int) ([]byte, error) {
	data, err := c.store.Get(h)
	if err == nil || !errors.Is(err, chunk.ErrMissing) {
		return data, err
	}
	for _, p := range slices.Clone(c.peers) {
		data, failed := readChunk(c.ctx, p, h, limit)
		if failed == nil {
			return data, nil
		}
		if c.ctx.Err() != nil {
			return nil, c.ctx.Err()
		}
		err = errors.Join(err, failed)
		c.peers = append(c.peers[1:], p)
	}
	return nil, err
}

func readChunk(ctx context.Context, p chunk.Source, h cluster.Hash, limit int) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, chunkTimeout)
	defer cancel()
	r, err := p.Chunk(ctx, h)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	data, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if len(data) > limit || sha256.Sum256(data) != h {
		return nil, chunk.ErrCorrupt
	}
	return data, nil
}
