package restore

import (
	"maps"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file gives what an import has prepared the changes that the source has had since. It acts only
// until the project starts here, because a user's own changes may follow.

// changeVolume gives a prepared volume the source's present attributes.
func (x *projectImport) changeVolume(here *cluster.Volume, saved *cluster.SavedVolume) error {
	metadata := maps.Clone(saved.Metadata)
	if x.view.Unreplicable(here) != "" {
		delete(metadata, cluster.KeyReplicas)
	}
	op := &cluster.UpdateVolume{ID: here.ID, Name: &saved.Name, Description: &saved.Description, Metadata: &metadata, Bootable: &saved.Traits.Bootable}
	if !slices.Contains(x.source.SnapshotRoots, here.ID) && !maps.Equal(here.ImageMetadata, saved.ImageMetadata) {
		op.ImageMetadata = &saved.ImageMetadata
	}
	if here.Name == saved.Name && here.Description == saved.Description && here.Traits.Bootable == saved.Traits.Bootable &&
		maps.Equal(here.Metadata, metadata) && op.ImageMetadata == nil {
		return nil
	}
	return x.do(op)
}

// changeImage gives a prepared image the attributes of a new one.
func (x *projectImport) changeImage(here *cluster.Image, fresh cluster.Image) error {
	next := *here
	next.Name, next.Visibility, next.Protected, next.Hidden = fresh.Name, fresh.Visibility, fresh.Protected, fresh.Hidden
	next.Tags, next.Properties = fresh.Tags, fresh.Properties
	next.Format.MinDiskGiB, next.Format.MinRAMMiB = fresh.Format.MinDiskGiB, fresh.Format.MinRAMMiB
	if differences(here, &next) == "" {
		return nil
	}
	return x.do(&cluster.PutImage{Image: next})
}

// dropDeleted deletes the prepared volumes, images and server groups that the source no longer has.
// One with complete data may be the last copy of that, so it stays.
func (x *projectImport) dropDeleted() {
	drop := func(it resource, hasData bool, op cluster.Op) {
		if hasData {
			x.note("The %s %s stays with its data, although it is no longer part of the move.", it.kind, it.name)
		} else if err := x.do(op); err != nil {
			x.note("The %s %s stays, although it is no longer part of the move. %v", it.kind, it.name, err)
		}
	}
	moves := map[string]bool{}
	for _, v := range x.source.Volumes {
		moves[string(v.ID)] = true
	}
	for _, img := range x.source.Images {
		moves[string(img.ID)] = true
	}
	for _, g := range x.saved.Catalog.ServerGroups {
		moves[string(g.ID)] = true
	}
	for _, v := range slices.Collect(x.view.VolumesIn(x.project)) {
		if empty := v.Import == nil && v.Source == nil && v.Generation <= 1; !moves[string(v.ID)] && v.Status != cluster.VolumeDeleting {
			drop(named("volume", v.Name, v.ID), !empty && !v.Importing(), &cluster.DeleteVolume{ID: v.ID, Force: v.Importing()})
		}
	}
	for _, img := range slices.Collect(x.view.Images()) {
		if img.Owner == x.project && !moves[string(img.ID)] {
			drop(named("image", img.Name, img.ID), img.Status != cluster.ImageQueued, &cluster.DeleteImage{ID: img.ID})
		}
	}
	for _, g := range slices.Collect(x.view.ServerGroups(x.project)) {
		if !moves[string(g.ID)] && len(x.view.SiteOf(x.project).Here) == 0 {
			drop(named("server group", g.Name, g.ID), false, &cluster.DeleteServerGroup{ID: g.ID})
		}
	}
}
