package libvirt

import (
	"context"
	"io"
	"sync/atomic"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// captureMirrored is Capture for a disk whose mirror has to continue. libvirt's copy job cannot run
// beside a mirror, so the disk is read as a backup reads it.
func (d *Driver) captureMirrored(ctx context.Context, id cluster.InstanceID, c virt.Copy, o captureOptions) error {
	opened, err := d.openBackup(ctx, id, virt.BackupRequest{
		Series: "image", Disks: []virt.BackupDisk{{ID: c.Disk}}, Quiesce: o.quiesce, RequireQuiesce: c.Quiesced,
	})
	if err != nil {
		return err
	}
	defer func() { _ = opened.Close() }() // A failed cleanup is retried.
	from := opened.Disks[0]
	extents := make([]disk.Extent, len(from.Data))
	for i, e := range from.Data {
		extents[i] = disk.Extent(e)
	}
	image, err := disk.NewQCOW2View(from, from.Size, extents)
	if err == nil {
		err = removeFile(c.Path)
	}
	if err != nil {
		return err
	}
	source := &progressReader{from: image, size: image.Size(), progress: o.progress}
	return disk.WriteSparse(ctx, c.Path, image.Size(), source, []disk.Extent{{Length: image.Size()}}, nil)
}

// progressReader reports each further percent of its size that has been read.
type progressReader struct {
	from     io.ReaderAt
	size     int64
	read     atomic.Int64
	progress func(percent int)
}

func (r *progressReader) ReadAt(p []byte, offset int64) (int, error) {
	n, err := r.from.ReadAt(p, offset)
	const everyBytes = 256 << 20 // A percent of a large disk takes too long to show that the copy is alive.
	if now := r.read.Add(int64(n)); 100*now/r.size > 100*(now-int64(n))/r.size || now%everyBytes < int64(n) {
		r.progress(int(100 * now / r.size))
	}
	return n, err
}
