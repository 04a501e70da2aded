package raftfsm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	diskProbeFile = "canary"

	// diskProbeEvery is how often a leader probes its disk.
	diskProbeEvery = time.Second

	// termRetry is the pause before a new leader tries again to commit its first entry.
	termRetry = 50 * time.Millisecond
)

// diskProbe repeatedly writes a small file while this node leads. A hung disk stops Raft's main
// loop but not its heartbeats, so followers would stay with a leader that cannot commit. When a
// write does not finish, the probe mutes the leader. The leader then steps down for lack of a
// majority or, if it cannot even do that, the others elect a new one. A leadership transfer would
// need the hung main loop. The probe is skipped while the log is being written, so that commits do
// not wait for the disk twice.
type diskProbe struct {
	r    *Raft
	path string
	born time.Time
	log  atomic.Int64 // nanoseconds from born to the end of the log's last write
	took atomic.Int64 // nanoseconds of the last write
}

func newDiskProbe(r *Raft) *diskProbe {
	return &diskProbe{r: r, path: filepath.Join(r.cfg.Dir, diskProbeFile), born: time.Now()}
}

// logWritten records that the log has just been written.
func (c *diskProbe) logWritten() { c.log.Store(int64(time.Since(c.born))) }

// needed tells whether it is not known that the disk works.
func (c *diskProbe) needed() bool {
	return time.Since(c.born)-time.Duration(c.log.Load()) >= diskProbeEvery
}

func (c *diskProbe) run() {
	tick := time.NewTicker(diskProbeEvery)
	defer tick.Stop()
	stall := time.NewTimer(0)
	<-stall.C
	defer stall.Stop()
	done := make(chan error, 1)
	var began time.Time // zero: no write is under way
	for {
		select {
		case <-tick.C:
			if !began.IsZero() || !c.needed() || !c.r.IsLeader() {
				continue
			}
			began = time.Now()
			stall.Reset(c.r.cfg.Timing.DiskStall)
			c.r.loops.Go(func() { done <- c.r.cfg.seams.touch(c.path) })
		case <-stall.C:
			c.r.cfg.Log.Warn("disk write stalled, stepping down as leader", "for", time.Since(began))
			c.r.trans.muted.Store(true)
		case err := <-done:
			c.took.Store(int64(time.Since(began)))
			began = time.Time{}
			stall.Stop()
			c.r.trans.muted.Store(false)
			if err != nil && !errors.Is(err, syscall.ENOSPC) { // The log has its own reserve.
				c.r.fault.fail(fmt.Errorf("probe disk: %w", err))
			}
		case <-c.r.closing:
			return
		}
	}
}

// touch writes over the file and waits until the disk has it. The size never changes, so a full disk is no error.
func touch(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte("kilonova"), 0)
	return errors.Join(err, f.Sync(), f.Close())
}
