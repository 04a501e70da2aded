package sim

import (
	"io/fs"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/lease"
)

// leaseFile is an in-memory lease file, shared by a machine's daemon and watchdog. A real file
// would be too slow for the 100,000 updates of a virtual day. A power cut clears it. It implements
// lease.Notices.
type leaseFile struct {
	posted chan<- struct{} // see machine

	mu     sync.Mutex
	notice *lease.Notice // nobody changes it; nil: there is none
	fenced []cluster.InstanceID
}

// Post implements lease.Notices.
func (b *leaseFile) Post(n lease.Notice) error {
	n.Instances, n.Barred, n.Orders = slices.Clone(n.Instances), slices.Clone(n.Barred), slices.Clone(n.Orders)
	n.Deadlines = slices.Clone(n.Deadlines)
	b.mu.Lock()
	defer b.mu.Unlock()
	news := len(n.Barred) > 0 || len(n.Instances) > 0 && (b.notice == nil || len(b.notice.Instances) == 0 || firstExpiry(&n) < firstExpiry(b.notice))
	b.notice = &n
	if news {
		select {
		case b.posted <- struct{}{}:
		default:
		}
	}
	return nil
}

// Read implements lease.Notices.
func (b *leaseFile) Read() (lease.Notice, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.notice == nil {
		return lease.Notice{}, fs.ErrNotExist
	}
	return *b.notice, nil
}

// Fence implements lease.Notices.
func (b *leaseFile) Fence(ids []cluster.InstanceID) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := slices.Concat(b.fenced, ids)
	slices.Sort(all)
	b.fenced = slices.Compact(all)
	return nil
}

// Fenced implements lease.Notices.
func (b *leaseFile) Fenced() ([]cluster.InstanceID, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.fenced, nil
}

// Forget implements lease.Notices.
func (b *leaseFile) Forget(id cluster.InstanceID) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fenced = slices.DeleteFunc(slices.Clone(b.fenced), func(other cluster.InstanceID) bool { return other == id })
	return nil
}
