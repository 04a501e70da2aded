package network

import (
	"errors"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/ipsec"
	"github.com/kilonova/kilonova/hostnet/probe"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// encryption is how far this host has followed cluster.TunnelEncryption.
type encryption struct {
	mu        sync.Mutex
	index     uint64 // of the view that was last applied
	tried     uint64 // the step in that view
	port      uint16 // the tunnel port in that view
	confirmed uint64 // the last step that succeeded
	newEpoch  uint64 // the epoch that the node has asked for and has no keys of yet, or 0
	trial     bool   // that view has pending encryption
	passes    int    // how many rounds of encrypted probes in a row were answered
	probedMTU int    // in those rounds
	err       error
	cleanUp   sync.Once
}

// encryptTunnels gives the kernel the keys and policies of the latest view. Unless restore is set,
// it does so only if they may have changed.
func (l *Loop) encryptTunnels(restore bool) {
	e := &l.encryption
	e.mu.Lock()
	defer e.mu.Unlock()
	view, _ := l.Cluster.Latest()
	state, settings := view.TunnelEncryption(), view.Settings().Tunnel
	self, member := view.Node(l.Node)
	filter := l.filter.current()
	if state.Step == 0 && filter.Tunnels {
		// The host may have the keys of another cluster, or of this one before its state was restored.
		e.cleanUp.Do(func() { _ = ipsec.Sync(l.Dir.Host(), ipsec.Tunnels{}) }) // Its kernel may lack IPsec.
	}
	if state.Step == 0 || !member {
		return
	}
	changed, known := view.NodesChanged(e.index)
	if !restore && known && (e.err == nil || state.Trial) && state.Step == e.tried && settings.Port == e.port && len(slices.Collect(changed)) == 0 {
		return
	}
	confirmed, asked := e.confirmed, e.newEpoch
	e.index, e.tried, e.port = view.Index(), state.Step, settings.Port
	e.trial = view.TunnelEncryptionPending()
	want := planEncryption(view, self)
	if e.err = l.checkEpoch(self, &want); e.err == nil {
		e.err = ipsec.Sync(l.Dir.Host(), want)
	}
	switch {
	case filter.Encrypted != state.Required:
		e.tried = 0 // The filter is of an older view. The next pass confirms the step.
	case e.err == nil && e.newEpoch <= want.Self.Epoch:
		e.confirmed, e.newEpoch = state.Step, 0
	case errors.Is(e.err, ipsec.ErrNoESP) && !settings.Encrypt:
		e.confirmed = state.Step // It must not keep the others from turning it off.
	}
	if e.confirmed != confirmed || e.newEpoch != asked {
		l.Changed()
	}
}

// probeEncryption sends one round of the trial's encrypted probes. It counts only rounds in a row,
// so that the other nodes have probed a new node before that reports a pass.
func (l *Loop) probeEncryption(prober *probe.Prober, plan probe.Plan) {
	view, _ := l.Cluster.Latest()
	trial, running := view.EncryptionTrial()
	passed := running && trial.MTU <= min(trial.MaxMTU, plan.MTU) && l.hasTrialKey(view)
	if passed && trial.MTU > 0 {
		var err error
		if passed, err = prober.Reaches(plan); err != nil {
			l.Log.Debug("failed to send encrypted probes, will retry", "err", err)
		}
	}
	e := &l.encryption
	e.mu.Lock()
	defer e.mu.Unlock()
	had := e.passes >= probeRepeats
	if !passed || trial.MTU != e.probedMTU {
		e.passes, e.probedMTU = 0, trial.MTU
	}
	if passed {
		e.passes++
	}
	if had != (e.passes >= probeRepeats) {
		l.Changed()
	}
}

// hasTrialKey restores the trial's key and policies, without which the probes would pass in plain text.
func (l *Loop) hasTrialKey(view *cluster.View) bool {
	if ipsec.KernelLacksESP(l.host.Tunnel().Is6()) {
		return false
	}
	l.encryptTunnels(true)
	e := &l.encryption
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.err == nil && e.newEpoch == 0 && e.confirmed == view.TunnelEncryption().Step
}

// checkEpoch asks for a new epoch if the kernel has lost keys that it has used, as in a reboot. It
// takes the keys out of want until the state has that epoch.
func (l *Loop) checkEpoch(self *cluster.Node, want *ipsec.Tunnels) error {
	e := &l.encryption
	used := len(want.Keys) > 0 && len(want.Peers) > 0 && max(self.Host.Network.EncryptionStep, e.confirmed) >= want.Keys[0].Number
	if used && e.newEpoch == 0 {
		has, err := ipsec.HasKeys(l.Dir.Host())
		if err != nil {
			return err
		}
		if !has {
			e.newEpoch = want.Self.Epoch + 1
		}
	}
	if e.newEpoch > want.Self.Epoch {
		want.Keys = nil
	}
	return nil
}

// planEncryption has every node as a peer that may send or be sent VXLAN packets.
func planEncryption(view *cluster.View, self *cluster.Node) ipsec.Tunnels {
	endpoint := func(n *cluster.Node) ipsec.Endpoint {
		return ipsec.Endpoint{Address: parseAddress(n.TunnelAddress()).Unmap().WithZone(""), Number: n.Number, Epoch: n.Host.Network.EncryptionEpoch}
	}
	state := view.TunnelEncryption()
	plan := ipsec.Tunnels{Self: endpoint(self), Port: spec.UDPPort(view.Settings().Tunnel.Port).Number(), Send: state.Send, Required: state.Required}
	if state.Trial {
		plan.ProbeMark = probe.Mark
	}
	for _, key := range state.Keys {
		plan.Keys = append(plan.Keys, ipsec.Key{Number: key.Number, Secret: key.Secret})
	}
	for n := range view.Nodes() {
		if peer := endpoint(n); n.ID != self.ID && !n.Witness && peer.Address.BitLen() == plan.Self.Address.BitLen() {
			plan.Peers = append(plan.Peers, peer)
		}
	}
	return plan
}

// report raises the step and the epoch in facts, which has those of the node's record.
func (e *encryption) report(facts *cluster.HostNetwork) {
	e.mu.Lock()
	defer e.mu.Unlock()
	facts.EncryptionStep, facts.EncryptionEpoch = max(facts.EncryptionStep, e.confirmed), max(facts.EncryptionEpoch, e.newEpoch)
	if e.passes >= probeRepeats {
		facts.ESPProbePassed, facts.ESPProbeMTU = true, e.probedMTU
	}
}

func (e *encryption) problems() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err == nil || e.trial { // A failed trial harms no traffic, and the cluster's status reports it.
		return nil
	}
	return []string{"the encryption of tunnels could not be set up: " + e.err.Error()}
}
