package node

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/volume"
)

var _ operate.Files = (*volumes)(nil)

// Open implements operate.Files.
func (v *volumes) Open(vol *cluster.Volume) (virt.ExportedDisk, error) {
	d, err := v.store.Open(fileOf(vol))
	if errors.Is(err, fs.ErrNotExist) {
		err = cluster.Errorf(cluster.NotFound, "The file of volume %s is not on its node", vol.ID)
	}
	return d, err
}

// Take implements operate.Files.
func (v *volumes) Take(ctx context.Context, vol *cluster.Volume, told func()) error {
	return v.takeTo(ctx, vol, vol.File.Next.Place, told)
}

func (v *volumes) takeTo(ctx context.Context, vol *cluster.Volume, place uint64, told func()) error {
	file := fileAt(vol, place)
	if v.store.Has(file) {
		return v.store.Take(ctx, file, virt.ExportedDisk{})
	}
	from, err := operate.OpenVolume(ctx, v.sources, vol, place, v.log, told)
	if err != nil {
		return err
	}
	err = operate.Passing(v.store.Take(ctx, file, from))
	return errors.Join(err, from.Close())
}

// Await implements operate.Files.
func (v *volumes) Await(ctx context.Context, vol *cluster.Volume) error {
	return v.store.Await(ctx, fileAt(vol, vol.File.Next.Place), vol.File.SizeGiB*bytesPerGiB)
}

// bring copies a volume's file here that no instance takes along.
func (v *volumes) bring(ctx context.Context, view *cluster.View, what errand) error {
	vol, ok := view.Volume(cluster.VolumeID(what.id))
	if !ok || vol.File.Next.Node != v.self || vol.Generation != what.generation || !view.VolumeMayCome(vol) {
		return nil
	}
	ctx = withinVolume(ctx, view, vol)
	err := failpoint.Hit(ctx, volumePoint(what.kind, "before"))
	if err == nil {
		err = v.Take(ctx, vol, func() {})
	}
	if unsure(err) && view.TakenForDead(vol.File.Node) && !needed(view, vol) {
		return v.report(ctx, what.failed("The node that has the volume does not answer any more."))
	}
	if err == nil {
		err = failpoint.Hit(ctx, volumePoint(what.kind, "after"))
	}
	if err != nil {
		return err
	}
	v.log.Info(string(what.kind), "volume", vol.ID, "gib", vol.SizeGiB, "from", vol.File.Node)
	return v.report(ctx, cluster.ReportVolumes{Volumes: []cluster.VolumeReport{{ID: vol.ID, Generation: vol.Generation, Came: vol.File.Next.Place}}})
}

// needed tells whether an instance cannot do without a volume, which is worth waiting for then, however long.
// The state takes no such volume back, so to say that it does not come would change nothing.
func needed(view *cluster.View, vol *cluster.Volume) bool {
	return slices.ContainsFunc(vol.Attachments, func(a cluster.Attachment) bool {
		in, ok := view.Instance(a.Instance)
		return !ok || in.Status.VM == cluster.VMBuilding || a.Boot || a.State != cluster.Attaching
	})
}

// double makes the copy of a volume that has its file on another node, or makes it as large as that.
func (v *volumes) double(ctx context.Context, view *cluster.View, what errand) error {
	vol, ok := view.Volume(cluster.VolumeID(what.id))
	if !ok || vol.Generation != what.generation {
		return nil
	}
	place, due := view.VolumeCopyDue(vol, v.self)
	if !due {
		return nil
	}
	ctx = withinVolume(ctx, view, vol)
	err := failpoint.Hit(ctx, volumePoint(what.kind, "before"))
	if err == nil {
		err = v.takeTo(ctx, vol, place, func() {})
	}
	if err == nil { // what is here may have come when the volume was smaller
		err = v.store.Grow(ctx, fileAt(vol, place), vol.File.SizeGiB*bytesPerGiB)
	}
	if err == nil {
		err = failpoint.Hit(ctx, volumePoint(what.kind, "after"))
	}
	if err != nil {
		return err
	}
	v.log.Info(string(what.kind), "volume", vol.ID, "gib", vol.File.SizeGiB, "from", vol.File.Node)
	return v.report(ctx, cluster.ReportVolumes{Volumes: []cluster.VolumeReport{{ID: vol.ID, Generation: vol.Generation, Copied: place, SizeGiB: vol.File.SizeGiB}}})
}

// clear removes what is left of a volume in a directory here, if the state still permits it.
func (v *volumes) clear(ctx context.Context, view *cluster.View, folder string) error {
	all := slices.Collect(view.Remnants(v.self))
	at := slices.IndexFunc(all, func(r *cluster.Remnant) bool { return r.Folder() == folder })
	if at < 0 {
		return nil
	}
	if vol, ok := view.Volume(all[at].Volume); ok {
		ctx = withinVolume(ctx, view, vol)
	}
	err := failpoint.Hit(ctx, volumePoint(clearPlace, "before"))
	if v.copying != nil && v.copying(all[at].Volume) {
		err = errors.Join(err, cluster.Errorf(cluster.Unavailable, "a copy of volume %s is being made", all[at].Volume)) // perhaps here
	}
	if err == nil {
		err = v.store.Remove(ctx, folder, false, volume.Tenure{})
	}
	if err == nil {
		err = failpoint.Hit(ctx, volumePoint(clearPlace, "after"))
	}
	if err != nil {
		return err
	}
	v.log.Info(string(clearPlace), "volume", all[at].Volume, "place", all[at].Place)
	return v.report(ctx, cluster.ReportVolumes{Cleared: []cluster.ClearedPlace{{Volume: all[at].Volume, Place: all[at].Place}}})
}
