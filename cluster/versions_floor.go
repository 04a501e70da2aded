package cluster

// MinCommandVersion is the oldest command set that this build runs beside: that of the last release. The stored
// data of every earlier one still opens.
const MinCommandVersion uint32 = 19

// NodesBelowFloor returns the nodes whose records have a command set before MinCommandVersion.
func (v *View) NodesBelowFloor() (all []*Node) {
	if tablesOf(v).allKnow(MinCommandVersion) {
		return nil
	}
	for n := range v.Nodes() {
		if n.Commands < MinCommandVersion && !v.WasRemoved(n.ID) {
			all = append(all, n)
		}
	}
	return all
}

// CheckFloor returns Conflict while a node is below MinCommandVersion, unless the op is needed to upgrade or
// remove that node. Code that proposes any other command can therefore rely on the last release's features.
//
// Every command passes this check before it enters the log.
func (v *View) CheckFloor(op Op) error {
	switch o := op.(type) {
	case *BeginTerm, *UpdateNode, *RelocateNode, *RemoveNode:
		return nil
	case *LoseNode:
		if o.Term == "" { // A removal can need an operator's confirmation.
			return nil
		}
	}
	if old := v.NodesBelowFloor(); len(old) > 0 {
		return Errorf(Conflict, "Nothing can be changed until the node %s is upgraded and started, or removed with "+
			"`kilonova node remove --force`. Its release is too old to run beside this one.", tablesOf(v).hostInText(old[0].ID)).
			Plainly("Nothing can be changed until the node %s is upgraded and started, or removed by force. "+
				"Its release is too old to run beside this one.", tablesOf(v).hostInText(old[0].ID))
	}
	return nil
}
