package volumes

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/rbd"
	"github.com/kilonova/kilonova/node/cephpools"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// The parts of the names of images. A volume or snapshot NAME is kilonova-NAME, a later edition is
// kilonova-NAME.e1, and an image that is not complete has the suffix .tmp-TIME-RANDOM.
const (
	imagePrefix   = "kilonova-"
	editionInfix  = ".e"
	temporaryMark = "tmp-"

	// contentSnapshot is the RBD snapshot from which a base or the image of a snapshot is cloned.
	contentSnapshot = "@content"
)

// cleanupWithin limits the removal of temporary data after a task has failed or was cancelled. The
// sweep removes what is left.
const cleanupWithin = 20 * time.Second

// rbdBackend is the Backend that keeps each volume and each snapshot in an image of a Ceph pool.
//
// A snapshot is a clone of the volume, not an RBD snapshot that stays on it. So it outlives the
// volume's image, which a reimage, a restore, a revert and a retype all replace.
type rbdBackend struct {
	noDevices
	pools  *pools
	pool   *cephpools.Pool
	client *rbd.Client
}

func imageOf(v Ref) string {
	if v.Edition == 0 {
		return imagePrefix + v.Name
	}
	return imagePrefix + v.Name + editionInfix + strconv.FormatUint(v.Edition, 10)
}

// refsOf is the reverse of imageOf for names with a prefix. It leaves out other names, and temporary ones.
func refsOf(names []string, prefix string) (all []Ref) {
	for _, full := range names {
		rest, ours := strings.CutPrefix(full, prefix)
		name, suffix, _ := strings.Cut(rest, editionInfix)
		edition, _ := strconv.ParseUint(suffix, 10, 64)
		if ref := (Ref{Name: name, Edition: edition}); ours && !strings.Contains(name, ".") && imageOf(ref) == imagePrefix+rest {
			all = append(all, ref)
		}
	}
	return all
}

// temporaryName returns a name that no other attempt uses, so that a process of an earlier attempt
// cannot write to it. The names sort by time.
func temporaryName() string {
	return temporaryMark + strconv.FormatInt(time.Now().UnixMilli(), 10) + "-" + strings.ToLower(rand.Text()[:8])
}

func (o Ownership) confirm(ctx context.Context) error {
	if o.Check == nil {
		return nil
	}
	return o.Check(ctx)
}

// exists reports whether an image or an RBD snapshot exists.
func (b *rbdBackend) exists(ctx context.Context, image string) (bool, error) {
	_, err := b.client.Info(ctx, image)
	if errors.Is(err, rbd.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// produce has fill create an image under a temporary name, and renames it when it is complete. If
// another image has taken the name meanwhile, the error is rbd.ErrExists.
func (b *rbdBackend) produce(ctx context.Context, image string, owner Ownership, fill func(temp string) error) error {
	temp := image + "." + temporaryName()
	err := fill(temp)
	if err == nil {
		err = owner.confirm(ctx)
	}
	if err == nil {
		err = b.client.Rename(ctx, temp, image)
	}
	if err != nil {
		b.discard(ctx, temp)
	}
	return err
}

// discard removes a temporary image, also after ctx has ended.
func (b *rbdBackend) discard(ctx context.Context, image string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupWithin)
	defer cancel()
	if err := b.client.Remove(ctx, image); err != nil {
		b.pools.log.Warn("failed to remove temporary RBD image, will retry later", "pool", b.pool.Record.Name, "image", image, "err", err)
	}
}

// ensure creates a volume with fill unless it exists, grows it, and removes its older editions.
func (b *rbdBackend) ensure(ctx context.Context, v Ref, bytes int64, fill func(temp string) error) error {
	exists, err := b.exists(ctx, imageOf(v))
	if err == nil && !exists {
		err = b.produce(ctx, imageOf(v), v.Owner, func(temp string) error {
			if err := fill(temp); err != nil {
				return err
			}
			return b.grow(ctx, temp, Ref{Secret: v.Secret}, bytes)
		})
	}
	if exists || errors.Is(err, rbd.ErrExists) {
		err = b.grow(ctx, imageOf(v), v, bytes)
	}
	if err == nil && v.Edition > 0 {
		err = b.removeMatching(ctx, v.Name, Ownership{}, func(suffix string) bool {
			edition, err := strconv.ParseUint(strings.TrimPrefix(suffix, editionInfix), 10, 64)
			return suffix == "" || err == nil && edition < v.Edition
		})
	}
	return b.explain(err)
}

// Create implements Backend. A source in the same pool is cloned.
func (b *rbdBackend) Create(ctx context.Context, v Ref, from Source, bytes int64) error {
	return b.ensure(ctx, v, bytes, func(temp string) error { return b.fill(ctx, temp, v.Secret, from, bytes) })
}

// List implements Backend.
func (b *rbdBackend) List(ctx context.Context) ([]Ref, error) {
	images, err := b.client.List(ctx)
	return refsOf(images, imagePrefix), b.explain(err)
}

// FindDamage implements Backend.
func (b *rbdBackend) FindDamage(ctx context.Context, v Ref, _ int64) (string, error) {
	exists, err := b.exists(ctx, imageOf(v))
	if err == nil && !exists {
		return "its image is missing", nil
	}
	return "", b.explain(err)
}

// Grow implements Backend.
func (b *rbdBackend) Grow(ctx context.Context, v Ref, bytes int64) error {
	return b.explain(b.grow(ctx, imageOf(v), v, bytes))
}

func (b *rbdBackend) grow(ctx context.Context, image string, v Ref, bytes int64) error {
	info, err := b.client.Info(ctx, image)
	if err != nil {
		return err
	}
	usable := info.Size
	if v.Secret != nil {
		if usable, err = disk.SizeLUKS(ctx, b.client.URI(image)); err != nil {
			return err
		}
	}
	if usable >= bytes {
		return nil
	}
	if err := v.Owner.confirm(ctx); err != nil {
		return err
	}
	return b.client.Grow(ctx, image, info.Size-usable+bytes)
}

// Remove implements Backend. Data that clones share stays in the trash until they are gone.
func (b *rbdBackend) Remove(ctx context.Context, name string, owner Ownership) error {
	return b.explain(b.forDeleting(ctx).removeMatching(ctx, name, owner, func(string) bool { return true }))
}

// forDeleting returns the backend with a client that deletes images even if the pool is full.
func (b *rbdBackend) forDeleting(ctx context.Context) *rbdBackend {
	return &rbdBackend{pools: b.pools, pool: b.pool, client: b.client.ForDeleting(ctx)}
}

// removeMatching removes the editions and temporary images of a volume or snapshot whose suffix
// matches.
func (b *rbdBackend) removeMatching(ctx context.Context, name string, owner Ownership, match func(suffix string) bool) error {
	images, err := b.client.List(ctx)
	if err != nil {
		return err
	}
	for _, image := range images {
		suffix, ok := strings.CutPrefix(image, imagePrefix+name)
		if !ok || suffix != "" && suffix[0] != '.' || !match(suffix) {
			continue
		}
		if err := owner.confirm(ctx); err != nil {
			return err
		}
		if err := b.client.Remove(ctx, image); err != nil {
			return fmt.Errorf("remove image %s: %w", image, err)
		}
	}
	return nil
}

// Disk implements Backend.
func (b *rbdBackend) Disk(v Ref) (virt.Disk, error) {
	p := b.pool.Record
	return virt.Disk{Path: b.client.URI(imageOf(v)), Format: string(disk.Raw), RBD: &virt.RBDImage{
		Monitors: cluster.NewNameList(p.Monitors...), Pool: p.Pool, Namespace: p.Namespace, Image: imageOf(v),
		User: p.User, KeyID: p.ID, Key: p.Key,
	}}, nil
}
