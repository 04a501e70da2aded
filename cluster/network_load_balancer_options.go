package cluster

import "slices"

// This file has the options of load balancers that need command set 16.

// TLSOptions are the options of a listener or a pool that does not use TLS. As in Octavia, they are
// stored and have no effect.
type TLSOptions struct {
	Ciphers  string   `json:"ciphers,omitempty"`
	Versions []string `json:"versions,omitempty"`
	ALPN     []string `json:"alpn,omitempty"`
}

func (o *TLSOptions) check() *Error {
	const maxNames, maxLength = 8, 32
	if o == nil {
		return nil
	}
	return firstOf(
		checkLines("tls_ciphers", o.Ciphers, maxCiphers),
		checkTexts("tls_versions", o.Versions, maxNames, maxLength),
		checkTexts("alpn_protocols", o.ALPN, maxNames, maxLength),
	)
}

// needsOptionCommands reports whether a listener or a pool needs command set 16.
func (p *BalancerParts) needsOptionCommands() bool {
	return slices.ContainsFunc(p.Pools, func(p BalancerPool) bool { return p.UnusedTLS != nil }) ||
		slices.ContainsFunc(p.Listeners, func(l BalancerListener) bool {
			return l.UnusedTLS != nil || l.InspectTimeoutMillis != 0 || l.TLS != nil && l.TLS.onlySNI()
		})
}

func (t *ListenerTLS) onlySNI() bool {
	return t.Default.Ref == "" && len(t.Default.PEM) == 0 && len(t.SNI) > 0
}

func (t *tables) checkBalancerOptions(used bool) *Error {
	if used && !t.allKnow(commandSet16) {
		return Errorf(Conflict, "This feature of load balancers is not available until all nodes are upgraded.")
	}
	return nil
}

// checkVIPPolicy checks the QoS policy that a command gives to the port of a load balancer, if any.
func (t *tables) checkVIPPolicy(b *LoadBalancer, policy *QoSPolicyID) *Error {
	if policy == nil {
		return nil
	}
	old, _ := lookup(&t.ports, b.Port)
	p := *old
	p.QoSPolicy = *policy
	return firstOf(t.checkBalancerOptions(true), t.checkPortQoS(old, &p))
}

func (s networkState) setVIPPolicy(b *LoadBalancer, policy *QoSPolicyID) {
	if old, ok := s.t.ports.Get(b.Port); ok && policy != nil {
		p := old.Clone()
		p.QoSPolicy, p.Revision, p.Updated = *policy, s.t.meta.Index, s.t.meta.Time
		s.putPort(p)
	}
}
