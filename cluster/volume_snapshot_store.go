package cluster

// StoreSnapshot is the report of a node that it has stored the data of a template's local snapshot as
// image data, which several nodes have. The snapshot then has that data as its Source, like the
// snapshot of a volume that was never written to, and no file any more. An image without an owner and
// with the snapshot's ID keeps the data replicated until the snapshot is deleted.
//
// It is refused with Stale if the snapshot has changed, or something is reading its file.
type StoreSnapshot struct {
	Node       NodeID     `json:"node"`
	ID         SnapshotID `json:"id"`
	Generation uint64     `json:"generation"`
	Data       *ImageData `json:"data,omitempty"`  // in the format qcow2
	Error      string     `json:"error,omitempty"` // why there is no Data; the file stays
}

// Kind implements Op.
func (*StoreSnapshot) Kind() Kind { return 940 }

// OnOneNode reports whether the snapshot is lost if its node is.
func (n *VolumeSnapshot) OnOneNode() bool {
	return !n.Backend().ClusterWide() && n.File.Node != "" && !n.File.Remove
}

// SnapshotAwaitsStoring reports whether a snapshot belongs to a template, and is still to be stored
// with StoreSnapshot. An encrypted one never is, because image data is not encrypted.
func (v *View) SnapshotAwaitsStoring(n *VolumeSnapshot) bool { return tablesOf(v).awaitsStoring(n) }

func (t *tables) awaitsStoring(n *VolumeSnapshot) bool {
	if n.For == nil || !n.OnOneNode() || n.Secret != nil {
		return false
	}
	img, ok := t.images.Get(n.For.Image)
	return ok && img.Template != nil
}

// MayStoreSnapshot reports whether StoreSnapshot would be accepted for a snapshot now.
func (v *View) MayStoreSnapshot(n *VolumeSnapshot) bool { return tablesOf(v).mayStoreSnapshot(n) }

func (t *tables) mayStoreSnapshot(n *VolumeSnapshot) bool {
	return t.awaitsStoring(n) && n.Status == SnapshotAvailable && n.Movable() && !t.isCopied("", n.ID) && !t.backingUp(n.Volume, n.ID)
}

func (s volumeState) storeSnapshot(o *StoreSnapshot) ([]string, *Error) {
	old, ok := s.t.snapshots.Get(o.ID)
	if !ok || old.File.Node != o.Node || old.Generation != o.Generation || !s.t.mayStoreSnapshot(old) {
		return nil, Errorf(Stale, "Snapshot %.64s was changed in the meantime, or is being read.", o.ID)
	}
	n := old.Clone()
	template, _ := s.t.images.Get(n.For.Image)
	if o.Data == nil {
		n.Fault = clip("The snapshot could not be copied to other nodes, which will be retried: "+o.Error, maxText)
		if old.Fault == "" {
			s.event().announceImage(template, "image.not_replicated", n.Fault)
		}
		s.saveSnapshot(n)
		return []string{string(o.ID)}, nil
	}
	img := Image{ID: ImageID(n.ID), Name: clip("volume of the template "+template.Name, maxText), Status: ImageActive,
		Visibility: Private, Hidden: true, Protected: true, Data: o.Data.clone(),
		Format: ImageFormat{Disk: "qcow2", Container: "bare", MinDiskGiB: n.SizeGiB}}
	if _, err := s.catalog().saveImage(&PutImage{Image: img}); err != nil {
		return nil, err
	}
	s.recallSnapshot(n)
	s.orphanSnapshotFile(n, n.File.Node)
	n.File, n.Fault = SnapshotFile{}, ""
	n.setBackend(old.Backend())
	n.Source = &VolumeSource{Image: img.ID, Root: img.Data.Root, Format: img.Format.Disk}
	n.Generation++
	s.saveSnapshot(n)
	return []string{string(o.ID)}, nil
}

// dropStoredData deletes the image that StoreSnapshot has made for a snapshot, if there is one.
func (s volumeState) dropStoredData(n *VolumeSnapshot) {
	if n.For == nil || n.Source == nil || n.Source.Image != ImageID(n.ID) {
		return
	}
	if img, ok := s.t.images.Get(n.Source.Image); ok && img.Owner == "" {
		s.catalog().dropImage(img)
	}
}
