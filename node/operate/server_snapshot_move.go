package operate

import (
	"context"
	"log/slog"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/blockdiff"
	"github.com/kilonova/kilonova/virt"
)

// ServerSnapshotFiles is implemented by Files that can give a server's snapshot to another node.
type ServerSnapshotFiles interface {
	// OpenSnapshotDisk opens the file with a name that cluster.ServerSnapshot.DiskName gives.
	OpenSnapshotDisk(name string) (virt.ExportedDisk, error)
}

// snapshotDiskInfix joins a server snapshot's ID and a disk's number to the volume ID of a request.
const snapshotDiskInfix = "-disk"

// OpenSnapshotDisk is OpenVolume for disk number i of a server snapshot that is coming to this node.
// cluster.ServerSnapshot.Incoming gives the place.
func OpenSnapshotDisk(ctx context.Context, s DiskSources, n *cluster.ServerSnapshot, i int, place uint64, log *slog.Logger) (virt.ExportedDisk, error) {
	as := &cluster.Volume{ID: cluster.VolumeID(n.ID + snapshotDiskInfix + strconv.Itoa(i)), SizeGiB: n.Disks[i].SizeGiB, File: cluster.VolumeFile{Node: n.Files.At.Node}}
	return OpenVolume(ctx, s, as, place, log, func() {})
}

// allowedSnapshotDisk is allowed for a disk of a server snapshot.
func (s *Source) allowedSnapshotDisk(view *cluster.View, m peer.Move) (func(context.Context) ([]virt.ExportedDisk, error), error) {
	id, number, _ := strings.Cut(string(m.Volume), snapshotDiskInfix)
	n, exists := view.ServerSnapshot(id)
	i, err := strconv.Atoi(number)
	files, ok := s.files.(ServerSnapshotFiles)
	if !exists || !ok || err != nil || i < 0 || i >= len(n.Disks) || n.Files.At.Node != s.node || !isIncoming(n, m) {
		return nil, cluster.Errorf(cluster.Stale, "snapshot %s is not moving from node %s to node %s, according to the source", id, s.node, m.Asker)
	}
	return func(context.Context) ([]virt.ExportedDisk, error) {
		d, err := files.OpenSnapshotDisk(n.DiskName(i, n.Files.At.Place))
		if err != nil {
			return nil, err
		}
		d.File = blockdiff.NewSender(d.File, d.Bytes, n.Disks[i].Name == cluster.RootDiskID)
		return []virt.ExportedDisk{d}, nil
	}, nil
}

func isIncoming(n *cluster.ServerSnapshot, m peer.Move) bool {
	to, ok := n.Incoming(m.Asker)
	return ok && to.Place == m.Place
}
