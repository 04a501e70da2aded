package volumes

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// watchGuests tells the state when the guests of this node have got the volumes that they are to get, and have let go of those that they
// are to lose. The reconciler says so. It looks itself only while there are such: when a guest was changed, and else now and then.
func (l *Loop) watchGuests(ctx context.Context) {
	told := map[guestVolume]int64{}
	for {
		began := time.Now()
		view, changed := l.cfg.Cluster.Latest()
		if seen := l.hotplugs.take(view); len(seen) > 0 {
			if err := l.reportAttachments(ctx, view, seen); err != nil && ctx.Err() == nil {
				l.cfg.Log.Warn("failed to report attached and detached volumes, will retry", "err", err)
			}
			continue
		}
		err := l.resizeMultiattach(ctx, view, told)
		wait, pace := changed, min(attachedEvery, pacingFactor*time.Since(began))
		if err != nil && ctx.Err() == nil {
			wait, pace = nil, attachedEvery
			l.cfg.Log.Warn("failed to notify guests of extended volume, will retry", "err", err)
		}
		var guestChanged <-chan struct{}
		if moving := l.moving(view); len(moving) > 0 {
			wait, guestChanged, pace = nil, l.guestChanged, attachedEvery
			if err := l.compare(ctx, view, moving); err != nil && ctx.Err() == nil {
				l.cfg.Log.Warn("failed to check and report volume attachments, will retry", "err", err)
			}
		}
		if !l.waitForGuests(ctx, pace, guestChanged) {
			return
		}
		if wait == nil {
			continue
		}
		select {
		case <-wait:
		case <-l.hotplugs.pending:
		case <-ctx.Done():
			return
		}
	}
}

// waitForGuests waits for pace, or until a guest changes or a volume is hotplugged. It returns
// false if ctx ends.
func (l *Loop) waitForGuests(ctx context.Context, pace time.Duration, guestChanged <-chan struct{}) bool {
	pacing := time.NewTimer(pace)
	defer pacing.Stop()
	select {
	case <-pacing.C:
	case <-guestChanged:
	case <-l.hotplugs.pending:
	case <-ctx.Done():
		return false
	}
	return true
}

// guestVolume is a guest and one of its volumes.
type guestVolume struct {
	instance cluster.InstanceID
	volume   cluster.VolumeID
}

// resizeMultiattach tells this node's guests the size of their multiattach volumes: the node that
// extends one tells only its own guests. told holds the size in GiB that each guest knows.
// Repeating a size has no effect.
func (l *Loop) resizeMultiattach(ctx context.Context, view *cluster.View, told map[guestVolume]int64) error {
	var errs []error
	have := map[guestVolume]bool{}
	for vol := range view.MultiattachVolumes() {
		for _, a := range vol.Attachments {
			in, ok := view.Instance(a.Instance)
			if !ok || in.Node != l.cfg.Node || vol.File.Node == l.cfg.Node || a.State != cluster.Attached {
				continue
			}
			h := guestVolume{in.ID, vol.ID}
			have[h] = true
			if told[h] == vol.File.SizeGiB {
				continue
			}
			if ok, err := l.tellSize(ctx, in.ID, vol); err != nil {
				errs = append(errs, err)
			} else if ok {
				told[h] = vol.File.SizeGiB
			}
		}
	}
	maps.DeleteFunc(told, func(h guestVolume, _ int64) bool { return !have[h] })
	return errors.Join(errs...)
}

// tellSize tells a guest the size of a volume that another node extends. QEMU sets the file to that
// size, which would cut off what other guests have written after a later extension. So it does
// nothing and returns false if the record is outdated, or if an extension has not ended.
func (l *Loop) tellSize(ctx context.Context, id cluster.InstanceID, vol *cluster.Volume) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, domainsTimeout)
	defer cancel()
	view, err := l.cfg.Cluster.Read(ctx)
	if err != nil {
		return false, err
	}
	if now, ok := view.Volume(vol.ID); !ok || now.SizeGiB != vol.File.SizeGiB {
		return false, nil
	}
	err = l.cfg.Driver.ResizeDisk(ctx, id, virt.DiskID(vol.ID), vol.File.SizeGiB*bytesPerGiB)
	if errors.Is(err, virt.ErrNotFound) || errors.Is(err, virt.ErrNotRunning) {
		return true, nil
	}
	return err == nil, err
}

// moving are the instances of this node with a volume that they are getting or losing.
func (l *Loop) moving(view *cluster.View) []*cluster.Instance {
	var all []*cluster.Instance
	seen := map[cluster.InstanceID]bool{}
	for vol := range view.VolumesMoving() {
		for _, a := range vol.Attachments {
			if a.State == cluster.Attached || seen[a.Instance] {
				continue
			}
			seen[a.Instance] = true
			if in, ok := view.Instance(a.Instance); ok && in.Node == l.cfg.Node && in.Wanted != cluster.WantDeleted {
				all = append(all, in)
			}
		}
	}
	return all
}

// compare holds what domains have against what was asked.
func (l *Loop) compare(ctx context.Context, view *cluster.View, moving []*cluster.Instance) error {
	bounded, cancel := context.WithTimeout(ctx, domainsTimeout)
	defer cancel()
	domains, err := l.cfg.Driver.Domains(bounded)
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
	return l.reportAttachments(ctx, view, all)
}

func (l *Loop) reportAttachments(ctx context.Context, view *cluster.View, all []cluster.AttachmentReport) error {
	err := hitForEach(ctx, view, pointAttachments, all)
	if err == nil {
		err = l.report(ctx, cluster.ReportVolumes{Attachments: all})
	}
	if err == nil {
		err = hitForEach(ctx, view, pointAttachmentsTold, all)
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
		case a.State == cluster.Attaching && view.LeftOut(v, a):
			r.Error = "The volume could not be created: " + v.Fault
			if view.Primary(v).Wrong() {
				r.Error = v.Fault // which says all
			}
		case view.MayJoin(v, in):
			r.Joins = true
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
