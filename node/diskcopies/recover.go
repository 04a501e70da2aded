package diskcopies

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/node/setaside"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// Stages reports whether files of an instance or a volume are being put in place for a recovery.
// Nothing of it may be removed meanwhile.
func (g *Guard) Stages(instance cluster.InstanceID, volume cluster.VolumeID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.staging == nil {
		return false
	}
	_, hasVolume := g.staging.Replica.Copy(volume)
	return g.staging.ID == instance || hasVolume
}

func (g *Guard) setStaging(in *cluster.Instance) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.staging = in
}

func (g *Guard) stageRecoveries(ctx context.Context, view *cluster.View) {
	for _, in := range view.RecoveriesOn(g.Node) {
		if err := g.stageRecovery(ctx, in); err != nil && !loop.Superseded(err) && ctx.Err() == nil {
			g.Log.Warn("failed to recover server from its copy, will retry", "instance", in.ID, "err", err)
		}
	}
}

// stageRecovery puts the chosen copy in the place of an instance's replica, and reports the result.
func (g *Guard) stageRecovery(ctx context.Context, seen *cluster.Instance) error {
	g.setStaging(seen)
	defer g.setStaging(nil)
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	view, err := g.Cluster.Read(bounded) // By an old view, the files of a running guest could be replaced.
	cancel()
	if err != nil {
		return err
	}
	in, ok := view.Instance(seen.ID)
	if _, removing := view.Tombstone(g.Node, seen.ID); !ok || removing || in.RecoversFrom() == 0 || in.Replica.Epoch != seen.Replica.Epoch {
		return nil
	}
	result := &cluster.FinishRecovery{Node: g.Node, ID: in.ID, Replica: in.Replica.Epoch}
	if err = g.stage(ctx, view, in); err == nil {
		result.RootGiB, err = g.largerRoot(ctx, view, in)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	} else if err != nil {
		result.Error = cluster.OneLine(err.Error())
	}
	return loop.Commit(ctx, g.Cluster, result)
}

func (g *Guard) stage(ctx context.Context, view *cluster.View, in *cluster.Instance) error {
	c, _ := in.KeptCopy(in.RecoversFrom())
	for _, which := range setaside.OwnDisksOf(in) {
		path, err := g.save(view, in.ID, c, which)
		if which != virt.DiskRoot && errors.Is(err, fs.ErrNotExist) || which == virt.DiskSwap && err == nil && !fitsSwap(in, path) {
			continue // A resize has added or changed it since.
		}
		if err = withoutPaths(err); err == nil {
			err = g.Driver.RestoreDisk(in.ID, in.Replica.Epoch, which, path)
		}
		if err != nil {
			return fmt.Errorf("restore the %s disk: %w", which, err)
		}
	}
	files, err := g.filesAt(view, in, in.Replica.Epoch, in.Replica.Volumes)
	if err != nil {
		return err
	}
	for _, f := range files {
		if f.volume == nil {
			continue
		}
		if err := g.stageVolume(ctx, view, in, c, f); err != nil {
			return fmt.Errorf("restore %s: %w", f.name(), err)
		}
	}
	found, err := findDamage(ctx, files)
	if found.note != "" {
		return errors.New(found.note)
	}
	if err != nil {
		return err
	}
	return growOwnDisks(ctx, in, files)
}

// fitsSwap reports whether a file has the size of the instance's swap disk.
func fitsSwap(in *cluster.Instance, path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() == in.Spec.LocalDisks(&in.Spec.Flavor).SwapMiB<<20
}

// withoutPaths explains why the file of a kept copy could not be saved.
func withoutPaths(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errors.New("the copy has lost its file, as when its pool is replaced; choose another copy")
	} else if link := new(os.LinkError); errors.As(err, &link) {
		return fmt.Errorf("the pool of the copy has failed: %w", link.Err)
	}
	return err
}

// stageVolume gives the file of a volume its data from a kept copy. A copy from before a move between
// pools may have that data as one of the server's own disks.
func (g *Guard) stageVolume(ctx context.Context, view *cluster.View, in *cluster.Instance, c cluster.KeptCopy, f file) error {
	which := f.id
	if _, isVolume := c.Volume(f.volume.ID); !isVolume {
		which = virt.DiskID(f.volume.Replaces())
	}
	at, _ := in.Replica.Copy(f.volume.ID)
	path, err := g.save(view, in.ID, c, which)
	if errors.Is(err, fs.ErrNotExist) && which != f.id && which != virt.DiskRoot { // The copy never had it.
		return g.Volumes.MakeCopy(ctx, f.volume, at)
	}
	if err = withoutPaths(err); err == nil && missing(f.path) {
		err = g.Volumes.MakeCopy(ctx, f.volume, at)
	}
	if err != nil {
		return err
	}
	if which == f.id {
		return disk.LinkOrCopy(path, f.path)
	}
	from := disk.Source{Location: path}
	if _, from.Format, err = g.Driver.OwnDiskFile(in.ID, c.Epoch, which); err != nil {
		return err
	}
	if err := os.Remove(f.path); err != nil {
		return err
	}
	return disk.Copy(ctx, from, disk.Target{Location: f.path, Bytes: at.SizeGiB << 30})
}

// growOwnDisks gives disks from before a resize their present sizes, which the next replica will have.
func growOwnDisks(ctx context.Context, in *cluster.Instance, files []file) error {
	sizes := map[virt.DiskID]int64{virt.DiskRoot: in.Spec.Flavor.DiskGiB << 30}
	for _, d := range reconcile.OwnDisks(in) {
		sizes[d.ID] = d.Make.SizeMiB << 20
	}
	for _, f := range files {
		if f.volume != nil || missing(f.path) {
			continue
		}
		info, err := disk.Stat(ctx, f.path, f.format)
		if err == nil && info.VirtualSize < sizes[f.id] {
			err = disk.Resize(ctx, f.path, f.format, sizes[f.id])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// largerRoot returns the size in GiB of the root disk that was put in place, if the flavor's is smaller.
func (g *Guard) largerRoot(ctx context.Context, view *cluster.View, in *cluster.Instance) (int64, error) {
	files, err := g.filesAt(view, in, in.Replica.Epoch, nil)
	for _, f := range files {
		if f.id != virt.DiskRoot {
			continue
		}
		info, err := disk.Stat(ctx, f.path, f.format)
		if err != nil {
			return 0, fmt.Errorf("read the size of %s: %w", f.name(), err)
		}
		if gib := (info.VirtualSize + 1<<30 - 1) >> 30; gib > in.Spec.Flavor.DiskGiB {
			return gib, nil
		}
	}
	return 0, err
}
