package diskcopies

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/setaside"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// askEvery is the time between two queries of a guest's error counts, in case an event was lost.
const askEvery = 30 * time.Second

// BeforeUse implements reconcile.Disks.
func (g *Guard) BeforeUse(ctx context.Context, in *cluster.Instance, built, starts bool) error {
	view, _ := g.Cluster.Latest()
	now, ok := view.Instance(in.ID)
	if !ok || now.Node != g.Node || now.Epoch != in.Epoch {
		return cluster.Errorf(cluster.Stale, "instance %s was changed in the meantime", in.ID)
	}
	if (now.HasOtherCopy() || arrivesInSwap(now)) && !now.RunsFromBackup() {
		if err := g.checkStopped(ctx, view, now, built, starts); err != nil {
			return err
		}
	}
	for _, id := range append(setaside.OwnDisksOf(now), virt.DiskSwap) {
		if id != virt.DiskRoot && now.ChangesOwnDisks() { // A resize is about to replace or extend it.
			if err := g.forgetMark(in.ID, id); err != nil {
				return err
			}
		}
	}
	if !starts {
		return nil
	}
	if err := view.CheckStart(now); err != nil {
		return err
	}
	return g.forgetMarks(in.ID)
}

// arrivesInSwap reports whether an instance is about to use what was its replica, while the source of
// its move still has its disks.
func arrivesInSwap(in *cluster.Instance) bool {
	return in.Op != nil && in.Op.Step == cluster.StepFinishing && in.Op.Move.Swap
}

// checkStopped checks the disks of a guest that is off, and returns an error if they must not be used.
func (g *Guard) checkStopped(ctx context.Context, view *cluster.View, in *cluster.Instance, built, starts bool) error {
	files, err := g.primaryFiles(view, in)
	if err != nil {
		return err
	}
	// The driver would replace a missing root disk with an empty one.
	exists := built || in.Epochs.Disk != 0 || arrivesInSwap(in) || in.CurrentReplica() != nil
	files = slices.DeleteFunc(files, func(f file) bool { return f.volume == nil && !exists })
	if _, err := g.mirrored(ctx, in.ID); !errors.Is(err, virt.ErrNotRunning) {
		return err // An earlier start has succeeded after all.
	}
	changed, err := g.findChange(in, files)
	if err != nil {
		return err
	}
	if built && !starts && in.Op == nil {
		g.MarkStopped(in) // The server may be reported as stopped already.
	}
	report := &cluster.ReportDiskDamage{Stopped: true}
	if d := in.Copies.Damage; d != nil {
		report.Note = d.Note
	} else {
		found, err := findDamage(ctx, files)
		if err != nil {
			return err
		}
		report.Note, report.Volume = found.note, found.volume
	}
	if report.Note == "" {
		report.Note, report.Changed = changed, true
	}
	if report.Note == "" {
		return nil
	}
	if err := g.report(ctx, in, report); err != nil {
		return err
	}
	if err := g.forgetMarks(in.ID); err != nil { // The operator may accept the change.
		return err
	}
	return cluster.Errorf(cluster.Unavailable, "a disk is damaged")
}

// BeforeChange returns an error if a disk of a stopped instance has changed. It is called before the
// disks are moved or a volume is extended, after which the marks no longer apply. grows is that volume.
func (g *Guard) BeforeChange(ctx context.Context, id cluster.InstanceID, grows cluster.VolumeID) error {
	view, _ := g.Cluster.Latest()
	in, ok := view.Instance(id)
	if !ok || in.Node != g.Node || !in.HasOtherCopy() {
		return nil
	}
	refusal := cluster.Errorf(cluster.Unavailable, "a disk of instance %s is damaged", id)
	if in.Copies.Damage != nil {
		return refusal
	}
	var volumes []cluster.ReplicaVolume
	for v, a := range view.VolumesOf(id) {
		if !v.Backend().ClusterWide() && v.File.Node == g.Node && a.State == cluster.Attached {
			volumes = append(volumes, cluster.ReplicaVolume{ID: v.ID, Place: v.File.Place, Storage: v.Traits.Storage})
		}
	}
	files, err := g.filesAt(view, in, in.DiskEpoch(), volumes)
	if err != nil {
		return err
	}
	why, err := g.findChange(in, files)
	if err != nil {
		return err
	}
	if why == "" {
		return g.forgetMark(id, virt.DiskID(grows))
	}
	report := &cluster.ReportDiskDamage{Note: why, Changed: true, Stopped: true}
	if found, _ := findDamage(ctx, files); found.note != "" { // Nobody has to decide whether that was intended.
		report.Note, report.Volume, report.Changed = found.note, found.volume, false
	}
	if g.report(ctx, in, report) == nil {
		_ = g.forgetMarks(id) // At worst the operator has to accept the change twice.
	}
	return refusal
}

// damage is what is wrong with one disk. It is zero if nothing is.
type damage struct {
	note   string
	volume cluster.VolumeID // empty for an instance's own disk
}

func (f file) damaged(why string) damage {
	d := damage{note: f.name() + " is damaged: " + why}
	if f.volume != nil {
		d.volume = f.volume.ID
	}
	return d
}

// findDamage describes the first damaged one of some files that nothing writes to.
func findDamage(ctx context.Context, files []file) (damage, error) {
	for _, f := range files {
		if f.optional() && missing(f.path) {
			continue
		}
		why, err := disk.FindDamage(ctx, f.path, f.format, f.minBytes)
		if err != nil {
			return damage{}, fmt.Errorf("check %s: %w", f.name(), err)
		}
		if why != "" {
			return f.damaged(why), nil
		}
	}
	return damage{}, nil
}

func (g *Guard) mirrored(ctx context.Context, id cluster.InstanceID) (map[virt.DiskID]virt.MirrorState, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return g.Driver.Mirrored(ctx, id)
}

func (g *Guard) report(ctx context.Context, in *cluster.Instance, r *cluster.ReportDiskDamage) error {
	r.Node, r.ID, r.Epoch, r.Generation, r.Note = g.Node, in.ID, in.Epoch, in.Generation, cluster.OneLine(r.Note)
	g.Log.Error("found a damaged disk, its other copies are kept", "instance", in.ID, "why", r.Note)
	return loop.Propose(ctx, g.Cluster, r)
}

// guestWatcher returns the pass that reports the I/O errors of replicated guests.
func (g *Guard) guestWatcher() func(context.Context, *cluster.View) {
	var asked time.Time
	return func(ctx context.Context, view *cluster.View) {
		thorough := time.Since(asked) > askEvery
		if thorough {
			asked = time.Now()
		}
		for in := range view.ProtectedOn(g.Node) {
			if in.Replica == nil || in.Copies.Damage != nil || in.Status.Power != cluster.PowerRunning {
				continue
			}
			if in.Status.Task != cluster.TaskNone { // The errors may be those of a guest that is being replaced.
				continue
			}
			found, err := g.findFailure(ctx, view, in, thorough)
			if found.note != "" {
				err = g.reportRunning(ctx, in, found)
			}
			if err != nil && !errors.Is(err, virt.ErrNotRunning) && !loop.Superseded(err) && ctx.Err() == nil {
				g.Log.Warn("failed to check guest for disk errors, will retry", "instance", in.ID, "err", err)
			}
		}
	}
}

// findFailure describes an I/O error that a running guest has had on a local disk.
func (g *Guard) findFailure(ctx context.Context, view *cluster.View, in *cluster.Instance, thorough bool) (damage, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	failed, err := g.Driver.FailedDisks(ctx, in.ID, thorough)
	if len(failed) == 0 {
		return damage{}, err
	}
	files, err := g.filesAt(view, in, in.DiskEpoch(), nil)
	for _, v := range view.SettledVolumes(in) { // A pool whose disk has failed gives no paths.
		files = append(files, file{id: virt.DiskID(v.ID), volume: v})
	}
	for _, f := range files {
		if slices.Contains(failed, f.id) && (f.volume == nil || !f.volume.Traits.ReadOnly) {
			return f.damaged("the guest has had an I/O error on it"), nil
		}
	}
	return damage{}, err
}

// reportRunning reports damage under a running guest. The error may have ended a mirror.
func (g *Guard) reportRunning(ctx context.Context, in *cluster.Instance, found damage) error {
	report := &cluster.ReportDiskDamage{Note: found.note, Volume: found.volume, Unmirrored: true}
	if r := in.CurrentReplica(); r != nil {
		states, err := g.mirrored(ctx, in.ID)
		if err != nil {
			return err
		}
		ready := 0
		for _, s := range states {
			if s == virt.MirrorReady {
				ready++
			}
		}
		report.Unmirrored = ready < len(setaside.OwnDisksOf(in))+len(r.Volumes)
	}
	return g.report(ctx, in, report)
}

// Verify implements mirror.Copies.
func (g *Guard) Verify(ctx context.Context, id cluster.InstanceID, readAll bool) error {
	view, _ := g.Cluster.Latest()
	in, ok := view.Instance(id)
	if !ok || in.Node != g.Node {
		return nil
	}
	found, err := g.findFailure(ctx, view, in, true)
	if errors.Is(err, virt.ErrNotRunning) && readAll && in.DisksAtRest() {
		err = nil
	}
	if found.note == "" && err == nil && readAll {
		found, err = g.findUnreadable(ctx, view, in)
	}
	if found.note == "" {
		return err
	}
	return errors.Join(errors.New(found.note), g.reportRunning(ctx, in, found))
}

// findUnreadable maps and reads the disks of a running guest, and describes the first that fails.
func (g *Guard) findUnreadable(ctx context.Context, view *cluster.View, in *cluster.Instance) (damage, error) {
	files, err := g.primaryFiles(view, in)
	for _, f := range files {
		if mapper, able := g.Driver.(virt.Resyncer); able {
			if _, err := mapper.Unmirrored(ctx, in.ID, f.id); errors.Is(err, virt.ErrDamaged) {
				return f.damaged("its file cannot be mapped"), nil
			} else if err != nil {
				return damage{}, err
			}
		}
		if why, err := disk.FindUnreadable(ctx, f.path); why != "" {
			return f.damaged(why), nil
		} else if err != nil {
			return damage{}, err
		}
	}
	return damage{}, err
}
