package cluster

import (
	"bytes"
	"cmp"
	"slices"
)

// This file finds the consistent copies that a command has released, whichever command it was. It
// compares the servers and volumes that the command has stored with their former records.

// formerRecords are records that the present command has replaced, oldest first.
type formerRecords struct {
	instances []*Instance
	volumes   []*Volume
}

func (f *formerRecords) noteInstance(old *Instance) {
	if old.Replica != nil || old.Third != nil || len(old.Copies.Kept) > 0 || old.Op != nil && old.Op.Move != nil {
		f.instances = append(f.instances, old)
	}
}

func (f *formerRecords) noteVolume(old, v *Volume) {
	if old.File.At() != v.File.At() || old.File.Copy.At() != v.File.Copy.At() || rewritten(old, v) || !slices.Equal(old.Timeline, v.Timeline) {
		f.volumes = append(f.volumes, old)
	}
}

// formerTimelines describes the data of a copy by the records from before the present command, which
// may have begun new timelines. The server's ID is empty for a copy of one volume.
func (s instanceState) formerTimelines(server InstanceID, c KeptCopy) map[string]Timeline {
	if !s.t.allKnow(commandSet18) {
		return nil
	}
	all := map[string]Timeline{}
	if in, ok := s.t.instances.Get(server); ok {
		if i := slices.IndexFunc(s.former.instances, func(old *Instance) bool { return old.ID == server }); i >= 0 {
			in = s.former.instances[i]
		}
		all[string(server)] = s.t.dataAt(in, c.Time)
	}
	for _, file := range c.Volumes {
		v, ok := s.t.volumes.Get(file.ID)
		if i := slices.IndexFunc(s.former.volumes, func(old *Volume) bool { return old.ID == file.ID }); i >= 0 {
			v, ok = s.former.volumes[i], true
		}
		if ok {
			all[string(v.ID)] = s.t.dataAt(v, c.Time)
		}
	}
	return all
}

// rewritten reports whether a volume has been reimaged or has a new passphrase. Its earlier files are
// then of no use, and may hold what their owner wanted to erase or encrypt.
func rewritten(old, v *Volume) bool {
	return old.File.Edition != v.File.Edition || !bytes.Equal(old.Secret, v.Secret)
}

// setAsideReleased records the copies that the present command has released.
func (s instanceState) setAsideReleased() {
	former := s.former
	if len(former.instances)+len(former.volumes) == 0 || !s.t.allKnow(commandSet17) {
		return
	}
	seen := map[string]bool{}
	first := func(id string) bool { was := seen[id]; seen[id] = true; return !was }
	for _, old := range former.instances {
		if in, ok := s.t.instances.Get(old.ID); first(string(old.ID)) && ok {
			s.setAsideOfServer(old, in)
		}
	}
	for _, old := range former.volumes {
		if v, ok := s.t.volumes.Get(old.ID); first(string(old.ID)) && ok {
			s.setAsideOfVolume(old, v)
		}
	}
}

// NeverBuilt reports whether the instance's own disks cannot have data yet.
func (i *Instance) NeverBuilt() bool {
	return i.Times.Launched == 0 && (i.Status.VM == VMBuilding || i.Status.VM == VMError && i.Mode.Restore == "" && i.Copies.Count == 0)
}

// consistentCopies returns the sets of files from which an instance could be started. Its own disks,
// and those on the source of its move, have no Volumes.
func (t *tables) consistentCopies(in *Instance) []KeptCopy {
	all := slices.Clone(in.Copies.Kept)
	add := func(c KeptCopy) {
		if i := slices.IndexFunc(in.Images, isBootDisk); i >= 0 {
			c.Base = []BootImage{in.Images[i]}
		}
		all = append(all, c)
	}
	for _, r := range in.ScrubbedReplicas() {
		add(KeptCopy{Node: r.Node, Time: t.meta.Time, Epoch: r.Epoch, DiskGiB: r.DiskGiB, Volumes: r.Volumes, Note: "it was a replica"})
	}
	if in.Node == "" || in.NeverBuilt() || in.Wanted == WantDeleted || in.RunsFromBackup() {
		return all
	}
	const left = "the server has left this node"
	add(KeptCopy{Node: in.Node, Time: t.meta.Time, Epoch: in.DiskEpoch(), DiskGiB: in.Resources().DiskGiB, Note: left})
	if op := in.Op; op != nil && op.Move != nil && op.Kind != OpEvacuate && op.Move.From != in.Node {
		add(KeptCopy{Node: op.Move.From, Time: op.Began, Epoch: op.Move.WasDisk, DiskGiB: in.Spec.resourcesAs(&op.Move.Was).DiskGiB, Note: left})
	}
	return all
}

func (s instanceState) setAsideOfServer(old, in *Instance) {
	left := s.t.consistentCopies(in)
	for _, c := range s.t.consistentCopies(old) {
		stays := slices.ContainsFunc(left, func(l KeptCopy) bool { return l.Number == c.Number && c.Number != 0 || c.Number == 0 && l.sameFiles(c) })
		if stays {
			s.setAsideDetached(in, c)
			continue
		}
		if chosen, ok := s.t.setAsideNumbered(in.ID, c.Number); ok { // It was chosen for a recovery.
			if c.Number == old.RecoversFrom() && in.Node == c.Node {
				s.useUpCopy(in, chosen)
			}
			continue
		}
		r := in.ReplicaOn(c.Node)
		written := r != nil && r.Epoch == c.Epoch && r.State != ReplicaStale
		if written && (c.Number == 0 || !old.wasBehindOn(c.Node)) || in.continuesFrom(old, c) {
			continue
		}
		if c.Number == 0 && c.Volumes == nil {
			c.Volumes = s.t.volumesLeftOn(in, c.Node)
		}
		c.Volumes = slices.DeleteFunc(slices.Clone(c.Volumes), func(one ReplicaVolume) bool {
			v, ok := s.t.volumes.Get(one.ID)
			return !ok || v.usesPlace(VolumePlace{c.Node, one.Place})
		})
		if len(c.Volumes) == 0 && (in.Wanted == WantDeleted || in.Spec.Boot.Volume && !in.Spec.HasOwnEphemeral()) {
			continue
		}
		if c.Number == 0 {
			in = in.Clone()
			in.Copies.Count++
			c.Number, in.Revision = in.Copies.Count, s.t.meta.Index
			s.putInstance(in)
		}
		c.Pinned = false
		s.setAsideCopy(SetAsideCopy{Server: in.ID, Copy: c, Saved: written})
	}
	// A reverted move keeps the source's own disks, but fetches its volumes back from the destination.
	if op := old.Op; op != nil && op.Move != nil && old.Node != in.Node && op.Move.From == in.Node {
		for _, one := range s.t.volumesLeftOn(in, in.Node) {
			s.setAsideVolume(in.Node, one, op.Began, "it was the volume's file before its server moved")
		}
	}
}

// useUpCopy forgets a copy from which its server now runs. The volumes that have left the server since keep their part.
func (s instanceState) useUpCopy(in *Instance, c *SetAsideCopy) {
	s.dropSetAsideCopy(c)
	for _, file := range c.Copy.Volumes {
		v, exists := s.t.volumes.Get(file.ID)
		if !exists || c.Saved {
			continue
		}
		if _, attached := v.AttachmentTo(in.ID); !attached {
			rest := KeptCopy{Node: c.Copy.Node, Time: c.Copy.Time, Volumes: []ReplicaVolume{file}, Note: clip("it was in a copy of server "+in.Spec.Name, maxText)}
			rest.Timelines = c.Copy.Timelines
			s.setAsideCopy(SetAsideCopy{Copy: rest})
		}
	}
}

func (c *KeptCopy) sameFiles(other KeptCopy) bool {
	return c.Node == other.Node && c.Epoch == other.Epoch
}

// wasBehindOn reports whether the replica on a node was catching up, so that the node has saved its files.
func (i *Instance) wasBehindOn(node NodeID) bool {
	r := i.ReplicaOn(node)
	return r != nil && r.Behind
}

// continuesFrom reports whether a copy of the former record has become the instance's disks, or is its
// former disks that a rebuild or a resize on the same node has replaced.
func (i *Instance) continuesFrom(old *Instance, c KeptCopy) bool {
	swapped := old.Swaps() && old.Replica.Epoch == c.Epoch
	replaced := c.Number == 0 && c.Node == old.Node
	return c.Node == i.Node && (swapped || replaced || c.Epoch == i.DiskEpoch() || c.Number != 0 && c.Number == old.RecoversFrom())
}

// usesPlace reports whether a location has, or is getting, the volume's file or its second copy.
func (v *Volume) usesPlace(at VolumePlace) bool {
	return v.File.At() == at || v.File.Next == at || v.File.Copy.At() == at
}

// volumesLeftOn returns the files that an instance's volumes have left on a node in their last move.
func (t *tables) volumesLeftOn(in *Instance, node NodeID) (all []ReplicaVolume) {
	for v := range t.local(in.ID) {
		var newest *OrphanedFile
		for f := range prefixed(&t.orphanedFiles, key(string(node), string(v.ID), "")) {
			if f.Whole && (newest == nil || f.Place > newest.Place) {
				newest = f
			}
		}
		if newest != nil {
			all = append(all, ReplicaVolume{ID: v.ID, Place: newest.Place, SizeGiB: newest.SizeGiB, Storage: newest.Storage})
		}
	}
	return all
}

// setAsideDetached records the volumes that have left a replica which stays.
func (s instanceState) setAsideDetached(in *Instance, was KeptCopy) {
	if was.Number != 0 {
		return
	}
	for _, one := range was.Volumes {
		s.setAsideVolume(was.Node, one, s.t.meta.Time, "it was in the replica of server "+in.Spec.Name)
	}
}

func (s instanceState) setAsideOfVolume(old, v *Volume) {
	if rewritten(old, v) {
		s.forgetCopiesOf(v)
		return
	}
	if old.Backend().ClusterWide() || old.File.SizeGiB == 0 || v.File.Remove {
		return
	}
	note := "it was the volume's file"
	if s.t.isLost(old) && s.t.allKnow(commandSet18) {
		note += ", and was reported as lost"
	}
	s.setAsideVolume(old.File.Node, old.copyAt(old.File.Place), cmp.Or(old.wrongSince(), s.t.meta.Time), note)
	if c := old.File.Copy; c.Node != "" && (old.Join != JoinCopied || !s.t.mirrored(v)) { // Otherwise it is the replica's file now.
		file := old.copyAt(c.Place)
		file.SizeGiB = c.SizeGiB
		s.setAsideVolume(c.Node, file, cmp.Or(c.Old, s.t.meta.Time), "it was the volume's second copy")
	}
}

// setAsideVolume records a volume's file if its node may delete it, and it is no part of a server's copy.
func (s instanceState) setAsideVolume(node NodeID, file ReplicaVolume, consistent Time, note string) {
	orphan, ok := s.t.orphanedFiles.Get(orphanedFileKey(&OrphanedFile{Volume: file.ID, Node: node, Place: file.Place}))
	v, exists := s.t.volumes.Get(file.ID)
	if !ok || !exists || s.t.reserved(orphan) {
		return
	}
	has := func(c KeptCopy) bool { return c.hasFile(file.ID, VolumePlace{node, file.Place}) }
	for _, a := range v.Attachments {
		// A volume that is being detached cannot be recovered from its server's copies.
		if in, ok := s.t.instances.Get(a.Instance); ok && a.State != Detaching && slices.ContainsFunc(in.Copies.Kept, has) {
			return
		}
	}
	for c := range s.t.setAsideCopiesOf(string(file.ID)) {
		if !c.Saved && has(c.Copy) {
			return
		}
	}
	s.setAsideCopy(SetAsideCopy{Copy: KeptCopy{Node: node, Time: consistent, Volumes: []ReplicaVolume{file}, Note: clip(note, maxText)}})
}

// setAsideMovedDisk records an instance's own disk that a disk move is about to replace with a volume.
func (s instanceState) setAsideMovedDisk(in *Instance, disk string, v *Volume) {
	if !s.t.allKnow(commandSet17) || v.Secret != nil {
		return
	}
	c := KeptCopy{Node: in.Node, Time: s.t.meta.Time, Epoch: in.DiskEpoch(), Volumes: []ReplicaVolume{{ID: v.ID, SizeGiB: v.SizeGiB}},
		Note: "it was the server's own disk before its move to another pool"}
	if i := slices.IndexFunc(in.Images, isBootDisk); i >= 0 {
		c.Base = []BootImage{in.Images[i]}
	}
	s.setAsideCopy(SetAsideCopy{Server: in.ID, Disk: disk, Copy: c})
}

func (s instanceState) setAsideCopy(c SetAsideCopy) {
	if !s.node().hasNode(c.Copy.Node) {
		return
	}
	if c.Copy.Timelines == nil {
		c.Copy.Timelines = s.formerTimelines(c.Server, c.Copy)
	}
	s.t.meta.SetAsideCount++
	c.ID, c.Released = s.t.meta.SetAsideCount, s.t.meta.Time
	s.putSetAsideCopy(&c)
}

// forgetCopiesOf takes a volume that has been rewritten out of the copies that nobody has asked to keep.
func (s instanceState) forgetCopiesOf(v *Volume) {
	for _, c := range collect(s.t.setAsideCopiesOf(string(v.ID))) {
		if !s.t.recovers(c) {
			s.dropSetAsideCopy(c)
		}
	}
	for _, a := range v.Attachments {
		old, ok := s.t.instances.Get(a.Instance)
		if !ok || len(old.Copies.Kept) == 0 {
			continue
		}
		in := old.Clone()
		in.Copies.Kept, in.Revision = slices.Clone(in.Copies.Kept), s.t.meta.Index
		for i, c := range in.Copies.Kept {
			if !c.Pinned {
				in.Copies.Kept[i].Volumes = c.replica().without(v.ID).Volumes
			}
		}
		s.putInstance(in)
	}
}
