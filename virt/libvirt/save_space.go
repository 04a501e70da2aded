package libvirt

import (
	"context"
	"fmt"
	"os"
	"sync"

	rpc "github.com/digitalocean/go-libvirt"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/reclaim"
	"github.com/kilonova/kilonova/virt"
)

// saveMargin is the space that stays free after a guest's memory is saved. It covers the state of
// the guest's devices, and keeps a node that has its data directory on the same disk alive.
const saveMargin = 256 * mib

// saveSpace is the disk space that is promised to saves in progress.
type saveSpace struct {
	mu       sync.Mutex
	promised int64 // bytes
}

// reserveSaveSpace fails with virt.ErrNoSpace unless all of a guest's memory fits on the disk that
// libvirt saves it to, beside that of other saves in progress.
func (d *Driver) reserveSaveSpace(ctx context.Context, dom rpc.Domain) (release func(), err error) {
	var fs unix.Statfs_t
	if d.cfg.mock() || unix.Statfs(d.seen(savedDir), &fs) != nil {
		return func() {}, nil // this libvirt saves elsewhere
	}
	size, err := d.memorySize(ctx, dom)
	if err != nil {
		return nil, err
	}
	reclaim.Ensure(d.seen(savedDir), 2*size)
	if err := unix.Statfs(d.seen(savedDir), &fs); err != nil {
		return nil, err
	}
	free := int64(fs.Bavail) * fs.Bsize
	if partial, err := os.Stat(d.savedFile(dom)); err == nil {
		free += partial.Size() // libvirt may still be writing it for an earlier call
	}
	return d.caps.saving.reserve(size, free)
}

func (s *saveSpace) reserve(size, free int64) (release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if free -= s.promised; free < size+saveMargin {
		return nil, fmt.Errorf("%w: saving the guest's memory needs %d MiB, and the host has %d MiB free for it",
			virt.ErrNoSpace, (size+saveMargin)/mib, max(free, 0)/mib)
	}
	s.promised += size
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.promised -= size
	}, nil
}

// memorySize returns the size of a domain's memory in bytes.
func (d *Driver) memorySize(ctx context.Context, dom rpc.Domain) (int64, error) {
	v, err := d.look(ctx, dom, 0)
	return v.memoryMiB() * mib, err
}
