package cluster

import (
	"slices"
	"time"

	"github.com/tidwall/btree"
)

// The lifetime of a tunnel key, and the length of its secret in bytes.
const (
	defaultTunnelKeyLifetime = 24 * time.Hour
	MinTunnelKeyLifetime     = time.Minute
	TunnelSecretLength       = 32
)

// TunnelEncryption says how all nodes treat the packets of their tunnels. It changes in steps, each
// after the nodes have confirmed the one before, so that a sender is never ahead of a receiver:
//
//	turning it on:   accept a key, send with it, refuse plain text
//	rotating a key:  accept the new key, send with it, forget the old one
//	turning it off:  accept plain text, send plain text, forget the keys
type TunnelEncryption struct {
	Step     uint64      `json:"step"`
	Keys     []TunnelKey `json:"keys,omitempty"`     // that nodes accept, oldest first; at most two
	Send     uint64      `json:"send,omitempty"`     // the number of the key that nodes send with; 0: none
	Required bool        `json:"required,omitempty"` // nodes drop plain text
	Exposed  bool        `json:"exposed,omitempty"`  // a node that knows the newest key was removed

	// Trial says that the key serves only the probes of a cluster whose encryption is pending.
	Trial bool `json:"trial,omitempty"`
}

// TunnelKey is the secret from which each pair of nodes derives its own keys.
type TunnelKey struct {
	Number  uint64 `json:"number"` // the step that made it
	Secret  []byte `json:"secret"` // never shown, never logged
	Created Time   `json:"created"`
}

// AdvanceTunnelEncryption takes the step that follows After. It is refused as Stale unless that is due.
type AdvanceTunnelEncryption struct {
	After  uint64 `json:"after"`
	Secret []byte `json:"secret"` // random; it is stored if the step makes a key
}

// Kind implements Op.
func (*AdvanceTunnelEncryption) Kind() Kind { return 586 }

// tunnelEncryptionTables holds the tunnels' keys.
type tunnelEncryptionTables struct {
	tunnelEncryption btree.Map[string, *TunnelEncryption] // has at most the empty key
}

func (tunnelEncryptionTables) commands() []commandDef {
	return []commandDef{
		op("AdvanceTunnelEncryption", networkState.advanceTunnelEncryption).
			guards(commandSet15, keepsCopies, noServer),
	}
}

func (tunnelEncryptionTables) tables() []tableDef {
	return []tableDef{
		stored(127, func(t *tables) *btree.Map[string, *TunnelEncryption] { return &t.tunnelEncryption }, networkState.putTunnelEncryption),
	}
}

func (s networkState) putTunnelEncryption(e *TunnelEncryption) { s.t.tunnelEncryption.Set("", e) }

// TunnelEncryption returns the present step. The caller must not change its keys.
func (v *View) TunnelEncryption() TunnelEncryption { return tablesOf(v).encryption() }

func (t *tables) encryption() TunnelEncryption {
	e, _ := lookup(&t.tunnelEncryption, "")
	return *e
}

// TunnelEncryptionLaggards returns the nodes that have yet to confirm the present step.
func (v *View) TunnelEncryptionLaggards() []*Node { return tablesOf(v).encryptionLaggards() }

// encryptionLaggards includes a node whose daemon is down, because its guests may still be running.
// It leaves out one that has no guests and was declared dead or builds no networks.
func (t *tables) encryptionLaggards() (nodes []*Node) {
	step := t.encryption().Step
	for n := range values(&t.nodes) {
		if n.Witness || n.Host.Network.EncryptionStep >= step {
			continue
		}
		if n.Lost == nil && !n.Dead() && n.Host.Network.Ready || t.hasPrivateGuests(n.ID) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// HasPrivateGuests reports whether an instance on a node has a port on a private network.
func (v *View) HasPrivateGuests(id NodeID) bool { return tablesOf(v).hasPrivateGuests(id) }

func (t *tables) hasPrivateGuests(id NodeID) bool {
	private := func(id PortID) bool { return t.networkOf(id).Type == NetworkVXLAN }
	for in := range t.instancesOn(id) {
		for _, port := range in.Ports {
			if private(port) || slices.ContainsFunc(t.subports(port), func(sub Subport) bool { return private(sub.Port) }) {
				return true
			}
		}
	}
	return false
}

// TunnelEncryptionDue reports whether the leader should propose AdvanceTunnelEncryption.
func (v *View) TunnelEncryptionDue(now Time) bool {
	_, due := tablesOf(v).nextEncryption(now, nil)
	return due
}

func (t *tables) nextEncryption(now Time, secret []byte) (e TunnelEncryption, due bool) {
	e, settings := t.encryption(), t.chosen().Tunnel
	e.Step, e.Trial = e.Step+1, t.encryptionPending()
	newKey := TunnelKey{Number: e.Step, Secret: secret, Created: now}
	if len(e.Keys) == 0 {
		e.Keys = []TunnelKey{newKey}
		return e, settings.Encrypt || e.Trial && len(t.tunnelNodes()) > 0
	}
	switch newest := e.Keys[len(e.Keys)-1]; {
	case e.Trial:
		return e, false
	case !settings.Encrypt && e.Required:
		e.Required = false
	case !settings.Encrypt && e.Send != 0:
		e.Send = 0
	case !settings.Encrypt:
		e = TunnelEncryption{Step: e.Step}
	case e.Send != newest.Number:
		e.Send = newest.Number
	case len(e.Keys) > 1 || !e.Required:
		e.Keys, e.Required = []TunnelKey{newest}, true
	case e.Exposed || now.Sub(newest.Created) >= settings.WithDefaults().KeyLifetime:
		e.Keys, e.Exposed = append(slices.Clone(e.Keys), newKey), false
	default:
		return e, false
	}
	return e, t.encryptionLaggards() == nil
}

func (s networkState) advanceTunnelEncryption(o *AdvanceTunnelEncryption) ([]string, *Error) {
	if err := checkAmount("The length of the secret", int64(len(o.Secret)), TunnelSecretLength, TunnelSecretLength); err != nil {
		return nil, err
	}
	next, due := s.t.nextEncryption(s.t.meta.Time, o.Secret)
	if !due || next.Step != o.After+1 {
		return nil, Errorf(Stale, "No step of the tunnels' encryption is due.")
	}
	s.putTunnelEncryption(&next)
	return nil, nil
}

// exposeTunnelKeys has the keys replaced, because a node that knows them has left the cluster.
func (s networkState) exposeTunnelKeys() {
	if e := s.t.encryption(); len(e.Keys) > 0 {
		e.Exposed = true
		s.putTunnelEncryption(&e)
	}
}
