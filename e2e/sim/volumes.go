package sim

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// stewardEvery is how often a node looks at volumes that are under way when nothing changes, and stewardPause how soon again when much does.
const (
	stewardEvery = 5 * time.Second
	stewardPause = 200 * time.Millisecond
)

// sharedFiles are the volumes in the directory that all machines have. What they hold is not looked at. It implements reconcile.Volumes.
type sharedFiles struct{ dir string }

// Disks implements reconcile.Volumes.
func (f sharedFiles) Disks(view *cluster.View, in *cluster.Instance, _ cluster.NodeID) (disks []virt.Disk, err error) {
	for v, a := range view.VolumesOf(in.ID) {
		if a.State == cluster.Detaching {
			continue
		}
		if v.File.SizeGiB == 0 {
			return nil, cluster.Errorf(cluster.Unavailable, "volume %s is not ready yet", v.ID)
		}
		disks = append(disks, virt.Disk{ID: virt.DiskID(v.ID), Device: strings.TrimPrefix(a.Device, "/dev/"), Path: filepath.Join(f.dir, string(v.ID)),
			Format: "raw", Boot: a.Boot})
	}
	return disks, nil
}

// tendVolumes makes and removes the files that the state asks of this node, and says what its guests have got and let go of. It follows package node.
func (d *daemon) tendVolumes(ctx context.Context) {
	a := &access{w: d.machine.w, d: d}
	for {
		view, changed := d.replica.latest()
		r := stewardship(view, d.machine.id)
		r.Attachments = append(d.handed.take(view), d.plugged(view)...)
		if len(r.Volumes)+len(r.Attachments) > 0 {
			_, _ = a.Propose(ctx, cluster.Command{Time: cluster.At(time.Now()), Op: r}) // else the next look does
		}
		if !pause(ctx, stewardPause) {
			return
		}
		var again <-chan time.Time // nil: as long as the state is the same, there is nothing to say
		if len(r.Volumes) > 0 || d.expects(view) {
			again = time.After(stewardEvery)
		}
		select {
		case <-changed:
		case <-d.handed.stir:
		case <-again:
		case <-ctx.Done():
		}
	}
}

// expects tells whether guests here get or lose volumes.
func (d *daemon) expects(view *cluster.View) bool {
	for v := range view.VolumesMoving() {
		for _, a := range v.Attachments {
			if in, ok := view.Instance(a.Instance); ok && in.Node == d.machine.id {
				return true
			}
		}
	}
	return false
}

// plugged tells which guests have got the volumes that they were to get, and which are rid of those that they were to lose. Only a domain of the present
// generation shows that: what is being built for an older one may still get the disk.
func (d *daemon) plugged(view *cluster.View) (all []cluster.AttachmentReport) {
	for v := range view.VolumesMoving() {
		for _, a := range v.Attachments {
			in, ok := view.Instance(a.Instance)
			if !ok || in.Node != d.machine.id || a.State == cluster.Attached {
				continue
			}
			h, _ := d.machine.driver.Look(in.ID)
			has := slices.Contains(volumesOf(h), string(v.ID))
			if s := h.Domain.Stamp; h.Defined && s.Epoch == in.Epoch && s.Generation >= in.Generation && has == (a.State == cluster.Attaching) {
				all = append(all, handedOver(view, v.ID, in, has))
			}
		}
	}
	return all
}

// handedOver is the report that a guest has a volume, or is without it.
func handedOver(view *cluster.View, id cluster.VolumeID, in *cluster.Instance, has bool) cluster.AttachmentReport {
	r := view.ReportOn(id, in)
	r.Attached, r.Detached = has, !has
	return r
}

// handed is what the reconciler said of guests that have got a volume or let go of one, and the state has not been told.
type handed struct {
	stir chan struct{} // filled when there is something

	mu  sync.Mutex
	all []fitting
}

// fitting is one such word, and the attachment as it was then.
type fitting struct {
	asked  cluster.Attachment
	report cluster.AttachmentReport
}

// fitted implements Fitted of reconcile.Config.
func (h *handed) fitted(view *cluster.View, in *cluster.Instance, id cluster.VolumeID, has bool) {
	a, ok := attachment(view, id, in.ID)
	if !ok || a.State == cluster.Attached || has != (a.State == cluster.Attaching) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all = append(h.all, fitting{*a, handedOver(view, id, in, has)})
	fill(h.stir)
}

// take gives what is still asked for in the same way, and forgets all.
func (h *handed) take(view *cluster.View) (reports []cluster.AttachmentReport) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, f := range h.all {
		if a, ok := attachment(view, f.report.Volume, f.report.Instance); ok && *a == f.asked {
			reports = append(reports, f.report)
		}
	}
	h.all = nil
	return reports
}

func attachment(view *cluster.View, volume cluster.VolumeID, id cluster.InstanceID) (*cluster.Attachment, bool) {
	v, ok := view.Volume(volume)
	if !ok {
		return nil, false
	}
	return v.AttachmentTo(id)
}

// stewardship is what a node has to say of its volumes: each file is made, or gone, as soon as that is asked.
func stewardship(view *cluster.View, node cluster.NodeID) *cluster.ReportVolumes {
	r := &cluster.ReportVolumes{Node: node}
	for v := range view.VolumesOn(node) {
		said := cluster.VolumeReport{ID: v.ID, Generation: v.Generation}
		switch {
		case v.File.Remove && v.Status == cluster.VolumeDeleting:
			said.Gone = true
		case !v.File.Remove && v.File.SizeGiB < v.SizeGiB:
			said.SizeGiB = v.SizeGiB
		default:
			continue
		}
		r.Volumes = append(r.Volumes, said)
	}
	return r
}
