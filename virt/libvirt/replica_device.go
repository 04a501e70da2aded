package libvirt

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/kilonova/kilonova/internal/nbd"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// localDisk is a file of this host behind a qemu-nbd. It implements resync.Device.
type localDisk struct {
	*nbd.Client
	server *served       // nil: others use it, too
	before virt.DiskMark // of the file, before it was opened
}

// unlocked returns the arguments with which qemu-nbd reads a file that a guest's QEMU may have locked.
func unlocked(which virt.DiskID, path, cache string) []string {
	options := fmt.Sprintf("driver=%s,file.driver=file,file.locking=off,%s", formatOf(which), nbd.FileOptions(path))
	return []string{"--read-only", "--cache=" + cache, "--image-opts", "--", options}
}

// openLocal gives a file to QEMU's user, and opens it with the given arguments of qemu-nbd.
func (d *Driver) openLocal(ctx context.Context, which virt.DiskID, path string, args []string) (localDisk, error) {
	j, err := d.jail(ctx)
	if err == nil {
		j, err = j.forFile(ctx, path, disk.Format(formatOf(which)))
	}
	if err != nil {
		return localDisk{}, err
	}
	return j.openLocal(ctx, path, args)
}

func (j jail) openLocal(ctx context.Context, path string, args []string) (l localDisk, err error) {
	if l.before, err = markOf(path); err != nil {
		return l, err
	}
	if l.server, err = serveNBD(ctx, j, args...); err != nil {
		return l, err
	}
	if l.Client, err = nbd.Connect(ctx, l.server.Conn, mirrorExport, ""); err != nil {
		l.server.Close()
	}
	return l, err
}

func (l localDisk) Close() error {
	if l.server != nil {
		defer l.server.Close()
	}
	return l.Client.Close()
}

func (l localDisk) ReadAt(p []byte, offset int64) (int, error) {
	return damaged(l.Client.ReadAt(p, offset))
}

func (l localDisk) WriteAt(p []byte, offset int64) (int, error) {
	return damaged(l.Client.WriteAt(p, offset))
}

func (l localDisk) DataWithin(ctx context.Context, within virt.Extent) ([]virt.Extent, error) {
	return damaged(l.Client.DataWithin(ctx, within))
}

// damaged makes an error that qemu-nbd has answered count as damage, except for a lack of memory.
func damaged[T any](result T, err error) (T, error) {
	if errors.Is(err, nbd.ErrServer) && !errors.Is(err, syscall.ENOMEM) {
		err = fmt.Errorf("%w: %w", virt.ErrDamaged, err)
	}
	return result, err
}
