package cluster

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"

	"github.com/tidwall/btree"
)

// maxCephAddresses is how many addresses a node can have towards one Ceph cluster.
const maxCephAddresses = 32

// CephClient is one node as a client of one Ceph cluster. A blocklist applies to a whole Ceph
// cluster, so all its pools share the record. A fenced node's record outlives the node.
//
// The clients of a SAN pool have such records too, so that both share the fence and its states. Ceph
// is then StoragePool.FenceDomain, and the only address is the node's reservation key.
type CephClient struct {
	Ceph      string    `json:"ceph"` // see CephPool.Ceph
	Node      NodeID    `json:"node"`
	NodeName  string    `json:"node_name"`
	Addresses []string  `json:"addresses"` // from which the node's guests may be connected; sorted
	Fence     CephFence `json:"fence,omitzero"`

	// Revision is the index of the entry that last changed Addresses or the fence's state.
	Revision uint64 `json:"revision"`

	// Problem says why the node cannot be fenced or its fence not be lifted, or that it is on the
	// blocklist without a fence.
	Problem string `json:"problem,omitempty"`

	// Registering is set while the node may give its key to an array. It could undo a fence meanwhile.
	Registering bool `json:"registering,omitempty"`
}

// RecordCephAddresses is a node's report of the addresses that a Ceph cluster sees of it. Its guests
// may use that cluster only afterwards. The report is refused while the node has a fence.
type RecordCephAddresses struct {
	Ceph      string   `json:"ceph"`
	Node      NodeID   `json:"node"`
	Addresses []string `json:"addresses"`
}

// Kind implements Op.
func (*RecordCephAddresses) Kind() Kind { return 450 }

type cephClientTables struct {
	cephClients btree.Map[string, *CephClient] // by Ceph and Node
	cephFenced  btree.Map[string, string]      // the keys of those that have a fence
}

func (cephClientTables) commands() []commandDef {
	return []commandDef{
		op("RecordCephAddresses", volumeState.recordCephAddresses).
			guards(ungated, keepsCopies, noServer),
		op("AdvanceCephFence", volumeState.advanceCephFence).
			guards(ungated, keepsCopies, noServer),
		op("RestartFencedGuests", volumeState.restartFencedGuests).
			guards(ungated, keepsCopies, ignoresLock),
		op("ReleaseCephFence", volumeState.releaseCephFence).
			guards(ungated, keepsCopies, noServer),
		op("LiftCephFence", volumeState.liftCephFence).
			guards(ungated, keepsCopies, noServer),
		op("AddCephPool", transactional(volumeState.addCephPool)).
			guards(commandSet14, keepsCopies, noServer),
		op("RemoveCephPool", volumeState.removeCephPool).
			guards(ungated, keepsCopies, noServer),
	}
}

func (cephClientTables) tables() []tableDef {
	return []tableDef{
		stored(176, func(t *tables) *btree.Map[string, *CephClient] { return &t.cephClients }, volumeState.putCephClient),
		derived("cephFenced", func(t *tables) *btree.Map[string, string] { return &t.cephFenced }),
	}
}

// Ceph identifies the Ceph cluster that the pool is in.
func (p *CephPool) Ceph() string { return cmp.Or(p.FSID, p.ID) }

// CephClient finds the record of a node for a Ceph cluster.
func (v *View) CephClient(ceph string, node NodeID) (*CephClient, bool) {
	return tablesOf(v).cephClient(ceph, node)
}

// CephClients yields the clients of a Ceph cluster, by node ID.
func (v *View) CephClients(ceph string) iter.Seq[*CephClient] {
	return prefixed(&tablesOf(v).cephClients, ceph+sep)
}

// FencedCephClients yields the clients of a Ceph cluster that have a fence in any state.
func (v *View) FencedCephClients(ceph string) iter.Seq[*CephClient] {
	return tablesOf(v).fencedCephClients(ceph)
}

// CephClusters returns the registered pools, grouped by CephPool.Ceph.
func (v *View) CephClusters() map[string][]*CephPool {
	pools := map[string][]*CephPool{}
	for p := range v.CephPools() {
		pools[p.Ceph()] = append(pools[p.Ceph()], p)
	}
	return pools
}

// CephOf returns the Ceph cluster that holds a volume, the fence domain of its SAN pool, or "".
func (v *View) CephOf(vol *Volume) string { return tablesOf(v).cephOf(vol) }

// Departed reports whether a node is no member any more, and cannot become one again.
func (v *View) Departed(id NodeID) bool { return tablesOf(v).departed(id) }

func (t *tables) cephOf(v *Volume) string {
	if b := v.Backend(); b.kind == PoolSAN {
		return sanFencePrefix + b.name
	}
	if name := v.Backend().Pool(); name != "" {
		if p, ok := t.cephPool(name); ok {
			return p.Ceph()
		}
	}
	return ""
}

func (t *tables) cephClient(ceph string, node NodeID) (*CephClient, bool) {
	return t.cephClients.Get(key(ceph, string(node)))
}

func (t *tables) fencedCephClients(ceph string) iter.Seq[*CephClient] {
	return resolved(&t.cephFenced, &t.cephClients, ceph+sep)
}

func (t *tables) cephPoolsIn(ceph string) []*CephPool {
	return chosen(&t.cephPools, func(p *CephPool) bool { return p.Ceph() == ceph })
}

func (c *CephClient) key() string { return key(c.Ceph, string(c.Node)) }

func (s volumeState) putCephClient(c *CephClient) {
	s.t.cephClients.Set(c.key(), c)
	if c.Fence.State == "" {
		s.t.cephFenced.Delete(c.key())
	} else {
		s.t.cephFenced.Set(c.key(), c.key())
	}
}

func (s volumeState) dropCephClient(c *CephClient) {
	s.dropSANHolds(c)
	s.t.cephClients.Delete(c.key())
	s.t.cephFenced.Delete(c.key())
}

func (s volumeState) recordCephAddresses(o *RecordCephAddresses) ([]string, *Error) {
	n, ok := s.t.nodes.Get(o.Node)
	if !ok || s.t.departed(o.Node) {
		return nil, missing("Node", string(o.Node))
	}
	if len(s.t.cephPoolsIn(o.Ceph)) == 0 {
		return nil, missing("Ceph cluster", clip(o.Ceph, maxID))
	}
	if err := checkAmount("The number of addresses", int64(len(o.Addresses)), 1, maxCephAddresses); err != nil {
		return nil, err
	}
	for _, text := range o.Addresses {
		if a, err := netip.ParseAddr(text); err != nil || a.IsUnspecified() || a.Unmap().WithZone("").String() != text {
			return nil, Errorf(Invalid, "%.64q is not the IP address of a host.", text)
		}
	}
	for c := range s.t.fencedCephClients(o.Ceph) {
		if c.Node == o.Node || c.Fence.State != CephFenceRequired && c.usesAny(o.Addresses) != "" {
			return nil, Errorf(Conflict, "The addresses of node %s are fenced in Ceph.", c.NodeName)
		}
	}
	s.putCephClient(&CephClient{Ceph: o.Ceph, Node: n.ID, NodeName: n.Name, Revision: s.t.meta.Index,
		Addresses: slices.Compact(slices.Sorted(slices.Values(o.Addresses)))})
	return []string{string(n.ID)}, nil
}

// usesAny returns one of the addresses that the client has, or "".
func (c *CephClient) usesAny(addresses []string) string {
	for _, a := range addresses {
		if slices.Contains(c.Addresses, a) {
			return a
		}
	}
	return ""
}

// CephAddressUsers returns, for each address, the members of the cluster that use it towards a Ceph
// cluster or as their own.
func (v *View) CephAddressUsers(ceph string) map[string][]*Node {
	return tablesOf(v).cephAddressUsers(ceph)
}

func (t *tables) cephAddressUsers(ceph string) map[string][]*Node {
	users := map[string][]*Node{}
	for n := range values(&t.nodes) {
		if t.departed(n.ID) {
			continue
		}
		users[n.Address] = append(users[n.Address], n)
		if c, ok := t.cephClient(ceph, n.ID); ok {
			for _, a := range c.Addresses {
				users[a] = append(users[a], n)
			}
		}
	}
	return users
}

// SharedAddress says which other node uses one of the client's addresses, or returns "". users is
// the result of View.CephAddressUsers.
func (c *CephClient) SharedAddress(users map[string][]*Node) string {
	for _, a := range c.Addresses {
		for _, n := range users[a] {
			if n.ID != c.Node {
				return "node " + n.Name + " also uses the address " + a
			}
		}
	}
	return ""
}
