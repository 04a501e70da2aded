package cluster

import "slices"

// TunnelEncryptionPending reports whether the tunnels are plain although nobody chose that, as after
// an upgrade. The nodes then get a key for a trial, and probe each other with it. Once all have passed,
// the leader turns encryption on.
func (v *View) TunnelEncryptionPending() bool { return tablesOf(v).encryptionPending() }

// encryptionPending takes any step outside a trial as a choice, because only the setting causes one.
func (t *tables) encryptionPending() bool {
	e, settings := t.encryption(), t.chosen().Tunnel
	return !settings.Encrypt && !settings.Plain && (e.Step == 0 || e.Trial) && t.allKnow(commandSet19)
}

// EncryptionTrial says what keeps pending encryption from being turned on.
type EncryptionTrial struct {
	MTU      int     // of the largest packets in the tunnels; 0: no tunnel is in use
	MaxMTU   int     // that encrypted tunnels can carry
	Unproven []*Node // the nodes that have not passed their probes at MTU
}

// Passed reports whether turning encryption on would cut no traffic.
func (e EncryptionTrial) Passed() bool { return e.MTU <= e.MaxMTU && len(e.Unproven) == 0 }

// EncryptionTrial returns the state of the trial, if one is running.
func (v *View) EncryptionTrial() (trial EncryptionTrial, running bool) {
	t := tablesOf(v)
	if !t.encryption().Trial || !t.encryptionPending() {
		return trial, false
	}
	trial.MaxMTU = t.privateMTU() - espOverhead
	for n := range values(&t.networks) {
		if n.Type == NetworkVXLAN {
			trial.MTU = max(trial.MTU, n.MTU)
		}
	}
	if trial.MTU == 0 && t.vnis.Len() > 0 { // Only routers use tunnels.
		trial.MTU = trial.MaxMTU
	}
	trial.Unproven = slices.DeleteFunc(t.tunnelNodes(), func(n *Node) bool {
		return n.Host.Network.ESPProbePassed && n.Host.Network.ESPProbeMTU >= trial.MTU
	})
	return trial, true
}

// tunnelNodes returns the nodes whose kernels may have tunnels, also those that are down.
func (t *tables) tunnelNodes() (nodes []*Node) {
	for n := range values(&t.nodes) {
		if !n.Witness && (n.Host.Network.Ready || t.hasPrivateGuests(n.ID)) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}
