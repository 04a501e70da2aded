package cluster

import "net/netip"

// APIHolder records which node holds the virtual API address, Settings.APIAddress. The holder may
// answer for the address only while Previous is empty. Either ID may name a node that was removed.
type APIHolder struct {
	Node     NodeID `json:"node,omitempty"`     // "": no node holds the address
	Previous NodeID `json:"previous,omitempty"` // the former holder, while it may still answer
	Epoch    uint64 `json:"epoch,omitempty"`    // index of the last change
}

// TakeAPIAddress makes a node the holder of the virtual API address. It is Stale unless Epoch is
// the present one. The present holder may repeat it to get a new epoch.
type TakeAPIAddress struct {
	Node  NodeID `json:"node"`
	Epoch uint64 `json:"epoch,omitempty"`
}

// ReleaseAPIAddress records that Node, the present or the previous holder, no longer answers for
// the virtual API address. That node proposes it after it removed the address, and its successor
// proposes it once the address must have expired. It is Stale unless Epoch is the present one.
type ReleaseAPIAddress struct {
	Node  NodeID `json:"node"`
	Epoch uint64 `json:"epoch"`
}

// Kind implements Op.
func (*TakeAPIAddress) Kind() Kind { return 360 }

// Kind implements Op.
func (*ReleaseAPIAddress) Kind() Kind { return 361 }

// apiAddressTables holds the holder of the virtual API address.
type apiAddressTables struct {
	apiHolder *APIHolder // nil until a node first takes the address
}

func (apiAddressTables) commands() []commandDef {
	return []commandDef{
		op("TakeAPIAddress", nodeState.takeAPIAddress).
			guards(ungated, keepsCopies, noServer),
		op("ReleaseAPIAddress", nodeState.releaseAPIAddress).
			guards(ungated, keepsCopies, noServer),
	}
}

func (apiAddressTables) tables() []tableDef {
	return []tableDef{
		single(145, func(t *tables) *APIHolder { return t.apiHolder }, func(s nodeState, h *APIHolder) { s.t.apiHolder = h }),
	}
}

// APIHolder returns who holds the virtual API address.
func (v *View) APIHolder() APIHolder { return tablesOf(v).holderOfAPI() }

// NodeAtAPIAddress returns the node that may answer for the virtual API address. There is none
// while the address is unset or moving.
func (v *View) NodeAtAPIAddress() (*Node, bool) {
	h := v.APIHolder()
	if v.Settings().APIAddress == "" || h.Previous != "" {
		return nil, false
	}
	n, ok := v.Node(h.Node)
	return n, ok && v.MayHoldAPIAddress(n.ID)
}

// MayHoldAPIAddress reports whether a node is a member that has not been declared dead.
func (v *View) MayHoldAPIAddress(id NodeID) bool { return tablesOf(v).mayHoldAPIAddress(id) }

func (t *tables) mayHoldAPIAddress(id NodeID) bool {
	n, ok := t.nodes.Get(id)
	_, expelled := t.removed.Get(id)
	return ok && !expelled && n.Lost == nil
}

func (t *tables) holderOfAPI() APIHolder {
	if t.apiHolder == nil {
		return APIHolder{}
	}
	return *t.apiHolder
}

// checkAPIAddress checks a new value of Settings.APIAddress. The state does not know the nodes'
// subnets, so the proposer checks those.
func (t *tables) checkAPIAddress(address string) *Error {
	if address == "" {
		return nil
	}
	if !t.allKnow(commandSet13) {
		return Errorf(Conflict, "A node runs a version that does not support a virtual API address: upgrade it first")
	}
	if err := checkAddress("The API address", address); err != nil {
		return err
	}
	if a := netip.MustParseAddr(address); a.IsUnspecified() || a.IsMulticast() {
		return Errorf(Invalid, "The API address %s is not a unicast address", address)
	}
	if n, ok := named(&t.nodeByAddress, &t.nodes, address); ok {
		return Errorf(Conflict, "The address %s belongs to the node %s: choose an unused address", address, n.Name)
	}
	return nil
}

// startWithAPIAddress gives a new cluster its virtual API address. An address that a later
// PutSettings would refuse is left out; Init checks it beforehand.
func (s nodeState) startWithAPIAddress(address string) {
	if address != "" && s.t.checkAPIAddress(address) == nil {
		s.setAPIAddress(address)
	}
}

func (s nodeState) setAPIAddress(address string) {
	settings := s.t.chosen()
	settings.APIAddress, settings.Revision = address, s.t.meta.Index
	s.t.settings = &settings
}

func staleAPIHolder() *Error {
	return Errorf(Stale, "The holder of the API address changed in the meantime")
}

func (s nodeState) takeAPIAddress(o *TakeAPIAddress) ([]string, *Error) {
	h := s.t.holderOfAPI()
	switch {
	case s.t.chosen().APIAddress == "":
		return nil, Errorf(Conflict, "The cluster has no API address")
	case s.t.meta.Restored.Held():
		return nil, Errorf(Conflict, "The API address stays unused until the restore is confirmed")
	case h.Epoch != o.Epoch:
		return nil, staleAPIHolder()
	case !s.t.mayHoldAPIAddress(o.Node):
		return nil, Errorf(Conflict, "Node %.64s cannot hold the API address: it is not a live member", o.Node)
	}
	// A holder that was still waiting for its predecessor never answered, so Previous stays.
	if h.Previous == "" {
		h.Previous = h.Node
	}
	if h.Previous == o.Node {
		h.Previous = ""
	}
	h.Node, h.Epoch = o.Node, s.t.meta.Index
	s.t.apiHolder = &h
	return []string{string(o.Node)}, nil
}

func (s nodeState) releaseAPIAddress(o *ReleaseAPIAddress) ([]string, *Error) {
	h := s.t.holderOfAPI()
	switch {
	case h.Epoch != o.Epoch:
		return nil, staleAPIHolder()
	case o.Node == "" || o.Node != h.Node && o.Node != h.Previous:
		return nil, Errorf(Conflict, "Node %.64s does not hold the API address", o.Node)
	case o.Node == h.Node:
		h.Node = ""
	default:
		h.Previous = ""
	}
	h.Epoch = s.t.meta.Index
	s.t.apiHolder = &h
	return []string{string(o.Node)}, nil
}
