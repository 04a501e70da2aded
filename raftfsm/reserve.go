package raftfsm

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// reserveEvery is how often the reserve is brought up to the size of the log.
const reserveEvery = 2 * time.Second

// keepReserve keeps Config.ReserveBytes allocated after the end of the log until the replica closes.
// The blocks belong to the log's file, so a guest cannot take them, as it could take those of a
// ballast file that is deleted in an emergency.
func (r *Raft) keepReserve() {
	if r.cfg.ReserveBytes == 0 {
		return
	}
	tick := time.NewTicker(reserveEvery)
	defer tick.Stop()
	var reserved int64
	for warned := false; ; {
		if want := r.disk.logBytes(r.cfg.Dir) + r.cfg.ReserveBytes; want > reserved {
			err := preallocate(filepath.Join(r.cfg.Dir, logFile), want)
			switch {
			case err == nil:
				reserved = want
			case errors.Is(err, errors.ErrUnsupported):
				r.cfg.Log.Warn("the file system cannot reserve space for the Raft log, a full disk will stop this node")
				return
			case !warned:
				r.cfg.Log.Warn("failed to reserve more space for the Raft log, will retry", "err", err)
			}
			warned = err != nil
		}
		select {
		case <-tick.C:
		case <-r.closing:
			return
		}
	}
}

// preallocate gives a file blocks up to a length, also in the holes that bbolt leaves when it grows
// the file. It changes neither the size nor the content.
func preallocate(path string, length int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, length), f.Close())
}
