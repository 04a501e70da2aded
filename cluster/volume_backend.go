package cluster

import (
	"cmp"
	"slices"
	"strings"
)

// The names of the built-in storage backends, as the SpecBackend extra spec of a volume type gives
// them. Each StoragePool and CephPool is another backend, under its own name.
const (
	BackendLocal  = "local"  // a file on one node
	BackendShared = "shared" // a file in the directory that nodes share
)

// PoolKind says how a pool stores disks.
type PoolKind string

// The kinds of pools.
const (
	PoolDir       PoolKind = "dir"        // a directory of its own on each node
	PoolSharedDir PoolKind = "shared-dir" // one directory that all nodes mount
	PoolCeph      PoolKind = "ceph"
	PoolSAN       PoolKind = "san" // LVM on a LUN that all nodes see
)

// poolKinds has the properties of each kind. VolumeBackend's methods of the same names explain them.
var poolKinds = map[PoolKind]struct {
	files, clusterWide, fences bool
	blockStorage               bool // The hypervisor needs FeatureBlockStorage.
	layers                     bool // Snapshots are qcow2 layers, which several guests cannot share.
	noun, protocol             string
}{
	PoolDir:       {files: true},
	PoolSharedDir: {files: true, clusterWide: true},
	PoolCeph:      {clusterWide: true, fences: true, blockStorage: true, noun: "Ceph pool", protocol: cephProtocol},
	PoolSAN:       {clusterWide: true, fences: true, blockStorage: true, layers: true},
}

// PoolRef is the kind and the name of a StoragePool as records store them, such as "dir:fast". It is
// empty for every other backend. Read it through the record's Backend method.
type PoolRef string

// VolumeBackend describes the storage that holds a volume or a snapshot. Callers ask for the
// property that they depend on instead of comparing names, so that a new backend does not add a
// branch to each of them. Values are comparable.
type VolumeBackend struct {
	name string
	kind PoolKind
}

// volumeBackends declares the built-in backends. The first one is the default.
var volumeBackends = []VolumeBackend{
	{BackendLocal, PoolDir},
	{BackendShared, PoolSharedDir},
}

// DefaultBackend returns the pool in each node's data directory.
func DefaultBackend() VolumeBackend { return volumeBackends[0] }

// Default reports whether this is the pool in the data directory, which holds the servers' own disks
// and whose space is Resources.DiskGiB.
func (b VolumeBackend) Default() bool { return b == volumeBackends[0] }

// BuiltIn reports whether the pool follows from the nodes' settings, and so cannot be removed.
func (b VolumeBackend) BuiltIn() bool { return slices.Contains(volumeBackends, b) }

// Kind returns the pool's kind, for display and for choosing its implementation.
func (b VolumeBackend) Kind() PoolKind { return b.kind }

// Files reports whether each disk is a file in a directory that the host has mounted.
func (b VolumeBackend) Files() bool { return poolKinds[b.kind].files }

// Name returns the pool's name, such as BackendLocal.
func (b VolumeBackend) Name() string { return b.name }

// ClusterWide reports whether every node that has the backend can reach the data. Such data
// survives the loss of a node, uses no node's disk capacity, and is never moved or replicated.
// Otherwise the data is on the one node that its record names.
func (b VolumeBackend) ClusterWide() bool { return poolKinds[b.kind].clusterWide }

// NeedsOwner reports whether the cluster has to choose one node, the owner, to create, extend, copy
// and delete the data. The record names the owner, and another node can take over from it.
func (b VolumeBackend) NeedsOwner() bool { return b.ClusterWide() }

// Fences reports whether the storage can shut a lost node out, which stops all its guests there.
func (b VolumeBackend) Fences() bool { return poolKinds[b.kind].fences }

// noun returns what errors call the pool.
func (b VolumeBackend) noun() string { return cmp.Or(poolKinds[b.kind].noun, "pool") }

// Pool returns the name of the CephPool that the backend is, or "" for any other backend.
func (b VolumeBackend) Pool() string {
	if b.kind == PoolCeph {
		return b.name
	}
	return ""
}

// Trait returns the trait of the nodes that can use the backend, or "" if every node can.
func (b VolumeBackend) Trait() string {
	switch {
	case b.kind == PoolCeph:
		return traitCephPrefix + traitName(b.name)
	case b.named():
		return traitPoolPrefix + traitName(b.name)
	case b.ClusterWide():
		return TraitSharedVolumes
	}
	return ""
}

// Protocol returns the backend's value of the specProtocol capability.
func (b VolumeBackend) Protocol() string { return cmp.Or(poolKinds[b.kind].protocol, storageProtocol) }

// These begin the trait of the nodes that can use a CephPool or a StoragePool.
const (
	traitCephPrefix = "CUSTOM_KILONOVA_CEPH_"
	traitPoolPrefix = "CUSTOM_KILONOVA_POOL_"
)

func traitName(pool string) string { return strings.ToUpper(strings.ReplaceAll(pool, "-", "_")) }

// named reports whether the backend is a StoragePool.
func (b VolumeBackend) named() bool { return b.Files() && !b.BuiltIn() || b.kind == PoolSAN }

func (b VolumeBackend) ref() PoolRef {
	if !b.named() {
		return ""
	}
	return PoolRef(string(b.kind) + ":" + b.name)
}

func (r PoolRef) backend() VolumeBackend {
	kind, name, _ := strings.Cut(string(r), ":")
	return VolumeBackend{name, PoolKind(kind)}
}

// recorded returns the three fields in which a record stores the backend.
func (b VolumeBackend) recorded() (storage PoolRef, pool string, shared bool) {
	return b.ref(), b.Pool(), b.name == BackendShared
}

// ReachesBackend reports whether the node can use a backend.
func (n *Node) ReachesBackend(b VolumeBackend) bool {
	trait := b.Trait()
	return trait == "" || slices.Contains(n.Host.Traits, trait)
}

// unreachable is the refusal to use a backend on a node that does not reach it.
func (t *tables) unreachable(n *Node, b VolumeBackend) *Error {
	if b.kind == PoolCeph {
		return Errorf(Conflict, "The node %s cannot reach the Ceph pool %s", t.hostInText(n.ID), b.name)
	}
	if b.named() {
		return Errorf(Conflict, "The pool %s is not available on node %s", b.name, t.hostInText(n.ID))
	}
	return Errorf(Conflict, "The node %s does not have the directory for shared volumes", t.hostInText(n.ID))
}

func poolBackend(name string) VolumeBackend { return VolumeBackend{name, PoolCeph} }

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
	if t.Storage != "" || t.Pool != "" {
		return recordedBackend(t.Storage, t.Pool, false, "")
	}
	name, _ := t.capability(SpecBackend)
	return backendNamed(name)
}

// Backend returns the storage that holds the volume.
func (v *Volume) Backend() VolumeBackend {
	return recordedBackend(v.Traits.Storage, v.Traits.Pool, v.Traits.Shared, v.Type)
}

// Backend returns the storage that holds the snapshot.
func (n *VolumeSnapshot) Backend() VolumeBackend {
	return recordedBackend(n.File.Storage, n.File.Pool, n.File.Shared, n.Type)
}

// SetBackend records the storage that holds a volume that is being created.
func (v *Volume) SetBackend(b VolumeBackend) {
	v.Traits.Storage, v.Traits.Pool, v.Traits.Shared = b.recorded()
}

func (n *VolumeSnapshot) setBackend(b VolumeBackend) {
	n.File.Storage, n.File.Pool, n.File.Shared = b.recorded()
}

// Backend returns the storage that holds the file.
func (r *OrphanedFile) Backend() VolumeBackend {
	return recordedBackend(r.Storage, r.Pool, r.Shared, "")
}

func (r *OrphanedFile) setBackend(b VolumeBackend) { r.Storage, r.Pool, r.Shared = b.recorded() }

func (r *VolumeRetype) setBackend(b VolumeBackend) { r.Storage, r.Pool, r.Shared = b.recorded() }

// Backend returns the storage into which the volume is restored.
func (d RestoredVolume) Backend() VolumeBackend {
	return recordedBackend(d.Storage, d.Pool, d.Shared, "")
}

func (d *RestoredVolume) setBackend(b VolumeBackend) { d.Storage, d.Pool, d.Shared = b.recorded() }

// Backend returns the storage that holds the snapshot of the disk.
func (d ServerSnapshotDisk) Backend() VolumeBackend {
	return recordedBackend(d.Storage, d.Pool, false, "")
}

// setBackend records where the snapshot of a disk in b lies. That is b itself, except that the
// snapshot of a disk in a shared directory is a file in the default pool.
func (d *ServerSnapshotDisk) setBackend(b VolumeBackend) {
	if b.kind == PoolSharedDir {
		b = DefaultBackend()
	}
	d.Storage, d.Pool, _ = b.recorded()
}

// recordedBackend reads the backend from a record that may name a pool.
func recordedBackend(storage PoolRef, pool string, shared bool, typeName string) VolumeBackend {
	if storage != "" {
		return storage.backend()
	}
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

// Backends returns the backends that the node must reach, other than the default one.
func (n VolumeNeeds) Backends() []VolumeBackend {
	var all []VolumeBackend
	if n.Shared {
		all = append(all, backendNamed(BackendShared))
	}
	for _, name := range n.Pools.Names() {
		all = append(all, poolBackend(name))
	}
	for _, ref := range n.Storage.Names() {
		all = append(all, PoolRef(ref).backend())
	}
	return all
}

// require adds a backend to those that the node must reach.
func (n *VolumeNeeds) require(b VolumeBackend) {
	storage, pool, shared := b.recorded()
	if storage != "" && !n.Storage.Has(string(storage)) {
		n.Storage = NewNameList(append(n.Storage.Names(), string(storage))...)
	}
	if pool != "" && !n.Pools.Has(pool) {
		n.Pools = NewNameList(append(n.Pools.Names(), pool)...)
	}
	n.Shared = n.Shared || shared
}

// builtIn makes a type that follows from what nodes can do. Its ID is fixed, so that clients may keep it.
func builtIn(number, name, about string, shared, encrypted, many bool) VolumeType {
	t := VolumeType{ID: "6b9c9d0c-53a7-4f0e-8d1f-0a5b3e6f1a" + number, Name: name, Description: about, Specs: map[string]string{}}
	if shared {
		t.Specs[SpecBackend] = BackendShared
	}
	if many {
		t.Specs[SpecMultiattach] = specTrue
	}
	if encrypted {
		t.Encryption = &TypeEncryption{ID: t.ID, Provider: LUKSProvider, Cipher: LUKSCipher, KeyBits: LUKSKeyBits, Location: FrontEnd}
	}
	return t
}
