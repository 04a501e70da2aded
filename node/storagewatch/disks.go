package storagewatch

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/hostdisk"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
)

const (
	arraysEvery = 5 * time.Second
	smartEvery  = 30 * time.Minute // as in smartd; frequent commands keep some disks from sleeping
	smartRetry  = time.Minute

	// mirrorWait is how long a mirror waits for its second disk, as in mdadm's own timer.
	mirrorWait = 30 * time.Second
)

// Disks serves and watches the disks of this node's host.
type Disks struct {
	Host      *hostdisk.Host
	Node      cluster.NodeID
	DataDir   string
	SharedDir string
	Cluster   loop.Replica
	Log       *slog.Logger

	latest atomic.Pointer[[]hostdisk.Disk]
}

// ListDisks asks the disks now. The alerts follow the result.
func (d *Disks) ListDisks(ctx context.Context) ([]hostdisk.Disk, error) {
	view, _ := d.Cluster.Latest()
	pools := map[string]string{cluster.DefaultBackend().Name(): resolve(ctx, d.DataDir)}
	for p := range view.StoragePools() {
		// The path of a pool whose mount is missing leads to another disk.
		status, reported := view.PoolStatus(p.Backend(), d.Node)
		if dir, _ := p.DirectoryOn(d.Node); dir.Node == d.Node && (!reported || status.Problem == "") {
			pools[p.Name] = resolve(ctx, dir.Path)
		}
	}
	disks, err := d.Host.List(ctx, pools)
	if err == nil && ctx.Err() == nil {
		d.latest.Store(&disks)
	}
	return disks, err
}

// resolve follows the links in a path, unless its file system hangs.
func resolve(ctx context.Context, path string) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var target string
	if abandon.On(ctx, func() (err error) { target, err = filepath.EvalSymlinks(path); return err }) != nil {
		return path
	}
	return target
}

// FormatDisks is hostdisk.Host.Format, unless the node would refuse the mount point as a pool.
func (d *Disks) FormatDisks(ctx context.Context, pool string, devices []string) error {
	mount := hostdisk.MountPoint(pool)
	for _, dir := range []string{d.DataDir, d.SharedDir} {
		if own := resolve(ctx, dir) + "/"; dir != "" && (strings.HasPrefix(mount+"/", own) || strings.HasPrefix(own, mount+"/")) {
			return fmt.Errorf("the mount point %s overlaps the node's directory %s", mount, dir)
		}
	}
	err := d.Host.Format(ctx, pool, devices)
	if err == nil {
		d.Log.Info("mounted the disks of a pool", "pool", pool, "devices", devices)
	}
	return err
}

// Run reports failing disks and degraded arrays until ctx ends. It also starts the pools' mirrors
// that lack a disk at boot.
func (d *Disks) Run(ctx context.Context) {
	if !d.Host.Managed {
		return
	}
	var nextList time.Time
	inactiveSince := map[string]time.Time{}
	for backoff.Sleep(ctx, arraysEvery) {
		if time.Now().After(nextList) {
			disks, err := d.ListDisks(ctx)
			nextList = time.Now().Add(untilNextList(disks, err))
			if err != nil && ctx.Err() == nil {
				d.Log.Warn("failed to read the health of the disks, will retry", "err", err)
			}
		}
		arrays := d.Host.Arrays()
		inactiveSince = d.startMirrors(ctx, arrays, inactiveSince)
		view, _ := d.Cluster.Latest()
		c := &changes{view: view}
		c.judgeArrays(d.Node, arrays)
		if disks := d.latest.Load(); disks != nil {
			c.judgeDisks(d.Node, *disks)
		}
		c.propose(ctx, d.Cluster, d.Log)
	}
}

// untilNextList is short after a timeout, which is likely while the host is busy with its boot.
func untilNextList(disks []hostdisk.Disk, err error) time.Duration {
	if err != nil || slices.ContainsFunc(disks, func(d hostdisk.Disk) bool { return d.HealthDetail == hostdisk.NoAnswer }) {
		return smartRetry
	}
	return smartEvery
}

// startMirrors takes and returns the times since which arrays have been inactive.
func (d *Disks) startMirrors(ctx context.Context, arrays []hostdisk.Array, before map[string]time.Time) map[string]time.Time {
	since := map[string]time.Time{}
	for _, a := range arrays {
		if !a.Inactive {
			continue
		}
		if since[a.Device] = cmp.Or(before[a.Device], time.Now()); time.Since(since[a.Device]) >= mirrorWait {
			delete(since, a.Device)
			if err := d.Host.StartDegraded(ctx, a.Device); err != nil {
				d.Log.Warn("failed to start a degraded mirror, will retry", "array", a.Device, "err", err)
			}
		}
	}
	return since
}

func (c *changes) judgeDisks(node cluster.NodeID, disks []hostdisk.Disk) {
	// The paths to one disk, and the namespaces of one NVMe drive, share a serial number.
	worst := map[string]hostdisk.Disk{}
	for _, d := range disks {
		id := printable.Text(cmp.Or(d.Serial, d.Device), 100)
		if other, seen := worst[id]; !seen || other.Health != hostdisk.HealthFailing && d.Health != hostdisk.HealthUnknown {
			worst[id] = d
		}
	}
	for id, d := range worst {
		state := "is no longer failing"
		switch d.Health {
		case hostdisk.HealthUnknown:
			continue
		case hostdisk.HealthFailing:
			state = "is failing: " + d.HealthDetail
		}
		message := fmt.Sprintf("disk %s (%s, serial number %s) %s", d.Device, d.Model, cmp.Or(d.Serial, "unknown"), state)
		c.set(cluster.StorageAlert{Node: node, Kind: cluster.AlertDisk, Subject: id, Critical: true, Message: message}, d.Health == hostdisk.HealthFailing)
	}
	c.endRemoved("disk", func(a *cluster.StorageAlert) bool {
		_, present := worst[a.Subject]
		return a.Node == node && a.Kind == cluster.AlertDisk && !present
	})
}

func (c *changes) judgeArrays(node cluster.NodeID, arrays []hostdisk.Array) {
	for _, a := range arrays {
		name, state := "array "+a.Device, "is complete again"
		if a.Pool != "" {
			name = "mirror " + a.Device + " of pool " + a.Pool
		}
		switch {
		case a.Inactive:
			continue
		case a.Degraded && a.Rebuilding:
			state = "is degraded, and is being rebuilt"
		case a.Degraded:
			state = "is degraded, and has only " + cmp.Or(strings.Join(a.Working, ", "), "failed disks")
		}
		c.set(cluster.StorageAlert{Node: node, Kind: cluster.AlertMirror, Subject: a.ID, Critical: true, Message: name + " " + state}, a.Degraded)
	}
	c.endRemoved("array", func(alert *cluster.StorageAlert) bool {
		mayBeIt := func(a hostdisk.Array) bool { return a.Inactive || a.ID == alert.Subject }
		return alert.Node == node && alert.Kind == cluster.AlertMirror && !slices.ContainsFunc(arrays, mayBeIt)
	})
}
