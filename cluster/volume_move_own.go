package cluster

import (
	"cmp"
	"maps"
	"slices"
)

// replaceOwnDisk gives a server the target of a move as a volume, in the place of its own disk.
func (s volumeState) replaceOwnDisk(m *DiskMove) {
	old, _ := s.t.instances.Get(m.Instance)
	in, root, now := old.Clone(), m.Disk == RootDiskID, s.t.meta.Time
	entry := in.Spec.ownDevice(m.Disk)
	s.t.meta.AttachmentCount++
	v := &Volume{
		ID: m.Volume, Generation: 1, Project: in.Project, User: in.User, Name: clip(in.Spec.Name, maxText/2) + "-" + m.Disk,
		SizeGiB: m.SizeGiB, Status: VolumeInUse, Traits: VolumeTraits{Bootable: root}, Times: VolumeTimes{Created: now},
		File: VolumeFile{Node: m.Run.Node, SizeGiB: m.SizeGiB, Place: m.Run.Place, Given: m.Run.Place},
		Attachments: []Attachment{{
			ID: AttachmentID(derivedUUID(m.ID, "attachment")), Instance: in.ID, Number: s.t.meta.AttachmentCount,
			Device: entry.Device, Bus: entry.Bus, Tag: entry.Tag, BootIndex: entry.BootIndex, State: Attached, At: now,
			Boot: root, FlavorRoot: root, DeleteOnTermination: true, Replaces: m.Disk,
		}},
	}
	if s.t.allKnow(CommandSet20) { // The replica's file has the next place, even if the replica has left the move.
		v.File.Given++
	}
	v.Timeline = s.t.continueFrom(v, s.t.presentData(in))
	s.takeMovedType(v, m)
	s.instance().setAsideMovedDisk(in, m.Disk, v)
	if root {
		v.ImageMetadata = s.t.rootImageMetadata(in)
		in.Spec.Image, in.Images, in.Epochs.RootMoved = "", withoutBootDisk(in.Images), in.Epoch
	}
	in.Spec.Boot.markMoved(m.Disk)
	in.Generation++
	s.saveVolume(v)
	s.instance().saveInstance(in)
}

func withoutBootDisk(images []BootImage) []BootImage {
	if rest := slices.DeleteFunc(slices.Clone(images), isBootDisk); len(rest) > 0 {
		return rest
	}
	return nil
}

// rootImageMetadata describes the image of a server's root disk, which may have been deleted.
func (t *tables) rootImageMetadata(in *Instance) map[string]string {
	all := map[string]string{"image_id": string(in.Spec.Image)}
	if img, ok := t.images.Get(in.Spec.Image); ok && img.Format.Disk != "iso" {
		all = VolumeImageMetadata(img)
	}
	for _, k := range slices.Sorted(maps.Keys(in.Spec.Boot.Properties)) {
		if len(all) < maxProperties {
			all[k] = in.Spec.Boot.Properties[k]
		}
	}
	return all
}

// movedRoot reports whether an instance boots from a volume that was its own root disk.
func (t *tables) movedRoot(id InstanceID) bool {
	return slices.ContainsFunc(collect(resolved(&t.volumesOf, &t.volumes, string(id)+sep)), func(v *Volume) bool {
		return v.Replaces() == RootDiskID
	})
}

// Replaces returns the Attachment.Replaces of the volume, or "" if it is detached.
func (v *Volume) Replaces() string {
	if len(v.Attachments) == 0 {
		return ""
	}
	return v.Attachments[0].Replaces
}

// InImages reports whether an image of the volume's server includes it. Ephemeral and swap disks come
// from the flavor of each new server instead.
func (v *Volume) InImages() bool { return v.Replaces() == "" || v.Replaces() == RootDiskID }

// ownDevice returns how the guest sees one of its own disks. Without a layout, those disks come
// first, in their order.
func (p *Spec) ownDevice(id string) LocalDevice {
	if p.Boot.Layout != nil {
		return p.Boot.Layout.Find(id)
	}
	n := slices.IndexFunc(p.flavorDisks(&p.Flavor), func(d flavorDisk) bool { return d.id == id })
	return LocalDevice{ID: id, Device: devicePrefix(&Attachment{Bus: p.Boot.Properties["hw_disk_bus"]}) + letter(n)}
}

// checkDetachable refuses to detach a volume that is moving, or that is a disk of the server's flavor.
func (v *Volume) checkDetachable() *Error {
	switch name := cmp.Or(v.Name, string(v.ID)); {
	case v.Move != "":
		return Errorf(Conflict, "Volume %s cannot be detached while it moves to another pool.", name)
	case v.Replaces() != "":
		return Errorf(Invalid, "Volume %s is the server's %s disk, and cannot be detached.", name, v.Replaces())
	}
	return nil
}
