package cluster

import (
	"cmp"
	"math"
	"path"
	"slices"
	"strings"
)

const (
	maxStoragePools = 64
	maxPoolProblem  = 1024 // bytes
)

// MaxPoolPaths is how many paths a PoolStatus lists.
const MaxPoolPaths = 64

// AddStoragePool registers a pool together with a volume type of the same name, or adds nodes to a
// pool of kind PoolDir.
type AddStoragePool struct {
	Name        string          `json:"name"`
	PoolKind    PoolKind        `json:"kind"`
	Directories []PoolDirectory `json:"directories"`
	TypeID      string          `json:"type_id"`
	LUN         PoolLUN         `json:"lun,omitzero"`

	// CheckedAt is the index of the state against which the nodes checked the directories. If it is
	// set, the command is refused with Stale when a pool has changed since.
	CheckedAt uint64 `json:"checked_at,omitempty"`
}

// ReportPool stores a node's report about a pool. It is refused with Stale if the node does not have
// the pool.
type ReportPool struct {
	Status PoolStatus `json:"status"`
}

// Kind implements Op.
func (*AddStoragePool) Kind() Kind { return 680 }
func (*ReportPool) Kind() Kind     { return 681 }

// Check returns the error with which Apply would refuse the command's name, nodes or paths.
func (o *AddStoragePool) Check(v *View) error {
	if err := tablesOf(v).checkNewPool(o); err != nil {
		return err
	}
	return nil
}

func (t *tables) checkNewPool(o *AddStoragePool) *Error {
	if err := oneOf("The pool's kind", o.PoolKind, PoolDir, PoolSharedDir, PoolSAN); err != nil {
		return err
	}
	b, exists := t.backend(o.Name)
	switch {
	case !cephBackendName.MatchString(o.Name):
		return Errorf(Invalid, "The name of a pool must begin with a lower-case letter, and have at most 32 lower-case letters, digits and hyphens.")
	case b.BuiltIn():
		return Errorf(Invalid, "The name %s belongs to a built-in pool.", o.Name)
	case exists && (b.kind != PoolDir || o.PoolKind != PoolDir):
		return Errorf(Conflict, "The pool %s exists already, and is of kind %s.", o.Name, b.kind)
	case !exists && t.storagePools.Len() >= maxStoragePools:
		return Errorf(Conflict, "A cluster can have at most %d pools besides those in Ceph.", maxStoragePools)
	case o.PoolKind != PoolSAN && (len(o.Directories) == 0 || o.LUN != PoolLUN{}):
		return Errorf(Invalid, "A pool needs a directory.")
	}
	if vt, taken := t.volumeType(o.Name); taken && !exists {
		if name, _ := vt.capability(SpecBackend); name != o.Name {
			return Errorf(Conflict, "The volume type %s exists and uses another backend. Choose another name for the pool.", o.Name)
		}
	}
	if o.PoolKind == PoolSAN {
		return t.checkNewLUN(o)
	}
	seen := map[NodeID]bool{}
	for _, d := range o.Directories {
		if seen[d.Node] || (d.Node == "") != (o.PoolKind == PoolSharedDir) {
			return Errorf(Invalid, "A shared pool has one directory for all nodes, and any other pool has one for each of its nodes.")
		}
		seen[d.Node] = true
		if err := t.checkPoolDirectory(o, d); err != nil {
			return err
		}
	}
	return nil
}

func (t *tables) checkPoolDirectory(o *AddStoragePool, d PoolDirectory) *Error {
	if err := firstOf(checkID("Directory", d.ID), checkText("The path", d.Path)); err != nil {
		return err
	}
	n, known := t.nodes.Get(d.Node)
	switch {
	case !path.IsAbs(d.Path) || path.Clean(d.Path) != d.Path || d.Path == "/":
		return Errorf(Invalid, "The path %q must be an absolute path below /, such as /srv/fast.", d.Path)
	case d.Node != "" && !known:
		return missing("Node", clip(string(d.Node), maxID))
	case known && n.Witness:
		return Errorf(Invalid, "The node %s is a witness, which stores no disks.", n.Name)
	}
	for p := range values(&t.storagePools) {
		if o.CheckedAt != 0 && p.Revision > o.CheckedAt {
			return Errorf(Stale, "The pool %s changed while the directories were being checked. Try again.", p.Name)
		}
		for _, other := range p.Directories {
			switch {
			case other.Node != d.Node && other.Node != "" && d.Node != "":
			case p.Name == o.Name && known:
				return Errorf(Conflict, "The node %s already has the pool %s, at %s.", n.Name, p.Name, other.Path)
			case strings.HasPrefix(d.Path+"/", other.Path+"/") || strings.HasPrefix(other.Path, d.Path+"/"):
				return Errorf(Conflict, "The path %s overlaps %s, the directory of the pool %s.", d.Path, other.Path, p.Name)
			}
		}
	}
	return nil
}

func (s volumeState) addStoragePool(o *AddStoragePool) ([]string, *Error) {
	if err := s.t.checkNewPool(o); err != nil {
		return nil, err
	}
	p := &StoragePool{Name: o.Name, Kind: o.PoolKind, Created: s.t.meta.Time, LUN: o.LUN}
	old, exists := s.t.storagePools.Get(o.Name)
	if exists {
		p = old.Clone()
	}
	p.Revision, p.Directories = s.t.meta.Index, append(p.Directories, o.Directories...)
	slices.SortFunc(p.Directories, func(a, b PoolDirectory) int { return cmp.Compare(a.Node, b.Node) })
	s.putStoragePool(p)
	s.linkTypesToPools()
	if _, typed := s.t.volumeType(p.Name); typed || exists {
		return []string{p.Name}, nil
	}
	about := "A file in the pool "
	if p.Kind == PoolSAN {
		about = "A logical volume in the pool "
	}
	_, err := s.saveVolumeType(&PutVolumeType{Type: VolumeType{
		ID: o.TypeID, Name: p.Name, Description: about + p.Name, Specs: map[string]string{SpecBackend: p.Name},
	}})
	return []string{p.Name}, err
}

func (s volumeState) reportPool(o *ReportPool) ([]string, *Error) {
	now := o.Status
	const maxBytes = math.MaxInt64 >> 2
	if err := firstOf(
		checkLines("The problem", now.Problem, maxPoolProblem), checkText("The file system", now.FileSystem),
		checkAmount("The capacity", now.CapacityBytes, 0, maxBytes),
		checkAmount("The used space", now.UsedBytes, 0, maxBytes),
		checkAmount("The number of paths", int64(len(now.Paths)), 0, MaxPoolPaths),
		checkAmount("The free space", now.FreeBytes, 0, maxBytes),
	); err != nil {
		return nil, err
	}
	if !s.node().hasNode(now.Node) || !s.t.poolIsOn(now.Pool, now.Node) {
		return nil, Errorf(Stale, "The node does not have the pool %s.", clip(now.Pool, maxID))
	}
	for _, p := range now.Paths {
		if err := checkText("The path", p.Device+p.Via+p.State); err != nil {
			return nil, err
		}
	}
	s.putPoolStatus(&now)
	return []string{now.Pool}, nil
}
