package libvirt

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

// If libvirtd dies after it has written a guest's memory, the next one resumes the guest and keeps the file. Should
// QEMU or the host then fail, that file looks like any other, but is older than the disks. So a mark is on disk from
// before each save until the save is seen complete, and memory that has the mark is never restored.

func (d *Driver) saveMark(dom rpc.Domain) (string, error) {
	at, err := d.store.at(instanceID(dom.UUID))
	if err != nil {
		return "", err
	}
	return filepath.Join(at.dir, "saving"), nil
}

// markSave must be called while the domain is active.
func (d *Driver) markSave(dom rpc.Domain) error {
	mark, err := d.saveMark(dom)
	if err != nil {
		return err
	}
	d.saveMarks.Lock()
	defer d.saveMarks.Unlock()
	return durable.Replace(mark, nil)
}

func (d *Driver) unmarkSave(dom rpc.Domain) error {
	mark, err := d.saveMark(dom)
	if err != nil {
		return err
	}
	if err = os.Remove(mark); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("remove the mark of a save: %w", err)
	}
	return durable.SyncDir(filepath.Dir(mark))
}

// memoryUnusable reports whether the domain's saved memory, if it has any, is incomplete or may be older than its
// disks. It removes the mark of a save that libvirt has completed without a caller to see it.
func (d *Driver) memoryUnusable(ctx context.Context, dom rpc.Domain) (bool, error) {
	if d.cutShort(dom) {
		return true, nil
	}
	mark, err := d.saveMark(dom)
	if err != nil {
		return false, err
	}
	if marked, err := exists(mark); err != nil || !marked {
		return false, err
	}
	d.saveMarks.Lock() // The state must not be from before the save that made the mark.
	defer d.saveMarks.Unlock()
	state, reason, err := d.state(ctx, dom)
	if err != nil || state != rpc.DomainShutoff || rpc.DomainShutoffReason(reason) != rpc.DomainShutoffSaved {
		return true, err
	}
	return false, d.unmarkSave(dom)
}

// withUsableMemory returns those of the domains that have saved memory which a start would restore.
func (d *Driver) withUsableMemory(ctx context.Context, domains []domainState) (map[rpc.UUID]bool, error) {
	saved, err := d.saved(ctx)
	if err != nil {
		return nil, err
	}
	for _, r := range domains {
		if !saved[r.dom.UUID] {
			continue
		}
		unusable, err := d.memoryUnusable(ctx, r.dom)
		if err != nil && !errors.Is(err, virt.ErrNotFound) {
			return nil, err
		}
		saved[r.dom.UUID] = !unusable
	}
	return saved, nil
}
