package loadbalancer

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/tlscipher"
	"github.com/kilonova/kilonova/internal/usertext"
)

// withTLS adds the attributes of TLS termination to a listener.
func withTLS(t *cluster.ListenerTLS, listener object) object {
	if t != nil {
		listener["default_tls_container_ref"], listener["sni_container_refs"] = orNull(t.Default.Ref), refsOf(t.SNI)
		listener["tls_ciphers"], listener["tls_versions"], listener["alpn_protocols"] = t.Ciphers, t.Versions, t.ALPN
		listener["kilonova:certificates"] = describeCertificates(t)
	}
	return listener
}

// describeCertificates returns the names and the expiry of each of a listener's certificates.
func describeCertificates(t *cluster.ListenerTLS) []object {
	all := []object{}
	for _, c := range t.Certificates() {
		chain, err := usertext.Certificates(c.PEM)
		if err != nil {
			continue
		}
		leaf, names := chain[0], chain[0].DNSNames
		if len(names) == 0 {
			names = []string{leaf.Subject.CommonName}
		}
		all = append(all, object{"names": names, "issuer": leaf.Issuer.CommonName, "expires": usertext.FirstToExpire(chain).NotAfter.UTC()})
	}
	return all
}

func refsOf(certificates []cluster.ListenerCertificate) []string {
	refs := []string{}
	for _, c := range certificates {
		refs = append(refs, c.Ref)
	}
	return refs
}

// withUnusedTLS adds the TLS options to a listener or a pool that does not use them.
func withUnusedTLS(t *cluster.TLSOptions, o object) object {
	if t != nil {
		o["tls_ciphers"], o["tls_versions"], o["alpn_protocols"] = orNull(t.Ciphers), t.Versions, t.ALPN
	}
	return o
}

// readUnusedTLS returns such options after the request's changes, or nil if there are none.
func readUnusedTLS(in *input, old *cluster.TLSOptions) *cluster.TLSOptions {
	t := *cmp.Or(old, &cluster.TLSOptions{})
	read(in, "tls_ciphers", &t.Ciphers)
	read(in, "tls_versions", &t.Versions)
	read(in, "alpn_protocols", &t.ALPN)
	if len(t.Ciphers)+len(t.Versions)+len(t.ALPN) == 0 {
		return nil
	}
	return &t
}

// readTLS reads a listener's certificates and TLS options.
func (c *call) readTLS(in *input, b *cluster.LoadBalancer, l *cluster.BalancerListener) {
	old := cmp.Or(l.TLS, &cluster.ListenerTLS{})
	t := *old
	known, ref, sni := t.Certificates(), t.Default.Ref, refsOf(t.SNI)
	read(in, "default_tls_container_ref", &ref)
	read(in, "sni_container_refs", &sni)
	if l.Protocol != cluster.BalanceTerminatedHTTPS {
		if l.UnusedTLS = readUnusedTLS(in, l.UnusedTLS); ref != "" || len(sni) > 0 {
			in.fail(invalid("Certificates are valid only for a TERMINATED_HTTPS listener."))
		}
		return
	}
	read(in, "tls_ciphers", &t.Ciphers)
	read(in, "tls_versions", &t.Versions)
	read(in, "alpn_protocols", &t.ALPN)
	switch {
	case ref == "" && len(sni) == 0:
		in.fail(invalid("A TERMINATED_HTTPS listener needs default_tls_container_ref or sni_container_refs."))
	case len(sni) > cluster.MaxListenerCertificates:
		in.fail(invalid("A listener has at most %d sni_container_refs.", cluster.MaxListenerCertificates))
	case slices.ContainsFunc(t.Versions, func(v string) bool { return v == "SSLv3" || v == "TLSv1" || v == "TLSv1.1" }):
		in.fail(unsupported("tls_versions before TLSv1.2"))
	}
	if len(t.Versions) == 0 {
		t.Versions = []string{"TLSv1.2", "TLSv1.3"}
	}
	if len(t.ALPN) == 0 {
		t.ALPN = []string{"h2", "http/1.1", "http/1.0"}
	}
	t.Ciphers = cmp.Or(t.Ciphers, tlscipher.Default)
	changed := t.Ciphers != old.Ciphers || !slices.Equal(t.Versions, old.Versions) // earlier releases stored any names
	if err := tlscipher.Check(t.Ciphers, t.Versions); err != nil && changed {
		in.fail(invalid("tls_ciphers cannot be used: %v.", err))
	}
	t.Default, t.SNI = cluster.ListenerCertificate{}, nil
	if ref != "" {
		t.Default = c.certificate(in, b, ref, known)
	}
	for _, ref := range sni {
		t.SNI = append(t.SNI, c.certificate(in, b, ref, known))
	}
	l.TLS = &t
}

// certificate copies a secret or a container of the load balancer's project. The listener's known
// copies stay valid after their secrets are gone.
func (c *call) certificate(in *input, b *cluster.LoadBalancer, ref string, known []cluster.ListenerCertificate) cluster.ListenerCertificate {
	if i := slices.IndexFunc(known, func(k cluster.ListenerCertificate) bool { return k.Ref == ref && len(k.PEM) > 0 }); i >= 0 {
		return known[i]
	}
	if *in.first != nil {
		return cluster.ListenerCertificate{}
	}
	pem, err := c.certificates.Read(c.Context(), c.view, b.Project, ref)
	if err != nil {
		in.fail(cluster.Errorf(cluster.Invalid, "Could not use the certificate %.200q: %v.", referenceIn(ref), err))
	}
	return cluster.ListenerCertificate{Ref: ref, PEM: pem}
}

// referenceIn returns a text for an error. A user may have sent the key itself in place of its URL.
func referenceIn(ref string) string {
	if len(ref) > 200 || slices.Contains([]byte(ref), '\n') {
		return "(not a URL)"
	}
	return ref
}
