package setaside

import (
	"context"
	"errors"
	"io/fs"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// errNotYet means that the file of a copy is about to be set aside.
var errNotYet = errors.New("the copy has not been set aside yet")

// recoverVolumes carries out the recoveries from this node's copies, one at a time.
func (s *Store) recoverVolumes(ctx context.Context, view *cluster.View) {
	for c := range view.SetAsideOn(s.Node) {
		if c.Recovery.Place == 0 {
			continue
		}
		if err := s.recoverVolume(ctx, c.ID); err != nil && !loop.Superseded(err) && ctx.Err() == nil {
			s.Log.Warn("failed to recover volume from its copy, will retry", "volume", c.Recovery.Volume, "err", err)
		}
	}
}

func (s *Store) recoverVolume(ctx context.Context, id uint64) error {
	view, err := s.read(ctx) // By an old view, a file could be written after the state has given it up.
	if err != nil {
		return err
	}
	for c := range view.SetAsideOn(s.Node) {
		if c.ID != id || c.Recovery.Place == 0 {
			continue
		}
		result := &cluster.FinishVolumeRecovery{Node: s.Node, Copy: c.ID, Place: c.Recovery.Place}
		switch err := s.writeRecovered(ctx, view, c); {
		case ctx.Err() != nil || errors.Is(err, errNotYet):
			return err
		case err != nil:
			result.Error = cluster.OneLine(err.Error())
		}
		if err := failpoint.Hit(failpoint.Within(ctx, string(c.Recovery.Volume)), pointRecovered); err != nil {
			return err
		}
		return loop.Commit(ctx, s.Cluster, result)
	}
	return nil
}

// writeRecovered copies the file, so that the operator can choose the same copy again.
func (s *Store) writeRecovered(ctx context.Context, view *cluster.View, c *cluster.SetAsideCopy) error {
	v, ok := view.Volume(c.Recovery.Volume)
	if !ok || v.Generation != c.Recovery.Generation {
		return nil // FinishVolumeRecovery says so.
	}
	path, err := s.Find(c, virt.DiskID(v.ID))
	if errors.Is(err, fs.ErrNotExist) {
		for f := range view.OrphanedFiles(s.Node) {
			if f.Volume == v.ID {
				return errNotYet
			}
		}
		return errors.New("the copy has no file of this volume")
	}
	if err != nil {
		return err
	}
	was, _ := c.Copy.Volume(v.ID)
	from, least := disk.Source{Location: path, Format: string(disk.Raw), Encrypted: v.Secret != nil, Secret: v.Secret}, was.SizeGiB<<30
	if c.Disk != "" {
		least = 0
		if _, from.Format, err = s.Driver.OwnDiskFile(c.Server, c.Copy.Epoch, virt.DiskID(c.Disk)); err != nil {
			return err
		}
	}
	why, err := disk.FindDamage(ctx, path, disk.Format(from.Format), least)
	if why != "" {
		return errors.New("the copy is damaged: " + why)
	}
	if err != nil {
		return err
	}
	return s.Volumes.WriteRecovered(ctx, v, c.Recovery.Place, from)
}
