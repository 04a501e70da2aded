package cluster

import (
	"iter"
	"slices"

	"github.com/tidwall/btree"
)

// KeyPool is the flavor extra spec, and the scheduler hint, that names the pool of a root disk.
const KeyPool = "kilonova:pool"

// StoragePool is a named directory or a LUN for volumes. It is a volume backend: a volume type selects it by
// giving Name as its SpecBackend. The built-in backends and Ceph pools have no such record.
type StoragePool struct {
	Name     string   `json:"name"` // lower-case letters, digits and hyphens; never changes
	Kind     PoolKind `json:"kind"` // not PoolCeph; never changes
	Revision uint64   `json:"revision"`
	Created  Time     `json:"created"`
	Draining bool     `json:"draining,omitempty"` // its disks are being moved to other pools

	// Directories has one entry for each node of a PoolDir, by node ID. A PoolSharedDir has a single
	// entry without a node.
	Directories []PoolDirectory `json:"directories,omitempty"`

	LUN PoolLUN `json:"lun,omitzero"` // of a PoolSAN, which has no directory
}

// PoolDirectory is one directory of a StoragePool.
type PoolDirectory struct {
	Node NodeID `json:"node,omitempty"` // empty if all nodes share it
	Path string `json:"path"`
	ID   string `json:"id"` // a UUID, which the directory's marker file must have
}

// Clone returns a copy that may be changed.
func (p *StoragePool) Clone() *StoragePool {
	c := *p
	c.Directories = slices.Clone(p.Directories)
	return &c
}

// Backend returns the volume backend that the pool is.
func (p *StoragePool) Backend() VolumeBackend { return VolumeBackend{p.Name, p.Kind} }

// DirectoryOn returns the pool's directory on a node.
func (p *StoragePool) DirectoryOn(node NodeID) (PoolDirectory, bool) {
	for _, d := range p.Directories {
		if d.Node == node || d.Node == "" {
			return d, true
		}
	}
	return PoolDirectory{}, false
}

// PoolStatus is what a node last reported about a pool of any kind. Nodes report only notable
// changes, so the sizes are approximate. They keep their last values while there is a Problem.
type PoolStatus struct {
	Pool string `json:"pool"` // as VolumeBackend.Name
	Node NodeID `json:"node"`

	CapacityBytes int64 `json:"capacity_bytes"`
	UsedBytes     int64 `json:"used_bytes"`
	FreeBytes     int64 `json:"free_bytes"` // without the blocks that are reserved for root

	// FileSystem is the same for two pools of a node that share their space, and empty if unknown.
	FileSystem string `json:"file_system,omitempty"`

	Reflinks bool   `json:"reflinks,omitempty"`
	Problem  string `json:"problem,omitempty"` // why the node cannot use the pool; may name paths

	Paths []PoolPath `json:"paths,omitempty"` // to the LUN of a PoolSAN
}

type storagePoolTables struct {
	storagePools btree.Map[string, *StoragePool] // by name
	poolStatuses btree.Map[string, *PoolStatus]  // by pool and node
}

func (storagePoolTables) commands() []commandDef {
	return []commandDef{
		op("AddStoragePool", volumeState.addStoragePool).
			guards(commandSet16, keepsCopies, noServer),
		op("RemoveStoragePool", volumeState.removeStoragePool).
			guards(commandSet16, keepsCopies, noServer),
		op("ReportPool", volumeState.reportPool).
			guards(commandSet16, keepsCopies, noServer),
	}
}

func (storagePoolTables) tables() []tableDef {
	return []tableDef{
		stored(226, func(t *tables) *btree.Map[string, *StoragePool] { return &t.storagePools }, volumeState.putStoragePool),
		stored(227, func(t *tables) *btree.Map[string, *PoolStatus] { return &t.poolStatuses }, volumeState.putPoolStatus),
	}
}

func (s volumeState) putStoragePool(p *StoragePool) {
	s.t.storagePools.Set(p.Name, p)
	for status := range prefixed(&s.t.poolStatuses, p.Name+sep) {
		s.t.nodeFeed.note(s.t.meta.Index, status.Node)
	}
}

func (s volumeState) putPoolStatus(p *PoolStatus) {
	s.t.poolStatuses.Set(key(p.Pool, string(p.Node)), p)
	s.t.nodeFeed.note(s.t.meta.Index, p.Node)
}

// StoragePool finds the record of a named directory pool.
func (v *View) StoragePool(name string) (*StoragePool, bool) {
	return tablesOf(v).storagePools.Get(name)
}

// StoragePools yields the records of the named directory pools, by name.
func (v *View) StoragePools() iter.Seq[*StoragePool] { return values(&tablesOf(v).storagePools) }

// Pool finds a pool of any kind by its name. The built-in ones always exist.
func (v *View) Pool(name string) (VolumeBackend, bool) { return tablesOf(v).backend(name) }

func (t *tables) backend(name string) (VolumeBackend, bool) {
	if b := backendNamed(name); b.name == name {
		return b, true
	}
	if p, ok := t.storagePools.Get(name); ok {
		return p.Backend(), true
	}
	if p, ok := t.cephPool(name); ok && p.Name == name {
		return p.Backend(), true
	}
	return VolumeBackend{}, false
}

// Pools returns the pools of all kinds, beginning with the built-in ones.
func (v *View) Pools() []VolumeBackend { return tablesOf(v).backends() }

func (t *tables) backends() []VolumeBackend {
	all := slices.Clone(volumeBackends)
	for p := range values(&t.storagePools) {
		all = append(all, p.Backend())
	}
	for p := range values(&t.cephPools) {
		all = append(all, p.Backend())
	}
	return all
}

// PoolVolumeType returns the volume type that stands for a pool: the one with its name, or else the
// first one that selects it and has neither encryption nor multiattach. The caller checks OpenTo.
func (v *View) PoolVolumeType(b VolumeBackend) (*VolumeType, bool) {
	return tablesOf(v).poolVolumeType(b)
}

func (t *tables) poolVolumeType(b VolumeBackend) (*VolumeType, bool) {
	if vt, ok := t.volumeType(b.name); ok && vt.Backend() == b {
		return vt, true
	}
	for vt := range values(&t.volumeTypes) {
		if vt.Backend() == b && !vt.Encrypted() && !vt.Multiattach() && vt.Trouble() == "" {
			return vt, true
		}
	}
	return nil, false
}

// PoolStatus returns what a node last reported about a pool.
func (v *View) PoolStatus(b VolumeBackend, node NodeID) (*PoolStatus, bool) {
	return tablesOf(v).poolStatus(b, node)
}

func (t *tables) poolStatus(b VolumeBackend, node NodeID) (*PoolStatus, bool) {
	return t.poolStatuses.Get(key(b.name, string(node)))
}

// PoolStatuses yields the reports about a pool, by node ID.
func (v *View) PoolStatuses(b VolumeBackend) iter.Seq[*PoolStatus] {
	return prefixed(&tablesOf(v).poolStatuses, b.name+sep)
}

// HasPool reports whether a node is set up to have a pool, even if it cannot use that now.
func (v *View) HasPool(n *Node, b VolumeBackend) bool {
	if !b.BuiltIn() {
		return tablesOf(v).poolIsOn(b.name, n.ID)
	}
	status, ok := v.PoolStatus(b, n.ID)
	return n.ReachesBackend(b) || ok && status.Problem != ""
}

// poolIsOn reports whether a pool exists and a node is meant to have it.
func (t *tables) poolIsOn(name string, node NodeID) bool {
	_, ok := t.backend(name)
	if p, named := t.storagePools.Get(name); named && p.Kind != PoolSAN {
		_, ok = p.DirectoryOn(node)
	}
	return ok
}

// poolOf returns the pool that a volume type asks for, or the default one if there is no such pool.
func (t *tables) poolOf(vt *VolumeType) VolumeBackend {
	name, _ := vt.capability(SpecBackend)
	if b, ok := t.backend(name); ok {
		return b
	}
	return DefaultBackend()
}

// linkTypesToPools updates the volume types after a pool was added or removed.
func (s volumeState) linkTypesToPools() {
	for _, old := range chosen(&s.t.volumeTypes, func(t *VolumeType) bool { return t.Backend() != s.t.poolOf(t) }) {
		t := old.Clone()
		t.Storage, t.Pool, _ = s.t.poolOf(t).recorded()
		t.Revision = s.t.meta.Index
		s.putVolumeType(t)
	}
}
