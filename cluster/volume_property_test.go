package cluster

import "pgregory.net/rapid"

// drawVolumeOp makes, gives, takes, copies and removes volumes of a property test.
func drawVolumeOp(t *rapid.T, v *View) Op {
	id := pick(t, "volume", "v1", "v2", "v3", "v4")
	instance := pick(t, "instance", InstanceID("a"), "b", "c", "d")
	snapshot := pick(t, "snapshot", SnapshotID("s1"), "s2")
	switch rapid.IntRange(0, 14).Draw(t, "volume op") {
	case 0, 1:
		return drawNewVolume(t, id)
	case 2:
		return &DeleteVolume{ID: VolumeID(id), Force: rapid.Bool().Draw(t, "force"), Cascade: rapid.Bool().Draw(t, "cascade")}
	case 3:
		return &ExtendVolume{ID: VolumeID(id), SizeGiB: rapid.Int64Range(1, 90).Draw(t, "size"), InUse: rapid.Bool().Draw(t, "in use")}
	case 4, 5:
		o := &AttachVolume{Volume: VolumeID(id), Attachment: Attachment{ID: AttachmentID(id + string(instance)), Instance: instance,
			DeleteOnTermination: rapid.Bool().Draw(t, "goes")}}
		if _, exists := v.Volume(o.Volume); !exists {
			o.New = &someVolume(id).Volume
			o.New.Type = pick(t, "type", "local", "shared")
		}
		return o
	case 6:
		return &DetachVolume{Volume: VolumeID(id), Instance: instance}
	case 7:
		if rapid.Bool().Draw(t, "about groups") {
			return drawVolumeGroupOp(t, VolumeID(id))
		}
		return &CreateVolumeSnapshot{Force: rapid.Bool().Draw(t, "force"),
			Snapshot: VolumeSnapshot{ID: snapshot, Volume: VolumeID(id), Project: home, User: root}}
	case 8:
		if n, ok := v.Snapshot(snapshot); ok && rapid.Bool().Draw(t, "revert") {
			return &RevertVolume{ID: n.Volume, Snapshot: snapshot}
		}
		return &DeleteVolumeSnapshot{ID: snapshot, Force: rapid.Bool().Draw(t, "force")}
	case 9:
		o := &CaptureVolumes{ID: instance, What: pick(t, "what", OpSnapshot, OpBackup), Together: rapid.Bool().Draw(t, "together"),
			Image: Image{ID: "mapped", Name: "mapped", Visibility: Private}}
		for vol := range v.VolumesOf(instance) {
			o.Snapshots = append(o.Snapshots, NamedSnapshot{Volume: vol.ID, ID: SnapshotID("m-" + string(vol.ID))})
		}
		return o
	case 11:
		if _, ok := v.Snapshot(snapshot); ok && rapid.Bool().Draw(t, "the snapshot") {
			return &MoveSnapshot{ID: snapshot, Node: pick(t, "to", first, "n2", "n3")}
		}
		if rapid.Bool().Draw(t, "copy") {
			return &CopyVolume{ID: VolumeID(id), Node: pick(t, "to", first, "n2", "n3")}
		}
		return &MoveVolume{ID: VolumeID(id), Node: pick(t, "to", first, "n2", "n3")}
	case 10:
		if rapid.Bool().Draw(t, "by hand") {
			return &UpdateVolume{ID: VolumeID(id), Status: pick(t, "status", VolumeInUse, VolumeAvailable, VolumeError, VolumeErrorExtending)}
		}
		return &UpdateVolume{ID: VolumeID(id), Metadata: &map[string]string{KeyReplicas: pick(t, "replicas", "1", "2")}}
	case 12:
		return &ReassignVolumes{From: pick(t, "from", first, "n2"), To: pick(t, "to", first, "n2", "n3"), Volumes: []VolumeID{VolumeID(id), "v1"},
			Snapshots: []SnapshotID{snapshot}}
	}
	if rapid.IntRange(0, 2).Draw(t, "about transfers") == 0 {
		return drawTransferOp(t, VolumeID(id))
	}
	if rapid.Bool().Draw(t, "about types") {
		return drawTypeOp(t, v)
	}
	return drawVolumeReport(t, v)
}

func drawNewVolume(t *rapid.T, id string) *CreateVolume {
	o := someVolume(id)
	o.Volume.Type = pick(t, "type", DefaultVolumeType, "local-multiattach", "shared", "t1")
	o.Volume.SizeGiB = rapid.Int64Range(1, 40).Draw(t, "size")
	if rapid.Bool().Draw(t, "asks for a copy") {
		o.Volume.Metadata = map[string]string{KeyReplicas: "2"}
	}
	switch rapid.IntRange(0, 3).Draw(t, "source") {
	case 0:
		o.Volume.Source = &VolumeSource{Volume: pick(t, "original", VolumeID("v1"), "v2")}
	case 1:
		o.Volume.Source = &VolumeSource{Snapshot: pick(t, "original snapshot", SnapshotID("s1"), "s2")}
	case 2:
		o.Volume.Source = &VolumeSource{Image: disk}
	}
	return o
}

// drawVolumeReport says that something became of what is wanted on a node, or that it could not.
func drawVolumeReport(t *rapid.T, v *View) Op {
	node := pick(t, "node", first, NodeID("n2"), "n3")
	why := pick(t, "error", "", "", "", "broken")
	r := &ReportVolumes{Node: node}
	for vol := range v.VolumesOn(node) {
		one := VolumeReport{ID: vol.ID, Generation: vol.Generation, Gone: vol.File.Remove || rapid.Bool().Draw(t, "gone"), Error: why}
		if why == "" {
			one.SizeGiB = vol.SizeGiB
		}
		r.Volumes = append(r.Volumes, one)
	}
	for vol := range v.VolumesComing(node) {
		one := VolumeReport{ID: vol.ID, Generation: vol.Generation, Error: why}
		if why == "" {
			one.Came = vol.File.Next.Place
		}
		r.Volumes = append(r.Volumes, one)
	}
	for vol := range v.VolumesCopiedTo(node) {
		if place, due := v.VolumeCopyDue(vol, node); due {
			r.Volumes = append(r.Volumes, VolumeReport{ID: vol.ID, Generation: vol.Generation, Copied: place, SizeGiB: vol.File.SizeGiB, Error: why})
		}
	}
	for left := range v.OrphanedFiles(node) {
		r.Cleared = append(r.Cleared, ClearedPlace{left.Volume, left.Place})
	}
	for s := range v.SnapshotsOn(node) {
		one := SnapshotReport{ID: s.ID, Generation: s.Generation, Gone: s.File.Remove, Error: why}
		if why == "" {
			one.Format, one.Reverted = "raw", s.File.RevertPlace
		}
		r.Snapshots = append(r.Snapshots, one)
	}
	for s := range v.SnapshotsComing(node) {
		r.Snapshots = append(r.Snapshots, SnapshotReport{ID: s.ID, Generation: s.Generation, Came: why == "", Error: why})
	}
	for in := range v.InstancesOn(node) {
		for vol, a := range v.VolumesOf(in.ID) {
			r.Attachments = append(r.Attachments, AttachmentReport{Volume: vol.ID, Instance: in.ID, Epoch: in.Epoch,
				Attached: a.State == Attaching && why == "", Detached: a.State == Detaching && why == "", Error: why})
		}
	}
	return r
}

// volumeRoom adds up what volumes and snapshots take on each node, and holds what they promise against a dumb look at all of them.
func volumeRoom(t *rapid.T, after *View, room map[NodeID]Resources) {
	want := map[ProjectID]Usage{}
	count := func(p ProjectID, more Usage) { want[p] = want[p].storing(more) }
	for v := range after.Volumes() {
		count(v.Project, Usage{Volumes: 1, GiB: v.SizeGiB})
		if len(v.Attachments) > 1 && !v.Traits.Multiattach {
			t.Fatalf("volume %s has %d attachments", v.ID, len(v.Attachments))
		}
		if v.File.Node != "" && !v.Backend().ClusterWide() {
			room[v.File.Node] = room[v.File.Node].Add(Resources{DiskGiB: v.SizeGiB})
			if to := v.File.Next.Node; to != "" {
				room[to] = room[to].Add(Resources{DiskGiB: v.SizeGiB})
			}
			for _, to := range []NodeID{v.File.Copy.Node, v.File.Copy.Next.Node} {
				if to != "" {
					room[to] = room[to].Add(Resources{DiskGiB: v.SizeGiB})
				}
			}
		}
	}
	tablesOf(after).orphanedFiles.Scan(func(_ string, r *OrphanedFile) bool {
		room[r.Node] = room[r.Node].Add(Resources{DiskGiB: r.SizeGiB})
		return true
	})
	for s := range after.SnapshotsIn("") {
		count(s.Project, Usage{Snapshots: 1, GiB: s.SizeGiB})
		if s.File.Node != "" && !s.Backend().ClusterWide() {
			room[s.File.Node] = room[s.File.Node].Add(Resources{DiskGiB: s.SizeGiB})
			if to := s.File.Next; to != "" {
				room[to] = room[to].Add(Resources{DiskGiB: s.SizeGiB})
			}
			if s.Status == SnapshotRestoring {
				room[s.File.Node] = room[s.File.Node].Add(Resources{DiskGiB: s.SizeGiB})
			}
		}
	}
	for n := range values(&tablesOf(after).serverSnapshots) {
		total, local := n.SizeGiB()
		if n.Status == ServerSnapshotCreating || n.Status == ServerSnapshotAvailable {
			count(n.Project, Usage{Snapshots: 1, GiB: total})
		}
		for _, p := range n.copies() {
			room[p.Node] = room[p.Node].Add(Resources{DiskGiB: local})
		}
	}
	for _, p := range []ProjectID{home, abroad} {
		if u := after.Usage(p); u.Volumes != want[p].Volumes || u.Snapshots != want[p].Snapshots || u.GiB != want[p].GiB {
			t.Fatalf("usage of %s is %+v with %+v", p, u, want[p])
		}
	}
}

// abroad is a project that volumes are given to.
const abroad = ProjectID("abroad")

// drawTransferOp offers a volume, takes the offer back, or has a project accept it.
func drawTransferOp(t *rapid.T, id VolumeID) Op {
	transfer := pick(t, "transfer", TransferID("x1"), "x2")
	switch rapid.IntRange(0, 3).Draw(t, "transfer op") {
	case 0:
		return &WithdrawVolume{Transfer: transfer}
	case 1:
		return &AcceptVolume{Transfer: transfer, Project: pick(t, "taker", home, abroad), User: root}
	}
	return &OfferVolume{Volume: id, Transfer: VolumeTransfer{ID: transfer, Alone: rapid.Bool().Draw(t, "alone")}}
}

// drawNewVolumes gives a new instance no disk, an existing volume or a new one.
func drawNewVolumes(t *rapid.T, id string) []NewVolume {
	a := Attachment{ID: AttachmentID("at-" + id), DeleteOnTermination: rapid.Bool().Draw(t, "goes")}
	switch rapid.IntRange(0, 4).Draw(t, "volumes") {
	case 0:
		return []NewVolume{{Existing: pick(t, "existing volume", VolumeID("v1"), "v2"), Attachment: a}}
	case 1:
		return []NewVolume{{New: &drawNewVolume(t, pick(t, "new volume", "v3", "v4")).Volume, Attachment: a}}
	}
	return nil
}

// drawTypeOp makes, changes and removes a volume type, and gives it to a volume.
func drawTypeOp(t *rapid.T, v *View) Op {
	if rapid.Bool().Draw(t, "retype") {
		return &UpdateVolume{ID: pick(t, "volume", VolumeID("v1"), "v2"), Type: pick(t, "type", DefaultVolumeType, "local-multiattach", "shared", "t1")}
	}
	if rapid.IntRange(0, 3).Draw(t, "type goes") == 0 {
		return &DeleteVolumeType{ID: "t1"}
	}
	o := &PutVolumeType{Type: VolumeType{ID: "t1", Name: pick(t, "name", "gold", "silver"), Specs: map[string]string{}}}
	if old, ok := v.VolumeType("t1"); ok {
		o.Type.Revision = old.Revision
	}
	if rapid.Bool().Draw(t, "shared") {
		o.Type.Specs[SpecBackend] = BackendShared
	}
	return o
}
