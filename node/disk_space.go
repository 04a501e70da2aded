package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/reclaim"
	"github.com/kilonova/kilonova/node/images"
)

const (
	// lowSpace is with how little room on the disk of its data directory a node gives up leading and takes no guests. The log of the busiest cluster
	// does not fill that between two looks, and a snapshot of a large state still fits: whoever is short is so before a write fails.
	lowSpace = images.MinFreeBytes

	// spaceEvery is how often a leader looks.
	spaceEvery = 2 * time.Second

	// fullTerm is how long a node leads although its disk is nearly full, if another node's is too. They
	// would otherwise pass the leadership back and forth, and none would lead long enough for a failover.
	fullTerm = 5 * time.Minute

	nearlyFull = " is nearly full: "
)

// diskSpace checks the free space on the disk of a node's data directory.
type diskSpace struct{ dir string }

// shortage says in one line that there is too little room; "" when there is enough, or when nobody can tell.
func (s diskSpace) shortage() string {
	var fs unix.Statfs_t
	if err := reclaim.Statfs(s.dir, &fs); err != nil {
		return ""
	}
	return tooLittle(fs.Bavail*uint64(fs.Bsize), s.dir)
}

func tooLittle(free uint64, dir string) string {
	if free >= lowSpace {
		return ""
	}
	return fmt.Sprintf("the disk of %s"+nearlyFull+"%d MiB are left, and with less than %d MiB a node neither leads nor accepts instances", dir, free>>20, lowSpace>>20)
}

// yieldWhenFull hands the leadership over while the disk is nearly full. When nobody else can lead, this node leads on: that is better than none.
func (n *node) yieldWhenFull(ctx context.Context) {
	for began := time.Now(); backoff.Sleep(ctx, spaceEvery); {
		why := diskSpace{n.dir.path}.shortage()
		if why == "" || time.Since(began) < fullTerm && n.anotherIsFull() {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, transferTimeout)
		err := n.state.raft.Transfer(bounded)
		cancel()
		if err != nil {
			n.cfg.Log.Warn("failed to transfer leadership away from a nearly full disk, will retry", "why", why, "err", err)
		} else {
			n.cfg.Log.Warn("transferred leadership because the disk is nearly full", "why", why)
		}
	}
}

// anotherIsFull reports whether another node has reported a shortage.
func (n *node) anotherIsFull() bool {
	for other := range n.state.Local().Nodes() {
		if other.ID != n.id.Node && strings.Contains(other.Host.Trouble, nearlyFull) {
			return true
		}
	}
	return false
}

// raftReserve returns the bytes that are set aside for the Raft log. Simulated nodes get few, because
// hundreds of them may share one disk.
func (c *Config) raftReserve() int64 {
	if c.Hypervisor.Simulated() {
		return 4 << 20
	}
	return 128 << 20
}
