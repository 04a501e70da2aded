package repository

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/internal/backup/store"
)

const chunkPrefix = "chunks/"

// ref names a stored chunk: 32 bytes of keyed hash, and a generation. The generation is 0 unless
// garbage collection had reserved the earlier ones for deletion when the chunk was stored.
type ref [33]byte

func (c ref) hash() [32]byte { return [32]byte(c[:32]) }

// fingerprint stands for a chunk in sets where a false match only costs space or time.
func (c ref) fingerprint() uint64 { return binary.BigEndian.Uint64(c[:]) + uint64(c[32]) }

func (c ref) String() string { return hex.EncodeToString(c[:]) }

func (c ref) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

func (c *ref) UnmarshalText(text []byte) error {
	if len(text) != 2*len(c) {
		return errors.New("a chunk name has the wrong length")
	}
	_, err := hex.Decode(c[:], text)
	return err
}

// chunkName returns the object name of a chunk in a project's directory.
func chunkName(dir string, c ref) string {
	text := c.String()
	return chunkPrefix + dir + "/" + text[:2] + "/" + text
}

// refOf is the inverse of chunkName. It reports false for any other object.
func refOf(name string) (dir string, c ref, ok bool) {
	dir = path.Base(path.Dir(path.Dir(name)))
	ok = c.UnmarshalText([]byte(path.Base(name))) == nil && chunkName(dir, c) == name
	return dir, c, ok
}

// project holds the keys of one project, within which chunks are deduplicated.
type project struct {
	store   store.Store
	history store.Locker // see Repository
	suspect bool         // a chunk that decrypts may still be forged
	dir     string       // stands for the project in object names
	hashKey []byte
	sealer  sealer
}

func (r *Repository) project(id string) *project {
	return &project{
		store:   r.store,
		history: r.history,
		suspect: r.history != nil || r.lockUnknown,
		dir:     hex.EncodeToString(r.key.derive("directory " + id)[:16]),
		hashKey: r.key.derive("hash " + id),
		sealer:  newSealer(r.key.derive("chunks " + id)),
	}
}

// refFor returns generation 0 of the chunk with this content.
func (p *project) refFor(plain []byte) (c ref) {
	mac := hmac.New(sha256.New, p.hashKey)
	mac.Write(plain)
	mac.Sum(c[:0])
	return c
}

// read returns the content of a chunk, which lies in b.
func (p *project) read(ctx context.Context, c ref, b *buffers) ([]byte, error) {
	if p.history != nil {
		return p.readAuthentic(ctx, c, b)
	}
	return p.readCurrent(ctx, c, b)
}

func (p *project) readCurrent(ctx context.Context, c ref, b *buffers) ([]byte, error) {
	name := chunkName(p.dir, c)
	data, err := p.store.Get(ctx, name, b.sealed, ChunkSize+sealOverhead)
	if err == nil {
		err = throttle(ctx, len(data))
	}
	switch {
	case errors.Is(err, store.ErrNotFound):
		err = errors.New("it is missing")
	case err == nil:
		data, err = p.sealer.unseal(b.plain, name, data)
		if err == nil && p.suspect && p.refFor(data).hash() != c.hash() {
			err = errors.New("its content was replaced")
		}
	case !errors.Is(err, store.ErrCorrupt):
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%s is %w: %v", name, ErrDamaged, err)
	}
	return data, nil
}

// inParallel calls f for 0 to n-1, roughly in order, and stops at the first error.
func inParallel(ctx context.Context, n int, f func(ctx context.Context, i int) error) error {
	return withWorkers(ctx, workers, n, f)
}

// withWorkers is inParallel with a given limit of calls at a time.
func withWorkers(ctx context.Context, limit, n int, f func(ctx context.Context, i int) error) error {
	g, ctx := errgroup.WithContext(ctx)
	var next atomic.Int64
	for range min(n, limit) {
		g.Go(func() error {
			for i := int(next.Add(1) - 1); i < n; i = int(next.Add(1) - 1) {
				if ctx.Err() != nil {
					return context.Cause(ctx)
				}
				if err := f(ctx, i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return g.Wait()
}

// withBuffers lends buffers to f.
func withBuffers(f func(*buffers) error) error {
	b := bufferPool.Get().(*buffers)
	err := f(b)
	if err == nil {
		bufferPool.Put(b)
	}
	return err
}
