package cluster

import (
	"iter"
	"slices"
	"strings"

	"github.com/tidwall/btree"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// sanFencePrefix begins CephClient.Ceph for the clients of a SAN pool, which share Ceph's fences.
const sanFencePrefix = "san:"

var (
	sanWWID = lazyregexp.New(`^[0-9a-z][0-9a-z.-]{7,127}$`)
	sanKey  = lazyregexp.New(`^[0-9a-f]{16}$`)
)

// PoolLUN is the LUN of a StoragePool of the kind PoolSAN. LVM's metadata on it says which logical
// volumes exist. The state says only which node may use them; see SANHold.
type PoolLUN struct {
	WWID string `json:"wwid"`
	ID   string `json:"id"` // a UUID, which the physical volume has too

	// Formatted is set once the volume group exists. The LUN is never formatted after that.
	Formatted bool `json:"formatted,omitempty"`

	// NoFence says why persistent reservations were not proved to shut a host out, if they were not.
	// Only a host that is confirmed dead then counts as fenced.
	NoFence string `json:"no_fence,omitempty"`
}

// PoolPath is one way from a node to a LUN.
type PoolPath struct {
	Device string `json:"device"` // such as sdb
	Via    string `json:"via"`    // such as "iSCSI 192.0.2.1:3260"
	Up     bool   `json:"up"`

	// State is the path's ALUA or ANA state, such as "standby", if that permits no reads and writes.
	State string `json:"state,omitempty"`
}

// FenceDomain returns the value of CephClient.Ceph for the pool's clients, or "" if it has no LUN.
func (p *StoragePool) FenceDomain() string {
	if p.Kind != PoolSAN {
		return ""
	}
	return sanFencePrefix + p.Name
}

// RegisterSANKey records the reservation key of a node in a SAN pool, before the node gives it to the
// array. Only a node with such a record gets holds. The command is refused with Stale unless the record
// has that Revision, which is 0 for none, and with Conflict if it begins a registration under a fence.
type RegisterSANKey struct {
	Pool     string `json:"pool"`
	Node     NodeID `json:"node"`
	Key      string `json:"key"` // 16 hexadecimal digits
	Revision uint64 `json:"revision,omitempty"`

	Registering bool `json:"registering,omitempty"` // see CephClient
}

// Kind implements Op.
func (*RegisterSANKey) Kind() Kind { return 902 }

// RecordSANProof replaces PoolLUN.NoFence after the proof was repeated. A pool gets no fence while a
// node's fence is pending, because whoever adds that one may have left the array out.
type RecordSANProof struct {
	Pool    string `json:"pool"`
	ID      string `json:"id"` // PoolLUN.ID
	NoFence string `json:"no_fence,omitempty"`
}

// Kind implements Op.
func (*RecordSANProof) Kind() Kind { return 905 }

type sanTables struct {
	sanHolds     btree.Map[string, *SANHold] // by pool, name and node
	iscsiPortals btree.Map[string, *ISCSIPortal]
}

func (sanTables) commands() []commandDef {
	return []commandDef{
		op("HoldSAN", volumeState.holdSAN).guards(commandSet16, keepsCopies, noServer),
		op("ReleaseSAN", volumeState.releaseSAN).guards(commandSet16, keepsCopies, noServer),
		op("RegisterSANKey", volumeState.registerSANKey).guards(commandSet16, keepsCopies, noServer),
		op("PutISCSIPortals", volumeState.saveISCSIPortals).guards(commandSet16, keepsCopies, noServer),
		op("RemoveISCSIPortal", volumeState.removeISCSIPortal).guards(commandSet16, keepsCopies, noServer),
		op("RecordSANProof", volumeState.recordSANProof).guards(commandSet17, keepsCopies, noServer),
	}
}

func (sanTables) tables() []tableDef {
	return []tableDef{
		stored(58, func(t *tables) *btree.Map[string, *SANHold] { return &t.sanHolds }, volumeState.putSANHold),
		stored(59, func(t *tables) *btree.Map[string, *ISCSIPortal] { return &t.iscsiPortals }, volumeState.putISCSIPortal),
	}
}

// SANPools yields the pools that have a LUN, by name.
func (v *View) SANPools() iter.Seq[*StoragePool] {
	return slices.Values(chosen(&tablesOf(v).storagePools, func(p *StoragePool) bool { return p.Kind == PoolSAN }))
}

func (t *tables) sanPool(name string) (*StoragePool, *Error) {
	p, ok := t.storagePools.Get(name)
	if !ok || p.Kind != PoolSAN {
		return nil, missing("SAN pool", clip(name, maxID))
	}
	return p, nil
}

// sanPoolOf returns the SAN pool that a client belongs to, if it is not one of Ceph.
func (t *tables) sanPoolOf(c *CephClient) (*StoragePool, bool) {
	name, isSAN := strings.CutPrefix(c.Ceph, sanFencePrefix)
	p, ok := t.storagePools.Get(name)
	return p, isSAN && ok && p.Kind == PoolSAN
}

func (t *tables) checkNewLUN(o *AddStoragePool) *Error {
	if err := firstOf(checkID("Physical volume", o.LUN.ID), checkText("The reason", o.LUN.NoFence)); err != nil {
		return err
	}
	if !sanWWID.MatchString(o.LUN.WWID) || len(o.Directories) > 0 || o.LUN.Formatted {
		return Errorf(Invalid, "A SAN pool needs the WWID of a LUN, as `kilonova san list` shows it, and no directory.").
			Plainly("A SAN pool needs the WWID of a LUN, and no directory.")
	}
	for p := range values(&t.storagePools) {
		if p.LUN.WWID == o.LUN.WWID {
			return Errorf(Conflict, "The LUN %s is already the pool %s.", p.LUN.WWID, p.Name)
		}
	}
	return nil
}

func (s volumeState) registerSANKey(o *RegisterSANKey) ([]string, *Error) {
	p, err := s.t.sanPool(o.Pool)
	if err != nil {
		return nil, err
	}
	n, ok := s.t.nodes.Get(o.Node)
	if !ok || s.t.departed(o.Node) {
		return nil, missing("Node", clip(string(o.Node), maxID))
	}
	c := CephClient{Ceph: p.FenceDomain(), Node: n.ID, NodeName: n.Name}
	if old, ok := s.t.cephClient(c.Ceph, c.Node); ok {
		c = *old
	}
	switch {
	case !sanKey.MatchString(o.Key):
		return nil, Errorf(Invalid, "A reservation key has 16 hexadecimal digits.")
	case c.Revision != o.Revision:
		return nil, errFenceChanged(&c)
	case c.Fence.State != "" && (o.Registering || o.Key != c.Key()):
		return nil, Errorf(Conflict, "The node %s is fenced in the pool %s.", s.t.hostInText(n.ID), p.Name)
	}
	c.Addresses, c.Registering, c.Revision = []string{o.Key}, o.Registering, s.t.meta.Index
	s.putCephClient(&c)
	return []string{string(n.ID)}, nil
}

func (s volumeState) recordSANProof(o *RecordSANProof) ([]string, *Error) {
	p, err := s.t.sanPool(o.Pool)
	if err = firstOf(err, checkText("The reason", o.NoFence)); err != nil {
		return nil, err
	}
	if p.LUN.ID != o.ID {
		return nil, Errorf(Stale, "The pool %s was replaced in the meantime.", p.Name)
	}
	for c := range s.t.fencedCephClients(p.FenceDomain()) {
		if c.Fence.Pending() && p.LUN.NoFence != "" && o.NoFence == "" {
			return nil, Errorf(Conflict, "The node %s is being fenced in the pool %s. Check the pool again afterwards.", c.NodeName, p.Name)
		}
	}
	p = p.Clone()
	p.LUN.NoFence, p.Revision = o.NoFence, s.t.meta.Index
	s.putStoragePool(p)
	return []string{p.Name}, nil
}

// Key returns the reservation key of a client of a SAN pool.
func (c *CephClient) Key() string { return c.Addresses[0] }

// SANFenceObstacle says why a client of a SAN pool cannot be shut out, or returns "".
func (v *View) SANFenceObstacle(c *CephClient) string { return tablesOf(v).sanFenceObstacle(c) }

func (t *tables) sanFenceObstacle(c *CephClient) string {
	const cure = "; power the host off and run `kilonova node confirm-dead`, which a BMC does by itself"
	p, isSAN := t.sanPoolOf(c)
	if n, member := t.nodes.Get(c.Node); !isSAN || member && n.Dead() {
		return ""
	}
	switch {
	case p.LUN.NoFence != "":
		return "the array has no proved fence" + cure
	case c.Registering:
		return "it was registering a path, and could finish that after its fence" + cure
	}
	return ""
}

// leaveSANPools fences a node that is being removed, which also takes its key off the array. Without
// reservations, only a node that holds something needs that.
func (s volumeState) leaveSANPools(node NodeID) {
	for p := range values(&s.t.storagePools) {
		c, ok := s.t.cephClient(p.FenceDomain(), node)
		switch {
		case !ok:
		case c.Fence.State == CephFenceActive:
			s.dropCephClient(c) // Its key is gone, and a removed node cannot register another.
		case p.LUN.NoFence == "" || len(s.t.sanHoldsOf(p.Name, node)) > 0:
			s.requireFence(*c, SANMetadata)
		}
	}
}

// forgetSANPool drops the clients and the holds of a pool that is being removed.
func (s volumeState) forgetSANPool(p *StoragePool) {
	if p.Kind != PoolSAN {
		return
	}
	for _, c := range collect(prefixed(&s.t.cephClients, p.FenceDomain()+sep)) {
		s.dropCephClient(c)
	}
	for _, h := range collect(prefixed(&s.t.sanHolds, p.Name+sep)) {
		s.t.sanHolds.Delete(h.key())
	}
}
