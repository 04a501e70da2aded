package volumes

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/rbd"
	"github.com/kilonova/kilonova/virt/disk"
)

const (
	// importPoll is how often a node looks at an import that another node is making.
	importPoll = 2 * time.Second

	// importIdle is how long no client may have an unfinished base open before another node begins
	// its own import.
	importIdle = 30 * time.Second
)

// errOtherImport means that another node began to import the same image first.
var errOtherImport = errors.New("another node is importing the image")

// basePrefix begins the names of the bases, the imported Glance images. It has a part of the ID of
// the pool's record, so that clusters that share a pool do not remove each other's bases.
func (b *rbdBackend) basePrefix() string {
	return fmt.Sprintf("%sbase-%.8s-", imagePrefix, b.pool.Record.ID)
}

// blobPrefix begins the names of the bases that are made from the data of an image.
func (b *rbdBackend) blobPrefix(root cluster.Hash) string {
	return b.basePrefix() + root.String()[:40] + "-"
}

// baseOf names the base of an image. The same data is another disk if it is read in another format.
func (b *rbdBackend) baseOf(img cluster.BootImage) string {
	sum := sha256.Sum256([]byte(img.Format + "/" + img.Container))
	return fmt.Sprintf("%s%x", b.blobPrefix(img.Root), sum[:4])
}

// CreateFromImage implements imageCloner.
func (b *rbdBackend) CreateFromImage(ctx context.Context, v Ref, img cluster.BootImage, fetch func() (Source, error), bytes int64) error {
	base := b.baseOf(img)
	return b.ensure(ctx, v, bytes, func(temp string) error {
		info, err := b.client.Info(ctx, base+contentSnapshot)
		if errors.Is(err, rbd.ErrNotFound) {
			if err = b.awaitBase(ctx, base, fetch); err == nil {
				info, err = b.client.Info(ctx, base+contentSnapshot)
			}
		}
		if err != nil {
			return err
		}
		if info.Size > bytes {
			return cluster.Errorf(cluster.Invalid, "the disk in image %s has %d bytes, which is more than the volume's %d", img.Image, info.Size, bytes)
		}
		return b.client.Clone(ctx, base+contentSnapshot, temp)
	})
}

// awaitBase returns when a base exists. It imports the image unless another task or node does.
// Waiting only saves work: each import has its own temporary image, and the first rename wins.
func (b *rbdBackend) awaitBase(ctx context.Context, base string, fetch func() (Source, error)) error {
	entry, _ := b.pools.imports.LoadOrStore(base, make(chan struct{}, 1))
	turn := entry.(chan struct{})
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	lastActive := map[string]time.Time{}
	for {
		images, err := b.client.List(ctx)
		if err != nil || slices.Contains(images, base) {
			return err
		}
		waits, err := b.otherImportIsActive(ctx, importsOf(base, images), lastActive)
		if err == nil && !waits {
			err = b.importBase(ctx, base, fetch, lastActive)
		}
		if err != nil && !errors.Is(err, errOtherImport) && !errors.Is(err, rbd.ErrExists) {
			return err
		}
		if !waits {
			continue
		}
		if !backoff.Sleep(ctx, importPoll) {
			return ctx.Err()
		}
	}
}

// importsOf returns the temporary images of a base.
func importsOf(base string, images []string) []string {
	return slices.DeleteFunc(slices.Clone(images), func(image string) bool { return !strings.HasPrefix(image, base+"."+temporaryMark) })
}

// otherImportIsActive reports whether one of the temporary images is new or was recently open.
func (b *rbdBackend) otherImportIsActive(ctx context.Context, temps []string, lastActive map[string]time.Time) (bool, error) {
	for _, temp := range temps {
		open, err := b.client.InUse(ctx, temp)
		if err != nil && !errors.Is(err, rbd.ErrNotFound) {
			return false, err
		}
		if _, seen := lastActive[temp]; open || !seen {
			lastActive[temp] = time.Now()
		}
		if time.Since(lastActive[temp]) < importIdle {
			return true, nil
		}
	}
	return false, nil
}

// importBase copies an image into the pool. known has the temporary images that were found idle.
func (b *rbdBackend) importBase(ctx context.Context, base string, fetch func() (Source, error), known map[string]time.Time) error {
	from, err := fetch()
	if err != nil {
		return err
	}
	return b.produce(ctx, base, Ownership{}, func(temp string) error {
		create := func(bytes int64) error {
			if err := b.client.Create(ctx, temp, bytes); err != nil {
				return err
			}
			images, err := b.client.List(ctx)
			earlier := func(other string) bool { _, idle := known[other]; return other < temp && !idle }
			if slices.Contains(images, base) || slices.ContainsFunc(importsOf(base, images), earlier) {
				return errOtherImport
			}
			return err
		}
		if err := disk.Copy(ctx, from, disk.Target{Location: b.client.URI(temp), Create: create}); err != nil {
			return err
		}
		b.pools.log.Info("imported image into Ceph pool", "pool", b.pool.Record.Name, "base", base)
		return b.client.CreateSnapshot(ctx, temp+contentSnapshot)
	})
}
