package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// volumeSyncInterval is how long after one try, or look, the volumes of a domain that is left alone are seen to again.
const volumeSyncInterval = time.Second

// errSaved is why a volume neither comes nor goes: memory has to be restored with the disks that it was saved with.
var errSaved = errors.New("the server is suspended and must resume with the same volumes")

// leftAlone tells whether an instance's domain gets no other devices until its user does something: the instance is in error, or its memory is saved. Its volumes must
// not wait for that. d is zero where there is no domain.
func leftAlone(in *cluster.Instance, d virt.Domain) bool {
	if _, hold := in.Desired(); hold || in.Op != nil || in.Status.Task != cluster.TaskNone || in.Wanted == cluster.WantDeleted {
		return false
	}
	return in.Status.VM == cluster.VMError || d.Saved && in.Wanted == cluster.WantSaved
}

// volumeTask is a volume to attach to an instance or detach from it.
type volumeTask struct {
	volume cluster.VolumeID
	comes  bool
}

// volumeTasks returns the tasks that can be run or reported now, and whether the instance has any
// tasks at all. The other tasks are waiting for their volume files.
func volumeTasks(view *cluster.View, in *cluster.Instance, saved bool) (due []volumeTask, some bool) {
	for v, a := range view.VolumesOf(in.ID) {
		if a.State == cluster.Attached {
			continue
		}
		some = true
		comes := a.State == cluster.Attaching
		usable := v.File.SizeGiB > 0 && !view.LeftOut(v, a) && (v.Backend().ClusterWide() || v.File.Node == in.Node)
		if saved || !view.VolumeCopied(v.ID) && (usable || !comes) {
			due = append(due, volumeTask{v.ID, comes})
		}
	}
	return due, some
}

// syncVolumes starts a worker that attaches and detaches the volumes of a domain that is otherwise
// left alone. It reports whether it started one, or whether the volumes must wait for a later pass.
// That worker is the only one for the instance, so a volume cannot be attached while it is being
// reported as detached.
func (l *Loop) syncVolumes(ctx context.Context, view *cluster.View, id cluster.InstanceID, m *memory, now time.Time) (started, waits bool) {
	in, ok := view.Instance(id)
	d, exists := l.observed[id]
	if !ok || in.Node != l.Node || l.Volumes == nil || !leftAlone(in, d) || exists && !built(d, stamp(in, view)) {
		return false, false
	}
	due, some := volumeTasks(view, in, d.Saved)
	if len(due) == 0 || now.Before(m.volumesSynced.Add(volumeSyncInterval)) {
		return false, some
	}
	l.start(ctx, job{loop: l, in: in, view: view, syncVolumes: true})
	return true, false
}

// built tells whether a domain was built for this life of an instance.
func built(d virt.Domain, s virt.Stamp) bool {
	return d.Stamp.Cluster == s.Cluster && d.Stamp.Epoch == s.Epoch && d.Stamp.Generation <= s.Generation
}

// runVolumeTasks gives a domain the volumes that it is to get, takes those that it is to lose, and tells the state what came of it. Nothing else of the domain changes: with its old
// stamp it is brought up to date before it is started anew, and its instance stays in error.
func (j *job) runVolumeTasks(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := j.confirm(bounded); err != nil {
		return err
	}
	view, _ := j.loop.Cluster.Latest()
	if in, ok := view.Instance(j.id); !ok || in.Generation != j.in.Generation {
		return errNotOurs
	}
	d, exists, err := j.look(ctx)
	if err != nil {
		return err
	}
	if !leftAlone(j.in, d) || exists && !built(d, stamp(j.in, view)) {
		return errNotOurs
	}
	due, _ := volumeTasks(view, j.in, d.Saved)
	for _, e := range due {
		r := view.ReportOn(e.volume, j.in)
		r.Attached, r.Detached = e.comes, !e.comes
		if exists { // else it is built as the state has it
			if r, err = j.runVolumeTask(bounded, view, d, e); err != nil {
				return err
			}
		}
		id := fmt.Sprintf("tend-%s-%s-%d", j.id, e.volume, view.Index())
		op := &cluster.ReportVolumes{Node: j.loop.Node, Attachments: []cluster.AttachmentReport{r}}
		// The outcome must be known. Before cluster.HandoverCommands, a report that is applied late could
		// free the volume after the guest has got it.
		if err := loop.CommitAs(ctx, j.loop.Cluster, cluster.RequestID(id), op); err != nil {
			return err
		}
	}
	return nil
}

// runVolumeTask tries to change a domain, and says what it has then. What the hypervisor did not answer may yet be done: that is an error, and nothing is said of it.
func (j *job) runVolumeTask(ctx context.Context, view *cluster.View, d virt.Domain, e volumeTask) (cluster.AttachmentReport, error) {
	r := view.ReportOn(e.volume, j.in)
	var refused error
	switch {
	case d.Saved:
		refused = errSaved
	case e.comes:
		refused = j.attach(ctx, view, virt.DiskID(e.volume))
	default:
		refused = j.loop.Driver.DetachDisk(ctx, j.id, virt.DiskID(e.volume))
	}
	if errors.Is(refused, virt.ErrUnavailable) || cluster.CodeOf(refused) == cluster.Unavailable || errors.Is(ctx.Err(), context.Canceled) {
		return r, errors.Join(refused, ctx.Err())
	}
	d, _, err := j.look(context.WithoutCancel(ctx)) // waiting for the guest may have used the time up
	if err != nil {
		return r, err
	}
	switch _, has := split(d.Disks)[string(e.volume)]; {
	case has == e.comes:
		r.Attached, r.Detached = has, !has
	case refused != nil:
		r.Error = clip(refused.Error())
	default:
		return r, fmt.Errorf("the domain does not show the requested change to volume %s", e.volume)
	}
	return r, nil
}

// attach gives the domain one of its instance's volumes.
func (j *job) attach(ctx context.Context, view *cluster.View, id virt.DiskID) error {
	disks, err := disksOf(j.loop.Volumes, view, j.in, j.loop.Node)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(disks, func(d virt.Disk) bool { return d.ID == id })
	if at < 0 {
		return cluster.Errorf(cluster.Unavailable, "volume %s is not ready on this node yet", id)
	}
	return j.loop.Driver.AttachDisk(ctx, j.id, disks[at])
}

// look asks the hypervisor for the instance's domain.
func (j *job) look(ctx context.Context) (d virt.Domain, exists bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	domains, err := j.loop.Driver.Domains(ctx)
	at := slices.IndexFunc(domains, func(d virt.Domain) bool { return d.ID == j.id })
	if err != nil || at < 0 {
		return d, false, err
	}
	return domains[at], true, nil
}
