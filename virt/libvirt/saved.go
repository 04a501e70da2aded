package libvirt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

// savedDir is where libvirt writes the memory of domains, each to a file that has the domain's name.
const savedDir = qemuOwned + "/save"

// cutShortMagic is what such a file begins with until all of the memory is in it, and on the disk. libvirt looks at that when it starts the domain, and boots it; until then
// it says of any such file that the domain's memory is saved (src/qemu/qemu_saveimage.c).
const cutShortMagic = "LibvirtQemudPart"

// saved tells which domains have a file for their memory.
func (d *Driver) saved(ctx context.Context) (map[rpc.UUID]bool, error) {
	doms, err := ask(ctx, d.rpc, "list saved domains", func(l *rpc.Libvirt) ([]rpc.Domain, error) {
		doms, _, err := l.ConnectListAllDomains(1, rpc.ConnectListDomainsManagedsave)
		return doms, err
	})
	set := make(map[rpc.UUID]bool, len(doms))
	for _, dom := range doms {
		set[dom.UUID] = true
	}
	return set, err
}

// savedFile is the file with a domain's memory, as this process sees it.
func (d *Driver) savedFile(dom rpc.Domain) string {
	return d.seen(filepath.Join(savedDir, dom.Name+".save"))
}

// cutShort tells whether a domain's QEMU, or its host, ended while the memory was being written. What cannot be read here is as libvirt says.
func (d *Driver) cutShort(dom rpc.Domain) bool {
	f, err := os.Open(d.savedFile(dom))
	if err != nil {
		return false
	}
	defer f.Close()
	head := make([]byte, len(cutShortMagic))
	switch _, err := io.ReadFull(f, head); {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return true
	case err != nil:
		return false
	}
	return string(head) == cutShortMagic || bytes.Count(head, []byte{0}) == len(head) // a file system may have its size, and nothing of it
}

// fillSaved lists the devices that a domain's memory was saved with, and that it goes on with. Its definition may have lost one that the guest did not let go of.
func (d *Driver) fillSaved(ctx context.Context, dom rpc.Domain, into *virt.Domain) error {
	text, err := ask(ctx, d.rpc, "read saved definition of domain "+dom.Name, func(l *rpc.Libvirt) (string, error) {
		return l.DomainManagedSaveGetXMLDesc(dom, 0)
	})
	var v domainView
	switch {
	case err == nil:
		v, err = parseView(text)
	case !errors.Is(err, virt.ErrUnavailable): // it has gone on meanwhile, or libvirt cannot restore it either
		v, err = d.look(ctx, dom, 0)
	}
	if err == nil {
		v.fill(into)
	}
	return err
}

// hasSaved tells whether there is a file for the domain's memory.
func (d *Driver) hasSaved(ctx context.Context, dom rpc.Domain) (bool, error) {
	has, err := ask(ctx, d.rpc, "check for saved memory", func(l *rpc.Libvirt) (int32, error) {
		return l.DomainHasManagedSaveImage(dom, 0)
	})
	return has != 0, err
}

// needSaved gives nil when the domain's memory is on disk.
func (d *Driver) needSaved(ctx context.Context, dom rpc.Domain) error {
	has, err := d.hasUsableMemory(ctx, dom)
	if err == nil && !has {
		return virt.ErrNotRunning
	}
	return err
}

// hasUsableMemory reports whether the domain has saved memory that a start would restore.
func (d *Driver) hasUsableMemory(ctx context.Context, dom rpc.Domain) (bool, error) {
	if has, err := d.hasSaved(ctx, dom); err != nil || !has {
		return false, err
	}
	unusable, err := d.memoryUnusable(ctx, dom)
	return !unusable && err == nil, err
}

// keepSaved is needSaved, and has the memory outlast a loss of power: libvirt leaves its last word, that the file is whole, to the cache.
func (d *Driver) keepSaved(ctx context.Context, dom rpc.Domain) error {
	if err := d.needSaved(ctx, dom); err != nil {
		return err
	}
	f, err := os.Open(d.savedFile(dom))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // this libvirt has it elsewhere
	}
	if err != nil {
		return fmt.Errorf("keep saved memory: %w", err)
	}
	defer f.Close()
	if err := errors.Join(f.Sync(), durable.SyncDir(filepath.Dir(f.Name()))); err != nil {
		return fmt.Errorf("keep saved memory: %w", err)
	}
	return nil
}

// restores tells whether a start of the domain goes on from saved memory. It deletes memory that is unusable.
func (d *Driver) restores(ctx context.Context, dom rpc.Domain) (bool, error) {
	if unusable, err := d.memoryUnusable(ctx, dom); err != nil {
		return false, err
	} else if !unusable {
		return d.hasSaved(ctx, dom)
	}
	on, err := d.active(ctx, dom)
	if err != nil || on { // it may be just being written
		return false, err
	}
	// A save may have ended since the first look.
	if usable, err := d.hasUsableMemory(ctx, dom); err != nil || usable {
		return usable, err
	}
	if err := errors.Join(d.unsave(ctx, dom), d.syncSavedDir()); err != nil {
		return false, err
	}
	return false, d.unmarkSave(dom)
}

// unsave throws saved memory away.
func (d *Driver) unsave(ctx context.Context, dom rpc.Domain) error {
	if has, err := d.hasSaved(ctx, dom); err != nil || !has {
		return err
	}
	return tell(ctx, d.rpc, "remove saved memory", func(l *rpc.Libvirt) error { return l.DomainManagedSaveRemove(dom, 0) })
}

// deleteRestoredMemory deletes the saved memory from which an active domain was restored. libvirt
// does so last, and leaves the file if it dies or fails there. Once the guest has run, the next start
// would restore that memory over newer disks and corrupt them.
func (d *Driver) deleteRestoredMemory(ctx context.Context, dom rpc.Domain) error {
	if has, err := d.hasSaved(ctx, dom); err != nil || !has {
		return err
	}
	// The state is read second, so a save that has just finished shows as a domain that is off.
	state, reason, err := d.state(ctx, dom)
	if err != nil || state != rpc.DomainPaused && state != rpc.DomainRunning {
		return err
	}
	if r := rpc.DomainPausedReason(reason); state == rpc.DomainPaused && (r == rpc.DomainPausedStartingUp || r == rpc.DomainPausedSave) {
		return cluster.Errorf(cluster.Unavailable, "libvirt is still restoring or saving its memory")
	}
	if err := d.unsave(ctx, dom); err != nil {
		return err
	}
	return d.syncSavedDir()
}

// syncSavedDir keeps deleted memory from coming back after a power failure.
func (d *Driver) syncSavedDir() error {
	if err := durable.SyncDir(d.seen(savedDir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("sync the directory of saved memory: %w", err)
	}
	return nil
}
