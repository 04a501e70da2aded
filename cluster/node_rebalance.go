package cluster

import "time"

// The values of Settings.Rebalance, besides "" for off.
const (
	RebalanceSuggest = "suggest"
	RebalanceAuto    = "auto"
)

// KeyRebalance is the flavor extra spec or server metadata key that, if false, keeps rebalancing from
// moving an instance or its replica.
const KeyRebalance = "kilonova:rebalance"

// RebalanceCooldown is how long rebalancing leaves an instance alone after it has moved it or its replica.
const RebalanceCooldown = time.Hour

// The values of RebalanceMove.Kind.
const (
	MoveServer       = "server"
	MoveReplica      = "replica"
	MoveRouter       = "router"
	MoveLoadBalancer = "load_balancer"
)

// RebalanceMove is one step towards an even load.
type RebalanceMove struct {
	Kind       string `json:"kind"`
	ID         string `json:"id"` // for a replica, that of its instance
	Name       string `json:"name"`
	From       NodeID `json:"from"`
	To         NodeID `json:"to"`
	CopiesDisk bool   `json:"copies_disk,omitempty"`
	Reason     string `json:"reason"`
}

// ControlRebalancing starts or ends one run of rebalancing, whatever Settings.Rebalance says. With
// Suggestion, it only stores an event.
type ControlRebalancing struct {
	Run        bool           `json:"run,omitempty"`
	Suggestion *RebalanceMove `json:"suggestion,omitempty"`
}

// Rebalance begins a move, and stores its reason in an event. It is refused with Stale unless the
// object is on the node Move.From and may be moved.
type Rebalance struct {
	Move      RebalanceMove `json:"move"`
	Operation OperationID   `json:"operation"` // of a server's migration
}

// Kind implements Op.
func (*ControlRebalancing) Kind() Kind { return 545 }
func (*Rebalance) Kind() Kind          { return 546 }

// Rebalancing reports whether a run that an operator has started is in progress.
func (v *View) Rebalancing() bool { return tablesOf(v).meta.Rebalancing }

// MayRebalance reports whether rebalancing may move the instance or its replica at a given time.
func (i *Instance) MayRebalance(now Time) bool {
	allowed, given := ParseBool(i.asks(KeyRebalance))
	idle := i.Op == nil && i.Status.Task == TaskNone && i.Status.VM == VMActive && i.Mode.Restore == "" && !i.RunsFromBackup()
	return idle && (allowed || !given) && (i.Mode.Rebalanced == 0 || i.Mode.Rebalanced.Add(RebalanceCooldown) <= now)
}

func (t *tables) checkRebalancing() *Error {
	if !t.allKnow(commandSet15) {
		return Errorf(Conflict, "The cluster cannot be rebalanced until all nodes are upgraded.")
	}
	return nil
}

func (s nodeState) controlRebalancing(o *ControlRebalancing) ([]string, *Error) {
	if err := s.t.checkRebalancing(); err != nil {
		return nil, err
	}
	if m := o.Suggestion; m != nil {
		s.event().announceNode("node.rebalance_suggested", m.From, false, "Rebalancing would move "+s.describeMove(m))
	} else {
		s.t.meta.Rebalancing = o.Run
	}
	return nil, nil
}

func (s nodeState) describeMove(m *RebalanceMove) string {
	what := map[string]string{MoveServer: "the server", MoveReplica: "the replica of", MoveRouter: "the router", MoveLoadBalancer: "the load balancer"}
	return what[m.Kind] + " " + clip(m.Name, maxID) + " to " + s.nodeName(m.To) + ". " + m.Reason
}

func (s nodeState) rebalance(o *Rebalance) (_ []string, err *Error) {
	if err := s.t.checkRebalancing(); err != nil {
		return nil, err
	}
	m := &o.Move
	stale := Errorf(Stale, "The %.20s %.64s was changed in the meantime", m.Kind, m.ID)
	switch m.Kind {
	case MoveServer, MoveReplica:
		err = s.instance().rebalanceInstance(o, stale)
	case MoveRouter:
		if r, ok := s.t.routers.Get(RouterID(m.ID)); ok && r.Node == m.From {
			_, err = s.network().moveRouters(&MoveRouters{Moves: []RouterMove{{Router: r.ID, Epoch: r.Epoch, To: m.To}}})
		} else {
			err = stale
		}
	case MoveLoadBalancer:
		old, ok := s.t.loadBalancers.Get(LoadBalancerID(m.ID))
		if !ok || old.Node != m.From || !s.t.suitsNetworkNode(m.To, []NetworkID{old.Network}) || s.t.lacksProxyFor(m.To, old) {
			return nil, stale
		}
		b := *old
		b.Node, b.Fault = m.To, ""
		s.network().putLoadBalancer(&b)
	default:
		err = Errorf(Invalid, "Rebalancing cannot move a %.20q", m.Kind)
	}
	if err != nil {
		return nil, err
	}
	s.event().announceNode("node.rebalanced", m.From, false, "Moving "+s.describeMove(m))
	return []string{m.ID}, nil
}

// LeastLoadedNetworkNode returns the node with the lowest load among those that suit networks and have
// working uplinks to them, or "".
func (v *View) LeastLoadedNetworkNode(networks []NetworkID, load func(NodeID) int, avoid []NodeID) NodeID {
	t := tablesOf(v)
	n, ok := t.nodes.Get(t.bestNetworkNode(networks, load, avoid))
	if !ok || networkPenalty(n, t.networkRecords(networks)) > 0 {
		return ""
	}
	return n.ID
}
