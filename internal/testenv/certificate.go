package testenv

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"testing"
	"time"
)

// SelfSigned returns a new certificate for a DNS name, and its private key, in PEM.
func SelfSigned(t testing.TB, name string) (certificate, key string) {
	t.Helper()
	return SelfSignedUntil(t, name, time.Now().Add(24*time.Hour))
}

// SelfSignedUntil is SelfSigned for a certificate that expires at a given time.
func SelfSignedUntil(t testing.TB, name string, end time.Time) (certificate, key string) {
	t.Helper()
	check := func(der []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return der
	}
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(nil, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: end,
	}
	signed := check(x509.CreateCertificate(rand.Reader, template, template, private.Public(), private))
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: check(x509.MarshalPKCS8PrivateKey(private))}))
}
