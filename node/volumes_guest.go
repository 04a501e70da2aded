package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/volume"
)

// maxSerial is how long a disk's serial number may be on virtio (OASIS virtio, block device): Nova cuts the volume's ID, too.
const maxSerial = 20

// guestVolumes tells the reconciler of the volumes of guests.
type guestVolumes struct{ store *volume.Store }

var _ reconcile.Volumes = guestVolumes{}

// Disks implements reconcile.Volumes.
func (g guestVolumes) Disks(view *cluster.View, in *cluster.Instance, node cluster.NodeID) ([]virt.Disk, error) {
	var disks []virt.Disk
	for v, a := range view.VolumesOf(in.ID) {
		if a.State == cluster.Detaching || hopeless(v, a) {
			continue
		}
		file, here := placeFor(view, v, in, node)
		if !here && a.State == cluster.Attaching && !a.Boot && in.Status.VM != cluster.VMBuilding {
			continue // it gets it when the file has come, and is none the worse for it until then
		}
		switch {
		case v.File.Old != 0:
			return nil, fmt.Errorf("volume %s, which the server boots from, is old: %s", v.ID, v.Fault)
		case v.Status == cluster.VolumeError && v.File.SizeGiB == 0:
			return nil, fmt.Errorf("volume %s, which the server boots from, could not be made: %s", v.ID, v.Fault)
		}
		if !here || v.File.SizeGiB == 0 || a.State == cluster.Attaching && view.VolumeCopied(v.ID) {
			return nil, cluster.Errorf(cluster.Unavailable, "volume %s is not ready on this node yet", v.ID)
		}
		path, err := g.store.Path(file)
		if errors.Is(err, volume.ErrNoShare) { // its file system may be mounted late
			return nil, cluster.Errorf(cluster.Unavailable, "volume %s is not to be found now: %v", v.ID, err)
		}
		if err != nil {
			return nil, err
		}
		disks = append(disks, virt.Disk{
			ID: virt.DiskID(v.ID), Serial: string(v.ID)[:min(len(v.ID), maxSerial)], Device: strings.TrimPrefix(a.Device, "/dev/"),
			Path: path, Format: "raw", Boot: a.Boot, ReadOnly: v.Traits.ReadOnly, Shared: v.Traits.Multiattach, Secret: v.Secret,
			Bounds: view.VolumeTuning(v), Bus: a.Bus, CDROM: a.CDROM,
		})
	}
	return disks, nil
}

// placeFor is the file that an instance uses on a node as its volume, if it is there: for a guest that is about to arrive with the volume, the one that
// is copied there with it.
func placeFor(view *cluster.View, v *cluster.Volume, in *cluster.Instance, node cluster.NodeID) (volume.Volume, bool) {
	if v.Shared() || v.File.Node == node {
		return fileOf(v), true
	}
	now, ok := view.Instance(in.ID)
	arrives := ok && now.Op != nil && now.Op.Step == cluster.StepMigrating && view.VolumeLeaves(v, now) && v.File.Next.Node == node
	return fileAt(v, v.File.Next.Place), arrives
}

// hopeless tells whether a volume cannot be given to its instance, which does well without it: it has no file, or one that is old, and nobody has said that it may be used.
func hopeless(v *cluster.Volume, a *cluster.Attachment) bool {
	return !a.Boot && (v.File.Old != 0 || v.Status == cluster.VolumeError && v.File.SizeGiB == 0)
}

// watchGuests tells the state when the guests of this node have got the volumes that they are to get, and have let go of those that they
// are to lose. The reconciler says so. It looks itself only while there are such: when a guest was changed, and else now and then.
func (v *volumes) watchGuests(ctx context.Context) {
	told := map[holding]int64{}
	for {
		began := time.Now()
		view, changed := v.cluster.Latest()
		if seen := v.handed.take(view); len(seen) > 0 {
			if err := v.tellAttachments(ctx, view, seen); err != nil && ctx.Err() == nil {
				v.log.Warn("tell what guests have got or let go of", "err", err)
			}
			continue
		}
		wait := changed
		if err := v.stretch(ctx, view, told); err != nil && ctx.Err() == nil {
			wait = nil
			v.log.Warn("tell guests that a volume has grown", "err", err)
		}
		pace := min(attachedEvery, volumesShare*time.Since(began))
		var fitted <-chan struct{}
		if moving := v.moving(view); len(moving) > 0 {
			wait, fitted, pace = nil, v.fitted, attachedEvery
			if err := v.compare(ctx, view, moving); err != nil && ctx.Err() == nil {
				v.log.Warn("tell which volumes guests have", "err", err)
			}
		}
		if !v.restGuests(ctx, pace, fitted) {
			return
		}
		if wait == nil {
			continue
		}
		select {
		case <-wait:
		case <-v.handed.stir:
		case <-ctx.Done():
			return
		}
	}
}

// restGuests waits for so long, or until a guest was changed or a volume handed over. It tells whether to go on.
func (v *volumes) restGuests(ctx context.Context, pace time.Duration, fitted <-chan struct{}) bool {
	pacing := time.NewTimer(pace)
	defer pacing.Stop()
	select {
	case <-pacing.C:
	case <-fitted:
	case <-v.handed.stir:
	case <-ctx.Done():
		return false
	}
	return true
}

// holding is a guest and a volume that it has.
type holding struct {
	instance cluster.InstanceID
	volume   cluster.VolumeID
}

// stretch tells the guests of this node how large the volumes are that others have, too: another node may have made the file larger, which tells its own
// guests alone. told is what they know, in GiB; who is not in it is told once more, which does nothing when it knows.
func (v *volumes) stretch(ctx context.Context, view *cluster.View, told map[holding]int64) error {
	var errs []error
	have := map[holding]bool{}
	for in := range view.InstancesOn(v.self) {
		for vol, a := range view.VolumesOf(in.ID) {
			if !vol.Traits.Multiattach || vol.File.Node == v.self || a.State != cluster.Attached {
				continue
			}
			h := holding{in.ID, vol.ID}
			have[h] = true
			if told[h] == vol.File.SizeGiB {
				continue
			}
			bounded, cancel := context.WithTimeout(ctx, domainsTimeout)
			err := v.driver.ResizeDisk(bounded, in.ID, virt.DiskID(vol.ID), vol.File.SizeGiB*bytesPerGiB)
			cancel()
			if err != nil && !errors.Is(err, virt.ErrNotFound) && !errors.Is(err, virt.ErrNotRunning) {
				errs = append(errs, err)
				continue
			}
			told[h] = vol.File.SizeGiB
		}
	}
	maps.DeleteFunc(told, func(h holding, _ int64) bool { return !have[h] })
	return errors.Join(errs...)
}

// moving are the instances of this node with a volume that they are getting or losing.
func (v *volumes) moving(view *cluster.View) []*cluster.Instance {
	var all []*cluster.Instance
	seen := map[cluster.InstanceID]bool{}
	for vol := range view.VolumesMoving() {
		for _, a := range vol.Attachments {
			if a.State == cluster.Attached || seen[a.Instance] {
				continue
			}
			seen[a.Instance] = true
			if in, ok := view.Instance(a.Instance); ok && in.Node == v.self && in.Wanted != cluster.WantDeleted {
				all = append(all, in)
			}
		}
	}
	return all
}

// compare holds what domains have against what was asked.
func (v *volumes) compare(ctx context.Context, view *cluster.View, moving []*cluster.Instance) error {
	bounded, cancel := context.WithTimeout(ctx, domainsTimeout)
	defer cancel()
	domains, err := v.driver.Domains(bounded)
	if err != nil {
		return err
	}
	found := map[cluster.InstanceID]virt.Domain{}
	for _, d := range domains {
		found[d.ID] = d
	}
	var all []cluster.AttachmentReport
	for _, in := range moving {
		d, ok := found[in.ID]
		all = append(all, attachments(view, in, d, ok)...)
	}
	if len(all) == 0 {
		return nil
	}
	return v.tellAttachments(ctx, view, all)
}

func (v *volumes) tellAttachments(ctx context.Context, view *cluster.View, all []cluster.AttachmentReport) error {
	err := comeBy(ctx, view, PointAttachments, all)
	if err == nil {
		err = v.report(ctx, cluster.ReportVolumes{Attachments: all})
	}
	if err == nil {
		err = comeBy(ctx, view, PointAttachmentsTold, all)
	}
	return err
}

// attachments says what an instance's domain shows of its volumes. Only a domain of the present generation does: what is being built for
// an older one may still get the disk. It is pure.
func attachments(view *cluster.View, in *cluster.Instance, d virt.Domain, exists bool) []cluster.AttachmentReport {
	var all []cluster.AttachmentReport
	current := exists && d.Stamp.Epoch == in.Epoch && d.Stamp.Generation >= in.Generation
	has := map[string]bool{}
	for _, id := range strings.Split(d.Disks, ",") {
		has[id] = true
	}
	for v, a := range view.VolumesOf(in.ID) {
		r := view.ReportOn(v.ID, in)
		switch {
		case a.State == cluster.Attaching && hopeless(v, a):
			r.Error = "The volume could not be made: " + v.Fault
			if v.File.Old != 0 {
				r.Error = v.Fault // which says all
			}
		case !current:
			continue
		case a.State == cluster.Attaching && has[string(v.ID)]:
			r.Attached = true
		case a.State == cluster.Detaching && !has[string(v.ID)]:
			r.Detached = true
		default:
			continue
		}
		all = append(all, r)
	}
	return all
}
