package cluster

import (
	"fmt"

	"pgregory.net/rapid"
)

// drawServerSnapshotWork takes the next step of a node that creates, moves or removes a snapshot.
func drawServerSnapshotWork(t *rapid.T, v *View) Op {
	for n := range v.ServerSnapshots("") {
		for _, c := range n.Files.Copies {
			if _, due := n.Incoming(c.At.Node); due {
				failure := drawError(t)
				return &ReportServerSnapshot{ID: n.ID, At: c.At, Done: failure == "", Error: failure}
			}
		}
	}
	n, ok := pickWhere(t, "snapshot", values(&tablesOf(v).serverSnapshots), func(n *ServerSnapshot) bool {
		return n.Status == ServerSnapshotCreating || n.Files.Next.Node != "" || len(n.Files.Obsolete) > 0
	})
	switch {
	case !ok:
		return drawServerSnapshotOp(t, v)
	case len(n.Files.Obsolete) > 0:
		return &ReportServerSnapshot{ID: n.ID, At: n.Files.Obsolete[0].At, Removed: true}
	case n.Files.Next.Node != "":
		failure := drawError(t)
		return &ReportServerSnapshot{ID: n.ID, At: n.Files.Next, Done: failure == "", Error: failure}
	}
	o := &ReportServerSnapshot{ID: n.ID, At: n.Files.At, Done: true, Error: drawError(t), Overlay: rapid.Bool().Draw(t, "overlay")}
	for _, d := range n.Disks {
		o.Bytes = append(o.Bytes, d.Bytes)
	}
	return o
}

func drawServerSnapshotOp(t *rapid.T, v *View) Op {
	id := freshID(v, "z")
	n, ok := pickWhere(t, "snapshot", v.ServerSnapshots(""), func(n *ServerSnapshot) bool { return n.Status == ServerSnapshotAvailable })
	switch choice := spread(t, v, 7); {
	case choice == 6:
		return cloneAsItIs(v, pick[InstanceID](t, "server", "a", "b"), pick(t, "clone", "c", "d", "e"), id, id)
	case !ok || choice == 0:
		return &CreateServerSnapshot{ID: id, Server: pick[InstanceID](t, "server", "a", "b", "c"), Name: pick(t, "name", "one", "two")}
	case choice == 1:
		return &DeleteServerSnapshot{ID: n.ID}
	case choice < 4:
		return &RollBackServer{ID: id, Snapshot: n.ID}
	}
	return cloneOf(n, pick(t, "clone", "c", "d", "e"), id)
}

// cloneAsItIs plans a clone from a dry run of its snapshot, as the API does.
func cloneAsItIs(v *View, original InstanceID, clone, snapshot, restore string) *CloneServer {
	take, fork, o := &CreateServerSnapshot{ID: snapshot, Server: original, Name: snapshot}, v.Fork(), &CloneServer{}
	if fork.Try(take) == nil {
		n, _ := fork.View().ServerSnapshot(snapshot)
		o = cloneOf(n, clone, restore)
	}
	o.Take = take
	return o
}

func cloneOf(n *ServerSnapshot, clone, id string) *CloneServer {
	server := create(clone, "").Items[0]
	for i, saved := range n.Saved.Volumes {
		vol := &someVolume(fmt.Sprint(id, "-", i)).Volume
		vol.SizeGiB, vol.Type = saved.SizeGiB, n.Disks[n.DiskIndex(string(saved.ID))].Type
		server.Volumes = append(server.Volumes, NewVolume{New: vol, Attachment: saved.NewAttachment(AttachmentID(vol.ID))})
	}
	return &CloneServer{As: RestoreServerBackup{
		Restore: RestoreRequest{ID: id, Backup: BackupID(n.ID), By: operator}, Project: home, Spec: n.Saved.Server.Spec, Server: server,
	}}
}
