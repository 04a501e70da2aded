package shareddir

import "golang.org/x/sys/unix"

// space is the size of the shared directory's file system, in bytes.
type space struct{ used, free int64 }

// Space returns the used and the free bytes of the directory's file system at the last check, or
// false if the directory is not usable. It never waits for the file system.
func (m *Monitor) Space() (used, free int64, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.status.Usable || m.space == nil {
		return 0, 0, false
	}
	return m.space.used, m.space.free, true
}

// measure records the size of the file system. It can block, so the caller watches it. It
// returns no error, because a directory of unknown size is still usable.
func (m *Monitor) measure() error {
	var fs unix.Statfs_t
	err := unix.Statfs(m.cfg.Dir, &fs)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.space = nil; err == nil {
		m.space = &space{used: int64(fs.Blocks-fs.Bfree) * fs.Frsize, free: int64(fs.Bavail) * fs.Frsize}
	}
	return nil
}
