package clusterapi

import (
	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// HostRecoveryKey unlocks the disks of a host without its TPM.
type HostRecoveryKey struct {
	Node    cluster.NodeID `json:"node"`
	Removed bool           `json:"removed,omitempty"` // the node is no longer in the cluster
	Key     string         `json:"key"`
}

var ShowRecoveryKeys = route("GET /recovery-keys/{node}", forSocket, classRead, (*call).showRecoveryKeys,
	spec{reply: "recovery_keys",
		summary: "Show the recovery keys of an encrypted host", doc: "../operations/host-encryption.md"})

// showRecoveryKeys answers only on the local socket. Several hosts can have had one name, and the present one wins.
func (c *call) showRecoveryKeys() ([]HostRecoveryKey, error) {
	name, keys := chi.URLParam(c.r, "node"), []HostRecoveryKey{}
	present, _ := findNode(c.view, name)
	for k := range c.view.RecoveryKeys() {
		_, there := c.view.Node(k.Node)
		if present != nil && present.ID == k.Node {
			keys = append([]HostRecoveryKey{{k.Node, false, k.Key}}, keys...)
		} else if !there && (k.Name == name || string(k.Node) == name) {
			keys = append(keys, HostRecoveryKey{k.Node, true, k.Key})
		}
	}
	if len(keys) == 0 {
		return nil, cluster.Errorf(cluster.NotFound, "The cluster has no recovery key of a node named %.64q.", name)
	}
	return keys, nil
}

// checkEncryption names what is in plain text, once any node is encrypted. One plain node reveals all keys.
func (r *statusReport) checkEncryption() {
	const name = "encryption"
	var encrypted, plain, keyless []Ref
	before := len(r.checks)
	for n := range r.view.Nodes() {
		ref := Ref{ID: string(n.ID), Name: n.Name}
		if why := n.Host.UnlockProblem; why != "" {
			r.add(name, levelGap, "", "").naming("needs_unlocking", "node", "", " may not boot unattended: "+why+".", []Ref{ref})
		}
		if !n.Host.Encrypted {
			plain = append(plain, ref)
			continue
		}
		if encrypted = append(encrypted, ref); n.Host.Plain != "" {
			r.add(name, levelGap, "", "").naming("partly_encrypted", "node", "", " does not encrypt "+n.Host.Plain+".", []Ref{ref})
		}
		if _, ok := r.view.RecoveryKey(n.ID); !ok {
			keyless = append(keyless, ref)
		}
	}
	if len(encrypted) == 0 {
		return
	}
	if len(plain) > 0 {
		r.add(name, levelGap, "", "").naming("not_encrypted", "node", "All keys of the cluster are in plain text on the disks of ", ".", plain)
	}
	if len(keyless) > 0 {
		r.add(name, levelGap, "", "").naming("no_recovery_key", "node", "New pools are not encrypted, and the cluster has no recovery key, for ",
			". See /etc/kilonova/recovery-key in the manual.", keyless)
	}
	if len(r.checks) == before {
		r.add(name, levelOK, "", "The disks of every node are encrypted.")
	}
}
