package cluster

import "slices"

// cephPools checks that pools are distinct, and that everything in a pool names a registered one.
func (c *verifier) cephPools() {
	t := tablesOf(c.v)
	names, places := map[string]bool{}, map[string]bool{}
	for p := range values(&t.cephPools) {
		place := key(p.Ceph(), p.Pool, p.Namespace)
		if names[p.Name] || places[place] {
			c.fail("Ceph pool %s is registered twice", p.Name)
		}
		names[p.Name], places[place] = true, true
	}
	inPool := func(what, id, pool string) {
		if pool != "" && !names[pool] {
			c.fail("%s %s is in the Ceph pool %s, which is not registered", what, id, pool)
		}
	}
	for v := range values(&t.volumes) {
		inPool("volume", string(v.ID), v.Traits.Pool)
		if v.Retype != nil {
			inPool("the destination of volume", string(v.ID), v.Retype.Pool)
		}
	}
	for n := range values(&t.snapshots) {
		inPool("snapshot", string(n.ID), n.File.Pool)
	}
	for f := range values(&t.orphanedFiles) {
		inPool("an orphaned file of volume", string(f.Volume), f.Pool)
	}
	for vt := range values(&t.volumeTypes) {
		if vt.Pool != t.poolOf(vt).Pool() {
			c.fail("volume type %s is linked to the Ceph pool %q, but selects %q", vt.ID, vt.Pool, t.poolOf(vt).name)
		}
	}
}

// cephClients checks that each fence can be acted on, and that a removed node is kept only for one.
func (c *verifier) cephClients() {
	t := tablesOf(c.v)
	states := []CephFenceState{"", CephFenceRequired, CephFenceAdding, CephFenceActive, CephFenceLifting}
	for client := range values(&t.cephClients) {
		_, isSAN := t.sanPoolOf(client)
		switch f := &client.Fence; {
		case !isSAN && len(t.cephPoolsIn(client.Ceph)) == 0:
			c.fail("node %s is a client of the Ceph cluster %s, which has no pool", client.Node, client.Ceph)
		case len(client.Addresses) == 0:
			c.fail("node %s is a client of the Ceph cluster %s without an address to fence", client.Node, client.Ceph)
		case !slices.Contains(states, f.State) || !slices.IsSorted(f.Volumes):
			c.fail("node %s has the invalid fence %+v", client.Node, *f)
		case f.State == "" && (len(f.Volumes) > 0 || f.AllVolumes):
			c.fail("node %s has lost volumes in the Ceph cluster %s, but has no fence", client.Node, client.Ceph)
		case f.State == "" && t.departed(client.Node):
			c.fail("node %s was removed without a fence, but is still a client of the Ceph cluster %s", client.Node, client.Ceph)
		}
	}
}
