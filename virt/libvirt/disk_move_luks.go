package libvirt

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/kilonova/kilonova/virt"
)

// QEMU mirrors the plaintext of an encrypted disk, in which the file's holes look like random data.
// Under the same master key they encrypt to zeros again, which QEMU can turn into holes.

// copyLUKSHeader gives an empty target the master key of a container that holds so many bytes.
func copyLUKSHeader(from, to string, bytes int64) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	info, err := source.Stat()
	if err != nil {
		return err
	}
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = io.CopyN(target, source, info.Size()-bytes)
	return errors.Join(err, target.Truncate(info.Size()), target.Sync(), target.Close())
}

// keepHoles has QEMU detect zeros below the target's encryption, for which libvirt has no setting.
// It then lets the job run at its speed.
func (m *diskMove) keepHoles(ctx context.Context, want virt.DiskMove) error {
	d := m.driver
	view, err := d.look(ctx, m.dom, 0)
	if err != nil {
		return err
	}
	if disk, _ := view.disk(m.Disk); disk.Mirror != nil && want.To.RBD == nil && !m.Block {
		options := qmpObject{ // All but the last must be as libvirt has set them.
			"driver": "file", "node-name": "libvirt-" + disk.Mirror.Source.Index + "-storage", "filename": m.Target,
			"cache": qmpObject{"direct": disk.Driver.Cache == "none", "no-flush": false}, "auto-read-only": true, "discard": "unmap",
			"detect-zeroes": "unmap",
		}
		if disk.Driver.IO != "" {
			options["aio"] = disk.Driver.IO
		}
		err := d.qmp(ctx, m.dom, "blockdev-reopen", qmpObject{"options": []qmpObject{options}}, nil)
		if errors.Is(err, virt.ErrUnavailable) {
			return err
		} else if err != nil {
			d.log.Warn("failed to keep the holes of an encrypted disk, its copy will take its full size", "instance", m.id, "disk", m.Disk, "err", err)
		}
	}
	j, err := m.liveJob(ctx)
	if err != nil {
		return err
	}
	return m.setSpeed(ctx, j, want.BytesPerSecond)
}
