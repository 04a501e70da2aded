package cluster

import (
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// This file has the attributes of listeners and pools that only a proxy can honor.

// The further protocols, algorithms and kinds of session persistence, in Octavia's spelling.
const (
	BalanceHTTP            = "HTTP"
	BalanceHTTPS           = "HTTPS" // TLS is passed through
	BalanceTerminatedHTTPS = "TERMINATED_HTTPS"
	BalanceProxy           = "PROXY"
	BalanceProxyV2         = "PROXYV2"

	BalanceLeastConnections = "LEAST_CONNECTIONS"

	PersistHTTPCookie = "HTTP_COOKIE" // the load balancer sets a cookie
	PersistAppCookie  = "APP_COOKIE"  // it remembers the one that a member sets
)

// The headers that a listener can add to requests.
const (
	HeaderForwardedFor   = "X-Forwarded-For"
	HeaderForwardedPort  = "X-Forwarded-Port"
	HeaderForwardedProto = "X-Forwarded-Proto"
)

// The limits of TLS termination.
const (
	MaxListenerCertificates = 50
	maxCertificateBytes     = 512 << 10 // of a load balancer's certificates and keys together
	maxCiphers              = 2048
	maxInsertedHeaders      = 16
)

// poolProtocols are the protocols of the pools that a listener of each protocol can use.
var poolProtocols = map[string][]string{
	BalanceUDP:             {BalanceUDP},
	BalanceTCP:             {BalanceTCP, BalanceHTTP, BalanceHTTPS, BalanceProxy, BalanceProxyV2},
	BalanceHTTPS:           {BalanceTCP, BalanceHTTPS, BalanceProxy, BalanceProxyV2},
	BalanceHTTP:            {BalanceHTTP, BalanceProxy, BalanceProxyV2},
	BalanceTerminatedHTTPS: {BalanceHTTP, BalanceProxy, BalanceProxyV2},
}

// ListenerTLS is how a listener terminates TLS.
type ListenerTLS struct {
	Default  ListenerCertificate   `json:"default"`
	SNI      []ListenerCertificate `json:"sni,omitempty"` // chosen by the name that the client asks for
	Ciphers  string                `json:"ciphers"`       // in OpenSSL's format
	Versions []string              `json:"versions"`
	ALPN     []string              `json:"alpn"`
}

// ListenerCertificate is a copy of a secret or a container, so the listener works after that is deleted.
type ListenerCertificate struct {
	Ref string `json:"ref"` // as the user named it
	PEM []byte `json:"pem"` // the chain and the private key; never shown, never logged
}

// Certificates returns the default certificate if there is one, and then the others.
func (t *ListenerTLS) Certificates() []ListenerCertificate {
	if t.onlySNI() {
		return slices.Clone(t.SNI)
	}
	return append([]ListenerCertificate{t.Default}, t.SNI...)
}

// IsHTTP reports whether the listener reads HTTP requests.
func (l *BalancerListener) IsHTTP() bool {
	return l.Protocol == BalanceHTTP || l.Protocol == BalanceTerminatedHTTPS
}

// Transport returns BalanceTCP or BalanceUDP.
func (l *BalancerListener) Transport() string {
	if l.Protocol == BalanceUDP {
		return BalanceUDP
	}
	return BalanceTCP
}

// Inserts reports whether the listener adds a header to requests.
func (l *BalancerListener) Inserts(header string) bool {
	return strings.EqualFold(l.Headers[header], "true")
}

// UsesLayer7 reports whether a part has an attribute or a value that needs command set 15.
func (p *BalancerParts) UsesLayer7() bool {
	plain := func(protocol string) bool { return protocol == BalanceTCP || protocol == BalanceUDP }
	return len(p.Policies)+len(p.Rules) > 0 ||
		slices.ContainsFunc(p.Listeners, func(l BalancerListener) bool {
			return !plain(l.Protocol) || len(l.Headers) > 0 || l.TLS != nil
		}) ||
		slices.ContainsFunc(p.Pools, func(p BalancerPool) bool {
			return !plain(p.Protocol) || p.Algorithm == BalanceLeastConnections || p.Cookie+p.CookieName != ""
		})
}

func (t *tables) checkLayer7() *Error {
	if !t.allKnow(commandSet15) {
		return Errorf(Conflict, "This feature of load balancers is not available until all nodes are upgraded.")
	}
	return nil
}

// Proxies reports whether a listener needs HAProxy. The kernel forwards for the others.
func (b *LoadBalancer) Proxies(l BalancerListener) bool {
	p, _ := b.Pool(l.Pool)
	if l.IsHTTP() || p.Protocol == BalanceProxy || p.Protocol == BalanceProxyV2 || p.Cookie != "" ||
		p.Algorithm == BalanceLeastConnections && !p.Persistent {
		return true
	}
	for m := range b.MembersOf(p.ID) {
		if b.isOtherVersion(m.Address) {
			return true
		}
	}
	return false
}

// NeedsProxy reports whether any listener needs HAProxy.
func (b *LoadBalancer) NeedsProxy() bool { return slices.ContainsFunc(b.Listeners, b.Proxies) }

// isOtherVersion reports whether an address is not of the virtual IP's version.
func (b *LoadBalancer) isOtherVersion(address string) bool {
	return address != "" && strings.Contains(address, ":") != strings.Contains(b.Address, ":")
}

// SecondAddress finds the address of the load balancer's port from which it reaches members of the
// other IP version.
func (b *LoadBalancer) SecondAddress(p *Port) (FixedIP, bool) {
	if i := slices.IndexFunc(p.FixedIPs, func(ip FixedIP) bool { return b.isOtherVersion(ip.Address) }); i >= 0 {
		return p.FixedIPs[i], true
	}
	return FixedIP{}, false
}

// NeedsSecondAddress reports whether a member is reached or checked by the other IP version.
func (b *LoadBalancer) NeedsSecondAddress() bool {
	return slices.ContainsFunc(b.Members, func(m BalancerMember) bool {
		return b.isOtherVersion(m.Address) || b.isOtherVersion(m.MonitorAddress)
	})
}

// claimSecondAddress gives the load balancer's port an address of the other IP version, if it needs
// one and has none. A refusal changes nothing.
func (s networkState) claimSecondAddress(b *LoadBalancer) *Error {
	old, _ := lookup(&s.t.ports, b.Port)
	if _, has := b.SecondAddress(old); has || !b.NeedsSecondAddress() {
		return nil
	}
	err := InvalidBalancer("A member is not of the virtual IP's version, and network %s has no subnet of the member's version.", b.Network)
	for _, subnet := range collect(resolved(&s.t.subnetOf, &s.t.subnets, string(b.Network)+sep)) {
		if !b.isOtherVersion(subnet.CIDR) {
			continue
		}
		p := old.Clone()
		p.FixedIPs = append(p.FixedIPs, FixedIP{Subnet: subnet.ID})
		if err = s.replacePort(old, p); err == nil {
			break
		}
	}
	return err
}

var (
	// fieldName is the name of a header or a cookie: an HTTP token without quotation marks.
	fieldName  = lazyregexp.New(`^[A-Za-z0-9!#$%&*+.^_|~-]{1,255}$`)
	cipherList = lazyregexp.New(`^[A-Za-z0-9_:+!@=.-]+$`)
)

func checkFieldName(what, name string) *Error {
	if !fieldName.MatchString(name) {
		return InvalidBalancer("%s %.80q is not a valid name of a header or a cookie.", what, name)
	}
	return nil
}

func (p *BalancerPool) checkProxyOptions() *Error {
	switch {
	case p.Protocol == BalanceUDP && p.Algorithm == BalanceLeastConnections:
		return Errorf(Unsupported, "LEAST_CONNECTIONS is not supported for pools of type UDP.")
	case p.Cookie != "" && (p.Persistent || !slices.Contains(poolProtocols[BalanceHTTP], p.Protocol)):
		return InvalidBalancer("Session persistence of type %.20s needs a pool of type HTTP, PROXY or PROXYV2.", p.Cookie)
	case (p.Cookie == PersistAppCookie) != (p.CookieName != ""):
		return InvalidBalancer("cookie_name is required for session persistence of type APP_COOKIE, and valid for no other.")
	case p.CookieName != "":
		return checkFieldName("cookie_name", p.CookieName)
	}
	return oneOf("The type of session persistence", p.Cookie, "", PersistHTTPCookie)
}

func (l *BalancerListener) checkProxyOptions() *Error {
	switch {
	case len(l.Headers) > 0 && !l.IsHTTP():
		return InvalidBalancer("insert_headers is not valid for a %s listener.", l.Protocol)
	case l.TLS == nil && l.Protocol == BalanceTerminatedHTTPS:
		return InvalidBalancer("A TERMINATED_HTTPS listener needs default_tls_container_ref.")
	case l.TLS != nil && l.Protocol != BalanceTerminatedHTTPS:
		return InvalidBalancer("Certificates and TLS options are not valid for a %s listener.", l.Protocol)
	}
	if err := checkMap("insert_headers", l.Headers, maxInsertedHeaders, maxText); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(l.Headers)) {
		if !l.Inserts(name) && !strings.EqualFold(l.Headers[name], "false") {
			return InvalidBalancer("The value of %.80q in insert_headers must be true or false.", name)
		}
		if l.Inserts(name) && name != HeaderForwardedFor && name != HeaderForwardedPort && name != HeaderForwardedProto {
			return InvalidBalancer("%.80q is not a valid option for insert_headers.", name)
		}
	}
	if l.TLS != nil {
		return l.TLS.check()
	}
	return nil
}

func (t *ListenerTLS) check() *Error {
	if len(t.Ciphers) > maxCiphers || !cipherList.MatchString(t.Ciphers) {
		return InvalidBalancer("tls_ciphers %.80q is not a list of ciphers that are separated by colons.", t.Ciphers)
	}
	err := firstOf(
		checkAmount("The number of sni_container_refs", int64(len(t.SNI)), 0, MaxListenerCertificates),
		checkAmount("The number of tls_versions", int64(len(t.Versions)), 1, 2),
		checkAmount("The number of alpn_protocols", int64(len(t.ALPN)), 1, 3),
	)
	for _, version := range t.Versions {
		err = firstOf(err, oneOf("The TLS version", version, "TLSv1.2", "TLSv1.3"))
	}
	for _, protocol := range t.ALPN {
		err = firstOf(err, oneOf("The ALPN protocol", protocol, "h2", "http/1.1", "http/1.0"))
	}
	for _, c := range t.Certificates() {
		err = firstOf(err, checkName("default_tls_container_ref, and each of sni_container_refs,", c.Ref))
	}
	return err
}

func checkCertificateBytes(b *LoadBalancer) *Error {
	var total int64
	for _, l := range b.Listeners {
		if l.TLS != nil {
			for _, c := range l.TLS.Certificates() {
				total += int64(len(c.PEM))
			}
		}
	}
	return checkAmount("The size in bytes of a load balancer's certificates", total, 0, maxCertificateBytes)
}

// checkPoolFits refuses a pool that a listener cannot send its traffic to.
func checkPoolFits(b *LoadBalancer, l BalancerListener, id string) *Error {
	switch pool, ok := b.Pool(id); {
	case !ok:
		return missingPool(id)
	case !slices.Contains(poolProtocols[l.Protocol], pool.Protocol):
		return InvalidBalancer("The pool protocol '%s' is invalid while the listener protocol is '%s'.", pool.Protocol, l.Protocol)
	case pool.Cookie != "" && pool.Protocol != BalanceHTTP && !l.IsHTTP():
		return InvalidBalancer("Session persistence by cookie needs a listener or a pool of type HTTP.")
	}
	return nil
}
