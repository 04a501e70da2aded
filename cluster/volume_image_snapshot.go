package cluster

import (
	"bytes"
	"encoding/json"
	"slices"
)

// MappedDisk is a MappedDevice with the fields that command set 11 added.
type MappedDisk struct {
	MappedDevice
	Bus  string `json:"disk_bus,omitempty"`
	Kind string `json:"device_type,omitempty"` // cdrom; empty means disk
}

// Boots reports whether the disk has boot index 0.
func (d *MappedDisk) Boots() bool { return d.Boot != nil && *d.Boot == 0 }

// MappedDisks is like Mapping, but reads every field and up to MaxVolumes entries.
func (i *Image) MappedDisks() ([]MappedDisk, bool) {
	var all []MappedDisk
	if json.Unmarshal([]byte(i.Properties[propMapping]), &all) != nil || len(all) > MaxVolumes {
		return nil, false
	}
	return all, slices.ContainsFunc(all, func(d MappedDisk) bool { return d.Boots() })
}

// mappedDisks is MappedDisks for Apply, which must read what Mapping reads while a node of 0.1.0 has a
// record, even one that a quorum recovery has removed.
func (t *tables) mappedDisks(i *Image) ([]MappedDisk, bool) {
	if t.nodes.Len() > 0 && !slices.ContainsFunc(collect(values(&t.floorNodes)), func(set uint32) bool { return set < commandSet11 }) {
		return i.MappedDisks()
	}
	devices, ok := i.Mapping()
	all := make([]MappedDisk, len(devices))
	for n, d := range devices {
		all[n].MappedDevice = d
	}
	return all, ok
}

// RootSnapshot returns the volume snapshot that holds the root disk of an image of a volume-backed
// server. Such an image has no data of its own. For any other image it returns false.
func (i *Image) RootSnapshot() (SnapshotID, bool) {
	if i.Data != nil || i.Status != ImageActive {
		return "", false
	}
	disks, _ := i.MappedDisks()
	for _, d := range disks {
		if d.Boots() && d.Source == "snapshot" {
			return d.Snapshot, true
		}
	}
	return "", false
}

// reimageSource returns what a volume is made from when it is reimaged with an image.
func (t *tables) reimageSource(image ImageID) *VolumeSource {
	if img, ok := t.images.Get(image); ok && t.allKnow(commandSet11) {
		if id, ok := img.RootSnapshot(); ok {
			return &VolumeSource{Snapshot: id}
		}
	}
	return &VolumeSource{Image: image}
}

// checkRestorable refuses to reimage a volume from a snapshot that the volume's node cannot copy.
// The volume v has its new source and its old file.
func (s volumeState) checkRestorable(v *Volume) *Error {
	n, _ := s.t.snapshots.Get(v.Source.Snapshot)
	if !bytes.Equal(n.Secret, v.Secret) {
		return invalidVolume("Volume %s and snapshot %s are not encrypted with the same key. Create a new volume from the image.", v.ID, n.ID)
	}
	if !v.Source.Copies() || v.File.Node == n.File.Node {
		return nil
	}
	if v.File.Node == "" {
		v.File.Node = n.File.Node
		return s.checkVolumeFits(v, v.File.Node)
	}
	if node, ok := s.t.nodes.Get(v.File.Node); ok && n.Backend().ClusterWide() && node.ReachesBackend(n.Backend()) {
		return nil
	}
	return Errorf(Conflict, "Volume %s is on node %s, which cannot read snapshot %s on node %s. Migrate the volume or its server there first.",
		v.ID, s.t.hostInText(v.File.Node), n.ID, s.t.hostInText(n.File.Node))
}
