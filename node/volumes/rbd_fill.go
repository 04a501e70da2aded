package volumes

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/virt/disk"
)

const (
	// depthKey is the key in an image's metadata that counts the volumes from which it descends.
	depthKey = "kilonova.depth"

	// maxDepth limits that count. A read may visit each ancestor, and a deleted ancestor keeps its space.
	maxDepth = 5
)

// fill creates an image with the content of a source. The image may be smaller than bytes.
func (b *rbdBackend) fill(ctx context.Context, image string, secret []byte, from Source, bytes int64) error {
	if snapshot, ok := b.snapshotAt(from.Location); ok && from.Verbatim(secret) {
		return b.clone(ctx, snapshot, image)
	}
	create := func(bytes int64) error { return b.client.Create(ctx, image, bytes) }
	return disk.Copy(ctx, from, disk.Target{Location: b.client.URI(image), Bytes: bytes, Secret: secret, Create: create})
}

// snapshotAt returns "image@snapshot" if a location is an RBD snapshot in this pool.
func (b *rbdBackend) snapshotAt(location string) (string, bool) {
	image, _, _ := strings.Cut(location, ":id=")
	name := image[strings.LastIndex(image, "/")+1:]
	return name, strings.Contains(name, "@") && b.client.URI(name) == location
}

// clone creates an image that shares the data of an RBD snapshot, or a full copy if the chain of
// clones would become too long.
func (b *rbdBackend) clone(ctx context.Context, snapshot, image string) error {
	if err := b.client.Clone(ctx, snapshot, image); err != nil {
		return err
	}
	inherited, err := b.client.Metadata(ctx, image)
	if err != nil {
		return err
	}
	depth, _ := strconv.Atoi(inherited[depthKey]) // 0 if the parent has none
	if depth++; depth > maxDepth {
		if err := b.client.Flatten(ctx, image); err != nil {
			return err
		}
		depth = 0
	}
	return b.client.SetMetadata(ctx, image, depthKey, strconv.Itoa(depth))
}

// scratchFile returns the path for a temporary file on this node, and a function that deletes it.
func (b *rbdBackend) scratchFile() (path string, release func(), err error) {
	dir := filepath.Join(b.pool.Dir, temporaryName())
	b.pools.active.Store(dir, true)
	release = func() {
		_ = os.RemoveAll(dir) // The sweep tries again.
		b.pools.active.Delete(dir)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		release()
		return "", nil, fmt.Errorf("create a temporary directory: %w", err)
	}
	return filepath.Join(dir, "disk"), release, nil
}

// Export implements Backend.
func (b *rbdBackend) Export(ctx context.Context, _ Ref, from Source, _, format string) (string, func(), error) {
	path, release, err := b.scratchFile()
	if err != nil {
		return "", nil, err
	}
	if err := from.Export(ctx, path, disk.FormatOf(format)); err != nil {
		release()
		return "", nil, b.explain(err)
	}
	return path, release, nil
}
