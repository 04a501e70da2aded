package rbd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// features are those of new images, whatever the defaults of the Ceph cluster are. Clones need
// layering, and the object map makes deleting and copying a sparse image fast.
const features = "layering,exclusive-lock,object-map,fast-diff,deep-flatten"

// Image describes an image.
type Image struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Size   int64  `json:"size"` // in bytes
	Parent struct {
		ID    string `json:"id"` // "" unless the image is a clone
		Name  string `json:"image"`
		Trash bool   `json:"trash"`
	} `json:"parent"`
}

// Extent is a range of an image, in bytes.
type Extent struct {
	Offset int64 `json:"offset"`
	Length int64 `json:"length"`
}

// query runs rbd and decodes its answer.
func query[T any](ctx context.Context, c *Client, args ...string) (T, error) {
	var answer T
	out, err := c.RBD(ctx, append(args, "--format", "json")...)
	if err != nil {
		return answer, err
	}
	if err := json.Unmarshal(out, &answer); err != nil {
		return answer, fmt.Errorf("rbd %s: read the answer: %w", args[0], err)
	}
	return answer, nil
}

func (c *Client) do(ctx context.Context, args ...string) error {
	_, err := c.RBD(ctx, args...)
	return err
}

func size(bytes int64) string { return strconv.FormatInt(bytes, 10) + "B" }

// List returns the names of all images.
func (c *Client) List(ctx context.Context) ([]string, error) { return query[[]string](ctx, c, "list") }

// Info describes an image, or "image@snapshot".
func (c *Client) Info(ctx context.Context, image string) (Image, error) {
	return query[Image](ctx, c, "info", image)
}

// Create creates an empty image.
func (c *Client) Create(ctx context.Context, image string, bytes int64) error {
	return c.do(ctx, slices.Concat([]string{"create", image, "--size", size(bytes)}, c.layout())...)
}

// layout returns the options of every new image.
func (c *Client) layout() []string {
	return append(option("--data-pool", c.cfg.DataPool), "--image-feature", features)
}

// destination returns the option that keeps the second image of a command in the namespace.
func (c *Client) destination() []string { return option("--dest-namespace", c.cfg.Namespace) }

// Clone creates an image from "image@snapshot". The snapshot can be removed under its clones, and
// its image can be moved to the trash.
func (c *Client) Clone(ctx context.Context, snapshot, image string) error {
	return c.do(ctx, slices.Concat([]string{"clone", snapshot, image, "--rbd-default-clone-format", "2"}, c.destination(), c.layout())...)
}

// Flatten copies the data that a clone shares with its parent, so that it stands alone.
func (c *Client) Flatten(ctx context.Context, image string) error {
	return c.do(ctx, "flatten", image, "--no-progress")
}

// Grow extends an image. It fails if the image is larger.
func (c *Client) Grow(ctx context.Context, image string, bytes int64) error {
	return c.do(ctx, "resize", image, "--size", size(bytes), "--no-progress")
}

// Rename gives an image another name. It never replaces an image, and fails with ErrExists instead.
func (c *Client) Rename(ctx context.Context, image, name string) error {
	return c.do(ctx, append([]string{"rename", image, name}, c.destination()...)...)
}

// InUse reports whether a client has an image open for writing. Ceph notices a dead client within
// about 30 s.
func (c *Client) InUse(ctx context.Context, image string) (bool, error) {
	status, err := query[struct{ Watchers []json.RawMessage }](ctx, c, "status", image)
	return len(status.Watchers) > 0, err
}

// Metadata returns the metadata of an image. A clone begins with that of its parent.
func (c *Client) Metadata(ctx context.Context, image string) (map[string]string, error) {
	out, err := c.RBD(ctx, "image-meta", "list", image, "--format", "json")
	if err != nil || len(out) == 0 {
		return nil, err
	}
	var all map[string]string
	return all, json.Unmarshal(out, &all)
}

// SetMetadata sets one key in the metadata of an image.
func (c *Client) SetMetadata(ctx context.Context, image, key, value string) error {
	return c.do(ctx, "image-meta", "set", image, key, value)
}

// Snapshots returns the names of an image's snapshots, the oldest first.
func (c *Client) Snapshots(ctx context.Context, image string) ([]string, error) {
	all, err := query[[]struct{ Name string }](ctx, c, "snap", "list", image)
	names := make([]string, len(all))
	for i, s := range all {
		names[i] = s.Name
	}
	return names, err
}

// CreateSnapshot creates "image@snapshot". A client that has the image open flushes its writes first.
func (c *Client) CreateSnapshot(ctx context.Context, snapshot string) error {
	return c.do(ctx, "snap", "create", snapshot)
}

// RemoveSnapshot removes "image@snapshot". A missing one is not an error.
func (c *Client) RemoveSnapshot(ctx context.Context, snapshot string) error {
	return ignore(c.do(ctx, "snap", "remove", snapshot, "--no-progress"), ErrNotFound)
}

// Diff returns the ranges of "image@snapshot" that were written or discarded since an earlier
// snapshot of the image. With wholeObjects it returns whole objects, from the object map.
func (c *Client) Diff(ctx context.Context, snapshot, since string, wholeObjects bool) ([]Extent, error) {
	args := []string{"diff", snapshot, "--from-snap", since}
	if wholeObjects {
		args = append(args, "--whole-object")
	}
	return query[[]Extent](ctx, c, args...)
}

// Allocated returns the objects of "image@snapshot" and of its parents that may hold data. QEMU
// cannot be asked instead: it may report all of a clone as data.
func (c *Client) Allocated(ctx context.Context, snapshot string) ([]Extent, error) {
	return query[[]Extent](ctx, c, "diff", snapshot, "--whole-object")
}

// Remove deletes an image and its snapshots. A missing one is not an error. The image is first
// moved to the trash, so its name disappears in one step. It stays there while it has clones or a
// client has it open; see Purge.
func (c *Client) Remove(ctx context.Context, image string) error {
	info, err := c.Info(ctx, image)
	if err != nil {
		return ignore(err, ErrNotFound)
	}
	switch err := c.do(ctx, "trash", "move", image); {
	case errors.Is(err, ErrNotFound): // Ceph also says so if it could not write the trash's entry.
		if _, again := c.Info(ctx, image); again != nil {
			return ignore(again, ErrNotFound)
		}
		return fmt.Errorf("the image could not be moved to the trash: %s", err.Error())
	case err != nil:
		return err
	}
	return c.purge(ctx, info)
}

// Trash returns the IDs and names of the images in the trash.
func (c *Client) Trash(ctx context.Context) ([]Image, error) {
	return query[[]Image](ctx, c, "trash", "list")
}

// Keeping returns a client that leaves a parent in the trash if needed reports that it is still in
// use. Somebody else has then moved it there, and can restore it.
func (c *Client) Keeping(needed func(image string) bool) *Client {
	keeping := *c
	keeping.needed = needed
	return &keeping
}

// Keeps reports whether an image in the trash must stay; see Keeping.
func (c *Client) Keeps(image string) bool { return c.needed != nil && c.needed(image) }

// Purge deletes an image that is in the trash, and then its parents in the trash that only it
// needed. It is not an error that an image is missing or has to stay.
func (c *Client) Purge(ctx context.Context, id string) error {
	info, err := query[Image](ctx, c, "info", "--image-id", id)
	if errors.Is(err, ErrNotFound) { // An interrupted deletion leaves an entry without an image.
		info, err = Image{}, nil
	}
	if err != nil {
		return err
	}
	info.ID = id
	return c.purge(ctx, info)
}

func (c *Client) purge(ctx context.Context, image Image) error {
	err := ignore(c.do(ctx, "snap", "purge", "--image-id", image.ID, "--no-progress"), ErrNotFound)
	if err == nil {
		err = c.do(ctx, "trash", "remove", image.ID, "--no-progress")
	}
	if err == nil && image.Parent.Trash && !c.Keeps(image.Parent.Name) {
		return c.Purge(ctx, image.Parent.ID)
	}
	return ignore(err, ErrNotFound, errHasChildren, ErrBusy)
}

func ignore(err error, harmless ...error) error {
	for _, target := range harmless {
		if errors.Is(err, target) {
			return nil
		}
	}
	return err
}
