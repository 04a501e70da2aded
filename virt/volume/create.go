package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kilonova/kilonova/virt/disk"
)

// Origin is the initial content of a new volume: a file and its format. The zero Origin is an empty
// disk. An encrypted origin must have the same passphrase as the volume.
type Origin struct {
	Path      string
	Format    string // raw, qcow2, ...
	Encrypted bool
}

// Make creates a volume of the given size unless it exists, and grows it if it is smaller. It never
// shrinks one. It then deletes the files of the volume's earlier editions. A guest that still has
// one of those open can use it until it stops.
func (s *Store) Make(ctx context.Context, v Volume, from Origin, bytes int64) error {
	return s.Write(ctx, v, disk.Source{Location: from.Path, Format: from.Format, Encrypted: from.Encrypted && v.Secret != nil}, bytes)
}

// Convert is Make from the file of another volume. secret is the passphrase of that file, or nil if
// it is not encrypted.
func (s *Store) Convert(ctx context.Context, v Volume, from string, secret []byte, bytes int64) error {
	return s.Write(ctx, v, disk.Source{Location: from, Format: string(disk.Raw), Encrypted: secret != nil, Secret: secret}, bytes)
}

// Write is Make for any source.
func (s *Store) Write(ctx context.Context, v Volume, from disk.Source, bytes int64) error {
	path, err := s.Path(v)
	if err == nil {
		err = v.By.write(ctx, from, disk.Target{Location: path, Bytes: bytes, Secret: v.Secret})
	}
	if err == nil && bytes > 0 {
		err = s.Grow(ctx, v, bytes)
	}
	if err == nil {
		err = s.removeFormer(v)
	}
	if err != nil {
		return fmt.Errorf("create volume %s: %w", v.ID, err)
	}
	return nil
}

// removeFormer removes the files of earlier editions. It needs no ownership: whoever comes late knows of none but those before its own.
func (s *Store) removeFormer(v Volume) error {
	path, err := s.Path(v)
	if err != nil || v.Edition == 0 {
		return err
	}
	dir := filepath.Dir(path)
	editions, err := editionsIn(dir) // They can be far apart.
	if err != nil {
		return err
	}
	for _, edition := range editions {
		if edition >= v.Edition {
			continue
		}
		if err := os.Remove(filepath.Join(dir, Volume{Edition: edition}.file())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// workMode keeps everybody out of what is not finished.
const workMode = 0o700

// write copies a source to a file in the store, unless that exists.
func (o Ownership) write(ctx context.Context, from disk.Source, to disk.Target) error {
	path := to.Location
	err := prepare(path)
	if err == nil {
		err = o.produce(ctx, path, workMode, func(temp string) error {
			to.Location = temp
			return disk.Copy(ctx, from, to)
		})
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return finish(path)
}

// Grow extends a volume that no guest uses. It does nothing if the volume is already large enough.
func (s *Store) Grow(ctx context.Context, v Volume, bytes int64) error {
	now, err := s.Size(ctx, v)
	if err != nil || now >= bytes {
		return err
	}
	path, err := s.Path(v)
	if err == nil {
		err = v.By.holds(ctx)
	}
	if err != nil {
		return err
	}
	if v.Secret != nil {
		return disk.ResizeLUKS(ctx, path, bytes, v.Secret)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(bytes), f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("grow volume %s: %w", v.ID, err)
	}
	return nil
}

// Snapshot makes a raw copy of a volume that no guest writes to, unless the copy exists.
func (s *Store) Snapshot(ctx context.Context, v Volume, n Snapshot) error {
	n.Format = string(disk.Raw)
	from, err := s.Path(v)
	if err != nil {
		return err
	}
	return s.WriteSnapshot(ctx, n, disk.Source{Location: from, Format: n.Format}, nil)
}

// WriteSnapshot creates a snapshot's file unless it exists. secret is its passphrase, or nil.
func (s *Store) WriteSnapshot(ctx context.Context, n Snapshot, from disk.Source, secret []byte) error {
	path, err := s.SnapshotPath(n)
	if err == nil {
		err = n.By.write(ctx, from, disk.Target{Location: path, Secret: secret})
	}
	if err != nil {
		return fmt.Errorf("create snapshot %s: %w", n.ID, err)
	}
	return nil
}

// Capture creates snapshots of volumes that are in use, unless they exist. It calls capture, which
// must write a file to each of the given paths. The snapshots show one point in time, so all or
// none of them must exist. errTorn means that a crash interrupted their renaming and left only
// some, and the caller must then remove them all.
func (s *Store) Capture(ctx context.Context, all []Snapshot, capture func(paths []string) error) error {
	var products []product
	for _, n := range all {
		path, err := s.SnapshotPath(n)
		if err == nil {
			err = prepare(path)
		}
		if err == nil {
			err = os.Chmod(filepath.Dir(path), dirMode) // QEMU itself writes into it
		}
		if err != nil {
			return fmt.Errorf("capture snapshot %s: %w", n.ID, err)
		}
		products = append(products, product{path, n.By})
	}
	err := produceAll(ctx, products, dirMode, capture)
	if errors.Is(err, fs.ErrExist) {
		err = nil
	}
	for _, p := range products {
		if err == nil {
			err = finish(p.path)
		}
	}
	if err != nil {
		return fmt.Errorf("capture snapshot %s and %d others: %w", all[0].ID, len(all)-1, err)
	}
	return nil
}

// Export writes a volume that no guest writes to as an image file of that format to path, which must not exist.
func (s *Store) Export(ctx context.Context, v Volume, path, format string) error {
	from, err := s.Path(v)
	if err == nil {
		err = disk.Convert(ctx, from, disk.Raw, path, disk.Format(format))
	}
	if err != nil {
		return fmt.Errorf("export volume %s: %w", v.ID, err)
	}
	return nil
}
