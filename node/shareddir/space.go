package shareddir

import (
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/reclaim"
)

// measurement describes a directory's file system.
type measurement struct {
	capacity, used, free int64 // bytes
	reflinks             bool
	at                   location
}

func (m *measurement) read(dir string) {
	var fs unix.Statfs_t
	if reclaim.Statfs(dir, &fs) == nil { // A directory of unknown size is still usable.
		m.capacity, m.used, m.free = int64(fs.Blocks)*fs.Frsize, int64(fs.Blocks-fs.Bfree)*fs.Frsize, int64(fs.Bavail)*fs.Frsize
	}
}

func (m measurement) status(pool, problem string) cluster.PoolStatus {
	return cluster.PoolStatus{Pool: pool, Problem: problem,
		CapacityBytes: m.capacity, UsedBytes: m.used, FreeBytes: m.free, Reflinks: m.reflinks, FileSystem: m.at.device}
}

// Space returns the used and the free bytes of the directory's file system at the last check, or
// false if the directory is not usable. It never waits for the file system.
func (m *Monitor) Space() (used, free int64, ok bool) {
	status, found := m.last()
	if !status.Usable || found.capacity == 0 {
		return 0, 0, false
	}
	return found.used, found.free, true
}

// last returns the results of the last check at once.
func (m *Monitor) last() (Status, measurement) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.status, m.measured
}

// measure records the size of the file system, and with probe also its properties. It can block, so
// the caller watches it.
func (m *Monitor) measure(probe bool) {
	_, found := m.last()
	if found.read(m.cfg.Dir); probe {
		found.at, _ = locate(m.cfg.Dir)
		found.reflinks = m.cfg.exclusive() && m.cfg.Store.Reflinks()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.measured = found
}
