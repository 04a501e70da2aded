package volumes

import (
	"context"
	"errors"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/setaside"
	"github.com/kilonova/kilonova/virt"
)

// taskKind is the operation of a task. The values are part of failpoint names, so they do not
// change.
type taskKind string

const (
	createVolume        taskKind = "make volume"
	growVolume          taskKind = "grow volume"
	uploadVolume        taskKind = "upload volume"
	retypeVolume        taskKind = "retype volume"
	removeVolume        taskKind = "remove volume"
	moveVolume          taskKind = "take volume"
	replicateVolume     taskKind = "copy volume" // or make the copy larger
	removeObsoleteCopy  taskKind = "clear volume"
	createSnapshot      taskKind = "make snapshot"
	createSnapshotGroup taskKind = "make snapshots" // of the volumes of an instance, at one moment
	removeSnapshot      taskKind = "remove snapshot"
	moveSnapshot        taskKind = "take snapshot"
	revertVolume        taskKind = "revert volume" // the task of the snapshot, on its node
	checkPool           taskKind = "check pool"    // for data that is newer than the state
)

// doneMessages are the log messages for tasks that succeeded.
var doneMessages = map[taskKind]string{
	createVolume:        "created volume",
	growVolume:          "extended volume",
	uploadVolume:        "uploaded volume to image",
	retypeVolume:        "copied volume for its new type",
	removeVolume:        "deleted volume",
	moveVolume:          "moved volume to this node",
	replicateVolume:     "created or extended volume replica",
	removeObsoleteCopy:  "deleted obsolete copy of volume",
	createSnapshot:      "created snapshot",
	createSnapshotGroup: "created snapshot group",
	removeSnapshot:      "deleted snapshot",
	moveSnapshot:        "moved snapshot to this node",
	revertVolume:        "copied snapshot to revert its volume",
}

// task is one operation that the state asks of this node. It is comparable, and another generation
// makes it another task.
type task struct {
	kind       taskKind
	id         string // of a volume or snapshot; of removeObsoleteCopy: its directory; of checkPool: its name
	generation uint64
}

// dueTasks lists what the state asks of a node at the given time: at most one task for each volume
// and snapshot. It is pure.
func dueTasks(view *cluster.View, self cluster.NodeID, now cluster.Time) []task {
	var all []task
	for v := range view.VolumesOn(self) {
		if kind := dueVolume(view, v); kind != "" {
			all = append(all, task{kind, string(v.ID), v.Generation})
		}
	}
	for v := range view.VolumesComing(self) {
		if view.VolumeMayCome(v) {
			all = append(all, task{moveVolume, string(v.ID), v.Generation})
		}
	}
	for v := range view.VolumesCopiedTo(self) {
		if _, due := view.VolumeCopyDue(v, self); due && !v.File.Copy.Rests(now) {
			all = append(all, task{replicateVolume, string(v.ID), v.Generation})
		}
	}
	for r := range view.OrphanedFiles(self) {
		all = append(all, task{kind: removeObsoleteCopy, id: r.Folder()})
	}
	for _, pool := range view.FilesToCheck(self) {
		if what := (task{kind: checkPool, id: pool.Name()}); !slices.Contains(all, what) {
			all = slices.Insert(all, 0, what)
		}
	}
	for n := range view.SnapshotsComing(self) {
		if view.SnapshotMayCome(n) {
			all = append(all, task{moveSnapshot, string(n.ID), n.Generation})
		}
	}
	begun := map[cluster.SnapshotPurpose]bool{}
	for n := range view.SnapshotsOn(self) {
		kind := dueSnapshot(view, n)
		if kind == "" || kind == createSnapshotGroup && begun[*n.For] { // the first one stands for all
			continue
		}
		if kind == createSnapshotGroup {
			begun[*n.For] = true
		}
		all = append(all, task{kind, string(n.ID), n.Generation})
	}
	return all
}

// dueVolume tells what is to be done to a volume; "": nothing.
func dueVolume(view *cluster.View, v *cluster.Volume) taskKind {
	switch {
	case v.File.Remove:
		if v.Status == cluster.VolumeDeleting && !view.VolumeCopied(v.ID) {
			return removeVolume
		}
	case v.Status == cluster.VolumeError, v.Restore != "", v.Unrestored():
	case v.Retype != nil:
		return retypeVolume
	case v.File.SizeGiB == 0:
		return createVolume
	case v.File.SizeGiB < v.SizeGiB:
		if v.Status != cluster.VolumeErrorExtending && v.File.Next.Node == "" && !view.VolumeCopied(v.ID) { // on its way it grows where it goes
			return growVolume
		}
	case v.Upload != nil:
		return uploadVolume
	}
	return ""
}

func dueSnapshot(view *cluster.View, n *cluster.VolumeSnapshot) taskKind {
	switch {
	case n.File.Remove:
		if n.Status == cluster.SnapshotDeleting && !view.SnapshotCopied(n.ID) {
			return removeSnapshot
		}
	case n.Status == cluster.SnapshotRestoring:
		return revertVolume
	case n.File.Format != "" || n.Status != cluster.SnapshotCreating:
	case n.For != nil && n.For.Together:
		return createSnapshotGroup
	default:
		return createSnapshot
	}
	return ""
}

// failed returns the report that the task has failed.
func (e task) failed(why string) cluster.ReportVolumes {
	switch e.kind {
	case removeObsoleteCopy, checkPool:
		return cluster.ReportVolumes{} // nobody waits for it
	case createSnapshot, createSnapshotGroup, removeSnapshot, revertVolume, moveSnapshot:
		return cluster.ReportVolumes{Snapshots: []cluster.SnapshotReport{{ID: cluster.SnapshotID(e.id), Generation: e.generation, Error: why}}}
	}
	return cluster.ReportVolumes{Volumes: []cluster.VolumeReport{{
		ID: cluster.VolumeID(e.id), Generation: e.generation, Error: why, Uploaded: e.kind == uploadVolume,
	}}}
}

// temporary reports whether an error only means that a node, the hypervisor or the storage was
// unreachable.
func temporary(err error) bool {
	return errors.Is(err, virt.ErrUnavailable) || errors.Is(err, ErrBackendUnavailable) ||
		errors.Is(err, failpoint.ErrHit) || errors.Is(err, context.DeadlineExceeded) ||
		cluster.CodeOf(err) == cluster.Unavailable
}

// errSuperseded ends a task silently, because the state no longer asks this node for it.
var errSuperseded = errors.New("the task was cancelled or assigned to another node")

// runTask runs a task if a linearizable read shows that it is still due.
func (l *Loop) runTask(ctx context.Context, what task) error {
	view, err := l.cfg.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	switch what.kind {
	case createSnapshot, createSnapshotGroup, removeSnapshot, revertVolume:
		n, ok := view.Snapshot(cluster.SnapshotID(what.id))
		if !ok || n.File.Node != l.cfg.Node || n.Generation != what.generation || dueSnapshot(view, n) != what.kind {
			return nil
		}
		return l.runSnapshotTask(ctx, view, n, what.kind)
	case moveSnapshot:
		return l.moveSnapshot(ctx, view, what)
	case moveVolume:
		return l.move(ctx, view, what)
	case replicateVolume:
		return l.replicate(ctx, view, what)
	case removeObsoleteCopy:
		return l.removeObsolete(ctx, view, what.id)
	case checkPool:
		return l.checkPool(ctx, view, what.id)
	}
	vol, ok := view.Volume(cluster.VolumeID(what.id))
	if !ok || vol.File.Node != l.cfg.Node || vol.Generation != what.generation || dueVolume(view, vol) != what.kind {
		return nil
	}
	r := cluster.VolumeReport{ID: vol.ID, Generation: vol.Generation, Edition: vol.File.Edition}
	ctx = withinVolume(ctx, view, vol)
	if err := failpoint.Hit(ctx, volumePoint(what.kind, "before")); err != nil {
		return err
	}
	b, err := l.cfg.Backends.of(vol)
	if err != nil {
		return err
	}
	switch what.kind {
	case createVolume:
		err, r.SizeGiB = l.create(ctx, view, b, vol), vol.SizeGiB
	case growVolume:
		err, r.SizeGiB = l.grow(ctx, view, b, vol), vol.SizeGiB
	case uploadVolume:
		err, r.Uploaded = l.upload(ctx, b, vol), true
	case retypeVolume:
		err, r.Retyped = l.retype(ctx, b, vol), vol.Retype.Place
	case removeVolume:
		ref := l.ownedRef(vol)
		err, r.Gone = l.cfg.SetAside.Release(ctx, func() error { return b.Remove(ctx, ref.Name, ref.Owner) }, setaside.InPlace(what.id)), true
	}
	if errors.Is(err, errSuperseded) {
		return nil
	}
	if err == nil {
		err = failpoint.Hit(ctx, volumePoint(what.kind, "after"))
	}
	if err != nil {
		return err
	}
	l.cfg.Log.Info(doneMessages[what.kind], "volume", vol.ID, "gib", vol.SizeGiB)
	return l.report(ctx, cluster.ReportVolumes{Volumes: []cluster.VolumeReport{r}})
}

func (l *Loop) runSnapshotTask(ctx context.Context, view *cluster.View, n *cluster.VolumeSnapshot, kind taskKind) error {
	r := []cluster.SnapshotReport{{ID: n.ID, Generation: n.Generation}}
	if vol, ok := view.Volume(n.Volume); ok {
		ctx = withinVolume(ctx, view, vol)
	}
	err := failpoint.Hit(ctx, volumePoint(kind, "before"))
	if err != nil {
		return err
	}
	b, err := l.cfg.Backends.ofSnapshot(n)
	if err != nil {
		return err
	}
	switch kind {
	case removeSnapshot:
		ref := l.snapshotRef(n)
		err, r[0].Gone = l.cfg.SetAside.Release(ctx, func() error { return b.Remove(ctx, ref.Name, ref.Owner) }, setaside.InPlace(string(n.ID))), true
	case revertVolume:
		err, r[0].Reverted = l.revert(ctx, view, b, n), n.File.RevertPlace
	default:
		r, err = l.snapshot(ctx, view, n)
	}
	if errors.Is(err, errSuperseded) {
		return nil
	}
	if err == nil {
		err = failpoint.Hit(ctx, volumePoint(kind, "after"))
	}
	if err != nil {
		return err
	}
	l.cfg.Log.Info(doneMessages[kind], "snapshot", n.ID, "volume", n.Volume)
	return l.report(ctx, cluster.ReportVolumes{Snapshots: r})
}
