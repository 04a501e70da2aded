package cluster

import (
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/btree"
)

// Space is an amount of disk space in the pools of one node. Cluster-wide pools have no part in it.
type Space struct {
	DiskGiB int64 // in the default pool
	Pools   PoolSpace
}

// PoolSpace gives GiB for each named pool of kind PoolDir, such as "bulk=0 fast=20". It is text so
// that it is comparable, and costs nothing in a cluster without pools. In a demand, a pool with
// 0 GiB must be available but may be full.
type PoolSpace string

// SpaceIn returns the space that a disk in a pool takes on its node.
func SpaceIn(b VolumeBackend, gib int64) Space {
	switch {
	case b.ClusterWide():
		return Space{}
	case b.Default():
		return Space{DiskGiB: gib}
	}
	return Space{Pools: PoolSpace(b.name + "=" + strconv.FormatInt(gib, 10))}
}

// Add returns the sum in each pool.
func (s Space) Add(o Space) Space { return Space{s.DiskGiB + o.DiskGiB, s.Pools.Add(o.Pools)} }

// Beyond returns by how much s exceeds o in each of its pools, which is never negative.
func (s Space) Beyond(o Space) Space {
	return Space{max(0, s.DiskGiB-o.DiskGiB), s.Pools.Beyond(o.Pools)}
}

// Add returns the sum in each pool.
func (p PoolSpace) Add(o PoolSpace) PoolSpace {
	if p == "" || o == "" {
		return p + o
	}
	sum := maps.Collect(p.all())
	for name, gib := range o.all() {
		sum[name] += gib
	}
	return poolSpaceOf(sum)
}

// Beyond returns by how much p exceeds o in each of its pools, which is never negative.
func (p PoolSpace) Beyond(o PoolSpace) PoolSpace {
	if p == "" || o == "" {
		return p
	}
	rest := maps.Collect(p.all())
	for name, gib := range o.all() {
		if had, ok := rest[name]; ok {
			rest[name] = max(0, had-gib)
		}
	}
	return poolSpaceOf(rest)
}

// all yields the pools by name, with their GiB.
func (p PoolSpace) all() iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		for entry := range strings.FieldsSeq(string(p)) {
			name, number, _ := strings.Cut(entry, "=")
			if gib, _ := strconv.ParseInt(number, 10, 64); !yield(name, gib) {
				return
			}
		}
	}
}

func poolSpaceOf(gib map[string]int64) PoolSpace {
	entries := slices.Sorted(maps.Keys(gib))
	for i, name := range entries {
		entries[i] += "=" + strconv.FormatInt(gib[name], 10)
	}
	return PoolSpace(strings.Join(entries, " "))
}

type spaceTables struct {
	poolAllocations btree.Map[string, int64] // GiB by node and named pool; never 0
}

func (spaceTables) commands() []commandDef {
	return []commandDef{
		op("ChargeVolumeSnapshot", volumeState.chargeSnapshot).
			guards(commandSet16, keepsCopies, noServer),
	}
}

func (spaceTables) tables() []tableDef {
	return []tableDef{
		derived("allocations of pools", func(t *tables) *btree.Map[string, int64] { return &t.poolAllocations }),
	}
}

// reserve adds space to a node's allocations, or subtracts it if sign is -1.
func (s volumeState) reserve(node NodeID, space Space, sign int64) {
	s.instance().allocate(node, Resources{DiskGiB: sign * space.DiskGiB})
	if node == "" || space.Pools == "" {
		return
	}
	for name, gib := range space.Pools.all() {
		at := key(string(node), name)
		if had, _ := s.t.poolAllocations.Get(at); had+sign*gib == 0 {
			s.t.poolAllocations.Delete(at)
		} else {
			s.t.poolAllocations.Set(at, had+sign*gib)
		}
	}
}

// PoolAllocatedGiB returns the space that is reserved in a pool on a node. For a cluster-wide pool
// it ignores the node, and reads all volumes to add up the sizes of those in the pool.
func (v *View) PoolAllocatedGiB(b VolumeBackend, node NodeID) (gib int64) {
	switch {
	case b.Default():
		gib = v.Allocated(node).DiskGiB
	case !b.ClusterWide():
		gib, _ = tablesOf(v).poolAllocations.Get(key(string(node), b.name))
	default:
		for vol := range v.Volumes() {
			if vol.Backend() == b {
				gib += vol.SizeGiB
			}
		}
	}
	return gib
}

// Reserved returns what counts against a node's Capacity: Allocated, and the space of the named
// pools that are on the file system of the default pool.
func (v *View) Reserved(node NodeID) Resources { return tablesOf(v).reservedOn(node) }

func (t *tables) reservedOn(node NodeID) Resources {
	used, _ := t.allocated.Get(node)
	if t.poolAllocations.Len() == 0 {
		return used
	}
	for _, p := range t.nodePools(node).pools {
		if p.budget == DefaultBackend().name {
			used.DiskGiB += p.allocatedGiB
		}
	}
	return used
}
