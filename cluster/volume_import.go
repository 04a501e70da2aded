package cluster

import "cmp"

// VolumeImporting is the status of a volume that a client is filling. Cinder uses the word for a
// volume that is being filled from an image.
const VolumeImporting VolumeStatus = "downloading"

// VolumeImport records how much of a disk a client has written into a volume.
type VolumeImport struct {
	Source  string `json:"source"`            // identifies the content; the client chooses it
	Written int64  `json:"written,omitempty"` // the volume durably has all data below this offset
	Done    bool   `json:"done,omitempty"`

	// Pass names the current one of several passes over the disk. Only its requests are accepted, so
	// that a delayed write cannot replace the data of a later pass.
	Pass string `json:"pass,omitempty"`
}

// Importing reports whether a client may write to the volume. Nothing else uses or moves it meanwhile.
func (v *Volume) Importing() bool { return v.Import != nil && !v.Import.Done }

// checkNotImporting refuses other content for a volume whose import could continue on top of it.
func (v *Volume) checkNotImporting() *Error {
	if v.Importing() {
		return invalidVolume("The import into volume %s has not ended. Delete the volume, and use a new one.", v.ID)
	}
	return nil
}

// ImportVolume begins the import into a new, empty volume, or records its progress. Node writes the
// data, unless the volume has an owner already. The command is refused with Conflict if the volume's
// import has another source. Before the proposer sets Done, the volume's node has to refuse further writes.
type ImportVolume struct {
	ID     VolumeID     `json:"id"`
	Node   NodeID       `json:"node,omitempty"`
	Import VolumeImport `json:"import"`

	// A new Import.Pass without progress begins a pass. After, if set, must be the one that it replaces.
	After string `json:"after,omitempty"`
}

// Kind implements Op.
func (*ImportVolume) Kind() Kind { return 124 }

func (s volumeState) importVolume(o *ImportVolume) ([]string, *Error) {
	old, ok := s.t.volumes.Get(o.ID)
	switch {
	case !ok:
		return nil, missingVolume(o.ID)
	case o.Import.Source == "":
		return nil, Errorf(Invalid, "An import needs a source.")
	}
	if err := firstOf(checkText("The source", o.Import.Source), checkText("The pass", o.Import.Pass),
		checkAmount("The offset", o.Import.Written, 0, old.SizeGiB<<30)); err != nil {
		return nil, err
	}
	v, begins := old.Clone(), !o.Import.Done && o.Import.Written == 0
	switch {
	case old.Import == nil:
		if err := s.checkImport(old, o); err != nil {
			return nil, err
		}
		v.File.Node = cmp.Or(v.File.Node, o.Node)
		v.Generation++
	case old.Import.Source != o.Import.Source:
		return nil, Errorf(Conflict, "Volume %s holds the data of another source.", o.ID)
	case old.Import.Pass != o.Import.Pass && (!begins || o.After != "" && o.After != old.Import.Pass):
		return nil, Errorf(Conflict, "Another run has taken over the import into volume %s.", o.ID)
	case old.Import.Done, !o.Import.Done && o.Import.Written <= old.Import.Written && (o.Import.Pass == "" || o.Import.Pass == old.Import.Pass):
		return []string{string(o.ID)}, nil
	case old.Status != VolumeImporting:
		return nil, invalidVolume("Volume %s cannot be written: its status is %s.", o.ID, old.Status)
	}
	v.Import = new(o.Import)
	v.proceed()
	s.saveVolume(v)
	return []string{string(o.ID)}, nil
}

func (s volumeState) checkImport(v *Volume, o *ImportVolume) *Error {
	anyPool := s.t.allKnow(commandSet16)
	// Some pools create a volume's data at once. Whatever could write to it raises its generation.
	created := anyPool && v.Backend().NeedsOwner() && v.File.Node != "" && v.Generation == 1 &&
		(v.Status == VolumeAvailable || v.Status == VolumeCreating)
	switch {
	case !created && (v.Status != VolumeAvailable || v.File.Node != ""), anyPool && v.File.SizeGiB > 0 && !created,
		v.Source != nil || len(v.Attachments) > 0 || o.Import.Written != 0 || o.Import.Done:
		return invalidVolume("An import needs a new, empty volume, and volume %s is not one.", v.ID).Because(CauseImportType)
	case anyPool && v.Traits.Encrypted:
		return invalidVolume("An import needs a volume without encryption. Change the type of volume %s afterwards.", v.ID).Because(CauseImportType)
	case created:
		return nil
	case !anyPool && (v.Backend().ClusterWide() || v.Traits.Encrypted):
		return invalidVolume("An import needs a local volume without encryption. Change the type of volume %s afterwards.", v.ID).Because(CauseImportType)
	case o.Node == "":
		return Errorf(NoRoom, "No node can take a volume of %d GiB.", v.SizeGiB)
	}
	return s.checkVolumeFits(v, o.Node)
}
