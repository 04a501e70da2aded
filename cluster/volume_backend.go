package cluster

import (
	"slices"
	"strings"
)

// The names of the built-in storage backends, as the SpecBackend extra spec of a volume type gives
// them. Each CephPool is another backend, under its own name.
const (
	BackendLocal  = "local"  // a file on one node
	BackendShared = "shared" // a file in the directory that nodes share
)

// VolumeBackend describes the storage that holds a volume or a snapshot. Callers ask for the
// property that they depend on instead of comparing names, so that a new backend does not add a
// branch to each of them. Values are comparable.
type VolumeBackend struct {
	name        string
	clusterWide bool
	needsOwner  bool
	pool        bool
}

// volumeBackends declares the built-in backends. The first one is the default.
var volumeBackends = []VolumeBackend{
	{name: BackendLocal},
	{name: BackendShared, clusterWide: true, needsOwner: true},
}

// Name returns the backend's name, such as BackendLocal.
func (b VolumeBackend) Name() string { return b.name }

// ClusterWide reports whether every node that has the backend can reach the data. Such data
// survives the loss of a node, uses no node's disk capacity, and is never moved or replicated.
// Otherwise the data is on the one node that its record names.
func (b VolumeBackend) ClusterWide() bool { return b.clusterWide }

// NeedsOwner reports whether the cluster has to choose one node, the owner, to create, extend, copy
// and delete the data. The record names the owner, and another node can take over from it.
func (b VolumeBackend) NeedsOwner() bool { return b.needsOwner }

// Pool returns the name of the CephPool that the backend is, or "" for a built-in backend.
func (b VolumeBackend) Pool() string {
	if b.pool {
		return b.name
	}
	return ""
}

// Trait returns the trait of the nodes that can use the backend, or "" if every node can.
func (b VolumeBackend) Trait() string {
	switch {
	case b.pool:
		return traitCephPrefix + strings.ToUpper(strings.ReplaceAll(b.name, "-", "_"))
	case b.clusterWide:
		return TraitSharedVolumes
	}
	return ""
}

// Protocol returns the backend's value of the SpecProtocol capability.
func (b VolumeBackend) Protocol() string {
	if b.pool {
		return CephProtocol
	}
	return StorageProtocol
}

// traitCephPrefix begins the trait of the nodes that can use a Ceph pool.
const traitCephPrefix = "CUSTOM_KILONOVA_CEPH_"

// ReachesBackend reports whether the node can use a backend.
func (n *Node) ReachesBackend(b VolumeBackend) bool {
	trait := b.Trait()
	return trait == "" || slices.Contains(n.Host.Traits, trait)
}

// unreachable is the refusal to use a backend on a node that does not reach it.
func unreachable(n *Node, b VolumeBackend) *Error {
	if b.pool {
		return Errorf(Conflict, "The node %s cannot reach the Ceph pool %s", n.Name, b.name)
	}
	return Errorf(Conflict, "The node %s does not have the directory for shared volumes", n.Name)
}

func poolBackend(name string) VolumeBackend {
	return VolumeBackend{name: name, clusterWide: true, needsOwner: true, pool: true}
}

// backendNamed returns the backend with the given name, or the default one if there is none.
func backendNamed(name string) VolumeBackend {
	for _, b := range volumeBackends {
		if b.name == name {
			return b
		}
	}
	return volumeBackends[0]
}

func backendNames() []string {
	names := make([]string, len(volumeBackends))
	for i, b := range volumeBackends {
		names[i] = b.name
	}
	return names
}

// Backend returns the storage that holds volumes of the type. A type that names an unknown backend
// reports the default one; Trouble explains that no volume of it can be created.
func (t *VolumeType) Backend() VolumeBackend {
	if t.Pool != "" {
		return poolBackend(t.Pool)
	}
	name, _ := t.capability(SpecBackend)
	return backendNamed(name)
}

// Backend returns the storage that holds the volume.
func (v *Volume) Backend() VolumeBackend {
	return recordedBackend(v.Traits.Pool, v.Traits.Shared, v.Type)
}

// Backend returns the storage that holds the snapshot.
func (n *VolumeSnapshot) Backend() VolumeBackend {
	return recordedBackend(n.File.Pool, n.File.Shared, n.Type)
}

// SetBackend records the storage that holds a volume that is being created.
func (v *Volume) SetBackend(b VolumeBackend) {
	v.Traits.Shared, v.Traits.Pool = b.name == BackendShared, b.Pool()
}

func (n *VolumeSnapshot) setBackend(b VolumeBackend) {
	n.File.Shared, n.File.Pool = b.name == BackendShared, b.Pool()
}

// Backend returns the storage that holds the file.
func (r *OrphanedFile) Backend() VolumeBackend { return recordedBackend(r.Pool, r.Shared, "") }

// recordedBackend reads the backend from a record that may name a Ceph pool.
func recordedBackend(pool string, shared bool, typeName string) VolumeBackend {
	if pool != "" {
		return poolBackend(pool)
	}
	return storedBackend(shared, typeName)
}

// storedBackend reads a built-in backend from a record. Records have a flag for the shared directory,
// except old ones, which only name their built-in type.
func storedBackend(shared bool, typeName string) VolumeBackend {
	if shared {
		return backendNamed(BackendShared)
	}
	for i := range builtInTypes {
		if t := &builtInTypes[i]; t.Name == typeName {
			return t.Backend()
		}
	}
	return volumeBackends[0]
}
