package cluster

import (
	"iter"
	"slices"
	"strings"
)

// RemoveStoragePool forgets a pool and its unused volume types, or only the pool's directory on one
// node. It is refused with Conflict while that holds anything. No file is deleted.
type RemoveStoragePool struct {
	Name string `json:"name"`
	Node NodeID `json:"node,omitempty"`
}

// Kind implements Op.
func (*RemoveStoragePool) Kind() Kind { return 682 }

func (s volumeState) removeStoragePool(o *RemoveStoragePool) ([]string, *Error) {
	b, ok := s.t.backend(o.Name)
	switch {
	case !ok:
		return nil, missing("Pool", clip(o.Name, maxID))
	case b.BuiltIn():
		return nil, Errorf(Invalid, "The pool %s is built in and cannot be removed.", o.Name)
	case o.Node != "" && b.ClusterWide():
		return nil, Errorf(Invalid, "All nodes share the pool %s, so it cannot be removed from one of them.", o.Name)
	case o.Node != "" && !s.t.poolIsOn(o.Name, o.Node):
		return nil, Errorf(NotFound, "The node %s does not have the pool %s.", clip(s.node().nodeName(o.Node), maxID), o.Name)
	}
	for what := range s.t.poolContents(b, o.Node) {
		return nil, Errorf(Conflict, "The pool %s cannot be removed, because it holds %s.", o.Name, what)
	}
	if p, ok := s.t.cephPool(b.Pool()); ok {
		return s.removeCephPool(&RemoveCephPool{ID: p.ID})
	}
	if o.Node != "" {
		s.leavePool(b, o.Node)
	} else {
		for _, t := range chosen(&s.t.volumeTypes, func(t *VolumeType) bool { return t.Backend() == b }) {
			_, _ = s.deleteVolumeType(&DeleteVolumeType{ID: t.ID}) // A project's default type stays.
		}
		p, _ := s.t.storagePools.Delete(o.Name)
		s.forgetSANPool(p)
		s.forgetPool(o.Name)
	}
	for _, old := range chosen(&s.t.nodes, func(n *Node) bool { return n.ReachesBackend(b) && !s.t.poolIsOn(o.Name, n.ID) }) {
		n := old.Clone()
		s.dropStalePoolTraits(n)
		n.Revision = s.t.meta.Index
		s.node().putNode(n)
	}
	return []string{o.Name}, nil
}

// forgetPool drops what refers to a pool whose record was deleted.
func (s volumeState) forgetPool(name string) {
	s.t.poolSettings.Delete(name)
	for _, status := range collect(prefixed(&s.t.poolStatuses, name+sep)) {
		s.t.poolStatuses.Delete(key(name, string(status.Node)))
		s.t.nodeFeed.note(s.t.meta.Index, status.Node)
	}
	s.linkTypesToPools()
}

// leavePools drops the directories and the reports of a node that is being removed.
func (s volumeState) leavePools(node NodeID) {
	for _, p := range collect(values(&s.t.storagePools)) {
		s.leavePool(p.Backend(), node)
	}
	for _, status := range chosen(&s.t.poolStatuses, func(p *PoolStatus) bool { return p.Node == node }) {
		s.t.poolStatuses.Delete(key(status.Pool, string(node)))
	}
}

// leavePool drops a node's report about a pool, and its own directory if it has one.
func (s volumeState) leavePool(b VolumeBackend, node NodeID) {
	if old, ok := s.t.storagePools.Get(b.name); ok && !b.ClusterWide() && s.t.poolIsOn(b.name, node) {
		p := old.Clone()
		if p.Directories = slices.DeleteFunc(p.Directories, func(d PoolDirectory) bool { return d.Node == node }); len(p.Directories) == 0 {
			p.Directories = nil // as it is decoded
		}
		p.Revision = s.t.meta.Index
		s.putStoragePool(p)
	}
	s.t.poolStatuses.Delete(key(b.name, string(node)))
}

// dropStalePoolTraits takes the traits of pools that a node does not have from its new record. So a
// late report cannot attract a disk to a directory that was removed.
func (s volumeState) dropStalePoolTraits(n *Node) {
	stale := func(trait string) bool {
		name, ok := strings.CutPrefix(trait, traitPoolPrefix)
		return ok && !s.t.poolIsOn(strings.ToLower(strings.ReplaceAll(name, "_", "-")), n.ID)
	}
	if !slices.ContainsFunc(n.Host.Traits, stale) || !s.t.allKnow(commandSet16) {
		return
	}
	if n.Host.Traits = slices.DeleteFunc(slices.Clone(n.Host.Traits), stale); len(n.Host.Traits) == 0 {
		n.Host.Traits = nil
	}
}

// PoolContents describes everything that keeps a pool from being removed from a node, or from all if
// node is empty. It leaves out the servers' own disks, and reads all volumes and servers.
func (v *View) PoolContents(b VolumeBackend, node NodeID) iter.Seq[string] {
	return tablesOf(v).poolContents(b, node)
}

func (t *tables) poolContents(b VolumeBackend, node NodeID) iter.Seq[string] {
	return func(yield func(string) bool) {
		more, last := true, ""
		t.visitStored(func(in VolumeBackend, noun, id string, on ...NodeID) {
			if more && in == b && (node == "" || slices.Contains(on, node)) && noun+id != last {
				more, last = yield(noun+" "+id), noun+id
			}
		})
	}
}

// visitStored calls visit for everything that has, or is about to have, data in a pool.
func (t *tables) visitStored(visit func(in VolumeBackend, noun, id string, on ...NodeID)) {
	for v := range values(&t.volumes) {
		visit(v.Backend(), "volume", string(v.ID), v.File.Node, v.File.Next.Node, v.File.Copy.Node, v.File.Copy.Next.Node)
		if v.Retype != nil {
			visit(v.Retype.Backend(), "the new copy of volume", string(v.ID), v.File.Node)
		}
	}
	for n := range values(&t.snapshots) {
		visit(n.Backend(), "snapshot", string(n.ID), n.File.Node, n.File.Next)
	}
	for n := range values(&t.serverSnapshots) {
		var on []NodeID
		for _, at := range n.copies() {
			on = append(on, at.Node)
		}
		for _, d := range n.Disks {
			if n.hasData() || len(n.Files.Obsolete) > 0 {
				visit(d.Backend(), "the server snapshot", n.ID, on...)
			}
		}
	}
	for in := range values(&t.instances) {
		for r := range in.replicas() {
			for _, c := range r.Volumes {
				visit(c.Backend(), "the replica of server", string(in.ID), r.Node)
			}
		}
		for _, kept := range in.Copies.Kept {
			for _, c := range kept.Volumes {
				visit(c.Backend(), "a kept copy of server", string(in.ID), kept.Node)
			}
		}
	}
	for _, m := range t.allPendingDiskMoves() {
		visit(m.Backend(), "the new copy of disk", m.Disk, m.Run.Node)
	}
	for r := range values(&t.backupRestores) {
		for _, d := range r.Volumes {
			visit(d.Backend(), "the restore of volume", string(d.Volume), r.Node)
		}
	}
	for r := range values(&t.orphanedFiles) {
		visit(r.Backend(), "a file that is still being deleted, of volume", string(r.Volume), r.Node)
	}
}

// storagePools checks that directories, reports and data refer to pools and nodes that exist.
func (c *verifier) storagePools() {
	t := tablesOf(c.v)
	for p := range values(&t.storagePools) {
		for _, d := range p.Directories {
			if _, ok := t.nodes.Get(d.Node); !ok && d.Node != "" {
				c.fail("pool %s has a directory on the missing node %s", p.Name, d.Node)
			}
		}
	}
	for status := range values(&t.poolStatuses) {
		if _, ok := t.nodes.Get(status.Node); !ok || !t.poolIsOn(status.Pool, status.Node) {
			c.fail("node %s has a report about pool %s, but is missing or does not have it", status.Node, status.Pool)
		}
	}
	for p := range values(&t.poolSettings) {
		if _, ok := t.backend(p.Pool); !ok {
			c.fail("there are settings for the missing pool %s", p.Pool)
		}
	}
	t.visitStored(func(in VolumeBackend, noun, id string, _ ...NodeID) {
		if b, _ := t.backend(in.name); in.named() && b != in {
			c.fail("%s %s is in the missing pool %s", noun, id, in.name)
		}
	})
}
