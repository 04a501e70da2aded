package cluster

import (
	"cmp"
	"slices"
)

// CheckDependents returns Conflict if the op would delete what a template or a server's snapshot needs. The
// message names that. A forced deletion is an administrator's last resort, and passes.
func (v *View) CheckDependents(op Op) error {
	t := tablesOf(v)
	var err *Error
	switch o := op.(type) {
	case *DeleteVolumeSnapshot:
		if n, ok := t.snapshots.Get(o.ID); ok && !o.Force {
			err = t.checkNotInTemplate(n)
		}
	case *DeleteVolume:
		if volume, ok := t.volumes.Get(o.ID); ok && !o.Force {
			err = t.checkVolumeUnneeded(volume, o.Cascade)
		}
	case *DeleteVolumeGroup:
		for _, volume := range t.keptVolumes(o.ID) {
			if o.Volumes && err == nil {
				err = t.checkVolumeUnneeded(volume, true)
			}
		}
	}
	if err != nil {
		return err
	}
	return nil
}

// CheckNoTemplate returns Conflict for the image of a template, which a request to delete an image does not mean.
func (i *Image) CheckNoTemplate() error {
	if i.Template == nil {
		return nil
	}
	return Errorf(Conflict, "Image %s holds the template %q.", i.ID, i.Name).
		WithHint(" To delete both, run `kilonova template delete %s`.", i.ID).WithRemedy(RemedyDeleteTemplate, string(i.ID))
}

func (t *tables) checkNotInTemplate(n *VolumeSnapshot) *Error {
	if n.For == nil || n.File.Remove {
		return nil
	}
	if img, ok := t.images.Get(n.For.Image); ok && img.Template != nil {
		return Errorf(Conflict, "Snapshot %s is a part of the template %q.", n.ID, img.Name).
			WithHint(" It is deleted with `kilonova template delete %s`.", img.ID).WithRemedy(RemedyDeleteTemplate, string(img.ID))
	}
	return nil
}

// checkVolumeUnneeded leaves it to Apply to refuse a volume that is attached, or whose snapshots are to stay.
func (t *tables) checkVolumeUnneeded(v *Volume, withSnapshots bool) *Error {
	if len(v.Attachments) > 0 || v.File.Remove {
		return nil
	}
	for n := range resolved(&t.snapshotsOf, &t.snapshots, string(v.ID)+sep) {
		if err := t.checkNotInTemplate(n); err != nil && withSnapshots && n.Project == v.Project {
			return err
		}
	}
	for n := range values(&t.serverSnapshots) {
		if n.Project != v.Project || !n.hasData() || n.Saved == nil ||
			!slices.ContainsFunc(n.Saved.Volumes, func(saved SavedVolume) bool { return saved.ID == v.ID }) {
			continue
		}
		if in, ok := t.instances.Get(n.Server); ok && in.Wanted != WantDeleted {
			return Errorf(Conflict, "Volume %s cannot be deleted, because server %q needs it to roll back to its snapshot %q. "+
				"Delete that first", cmp.Or(v.Name, string(v.ID)), in.Spec.Name, n.Name).
				WithHint(", with `kilonova snapshot delete %s %s`.", in.ID, n.ID)
		}
	}
	return nil
}
