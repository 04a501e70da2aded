package client

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
)

// A user trusts a bundle of CAs. A host may stand in for auth_url under its own address only if the
// bundle names one cluster, and that cluster has certified the host.
func TestFailover_TrustsAnotherAddressOnlyFromTheClustersCA(t *testing.T) {
	ca := func(subject, key string) *x509.Certificate {
		return &x509.Certificate{Raw: []byte(subject + key), RawSubject: []byte(subject)}
	}
	ours, rotated := ca(clusterCAName+"a", "1"), ca(clusterCAName+"a", "2")
	theirs, corporate := ca(clusterCAName+"b", "1"), ca("Example Corp", "1")
	for name, c := range map[string]struct {
		bundle []*x509.Certificate
		issuer *x509.Certificate
		want   bool
	}{
		"the cluster's CA":       {[]*x509.Certificate{ours, corporate}, ours, true},
		"a rotated CA":           {[]*x509.Certificate{ours, rotated}, rotated, true},
		"another CA of a bundle": {[]*x509.Certificate{ours, corporate}, corporate, false},
		"only another CA":        {[]*x509.Certificate{corporate}, corporate, false},
		"two clusters":           {[]*x509.Certificate{theirs, ours}, theirs, false},
	} {
		pool := x509.NewCertPool()
		for _, cert := range c.bundle {
			pool.AddCert(cert)
		}
		err := issuedBy(soleClusterCA(pool))(tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{{}, c.issuer}}})
		if (err == nil) != c.want {
			t.Errorf("%s: got %v, want trust: %t", name, err, c.want)
		}
	}
}
