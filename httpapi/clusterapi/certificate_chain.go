package clusterapi

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// This file has the checks of a certificate beyond its own fields: its issuers, and the one that it replaces.

func selfIssued(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, c.RawIssuer) }

// checkIntermediates refuses a file in which an issuer of the leaf has no valid certificate. Clients have the root.
func checkIntermediates(leaf *x509.Certificate, file []*x509.Certificate, now time.Time) error {
	for range file {
		issuers := slices.DeleteFunc(slices.Clone(file), func(c *x509.Certificate) bool { return !bytes.Equal(c.RawSubject, leaf.RawIssuer) })
		if len(issuers) == 0 || slices.ContainsFunc(issuers, selfIssued) {
			break
		}
		valid := slices.IndexFunc(issuers, func(c *x509.Certificate) bool { return !now.Before(c.NotBefore) && !now.After(c.NotAfter) })
		switch c := issuers[0]; {
		case valid >= 0:
			leaf = issuers[valid]
		case now.After(c.NotAfter):
			return fmt.Errorf("its intermediate %.100q expired at %s: get the present chain from the CA", c.Subject, c.NotAfter.UTC().Format(time.RFC3339))
		default:
			return fmt.Errorf("its intermediate %.100q is not valid before %s", c.Subject, c.NotBefore.UTC().Format(time.RFC3339))
		}
	}
	return nil
}

// droppedNames returns the names under which the present certificate is valid and served, and the next is not valid.
func droppedNames(view *cluster.View, next *x509.Certificate, now time.Time) []string {
	stored, ok := view.APICertificate()
	if !ok || now.After(stored.Expires.Std()) {
		return nil
	}
	chain, err := usertext.Certificates([]byte(stored.Chain))
	if err != nil {
		return nil // Nobody is served with it.
	}
	names := certificateNames(chain[0])
	for n := range view.Nodes() {
		names = slices.DeleteFunc(names, func(name string) bool { return name == n.Address })
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.Contains(next.DNSNames, name) || next.VerifyHostname(name) == nil
	})
}

// certificateWarnings says why some clients may reject a chain, which begins with the leaf.
func certificateWarnings(chain []*x509.Certificate) (warnings []string) {
	leaf := chain[0]
	if !slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, leaf.RawIssuer) }) {
		warnings = append(warnings, fmt.Sprintf("The chain lacks the issuer %.100q, so clients reject it unless they trust that directly. "+
			"With certbot, use fullchain.pem.", leaf.Issuer))
	}
	if leaf.PublicKeyAlgorithm == x509.Ed25519 {
		warnings = append(warnings, "Chrome and Firefox do not accept an Ed25519 key. Use RSA, or ECDSA with P-256 or P-384.")
	} else if key, ok := leaf.PublicKey.(*ecdsa.PublicKey); ok && key.Params().BitSize > 384 {
		warnings = append(warnings, "Chrome does not accept a P-521 key. Use RSA, or ECDSA with P-256 or P-384.")
	}
	return warnings
}
