package cluster

// IsSharedWith reports whether a network is shared with a project.
func (v *View) IsSharedWith(project ProjectID, n *Network) bool { return v.t.isSharedWith(project, n) }

// MayUseNetwork reports whether a project may create ports on a network: it owns the network, or
// the network is shared with it.
func (v *View) MayUseNetwork(project ProjectID, n *Network) bool {
	return v.t.mayUseNetwork(project, n)
}

// IsExternalFor reports whether a project may have router gateways and floating IPs on a network.
func (v *View) IsExternalFor(project ProjectID, n *Network) bool {
	return v.t.isExternalFor(project, n)
}

func (t *tables) isSharedWith(_ ProjectID, n *Network) bool { return n.Shared }

func (t *tables) mayUseNetwork(project ProjectID, n *Network) bool {
	return n.Project == project || t.isSharedWith(project, n)
}

func (t *tables) isExternalFor(_ ProjectID, n *Network) bool { return n.External }
