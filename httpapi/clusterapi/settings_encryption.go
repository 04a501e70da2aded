package clusterapi

import (
	"fmt"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// TunnelEncryptionStatus says how far the nodes have followed the setting.
type TunnelEncryptionStatus struct {
	Enforced   bool     `json:"enforced"`              // nodes are told to drop packets that are not encrypted
	Key        uint64   `json:"key"`                   // the number of the key that nodes send with; 0: none
	WaitingFor []string `json:"waiting_for,omitempty"` // the names of the nodes that have not confirmed the last step
	Summary    string   `json:"summary"`               // all that in words
}

func (s *Settings) renderEncryption(view *cluster.View, t cluster.TunnelSettings) {
	s.TunnelEncryption, s.TunnelKeyLifetime = "off", t.WithDefaults().KeyLifetime.String()
	e := view.TunnelEncryption()
	if !t.Encrypt && len(e.Keys) == 0 {
		return
	}
	status := &TunnelEncryptionStatus{Enforced: e.Required, Key: e.Send, Summary: "being turned off"}
	if trial, running := view.EncryptionTrial(); running && !t.Encrypt && !t.Plain {
		status.WaitingFor, status.Summary = nodeNames(trial.Unproven), "will be turned on "+trialCondition(trial)
		s.TunnelEncryptionStatus = status
		return
	}
	status.WaitingFor = nodeNames(view.TunnelEncryptionLaggards())
	if t.Encrypt {
		s.TunnelEncryption, status.Summary = "on", "being turned on"
		if status.Enforced {
			status.Summary = "private networks are encrypted between nodes"
		}
	}
	if status.WaitingFor != nil {
		status.Summary += "; waiting for " + strings.Join(status.WaitingFor, ", ") + ` (see "kilonova cluster check")`
	}
	s.TunnelEncryptionStatus = status
}

func nodeNames(nodes []*cluster.Node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return names
}

// trialCondition says when pending encryption will be turned on.
func trialCondition(trial cluster.EncryptionTrial) string {
	switch {
	case trial.MTU > trial.MaxMTU:
		return fmt.Sprintf("once the hosts' links have an MTU that is %d bytes larger, or no private network has an MTU above %d",
			trial.MTU-trial.MaxMTU, trial.MaxMTU)
	case trial.Passed():
		return "now"
	}
	return "once the encrypted probes of " + someNames(nodeNames(trial.Unproven)) +
		" are answered, for which all hosts must be up, have ESP in their kernels and admit IP protocol 50"
}

// checkTunnels reports the plain tunnels that an upgraded cluster still has.
func (r *statusReport) checkTunnels() {
	if trial, running := r.view.EncryptionTrial(); running && trial.MTU > 0 {
		r.add("encryption", levelProblem, "kilonova cluster settings", "Private networks cross the hosts' network in plain text. Encryption will be turned on %s.",
			trialCondition(trial)).Code = "tunnels_not_encrypted"
	}
}

// changeEncryption applies the requested changes of the encryption to tunnel settings.
func (s *Settings) changeEncryption(next *cluster.TunnelSettings) (err error) {
	if s.TunnelEncryption != "" {
		if next.Encrypt, err = usertext.Bool(s.TunnelEncryption); err != nil {
			return badSetting("tunnel_encryption", "%.40q", "on or off", s.TunnelEncryption)
		}
		next.Plain = !next.Encrypt
	}
	if s.TunnelKeyLifetime != "" {
		if next.KeyLifetime, err = usertext.Duration(s.TunnelKeyLifetime); err != nil || next.KeyLifetime < cluster.MinTunnelKeyLifetime {
			return badSetting("tunnel_key_lifetime", "%.40q", "a duration such as 24h, of at least %v",
				s.TunnelKeyLifetime, cluster.MinTunnelKeyLifetime)
		}
	}
	return nil
}
