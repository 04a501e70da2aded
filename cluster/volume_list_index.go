package cluster

import (
	"iter"
	"strings"
)

// attachmentRef is the position of an attachment in Volume.Attachments.
type attachmentRef struct {
	volume VolumeID
	index  int
}

func attachmentAgeKey(p ProjectID, v *Volume, a *Attachment) string {
	return key(bornKey(p, a.At, string(a.ID)), string(v.ID))
}

func volumeNameKey(p ProjectID, v *Volume) string {
	return key(string(p), v.Name, bornKey("", v.Times.Created, string(v.ID)))
}

// indexForLists adds a volume to the indexes from which names, attachments and messages are listed.
func (t *tables) indexForLists(v *Volume) {
	if v.Name != "" {
		t.volumesNamed.Set(volumeNameKey(v.Project, v), v.ID)
		t.volumesNamed.Set(volumeNameKey("", v), v.ID)
	}
	if v.Fault != "" {
		t.faultyVolumes.Set(key(string(v.Project), string(v.ID)), v.ID)
	}
	for i := range v.Attachments {
		a, ref := &v.Attachments[i], attachmentRef{v.ID, i}
		t.attachments.Set(key(string(a.ID), string(v.ID)), ref)
		t.attachmentsIn.Set(attachmentAgeKey(v.Project, v, a), ref)
		t.attachmentsIn.Set(attachmentAgeKey("", v, a), ref)
	}
}

func (t *tables) unindexForLists(v *Volume) {
	if v.Name != "" {
		t.volumesNamed.Delete(volumeNameKey(v.Project, v))
		t.volumesNamed.Delete(volumeNameKey("", v))
	}
	if v.Fault != "" {
		t.faultyVolumes.Delete(key(string(v.Project), string(v.ID)))
	}
	for i := range v.Attachments {
		a := &v.Attachments[i]
		t.attachments.Delete(key(string(a.ID), string(v.ID)))
		t.attachmentsIn.Delete(attachmentAgeKey(v.Project, v, a))
		t.attachmentsIn.Delete(attachmentAgeKey("", v, a))
	}
}

// VolumeAttachment is an attachment with its volume.
type VolumeAttachment struct {
	Volume     *Volume
	Attachment *Attachment
}

func (t *tables) attachmentAt(ref attachmentRef) VolumeAttachment {
	v, _ := t.volumes.Get(ref.volume)
	return VolumeAttachment{v, &v.Attachments[ref.index]}
}

// Attachment finds an attachment by ID among the volumes of a project, or of all if p is empty.
func (v *View) Attachment(p ProjectID, id AttachmentID) (VolumeAttachment, bool) {
	t := tablesOf(v)
	for ref := range prefixed(&t.attachments, string(id)+sep) {
		if x := t.attachmentAt(ref); x.Attachment.ID == id && (p == "" || p == x.Volume.Project) {
			return x, true
		}
	}
	return VolumeAttachment{}, false
}

// AttachmentsIn yields the attachments of a project's volumes, or of all if p is empty, newest
// first. It begins at first, unless that is nil.
//
//go:noinline
func (v *View) AttachmentsIn(p ProjectID, first *Attachment) iter.Seq[VolumeAttachment] {
	prefix := string(p) + sep
	start := prefix
	if first != nil {
		start = bornKey(p, first.At, string(first.ID))
	}
	return func(yield func(VolumeAttachment) bool) {
		t := tablesOf(v)
		t.attachmentsIn.Ascend(start, func(k string, ref attachmentRef) bool {
			return strings.HasPrefix(k, prefix) && yield(t.attachmentAt(ref))
		})
	}
}

// SnapshotsFrom is SnapshotsIn, beginning at first.
func (v *View) SnapshotsFrom(p ProjectID, first *VolumeSnapshot) iter.Seq[*VolumeSnapshot] {
	start := bornKey(p, first.Times.Created, string(first.ID))
	return resolvedSince(&tablesOf(v).snapshotsIn, &tablesOf(v).snapshots, string(p)+sep, start)
}

// VolumesNamed is VolumesIn for the volumes with a name, which must not be empty.
func (v *View) VolumesNamed(p ProjectID, name string) iter.Seq[*Volume] {
	return resolved(&tablesOf(v).volumesNamed, &tablesOf(v).volumes, key(string(p), name, ""))
}

// FaultyVolumes yields the volumes that have a Fault: those of a project, or all if p is empty.
func (v *View) FaultyVolumes(p ProjectID) iter.Seq[*Volume] {
	return resolved(&tablesOf(v).faultyVolumes, &tablesOf(v).volumes, projectPrefix(p))
}

// FaultySnapshots is FaultyVolumes for snapshots.
func (v *View) FaultySnapshots(p ProjectID) iter.Seq[*VolumeSnapshot] {
	return resolved(&tablesOf(v).faultySnapshots, &tablesOf(v).snapshots, projectPrefix(p))
}

// projectPrefix selects a project's keys, or all keys if p is empty.
func projectPrefix(p ProjectID) string {
	if p == "" {
		return ""
	}
	return string(p) + sep
}
