package storagewatch

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/poolusage"
	"github.com/kilonova/kilonova/virt/image/chunk"
)

// idLength is that of a UUID, with which the names of the files of servers, volumes and snapshots begin.
const idLength = 36

// fileOwners tells from its path in a pool what a file belongs to.
type fileOwners struct {
	view   *cluster.View
	node   cluster.NodeID
	pool   cluster.VolumeBackend
	images map[string]*cluster.Image // by the hashes of their manifests and chunks
}

func (f *fileOwners) readImages(store *chunk.Store) {
	f.images = map[string]*cluster.Image{}
	for image := range f.view.Images() {
		data := cmp.Or(image.Data, image.Staged)
		if data == nil {
			continue
		}
		m, _ := store.Manifest(data.Root) // Without it, this node has no chunks to name.
		for _, h := range append(m.Chunks, data.Root) {
			f.images[h.String()] = image
		}
	}
}

func (f *fileOwners) of(path []string) poolusage.Owner {
	top, name := path[0], path[min(1, len(path)-1)]
	id := name[:min(len(name), idLength)]
	switch {
	case top == "instances":
		return f.object(f.kindOfServerFile(cluster.InstanceID(id), path[min(2, len(path)-1)]), id)
	case top == "volumes":
		return f.object(f.kindOfVolumeFile(id, name), id)
	case top == "set-aside", top == "kept-copies", top == "old-copies":
		return f.object(poolusage.SetAside, id)
	case !f.pool.Default() && !strings.HasPrefix(top, "kilonova-"): // Those mark the directory as a pool.
		return poolusage.Owner{Kind: poolusage.Foreign, Name: top}
	case top == "images", top == "base":
		hash, _, _ := strings.Cut(path[len(path)-1], ".")
		if image := f.images[hash]; image != nil {
			return f.owner(poolusage.Image, string(image.ID), image.Name, image.Owner)
		}
		return poolusage.Owner{Kind: poolusage.Image, Name: "deleted images and uploads"}
	}
	return poolusage.Owner{Kind: poolusage.Node, Name: top}
}

// kindOfServerFile takes the name of a file or a directory in a server's own directory.
func (f *fileOwners) kindOfServerFile(id cluster.InstanceID, name string) string {
	in, ok := f.view.Instance(id)
	if !ok {
		return poolusage.Foreign
	}
	digits, hasEpoch := strings.CutPrefix(name, "disks-")
	epoch, _ := strconv.ParseUint(digits, 10, 64)
	if in.Node == f.node && (!hasEpoch || epoch == in.DiskEpoch()) {
		return poolusage.Disk
	}
	if r := in.ReplicaOn(f.node); r != nil && (!hasEpoch || epoch == r.Epoch) {
		return poolusage.Replica
	}
	return poolusage.SetAside
}

func (f *fileOwners) kindOfVolumeFile(id, folder string) string {
	v, ok := f.view.Volume(cluster.VolumeID(id))
	switch {
	case !ok:
		return poolusage.Snapshot
	case f.pool.ClusterWide(), v.File.Node == f.node && folder == v.FolderAt(v.File.Place):
		return poolusage.Volume
	}
	return poolusage.Replica
}

// object names the server, volume or snapshot with an ID.
func (f *fileOwners) object(kind, id string) poolusage.Owner {
	if in, ok := f.view.Instance(cluster.InstanceID(id)); ok {
		return f.owner(kind, id, in.Spec.Name, in.Project)
	}
	if v, ok := f.view.Volume(cluster.VolumeID(id)); ok {
		return f.owner(kind, id, v.Name, v.Project)
	}
	if n, ok := f.view.Snapshot(cluster.SnapshotID(id)); ok {
		return f.owner(kind, id, n.Name, n.Project)
	}
	if n, ok := f.view.ServerSnapshot(id); ok {
		return f.owner(kind, id, f.object(kind, string(n.Server)).Name+": "+n.Name, n.Project)
	}
	if kind != poolusage.SetAside {
		kind = poolusage.Foreign
	}
	return poolusage.Owner{Kind: kind, Name: id}
}

func (f *fileOwners) owner(kind, id, name string, project cluster.ProjectID) poolusage.Owner {
	o := poolusage.Owner{Kind: kind, ID: id, Name: cmp.Or(name, id)}
	if p, ok := f.view.Project(project); ok {
		o.Project = p.Name
	}
	return o
}
