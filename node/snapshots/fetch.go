package snapshots

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/blockdiff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
)

// fetch copies a snapshot's files from the node that has them.
func (c *Config) fetch(ctx context.Context, n *cluster.ServerSnapshot, to cluster.VolumePlace) error {
	turn := c.moving
	if to != n.Files.Next {
		var builds cluster.BuildQueue
		speed := func() int64 {
			view, _ := c.Cluster.Latest()
			return builds.SpareSpeed(view, n.Files.At.Node, c.Node)
		}
		turn, ctx = c.copying, disk.WithCopyOptions(ctx, disk.CopyOptions{Gentle: true, Speed: speed})
	}
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	// The disk may have shrunk since the space was reserved. A snapshot must not take space that is
	// promised to other disks.
	view, _ := c.Cluster.Latest()
	for _, d := range n.Disks {
		if view.PoolFreeGiB(d.Backend(), c.Node) < 0 {
			return fmt.Errorf("the disks and snapshots in pool %s exceed its capacity: %w", d.Backend().Name(), disk.ErrFull)
		}
	}
	if img, ok := n.Base(); ok { // If the image was deleted, the old node may have its only data.
		if _, err := c.Images.RootBase(ctx, img); err != nil {
			return err
		}
	}
	for i, d := range n.Disks {
		if d.Backend().ClusterWide() {
			continue
		}
		if err := c.fetchDisk(ctx, n, i, to); err != nil {
			return err
		}
	}
	return nil
}

// fetchDisk takes the blocks that it can from the server's other disks on this node.
func (c *Config) fetchDisk(ctx context.Context, n *cluster.ServerSnapshot, i int, to cluster.VolumePlace) error {
	from, err := operate.OpenSnapshotDisk(ctx, c.Sources, n, i, to.Place, c.Log)
	if err != nil {
		return err
	}
	view, _ := c.Cluster.Latest()
	if remote, ok := from.File.(blockdiff.Remote); ok {
		var similar []io.ReaderAt
		for _, s := range []nbd.Source{c.presentDisk(view, n.Server, n.Disks[i].Name), c.nearestSnapshot(ctx, view, n, n.Disks[i].Name)} {
			if s.Path == "" {
				continue
			}
			r, err := nbd.OpenUnlocked(ctx, s)
			if err != nil {
				c.Log.Info("failed to open a similar disk, more of the snapshot will be sent", "snapshot", n.ID, "err", err)
				continue
			}
			defer r.Close()
			similar = append(similar, r)
		}
		if similar != nil {
			from.File = blockdiff.Receiver{Remote: remote, Similar: similar}
		}
	}
	err = c.Volumes.StoreSnapshotDisk(ctx, n, i, to.Place, disk.Source{Reader: from, Encrypted: n.Disks[i].Secret != nil})
	return errors.Join(err, from.Close())
}

// presentDisk returns this node's file of a disk of the server or of its replica. It may have no Path.
func (c *Config) presentDisk(view *cluster.View, id cluster.InstanceID, name string) (s nbd.Source) {
	in, ok := view.Instance(id)
	if !ok || in.Node != c.Node && in.ReplicaOn(c.Node) == nil {
		return s
	}
	s.Format = string(disk.Raw)
	if v, isVolume := view.Volume(cluster.VolumeID(name)); isVolume {
		if at, copied := in.ReplicaOn(c.Node).Copy(v.ID); copied && in.Node != c.Node {
			s.Path, _ = c.Volumes.CopyPath(v, at)
		} else if v.Backend().Files() {
			s.Path, _ = c.Volumes.Location(v)
		}
	} else if files, able := c.Driver.(virt.DiskKeeper); able {
		epoch := in.DiskEpoch()
		if in.Node != c.Node {
			epoch = in.ReplicaOn(c.Node).Epoch
		}
		s.Path, s.Format, _ = files.OwnDiskFile(id, epoch, virt.DiskID(name))
	}
	return s
}

// nearestSnapshot is presentDisk for the snapshot on this node that is closest to n in time.
func (c *Config) nearestSnapshot(ctx context.Context, view *cluster.View, n *cluster.ServerSnapshot, name string) nbd.Source {
	distance := func(o *cluster.ServerSnapshot) cluster.Time {
		return max(o.Created, n.Created) - min(o.Created, n.Created)
	}
	var best *cluster.ServerSnapshot
	for o := range view.ServerSnapshots(n.Server) {
		i := o.DiskIndex(name)
		if i >= 0 && o.Disks[i].Backend().Files() && o.PlaceOn(c.Node) != 0 && (best == nil || distance(o) < distance(best)) {
			best = o
		}
	}
	if best == nil {
		return nbd.Source{}
	}
	file, _ := c.Volumes.SnapshotSource(best, best.DiskIndex(name))
	s := nbd.Source{Path: file.Location, Format: string(disk.Raw)}
	if name == cluster.RootDiskID {
		s.Format = string(disk.QCOW2)
		if img, ok := best.Base(); ok {
			s.Base, _ = c.Images.RootBase(ctx, img) // Without it, the file fails to open.
		}
	}
	return s
}

// copyOlderSnapshots asks for copies of this node's snapshots that an earlier release took.
func (c *Config) copyOlderSnapshots(ctx context.Context) {
	view, err := c.Cluster.Read(ctx) // The latest view may be from before the restart.
	for ; err != nil; view, err = c.Cluster.Read(ctx) {
		_, changed := c.Cluster.Latest()
		if backoff.SleepOrWake(ctx, retryDelay.Max, changed); ctx.Err() != nil {
			return
		}
	}
	var asked cluster.InstanceID
	for n := range view.ServerSnapshots("") {
		in, ok := view.Instance(n.Server)
		if !ok || in.ID == asked || in.CurrentReplica() == nil || n.PlaceOn(c.Node) == 0 || n.Files.Copies != nil {
			continue
		}
		asked = in.ID
		if err := loop.Commit(ctx, c.Cluster, &cluster.CopyServerSnapshots{Server: in.ID}); err != nil && ctx.Err() == nil {
			c.Log.Warn("failed to ask for copies of snapshots, they are made when the server next changes", "instance", in.ID, "err", err)
		}
	}
}
