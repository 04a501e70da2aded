package cluster

// Holding is what an instance takes of one node, without its replica and its volumes.
type Holding struct {
	Node   NodeID
	Size   Resources // as Spec.Size
	Claim  *HardwareClaim
	Source bool // it is kept only until the instance's move has ended
}

// Holdings returns what an instance takes of its node and of the other end of its move.
func (v *View) Holdings(in *Instance) []Holding {
	t := tablesOf(v)
	holding := func(node NodeID, f *Flavor, epoch uint64, source bool) Holding {
		claim, _ := t.hardwareClaims.Get(hardwareClaimKey(node, in.ID, epoch))
		return Holding{node, in.Spec.sizeAs(f), claim, source}
	}
	if other, _ := in.held(); other != "" {
		if _, size, ok := in.heldWithoutDisks(in.Spec.sizeAs); ok {
			return []Holding{{Node: other, Size: size, Source: true}, holding(in.Node, &in.Spec.Flavor, in.Held.Epoch, false)}
		}
		m := in.Op.Move
		return []Holding{holding(m.From, &m.Was, in.Op.WasHeld.Epoch, true), holding(m.To, &m.Flavor, m.Epoch, false)}
	}
	if !in.holdsRoom() {
		return nil
	}
	return []Holding{holding(in.Node, &in.Spec.Flavor, in.Held.Epoch, false)}
}
