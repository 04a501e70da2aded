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

	// luksProbeBytes is the size of the container that is formatted to get a LUKS header.
	luksProbeBytes = 512
)

// fill creates an image with the content of a source. The image may be smaller than bytes.
func (b *rbdBackend) fill(ctx context.Context, image string, secret []byte, from Source, bytes int64) error {
	copied := disk.Transfer{From: from.Location, As: disk.Format(from.Format), To: b.client.URI(image)}
	if secret != nil && !from.Encrypted {
		if err := b.formatLUKS(ctx, image, secret, bytes); err != nil || from.Location == "" {
			return err
		}
		copied.Passphrase = secret
		return disk.CopyToRBD(ctx, copied)
	}
	if snapshot, ok := b.snapshotAt(from.Location); ok {
		return b.clone(ctx, snapshot, image)
	}
	if from.Encrypted { // The container itself is copied, with its header.
		info, err := disk.Stat(ctx, from.Location, disk.Raw)
		if err != nil {
			return err
		}
		bytes, copied.As = info.VirtualSize, disk.Raw
	}
	if err := b.client.Create(ctx, image, bytes); err != nil || from.Location == "" {
		return err
	}
	return disk.CopyToRBD(ctx, copied)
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

// formatLUKS creates an image that is a LUKS container for so many bytes. A LUKS header does not
// record a size, so that of a tiny container in a file is copied.
func (b *rbdBackend) formatLUKS(ctx context.Context, image string, secret []byte, bytes int64) error {
	path, release, err := b.scratchFile()
	if err != nil {
		return err
	}
	defer release()
	if err := disk.CreateLUKS(ctx, path, luksProbeBytes, secret); err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if err := b.client.Create(ctx, image, info.Size()-luksProbeBytes+bytes); err != nil {
		return err
	}
	return disk.CopyToRBD(ctx, disk.Transfer{From: path, As: disk.Raw, To: b.client.URI(image)})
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
func (b *rbdBackend) Export(ctx context.Context, from Source, _, format string) (string, func(), error) {
	path, release, err := b.scratchFile()
	if err != nil {
		return "", nil, err
	}
	snapshot, _ := b.snapshotAt(from.Location)
	allocated, err := b.client.Allocated(ctx, snapshot)
	var needed int64
	for _, e := range allocated {
		needed += e.Length
	}
	if err == nil {
		err = disk.CheckFreeSpace(b.pool.Dir, needed)
	}
	if err == nil {
		err = disk.Export(ctx, from.Location, disk.Format(from.Format), path, disk.FormatOf(format))
	}
	if err != nil {
		release()
		return "", nil, b.explain(err)
	}
	return path, release, nil
}
