package disks

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	deviceSize = "size=400g,mode=0755"

	// checkpointEvery exceeds the 10 s that a pool may lose unnoticed (docs/design/copies.md).
	checkpointEvery = 25 * time.Second
)

// A pool is a host's device for the storage pool "fast": a tmpfs that faults move, shrink and replace.
type pool struct {
	h    *host
	dir  string // where the node expects it
	away string // where it is while it is unplugged

	hung            atomic.Bool
	unplugged, full bool
	dead            bool // what is at away is its empty replacement

	checkpoints []string // copies of its earlier states, oldest first
	checkpoint  time.Time
	replaced    time.Time // when it was last destroyed or rewound
	rewound     []file    // what the device came back with
}

func mountDevice(dir string) error {
	return errors.Join(os.MkdirAll(dir, 0o755), unix.Mount("tmpfs", dir, "tmpfs", 0, deviceSize))
}

func newPool(h *host) (*pool, error) {
	p := &pool{h: h, dir: filepath.Join(h.dir, "fast"), away: filepath.Join(h.dir, "unplugged")}
	return p, errors.Join(mountDevice(p.dir), os.Mkdir(p.away, 0o755))
}

func (p *pool) healthy() bool { return !p.unplugged && !p.full && !p.hung.Load() }

func (p *pool) setHung(hung bool) {
	p.hung.Store(hung)
	if driver := p.h.driver.Load(); driver != nil {
		driver.SetHung(p.dir, hung)
	}
}

func (p *pool) hang() { p.setHung(true) }

func (p *pool) fill() { p.full = fillDevice(p.dir) == nil }

// fillDevice shrinks a device to what it holds.
func fillDevice(dir string) error {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return err
	}
	return unix.Mount("", dir, "", unix.MS_REMOUNT, fmt.Sprintf("nr_blocks=%d", max(1, s.Blocks-s.Bfree)))
}

func (p *pool) unplug() {
	p.h.w.must(unix.Mount(p.dir, p.away, "", unix.MS_MOVE, ""))
	p.unplugged = true
}

// replace unplugs the device, destroys it, and prepares another with a copy of some files.
func (p *pool) replace(from string, keep func(name string) bool) {
	w := p.h.w
	p.unplug()
	p.replaced = time.Now()
	w.destroy(p.away, func() {
		w.must(unix.Unmount(p.away, unix.MNT_DETACH), mountDevice(p.away), copyTree(from, p.away, keep))
	})
}

// kill destroys the device. Its replacement has only the markers that "pool show" asks for.
func (p *pool) kill() {
	markers := func(name string) bool { return name == "kilonova-cluster" || name == "kilonova-directory" }
	saved, err := os.MkdirTemp(scratchDir, "markers")
	p.h.w.must(err, copyTree(p.dir, saved, markers))
	p.replace(saved, markers)
	p.dead, p.checkpoints = true, nil
}

// rewind makes the device return with an earlier state, as a mirror does that starts from its outdated half.
func (p *pool) rewind() {
	p.rewound = append(p.rewound, p.h.w.model.scan(p.checkpoints[:1])...)
	p.replace(p.checkpoints[0], func(string) bool { return true })
	p.checkpoints = nil
}

func (p *pool) canRewind() bool { return len(p.checkpoints) == 2 }

// takeCheckpoint copies the device if the last copy is old enough.
func (p *pool) takeCheckpoint() {
	if !p.healthy() || p.h.stopDaemon == nil || time.Since(p.checkpoint) < checkpointEvery {
		return
	}
	dir, err := os.MkdirTemp(scratchDir, "checkpoint")
	p.h.w.must(err)
	if copyTree(p.dir, dir, func(string) bool { return true }) != nil {
		return // The daemon has changed the directory meanwhile.
	}
	if p.checkpoint, p.checkpoints = time.Now(), append(p.checkpoints, dir); len(p.checkpoints) > 2 {
		p.h.w.must(os.RemoveAll(p.checkpoints[0]))
		p.checkpoints = p.checkpoints[1:]
	}
}

// repair ends the pool's fault.
func (p *pool) repair() bool {
	if p.healthy() {
		return false
	}
	p.setHung(false)
	if p.full {
		p.h.w.must(unix.Mount("", p.dir, "", unix.MS_REMOUNT, deviceSize))
	}
	if p.unplugged {
		p.h.w.must(unix.Mount(p.away, p.dir, "", unix.MS_MOVE, ""))
	}
	p.unplugged, p.full, p.dead = false, false, false
	return true
}

// copyTree copies the files whose relative paths keep accepts, with their holes and times.
func copyTree(from, to string, keep func(name string) bool) error {
	buffer := make([]byte, 1<<16)
	return filepath.Walk(from, func(path string, info fs.FileInfo, err error) error {
		name := strings.TrimPrefix(path, from+"/")
		switch {
		case err != nil || path == from || !keep(name):
			return err
		case info.IsDir():
			return os.Mkdir(filepath.Join(to, name), info.Mode().Perm())
		}
		f, err := os.OpenFile(filepath.Join(to, name), os.O_CREATE|os.O_WRONLY, info.Mode().Perm())
		if err != nil {
			return err
		}
		err = eachExtent(path, buffer, func(offset int64, data []byte) error {
			_, err := f.WriteAt(data, offset)
			return err
		})
		return errors.Join(err, f.Truncate(info.Size()), f.Sync(), f.Close(), os.Chtimes(f.Name(), time.Time{}, info.ModTime()))
	})
}
