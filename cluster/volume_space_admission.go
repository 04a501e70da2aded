package cluster

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// NodePools is the space in the named pools of kind PoolDir on one node. Apply and placement both
// decide by it, so they agree. The zero value has no pools.
type NodePools struct {
	pools     []nodePool
	forCopies bool

	defaultDraining, defaultDrainingHere bool // as in nodePool
}

type nodePool struct {
	name string

	// budget names the first pool on the same file system, which may be the default pool. All pools
	// with one budget draw on the limit of that pool.
	budget string

	limitGiB, allocatedGiB int64
	available, full        bool
	draining, drainingHere bool // on all nodes, and on this one alone
}

// NodePools returns the space in a node's named pools.
func (v *View) NodePools(node NodeID) NodePools { return tablesOf(v).nodePools(node) }

func (t *tables) nodePools(node NodeID) (all NodePools) {
	if t.drainedPools.Len() > 0 && t.allKnow(commandSet19) {
		all.defaultDraining = t.poolDrained(DefaultBackend(), "")
		all.defaultDrainingHere = t.drainedOnlyOn(DefaultBackend(), node)
	}
	if t.storagePools.Len() == 0 {
		return all
	}
	n, _ := lookup(&t.nodes, node)
	budgets := map[string]string{} // by file system
	if status, ok := t.poolStatus(DefaultBackend(), node); ok {
		budgets[status.FileSystem] = DefaultBackend().name
	}
	for p := range values(&t.storagePools) {
		status, reported := t.poolStatus(p.Backend(), node)
		if !reported || p.Backend().ClusterWide() {
			continue
		}
		if status.FileSystem == "" || budgets[status.FileSystem] == "" {
			budgets[status.FileSystem] = p.Name
		}
		allocated, _ := t.poolAllocations.Get(key(string(node), p.Name))
		_, drainingHere := t.drainedPools.Get(key(p.Name, string(node)))
		all.pools = append(all.pools, nodePool{
			name: p.Name, budget: budgets[status.FileSystem], allocatedGiB: allocated,
			limitGiB:  Capacity{DiskGiB: status.CapacityBytes >> 30, DiskRatio: n.Capacity.DiskRatio}.Limit().DiskGiB,
			available: n.ReachesBackend(p.Backend()), draining: p.Draining, drainingHere: drainingHere,
			full: status.FreeBytes < status.CapacityBytes/100,
		})
	}
	return all
}

// ForCopies returns the pools as a replica finds them. A pool that is drained on all nodes still takes
// copies of what it holds, so that its disks stay protected until they have left.
func (ps NodePools) ForCopies() NodePools {
	ps.forCopies = true
	return ps
}

// Empty reports whether the node has no named pools, and its default pool is not drained.
func (ps NodePools) Empty() bool { return len(ps.pools) == 0 && ps.DefaultDrained(1) == "" }

// DefaultDrained says, like Shortage, that a drain keeps gib more out of the default pool, or returns "".
func (ps NodePools) DefaultDrained(gib int64) string {
	if gib > 0 && (ps.defaultDrainingHere || ps.defaultDraining && !ps.forCopies) {
		return "takes nothing new in the draining pool " + DefaultBackend().name
	}
	return ""
}

func (ps NodePools) find(name string) nodePool {
	if i := slices.IndexFunc(ps.pools, func(p nodePool) bool { return p.name == name }); i >= 0 {
		return ps.pools[i]
	}
	return nodePool{}
}

// DefaultGiB returns the part of space that lies on the file system of the default pool.
func (ps NodePools) DefaultGiB(space PoolSpace) int64 { return ps.within(DefaultBackend().name, space) }

func (ps NodePools) within(budget string, space PoolSpace) (sum int64) {
	for name, gib := range space.all() {
		if ps.find(name).budget == budget {
			sum += gib
		}
	}
	return sum
}

// freeGiB returns what is not reserved of a budget other than that of the default pool.
func (ps NodePools) freeGiB(budget string) int64 {
	free := ps.find(budget).limitGiB
	for _, p := range ps.pools {
		if p.budget == budget {
			free -= p.allocatedGiB
		}
	}
	return free
}

// Shortage says why the named pools cannot take their part of need, in words that follow the node's
// name, or returns "". claimed is promised but not committed yet. defaultFreeGiB is what is left
// on the file system of the default pool, after the claims.
func (ps NodePools) Shortage(need Space, claimed PoolSpace, defaultFreeGiB int64) string {
	for name, gib := range need.Pools.all() {
		p := ps.find(name)
		wanted, free := ps.within(p.budget, need.Pools), ps.freeGiB(p.budget)-ps.within(p.budget, claimed)
		if p.budget == DefaultBackend().name {
			wanted, free = wanted+need.DiskGiB, defaultFreeGiB
		}
		switch {
		case !p.available:
			return "has no usable pool " + name
		case gib <= 0:
		case p.drainingHere, p.draining && !ps.forCopies:
			return "takes nothing new in the draining pool " + name
		case wanted > free:
			return fmt.Sprintf("has only %d of the %d GiB needed in pool %s%s", max(0, free), wanted, name, ps.describeSharing(p))
		case p.full:
			return "has less than 1 % free in pool " + name
		}
	}
	return ""
}

func (ps NodePools) describeSharing(p nodePool) string {
	var others []string
	if p.budget == DefaultBackend().name {
		others = append(others, DefaultBackend().name)
	}
	for _, o := range ps.pools {
		if o.budget == p.budget && o.name != p.name {
			others = append(others, o.name)
		}
	}
	if len(others) == 0 {
		return ""
	}
	return " (on one file system with " + strings.Join(others, " and ") + ")"
}

// PoolWithTrait returns the name of the StoragePool that a node's trait stands for.
func PoolWithTrait(trait string) (string, bool) {
	name, ok := strings.CutPrefix(trait, traitPoolPrefix)
	if !ok {
		return "", false
	}
	return strings.ToLower(strings.ReplaceAll(name, "_", "-")), true
}

// PoolFreeGiB returns the space that new disks can have in a pool on a node, which is negative if it
// is overcommitted. For a cluster-wide pool it is the least free space that a live node reports, or
// math.MaxInt64 if there is no report.
func (v *View) PoolFreeGiB(b VolumeBackend, node NodeID) int64 {
	return tablesOf(v).poolFreeGiB(b, node)
}

func (t *tables) poolFreeGiB(b VolumeBackend, node NodeID) int64 {
	if b.ClusterWide() {
		free := int64(math.MaxInt64)
		for status := range prefixed(&t.poolStatuses, b.name+sep) {
			if status.Problem == "" && status.CapacityBytes > 0 && !t.isDead(status.Node) {
				free = min(free, status.FreeBytes>>30)
			}
		}
		return free
	}
	if pools := t.nodePools(node); !b.Default() && pools.find(b.name).budget != DefaultBackend().name {
		return pools.freeGiB(pools.find(b.name).budget)
	}
	return t.freeDiskGiB(node)
}

func (t *tables) poolDrains(b VolumeBackend) bool {
	p, ok := t.storagePools.Get(b.name)
	return ok && p.Draining || t.poolDrained(b, "") && t.allKnow(commandSet19)
}

// CheckPoolSpace returns the error with which Apply would refuse gib more in a pool on a node. It
// does not check that the node reaches a cluster-wide pool.
func (v *View) CheckPoolSpace(b VolumeBackend, n *Node, gib int64) *Error {
	return tablesOf(v).checkPoolSpace(b, n, gib)
}

func (t *tables) checkPoolSpace(b VolumeBackend, n *Node, gib int64) *Error {
	if b.ClusterWide() {
		return t.checkPoolTakes(b, gib)
	}
	return t.checkSpace(n, SpaceIn(b, gib))
}

// checkPoolTakes is the part of checkPoolSpace that does not depend on a node. The built-in shared
// directory and Ceph pools take any size, as in earlier releases.
func (t *tables) checkPoolTakes(b VolumeBackend, gib int64) *Error {
	if t.poolDrains(b) {
		return Errorf(Conflict, "The pool %s is being drained, and takes nothing new", b.name)
	}
	if b.named() && b.ClusterWide() {
		if free := t.poolFreeGiB(b, ""); gib > free {
			return Errorf(NoRoom, "The pool %s has only %d of the %d GiB needed", b.name, free, gib).Because(CausePoolSpace)
		}
	}
	return nil
}

// checkSpace refuses more than a node's pools can take.
func (t *tables) checkSpace(n *Node, need Space) *Error {
	if t.drainedPools.Len() > 0 {
		if why := t.nodePools(n.ID).DefaultDrained(need.DiskGiB); why != "" {
			return Errorf(NoRoom, "The node %s %s", t.hostInText(n.ID), why).Because(CausePoolSpace)
		}
	}
	return t.checkFreeSpace(n, need)
}

// checkFreeSpace is checkSpace for files that the default pool has already, so that its drain does not count.
func (t *tables) checkFreeSpace(n *Node, need Space) *Error {
	if (need.Pools == "" || need.DiskGiB > 0) && need.DiskGiB > t.freeDiskGiB(n.ID) {
		return Errorf(NoRoom, "The node %s does not have %d GiB of free disk space", t.hostInText(n.ID), need.DiskGiB).Because(CauseHostCapacity)
	}
	if why := t.poolShortage(n.ID, need); why != "" {
		return Errorf(NoRoom, "The node %s %s", t.hostInText(n.ID), why).Because(CausePoolSpace)
	}
	return nil
}

// poolShortage is NodePools.Shortage for the committed state.
func (t *tables) poolShortage(node NodeID, need Space) string {
	if need.Pools == "" {
		return ""
	}
	return t.nodePools(node).Shortage(need, "", t.freeDiskGiB(node))
}

// acceptsSpace is checkSpace for a copy, whose node must also accept new instances.
func (s volumeState) acceptsSpace(node NodeID, need Space) *Error {
	if err := s.instance().accepts(node, Resources{DiskGiB: need.DiskGiB}); err != nil {
		return err
	}
	pools := s.t.nodePools(node).ForCopies()
	if why := cmp.Or(pools.DefaultDrained(need.DiskGiB), pools.Shortage(need, "", s.t.freeDiskGiB(node))); why != "" {
		return Errorf(NoRoom, "The node %s %s", s.t.hostInText(node), why).Because(CausePoolSpace)
	}
	return nil
}
