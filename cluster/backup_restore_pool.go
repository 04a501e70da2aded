package cluster

// planRootVolume returns the volume of RestoreServerBackup.Root, if there is one, and lets the plan
// boot from it. The server is then like one whose root disk was moved to the volume's pool.
func (t *tables) planRootVolume(b *Backup, o *RestoreServerBackup, plan *RestoredServer) ([]NewVolume, *Error) {
	switch {
	case o.Root == nil:
		return nil, nil
	case !t.allKnow(commandSet16):
		return nil, Errorf(Conflict, "A root disk cannot be restored to another pool until all nodes are upgraded.")
	case o.Root.New == nil || plan.Boot.Volume:
		return nil, Errorf(Invalid, "Only a server's own root disk can be restored to a new root volume.")
	}
	in := &Instance{Spec: o.Spec}
	plan.applyTo(in)
	v, device := o.Root.New.Clone(), in.Spec.ownDevice(RootDiskID)
	v.Name, v.SizeGiB = clip(o.Server.Name, maxName/2)+"-"+RootDiskID, in.Spec.rootGiB(&in.Spec.Flavor)
	v.Traits.Bootable, v.ImageMetadata = true, t.rootImageMetadata(in)
	root := NewVolume{New: v, Attachment: Attachment{
		ID: o.Root.Attachment.ID, Bus: device.Bus, Tag: device.Tag, BootIndex: device.BootIndex,
		Boot: true, FlavorRoot: true, DeleteOnTermination: true, Replaces: RootDiskID,
	}}
	plan.Boot.markMoved(RootDiskID)
	plan.Image, plan.Images = "", withoutBootDisk(plan.Images)
	return []NewVolume{root}, checkNewRestoredVolume(b, RootDiskID, root)
}
