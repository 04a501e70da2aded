package disk

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/virt"
)

// Target is the raw disk that a copy creates.
type Target struct {
	Location string // a path, or the URI of an RBD image
	Bytes    int64  // the least size; it does not apply to a LUKS container that is copied as it is
	Secret   []byte // the passphrase if the disk is encrypted

	// Create creates Location so that it reads as zeros. The caller then commits or removes it. If
	// Create is nil, Location is a file that appears complete or not at all.
	Create func(bytes int64) error

	// BeforeCommit, if not nil, may change such a file while it still has its temporary name.
	BeforeCommit func(temp string) error

	header []byte // see Source
}

// Verbatim reports whether a disk with the given passphrase stores the same bytes as the source.
func (s Source) Verbatim(secret []byte) bool {
	return s.Encrypted == (secret != nil) && (s.Secret == nil || bytes.Equal(s.Secret, secret))
}

// Copy durably creates a disk with the content of another. It makes a reflink where it can. The copy
// is as thin as its source, unless Copy encrypts or decrypts it: a hole in a LUKS container reads as
// noise, not as zeros. If the file exists, the error wraps fs.ErrExist. See also Writer.Fill.
func Copy(ctx context.Context, from Source, to Target) error {
	if from.Encrypted && from.Verbatim(to.Secret) {
		from.Format, from.Secret, to.Secret, to.Bytes = string(Raw), nil, nil, 0
	} else if from.Encrypted && len(from.Secret) == 0 {
		return errors.New("decrypt disk: the passphrase is missing")
	}
	write := func(t Target) error {
		t.header = from.header
		return from.read(ctx, func(r virt.ExportedDisk) error { return t.write(ctx, r) })
	}
	if to.Create != nil {
		return write(to)
	}
	err := checkPaths(to.Location)
	if err == nil {
		err = whole(to.Location, func(temp string) error {
			create := func(bytes int64) error { return createSparse(temp, bytes) }
			if err := write(Target{Location: temp, Bytes: to.Bytes, Secret: to.Secret, Create: create}); err != nil || to.BeforeCommit == nil {
				return err
			}
			return to.BeforeCommit(temp)
		})
	}
	if err != nil {
		return fmt.Errorf("copy disk to %s: %w", to.Location, err)
	}
	return nil
}

// write creates the target and fills it.
func (t Target) write(ctx context.Context, from virt.ExportedDisk) error {
	size := max(t.Bytes, from.Bytes)
	err := checkExtents(size, from.Extents)
	if err == nil && t.Secret != nil {
		err = t.createLUKS(ctx, divideUp(size, sector)*sector)
	} else if err == nil {
		err = t.Create(size)
	}
	if err != nil || from.Bytes == 0 {
		return err
	}
	return t.fill(ctx, from)
}

// createLUKS creates the target as an empty container. A LUKS header does not record a size, so that
// of a tiny container serves for any storage.
func (t Target) createLUKS(ctx context.Context, size int64) error {
	create := func(header virt.ExportedDisk, payload int64) error {
		if err := t.Create(header.Bytes - payload + size); err != nil {
			return err
		}
		return Target{Location: t.Location}.fill(context.WithValue(ctx, optionsKey{}, nil), header) // It is no progress.
	}
	if n := int64(len(t.header)); n > 0 {
		return create(virt.ExportedDisk{File: bytes.NewReader(t.header), Bytes: n, Extents: []virt.Extent{{Length: n}}}, 0)
	}
	dir, err := os.MkdirTemp(secretDir(), "kilonova-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	tiny := Source{Location: filepath.Join(dir, "luks"), Format: string(Raw)}
	if err := formatLUKS(ctx, tiny.Location, sector, t.Secret); err != nil {
		return err
	}
	return tiny.read(ctx, func(header virt.ExportedDisk) error { return create(header, sector) })
}

func (t Target) fill(ctx context.Context, from virt.ExportedDisk) error {
	w, err := OpenWriter(ctx, t.Location, t.Secret)
	if err != nil {
		return err
	}
	w.sameKey = t.header != nil
	return errors.Join(w.Fill(ctx, from), w.Close())
}

// CopyOptions control the copies that run under a context.
type CopyOptions struct {
	BytesPerSecond int64 // limits each copy; 0: no limit
	Gentle         bool  // rest as long as each flush took, which leaves half of the disk's time to guests

	// Speed, if not nil, replaces BytesPerSecond with a limit that may change during a copy.
	Speed func() int64

	// Floor, if not nil, raises the bytes that a copy leaves free on a file system of the given size.
	Floor func(capacity int64) int64

	// Progress is called with 0 before the first write, and then after each one, but never
	// concurrently for one copy. It must be quick. Its error aborts the copy.
	Progress func(done, total int64) error
}

type optionsKey struct{}

// WithCopyOptions adds to the options that ctx has. They travel with the context so that they also
// reach the copies that a hypervisor driver makes.
func WithCopyOptions(ctx context.Context, o CopyOptions) context.Context {
	outer, _ := ctx.Value(optionsKey{}).(CopyOptions)
	if o.Speed == nil {
		o.Speed = outer.Speed
	}
	if o.Floor == nil {
		o.Floor = outer.Floor
	}
	return context.WithValue(ctx, optionsKey{}, CopyOptions{
		BytesPerSecond: cmp.Or(o.BytesPerSecond, outer.BytesPerSecond), Gentle: o.Gentle || outer.Gentle, Floor: o.Floor, Speed: o.Speed,
		Progress: func(done, total int64) error { return errors.Join(o.report(done, total), outer.report(done, total)) },
	})
}

// WithStallLimit returns a context that is cancelled after limit. The progress of a copy under it renews the limit.
func WithStallLimit(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(limit, cancel)
	renew := func(_, _ int64) error { timer.Reset(limit); return nil }
	return WithCopyOptions(ctx, CopyOptions{Progress: renew}), func() { timer.Stop(); cancel() }
}

func (o CopyOptions) report(done, total int64) error {
	if o.Progress == nil {
		return nil
	}
	return o.Progress(done, total)
}

// ReportActivity tells the CopyOptions of ctx that the preparation of a target has advanced.
func ReportActivity(ctx context.Context, total int64) error {
	o, _ := ctx.Value(optionsKey{}).(CopyOptions)
	return o.report(0, total)
}
