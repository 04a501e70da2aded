package volumes

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/node/setaside"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

var _ operate.Files = (*Loop)(nil)

// Open implements operate.Files.
func (l *Loop) Open(vol *cluster.Volume) (virt.ExportedDisk, error) {
	m, err := l.cfg.Backends.movable(vol)
	if err != nil {
		return virt.ExportedDisk{}, err
	}
	d, err := m.Open(refOf(vol))
	if errors.Is(err, fs.ErrNotExist) {
		err = cluster.Errorf(cluster.NotFound, "The file of volume %s is not on its node", vol.ID)
	}
	return d, err
}

// Take implements operate.Files.
func (l *Loop) Take(ctx context.Context, vol *cluster.Volume, told func()) error {
	return l.receive(ctx, vol, vol.File.Next.Place, told)
}

func (l *Loop) receive(ctx context.Context, vol *cluster.Volume, place uint64, told func()) error {
	m, err := l.cfg.Backends.movable(vol)
	if err != nil {
		return err
	}
	ref := refAt(vol, place)
	if m.Has(ref) {
		return Copy(ctx, m, ref, Source{}, 0) // A crash may have left its permissions unset.
	}
	from, err := operate.OpenVolume(ctx, l.cfg.Sources, vol, place, l.cfg.Log, told)
	if err != nil {
		return err
	}
	err = operate.Passing(Copy(ctx, m, ref, Source{Reader: from, Encrypted: vol.Secret != nil}, 0))
	return errors.Join(err, from.Close())
}

// Await implements operate.Files.
func (l *Loop) Await(ctx context.Context, vol *cluster.Volume) error {
	return l.reset(ctx, vol, vol.File.Next.Place, vol.File.SizeGiB)
}

// NextPath returns the path of the file that a volume is moving to on this node.
func (l *Loop) NextPath(vol *cluster.Volume) (string, error) {
	d, err := l.disk(vol, refAt(vol, vol.File.Next.Place))
	return d.Path, err
}

// MakeCopy implements mirror.Volumes. A replica is stored like the volume itself, at its own place.
func (l *Loop) MakeCopy(ctx context.Context, vol *cluster.Volume, one cluster.ReplicaVolume) error {
	return l.reset(ctx, vol, one.Place, one.SizeGiB)
}

// CopyPath implements mirror.Volumes.
func (l *Loop) CopyPath(vol *cluster.Volume, one cluster.ReplicaVolume) (string, error) {
	return l.pathIn(one.Backend(), refAt(vol, one.Place))
}

// pathIn returns the path of a copy of a volume, which may have moved to another pool since.
func (l *Loop) pathIn(pool cluster.VolumeBackend, ref Ref) (string, error) {
	b, err := l.cfg.Backends.named(pool.Name())
	if err != nil {
		return "", err
	}
	d, err := b.Disk(ref)
	return d.Path, err
}

// LinkCopy makes a replica's copy of a volume the file that the volume is moving to.
func (l *Loop) LinkCopy(ctx context.Context, vol *cluster.Volume, one cluster.ReplicaVolume) error {
	from, err := l.CopyPath(vol, one)
	if err != nil {
		return err
	}
	to, err := l.disk(vol, refAt(vol, vol.File.Next.Place))
	if err != nil {
		return err
	}
	if err := l.Await(ctx, vol); err != nil { // It creates the directory.
		return err
	}
	return disk.Link(from, to.Path)
}

// LinkSecondCopy makes a volume's second copy on this node its copy in a replica. It fails if that has another file.
func (l *Loop) LinkSecondCopy(ctx context.Context, vol *cluster.Volume, one cluster.ReplicaVolume) error {
	to, toErr := l.CopyPath(vol, one)
	from, fromErr := l.pathIn(one.Backend(), refAt(vol, vol.File.Copy.Place))
	second, err := os.Stat(from)
	if err = errors.Join(toErr, fromErr, err); err != nil {
		return err
	}
	switch present, err := os.Stat(to); {
	case err == nil && !os.SameFile(present, second):
		return errors.New("the replica has another file of the volume")
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	if err := l.MakeCopy(ctx, vol, one); err != nil { // It creates the directory.
		return err
	}
	return disk.Link(from, to)
}

func (l *Loop) reset(ctx context.Context, vol *cluster.Volume, place uint64, sizeGiB int64) error {
	m, err := l.cfg.Backends.movable(vol)
	if err != nil {
		return err
	}
	return m.Reset(ctx, refAt(vol, place), sizeGiB*bytesPerGiB)
}

// move copies a volume to this node when no instance migration brings it along.
func (l *Loop) move(ctx context.Context, view *cluster.View, what task) error {
	vol, ok := view.Volume(cluster.VolumeID(what.id))
	if !ok || vol.File.Next.Node != l.cfg.Node || vol.Generation != what.generation || !view.VolumeMayCome(vol) {
		return nil
	}
	ctx = withinVolume(ctx, view, vol)
	err := failpoint.Hit(ctx, volumePoint(what.kind, "before"))
	if err == nil {
		err = l.Take(ctx, vol, func() {})
	}
	if temporary(err) && view.DeclaredDead(vol.File.Node) && !needed(view, vol) {
		return l.report(ctx, what.failed("The node that has the volume is not responding."))
	}
	if err == nil {
		err = failpoint.Hit(ctx, volumePoint(what.kind, "after"))
	}
	if err != nil {
		return err
	}
	l.cfg.Log.Info(doneMessages[what.kind], "volume", vol.ID, "gib", vol.SizeGiB, "from", vol.File.Node)
	return l.report(ctx, cluster.ReportVolumes{Volumes: []cluster.VolumeReport{{ID: vol.ID, Generation: vol.Generation, Came: vol.File.Next.Place}}})
}

// needed tells whether an instance cannot do without a volume, which is worth waiting for then, however long.
// The state takes no such volume back, so to say that it does not come would change nothing.
func needed(view *cluster.View, vol *cluster.Volume) bool {
	return slices.ContainsFunc(vol.Attachments, func(a cluster.Attachment) bool {
		in, ok := view.Instance(a.Instance)
		return !ok || in.Status.VM == cluster.VMBuilding || a.Boot || a.State != cluster.Attaching
	})
}

// replicate creates the replica of a volume that is on another node, or extends it to the volume's
// size.
func (l *Loop) replicate(ctx context.Context, view *cluster.View, what task) error {
	vol, ok := view.Volume(cluster.VolumeID(what.id))
	if !ok || vol.Generation != what.generation {
		return nil
	}
	place, due := view.VolumeCopyDue(vol, l.cfg.Node)
	if !due {
		return nil
	}
	b, err := l.cfg.Backends.of(vol)
	if err != nil {
		return err
	}
	ctx = withinVolume(ctx, view, vol)
	err = failpoint.Hit(ctx, volumePoint(what.kind, "before"))
	if err == nil {
		err = l.receive(ctx, vol, place, func() {})
	}
	if err == nil { // what is here may have come when the volume was smaller
		err = b.Grow(ctx, refAt(vol, place), vol.File.SizeGiB*bytesPerGiB)
	}
	if err == nil {
		err = failpoint.Hit(ctx, volumePoint(what.kind, "after"))
	}
	if err != nil {
		return err
	}
	l.cfg.Log.Info(doneMessages[what.kind], "volume", vol.ID, "gib", vol.File.SizeGiB, "from", vol.File.Node)
	return l.report(ctx, cluster.ReportVolumes{Volumes: []cluster.VolumeReport{{ID: vol.ID, Generation: vol.Generation, Copied: place, SizeGiB: vol.File.SizeGiB}}})
}

// removeObsolete deletes an obsolete copy of a volume from this node, if the state still permits
// it.
func (l *Loop) removeObsolete(ctx context.Context, view *cluster.View, folder string) error {
	all := slices.Collect(view.OrphanedFiles(l.cfg.Node))
	at := slices.IndexFunc(all, func(r *cluster.OrphanedFile) bool { return r.Folder() == folder })
	if at < 0 {
		return nil
	}
	if vol, ok := view.Volume(all[at].Volume); ok {
		if vol.File.Unchecked.At.Node == l.cfg.Node {
			return cluster.Errorf(cluster.Unavailable, "%s has not been checked for newer data yet", folder)
		}
		ctx = withinVolume(ctx, view, vol)
	}
	b, err := l.cfg.Backends.named(all[at].Backend().Name())
	if err != nil {
		return err
	}
	err = failpoint.Hit(ctx, volumePoint(removeObsoleteCopy, "before"))
	if _, busy := l.moveTargets.Load(folder); busy {
		err = errors.Join(err, cluster.Errorf(cluster.Unavailable, "a disk move is still writing to %s", folder))
	}
	if l.cfg.Replicating != nil && l.cfg.Replicating(all[at].Volume) {
		err = errors.Join(err, cluster.Errorf(cluster.Unavailable, "a replica of volume %s is being created", all[at].Volume)) // perhaps here
	}
	var file setaside.File
	if err == nil {
		file, err = l.releasedFile(view, all[at])
	}
	if err == nil {
		err = l.cfg.SetAside.Release(ctx, func() error {
			if err := l.offerObsolete(view, all[at]); err != nil {
				return err
			}
			return b.Remove(ctx, folder, Ownership{})
		}, file)
	}
	if err == nil {
		err = failpoint.Hit(ctx, volumePoint(removeObsoleteCopy, "after"))
	}
	if err != nil {
		return err
	}
	l.cfg.Log.Info(doneMessages[removeObsoleteCopy], "volume", all[at].Volume, "place", all[at].Place)
	return l.report(ctx, cluster.ReportVolumes{Cleared: []cluster.ClearedPlace{{Volume: all[at].Volume, Place: all[at].Place}}})
}

// offerObsolete calls Config.BeforeRemove for an obsolete copy of a local volume.
func (l *Loop) offerObsolete(view *cluster.View, file *cluster.OrphanedFile) error {
	vol, ok := view.Volume(file.Volume)
	if !ok || l.cfg.BeforeRemove == nil || file.Backend().ClusterWide() {
		return nil
	}
	path, err := l.pathIn(file.Backend(), refAt(vol, file.Place))
	if err != nil {
		return err
	}
	return l.cfg.BeforeRemove(vol, file.Place, path)
}
