package usertext

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"slices"
)

// FirstToExpire returns the certificate with which a chain stops being valid: its leaf, which comes
// first, or one of that leaf's intermediates. An issuer that the chain has twice counts with its later
// end, and a root does not count, because clients have their own copy.
func FirstToExpire(chain []*x509.Certificate) *x509.Certificate {
	first, last := chain[0], chain[0]
	for range chain {
		issuers := slices.DeleteFunc(slices.Clone(chain), func(c *x509.Certificate) bool { return !bytes.Equal(c.RawSubject, last.RawIssuer) })
		isRoot := func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, c.RawIssuer) }
		if len(issuers) == 0 || slices.ContainsFunc(issuers, isRoot) {
			break
		}
		last = slices.MaxFunc(issuers, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if last.NotAfter.Before(first.NotAfter) {
			first = last
		}
	}
	return first
}

// FirstOfPairToExpire is FirstToExpire for a pair whose Leaf is set.
func FirstOfPairToExpire(pair *tls.Certificate) *x509.Certificate {
	issuers, _ := x509.ParseCertificates(slices.Concat(pair.Certificate[1:]...)) // After an error, the leaf counts alone.
	return FirstToExpire(append([]*x509.Certificate{pair.Leaf}, issuers...))
}
