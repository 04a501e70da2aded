package storagewatch

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/poolusage"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/image/chunk"
)

// A measurement is reused for reusePerScan times as long as it took, and for at most maxReuse.
const (
	reusePerScan = 100
	maxReuse     = time.Minute
)

// Contents measures what fills this node's directory pools, on request.
type Contents struct {
	Node               cluster.NodeID
	DataDir, SharedDir string
	Simulated          bool // the default pool has a made-up size
	Local              func() *cluster.View
	Images             *chunk.Store

	mu    sync.Mutex
	scans map[string]*scan // the latest, by pool
}

// scan is one measurement. Its other fields are valid once done is closed.
type scan struct {
	done    chan struct{}
	report  poolusage.Report
	err     error
	expires time.Time
}

func (s *scan) expired() bool {
	select {
	case <-s.done:
		return time.Now().After(s.expires)
	default:
		return false
	}
}

// PoolContents measures a pool, or returns when ctx ends. Callers share a measurement, so a mount
// that hangs blocks one goroutine, which nothing can cancel.
func (c *Contents) PoolContents(ctx context.Context, pool string) (poolusage.Report, error) {
	view := c.Local()
	dir := c.directory(view, pool)
	if dir == "" {
		return poolusage.Report{}, fmt.Errorf("this node has no directory of pool %s", pool)
	}
	c.mu.Lock()
	s := c.scans[pool]
	if s == nil || s.expired() {
		s = &scan{done: make(chan struct{})}
		if c.scans == nil {
			c.scans = map[string]*scan{}
		}
		c.scans[pool] = s
		go func() {
			defer close(s.done)
			began := time.Now()
			s.report, s.err = c.measure(view, pool, dir)
			s.expires = time.Now().Add(min(reusePerScan*time.Since(began), maxReuse))
		}()
	}
	c.mu.Unlock()
	select {
	case <-s.done:
		return s.report, s.err
	case <-ctx.Done():
		return poolusage.Report{}, fmt.Errorf("measure %s: %w", dir, context.Cause(ctx))
	}
}

func (c *Contents) directory(view *cluster.View, pool string) string {
	if p, named := view.StoragePool(pool); named {
		d, _ := p.DirectoryOn(c.Node)
		return d.Path
	}
	switch b, _ := view.Pool(pool); {
	case b.Default():
		return c.DataDir
	case b.BuiltIn():
		return c.SharedDir
	}
	return ""
}

func (c *Contents) measure(view *cluster.View, pool, dir string) (poolusage.Report, error) {
	b, _ := view.Pool(pool)
	owners := &fileOwners{view: view, node: c.Node, pool: b}
	if b.Default() {
		owners.readImages(c.Images)
	}
	s := poolusage.Scan{Dir: dir, OwnerOf: owners.of}
	if status, ok := view.PoolStatus(b, c.Node); ok && status.Reflinks {
		s.Shared = func(path string) (all []poolusage.Range) {
			disk.EachSharedRange(path, func(start, length int64) { all = append(all, poolusage.Range{Start: start, Length: length}) })
			return all
		}
	}
	items, err := s.Measure()
	report := poolusage.Summarize(items)
	if err == nil && !(c.Simulated && b.Default()) {
		var fs unix.Statfs_t
		err = unix.Statfs(dir, &fs)
		report.UsedBytes = int64(fs.Blocks-fs.Bfree) * fs.Frsize
	}
	return report, err
}
