package cluster

import (
	"cmp"
	"iter"
	"slices"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// SANMetadata is the name of the hold that is a SAN pool's lock. Only its holder changes LVM's metadata.
const SANMetadata = "metadata"

var sanVolumeName = lazyregexp.New(`^[0-9A-Za-z][0-9A-Za-z._-]{0,99}$`)

// SANMode says what a hold permits, and with that which holds other nodes can have.
type SANMode string

// The modes of holds.
const (
	SANRead  SANMode = "read"  // Other nodes may read too.
	SANWrite SANMode = "write" // The other end of a live migration, and the users of a multiattach volume, may write too.
	SANAlone SANMode = "alone" // The node fills, extends or removes the logical volume, or has the lock.
)

// SANHold is a node's right to use a logical volume. A hold has no timeout: it ends only when its node
// releases it or is fenced.
type SANHold struct {
	Pool     string  `json:"pool"`
	Name     string  `json:"name"` // of the logical volume, or SANMetadata
	Node     NodeID  `json:"node"`
	Mode     SANMode `json:"mode"`
	Revision uint64  `json:"revision"`

	Volume VolumeID `json:"volume,omitempty"` // for whose guest the node has taken it
}

// HoldSAN takes a hold, or changes its mode. Hold.Revision is that of the node's present hold, or 0,
// so that a late command is refused with Stale. It is refused with Conflict while View.SANWait has a
// reason, unless a lost node is in the way. The command then requires that node's fence, and succeeds
// without an ID and without the hold.
type HoldSAN struct {
	Hold SANHold `json:"hold"`
}

// ReleaseSAN ends a hold that still has that Revision.
type ReleaseSAN struct {
	Hold      SANHold `json:"hold"`
	Formatted bool    `json:"formatted,omitempty"` // with the lock: the volume group exists
}

// Kind implements Op.
func (*HoldSAN) Kind() Kind    { return 900 }
func (*ReleaseSAN) Kind() Kind { return 901 }

func (h *SANHold) key() string { return key(h.Pool, h.Name, string(h.Node)) }

func (s volumeState) putSANHold(h *SANHold) { s.t.sanHolds.Set(h.key(), h) }

// SANHold finds a node's hold on a logical volume.
func (v *View) SANHold(pool, name string, node NodeID) (*SANHold, bool) {
	return tablesOf(v).sanHolds.Get(key(pool, name, string(node)))
}

// SANHolds yields the holds in a pool, by name.
func (v *View) SANHolds(pool string) iter.Seq[*SANHold] {
	return prefixed(&tablesOf(v).sanHolds, pool+sep)
}

func (t *tables) sanHoldsOf(pool string, node NodeID) []*SANHold {
	return slices.DeleteFunc(collect(prefixed(&t.sanHolds, pool+sep)), func(h *SANHold) bool { return h.Node != node })
}

// SANArriving reports whether a guest that has the hold's volume is migrating live to the hold's node.
func (v *View) SANArriving(h *SANHold) bool {
	return tablesOf(v).migratesWith(h.Volume, func(m *Move) bool { return m.To == h.Node })
}

func (t *tables) migratesWith(id VolumeID, match func(*Move) bool) bool {
	v, ok := t.volumes.Get(id)
	return ok && slices.ContainsFunc(v.Attachments, func(a Attachment) bool {
		in, ok := t.instances.Get(a.Instance)
		return ok && in.Op != nil && (in.Op.Step == StepMigrating || in.Op.Step == StepAsking) && match(in.Op.Move)
	})
}

// compatible reports whether two nodes may have these holds on one logical volume.
func (t *tables) compatible(a, b *SANHold) bool {
	if a.Mode == SANAlone || b.Mode == SANAlone {
		return false
	}
	if v, ok := t.volumes.Get(a.Volume); ok && v.Traits.Multiattach || a.Mode == SANRead && b.Mode == SANRead {
		return true
	}
	return a.Mode == b.Mode && t.migratesWith(a.Volume, func(m *Move) bool { return m.To == a.Node && m.From == b.Node })
}

// SANWait says for whom a node must wait before it gets a hold, or returns "". lost is set if HoldSAN
// would require the fence of that node.
func (v *View) SANWait(want *SANHold) (why string, lost NodeID) { return tablesOf(v).sanWait(want) }

func (t *tables) sanWait(want *SANHold) (why string, lost NodeID) {
	domain := sanFencePrefix + want.Pool
	switch own, ok := t.cephClient(domain, want.Node); {
	case !ok:
		return "the host has not yet registered in the pool " + want.Pool, ""
	case own.Fence.State != "":
		return "the host is fenced in the pool " + want.Pool + " until its old guests are gone" + own.because(), ""
	}
	for c := range t.fencedCephClients(domain) {
		if c.Fence.Pending() && c.Fence.AllVolumes { // The state may lack its holds.
			return "node " + c.NodeName + " may still write to the pool " + want.Pool + ", and is not yet fenced" + c.because(), ""
		}
	}
	had, has := t.sanHolds.Get(want.key())
	for h := range prefixed(&t.sanHolds, key(want.Pool, want.Name)+sep) {
		if h.Node == want.Node || has && had.Mode == want.Mode || t.compatible(want, h) {
			continue
		}
		c, _ := t.cephClient(domain, h.Node)
		if why = "node " + c.NodeName + " still uses the logical volume " + h.Name + c.because(); h.Name == SANMetadata {
			why = "node " + c.NodeName + " has the lock of the pool " + h.Pool + c.because()
		}
		// A fence stops all guests of a host that may only be cut off. Deleting a volume can wait instead.
		n, _ := lookup(&t.nodes, h.Node)
		if urgent := want.Mode != SANAlone || h.Name == SANMetadata || n.Dead(); urgent && t.isDead(h.Node) && !c.Fence.Pending() {
			lost = h.Node
		}
		return why, lost
	}
	return "", ""
}

func (s volumeState) holdSAN(o *HoldSAN) ([]string, *Error) {
	h := o.Hold
	p, err := s.t.sanPool(h.Pool)
	if err = firstOf(err, oneOf("The mode", h.Mode, SANRead, SANWrite, SANAlone)); err != nil {
		return nil, err
	}
	if !sanVolumeName.MatchString(h.Name) || len(h.Volume) > maxID || h.Name == SANMetadata && h.Mode != SANAlone {
		return nil, Errorf(Invalid, "%.100q is not the name of a logical volume.", h.Name)
	}
	if old, _ := lookup(&s.t.sanHolds, h.key()); old.Revision != h.Revision {
		return nil, Errorf(Stale, "The hold on %s was changed in the meantime.", h.Name)
	}
	switch why, lost := s.t.sanWait(&h); {
	case lost != "":
		c, _ := s.t.cephClient(p.FenceDomain(), lost)
		s.requireFence(*c, cmp.Or(h.Volume, VolumeID(h.Name)))
		return nil, nil
	case why != "":
		return nil, Errorf(Conflict, "%s", why)
	}
	h.Revision = s.t.meta.Index
	s.putSANHold(&h)
	return []string{h.Name}, nil
}

func (s volumeState) releaseSAN(o *ReleaseSAN) ([]string, *Error) {
	p, err := s.t.sanPool(o.Hold.Pool)
	if err != nil {
		return nil, err
	}
	h, ok := s.t.sanHolds.Get(o.Hold.key())
	if !ok || h.Revision != o.Hold.Revision {
		return nil, Errorf(Stale, "The hold on %.100s was changed in the meantime.", o.Hold.Name)
	}
	s.t.sanHolds.Delete(h.key())
	if o.Formatted && h.Name == SANMetadata && !p.LUN.Formatted {
		p = p.Clone()
		p.LUN.Formatted, p.Revision = true, s.t.meta.Index
		s.putStoragePool(p)
	}
	return []string{h.Name}, nil
}

// dropSANHolds ends the holds of a client that can no longer write, and returns their names.
func (s volumeState) dropSANHolds(c *CephClient) (mapped []string) {
	if p, ok := s.t.sanPoolOf(c); ok {
		for _, h := range s.t.sanHoldsOf(p.Name, c.Node) {
			s.t.sanHolds.Delete(h.key())
			mapped = append(mapped, h.Name)
		}
	}
	return mapped
}

// SANReader names a fenced node whose guests may still read a logical volume, or returns "".
func (v *View) SANReader(pool, name string) string {
	t := tablesOf(v)
	for c := range t.fencedCephClients(sanFencePrefix + pool) {
		if n, _ := lookup(&t.nodes, c.Node); c.Fence.State == CephFenceActive && !n.Dead() && slices.Contains(c.Fence.Mapped, name) {
			return c.NodeName
		}
	}
	return ""
}

// sanHolds checks that each holder can be fenced, and that an exclusive hold is the only one.
func (c *verifier) sanHolds() {
	t, last := tablesOf(c.v), &SANHold{}
	for h := range values(&t.sanHolds) {
		if client, ok := t.cephClient(sanFencePrefix+h.Pool, h.Node); !ok || client.Fence.State == CephFenceActive {
			c.fail("node %s holds %s in the pool %s, but is fenced or no client of it", h.Node, h.Name, h.Pool)
		}
		if last.Pool == h.Pool && last.Name == h.Name && (last.Mode == SANAlone || h.Mode == SANAlone) {
			c.fail("the nodes %s and %s both hold %s in the pool %s", last.Node, h.Node, h.Name, h.Pool)
		}
		last = h
	}
}
