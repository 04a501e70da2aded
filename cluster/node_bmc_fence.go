package cluster

// BMCFence is the leader's attempt to confirm that a host is off. While it is open, the node gets no
// lease. So a host that is off at any moment of the attempt starts nothing until it knows the result.
type BMCFence struct {
	ID       string `json:"id,omitempty"`
	PowerOff bool   `json:"power_off,omitempty"` // the leader may cut the power; otherwise it only reads it
}

// Open reports whether an attempt is in progress.
func (f BMCFence) Open() bool { return f.ID != "" }

// BeginBMCFence opens a fence. It is refused with Stale if another term has begun, the BMC was
// replaced, the node has a fence, or BMCMayConfirm is false. A power-off also needs a node that was
// declared dead, and no other power-off in progress.
type BeginBMCFence struct {
	Node     NodeID   `json:"node"`
	Revision uint64   `json:"revision"` // of the BMC
	Term     TermID   `json:"term"`
	Fence    BMCFence `json:"fence"`
}

// EndBMCFence closes a fence. Off says that the BMC read "off" after the fence was opened, and has
// the effect of an operator's LoseNode. It is refused with Stale unless that fence is still open.
type EndBMCFence struct {
	Node NodeID `json:"node"`
	ID   string `json:"id"`
	Off  bool   `json:"off,omitempty"`
}

// Kind implements Op.
func (*BeginBMCFence) Kind() Kind { return 663 }
func (*EndBMCFence) Kind() Kind   { return 664 }

// DeadForGood reports whether the node is Dead by an operator's decision. A host that only its BMC
// found off may be back soon, so its copies of disks are worth waiting for.
func (n *Node) DeadForGood() bool { return n.Service.ForcedDown || n.Dead() && !n.Lost.ByBMC }

// NeedsPowerOff reports whether an HA instance cannot fail over until the node is confirmed dead.
func (v *View) NeedsPowerOff(n *Node) bool {
	for in := range v.Awaiting(n.ID) {
		if in.HA() && in.Wanted == WantOn && !v.AwaitsDead(in, n) {
			return true
		}
	}
	return false
}

// BMCMayConfirm reports whether a BMC may confirm a node as dead. It may not while failover is held.
// Nor may it after a quorum recovery has put replicas in doubt: a confirmation accepts the loss of
// their last writes, which only an operator may do.
func (v *View) BMCMayConfirm(node NodeID) bool { return tablesOf(v).bmcMayConfirm(node) }

func (t *tables) bmcMayConfirm(node NodeID) bool {
	for in := range resolved(&t.protected, &t.instances, string(node)+sep) {
		if t.doubted(in) != "" {
			return false
		}
	}
	n, _ := lookup(&t.nodes, node)
	return !t.departed(node) && (n.Lost == nil || !n.Lost.Confirmed) && !t.failoverHeld(node)
}

func (s nodeState) beginBMCFence(o *BeginBMCFence) ([]string, *Error) {
	b, err := s.bmcCopy(o.Node)
	n, _ := lookup(&s.t.nodes, o.Node)
	switch err := firstOf(err, checkID("Fence", o.Fence.ID)); {
	case err != nil:
		return nil, err
	case o.Term != s.t.meta.Term:
		return nil, Errorf(Stale, "Another leader's term has begun.")
	case o.Revision != b.Revision, b.Fence.Open(), !s.t.bmcMayConfirm(o.Node), o.Fence.PowerOff && n.Lost == nil:
		return nil, Errorf(Stale, "The node or its BMC was changed in the meantime.")
	case o.Fence.PowerOff && len(chosen(&s.t.bmcs, func(other *BMC) bool { return other.Fence.PowerOff })) > 0:
		return nil, Errorf(Stale, "Another host is being powered off.")
	case o.Fence.PowerOff:
		s.event().announceNode("node.powering_off", n.ID, true, "")
	}
	b.Fence = o.Fence
	s.putBMC(b)
	return []string{string(b.Node)}, nil
}

func (s nodeState) endBMCFence(o *EndBMCFence) ([]string, *Error) {
	b, err := s.bmcCopy(o.Node)
	if err != nil {
		return nil, err
	}
	if !b.Fence.Open() || b.Fence.ID != o.ID {
		return nil, Errorf(Stale, "The fence is no longer open.")
	}
	if o.Off && s.t.bmcMayConfirm(o.Node) {
		b.Reading, b.Checked = BMCReading{Status: BMCOff}, s.t.meta.Time
		if _, err := s.loseNode(&LoseNode{Node: b.Node, Onward: true}); err == nil {
			n, _ := s.t.nodes.Get(b.Node)
			n = n.Clone()
			n.Lost.ByBMC = true
			s.putNode(n)
			s.event().announceNode("node.confirmed_off", b.Node, false, "")
		}
	}
	b.Fence = BMCFence{}
	s.putBMC(b)
	return []string{string(b.Node)}, nil
}
