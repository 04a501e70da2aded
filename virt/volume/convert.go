package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/virt/disk"
)

// Convert creates a volume of so many bytes from the file of another, unless it exists. secret is the
// passphrase of that file, or nil if it is not encrypted. If both are encrypted, they must have the
// same passphrase. A local volume is refused if it would fill the disk that has the node's log.
func (s *Store) Convert(ctx context.Context, v Volume, from string, secret []byte, bytes int64) error {
	path, err := s.Path(v)
	if err == nil {
		err = prepare(path)
	}
	if err == nil {
		err = v.By.produce(ctx, path, workMode, func(temp string) error {
			if !v.Shared {
				if err := checkRoom(ctx, filepath.Dir(path), from, (secret == nil) != (v.Secret == nil)); err != nil {
					return err
				}
			}
			if secret != nil && v.Secret == nil {
				return disk.ConvertFromLUKS(ctx, from, temp, secret)
			}
			return fill(ctx, temp, v.Secret, Origin{Path: from, Format: string(disk.Raw), Encrypted: secret != nil}, bytes)
		})
	}
	if err == nil || errors.Is(err, fs.ErrExist) {
		err = finish(path)
	}
	if err != nil {
		return fmt.Errorf("convert volume %s: %w", v.ID, err)
	}
	return nil
}

// checkRoom verifies that dir has room for a copy of a file. Encrypting and decrypting fill its holes.
func checkRoom(ctx context.Context, dir, file string, fillsHoles bool) error {
	if disk.IsRBD(file) {
		return checkRoomForRBD(ctx, dir, file, fillsHoles)
	}
	var st unix.Stat_t
	if err := unix.Stat(file, &st); err != nil {
		return &fs.PathError{Op: "stat", Path: file, Err: err}
	}
	if fillsHoles {
		return disk.CheckFreeSpace(dir, st.Size)
	}
	const blockBytes = 512 // stat(2)
	return disk.CheckFreeSpace(dir, min(st.Size, st.Blocks*blockBytes))
}

func checkRoomForRBD(ctx context.Context, dir, uri string, fillsHoles bool) error {
	info, err := disk.Stat(ctx, uri, disk.Raw)
	if err == nil && !fillsHoles {
		info.VirtualSize, err = disk.DataBytes(ctx, uri)
	}
	if err != nil {
		return err
	}
	return disk.CheckFreeSpace(dir, info.VirtualSize)
}
