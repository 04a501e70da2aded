package cli

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"
)

// writeAPICertificate writes a certificate for cloud.test in DER, and its key in PEM.
func writeAPICertificate(t *testing.T, life time.Duration) (certFile, keyFile, key string, roots *x509.CertPool) {
	t.Helper()
	public, private, _ := ed25519.GenerateKey(nil) // It cannot fail.
	c := &x509.Certificate{DNSNames: []string{"cloud.test"}, NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(life)}
	der, err := x509.CreateCertificate(rand.Reader, c, c, public, private)
	if err == nil {
		c, err = x509.ParseCertificate(der)
	}
	if err != nil {
		t.Fatal(err)
	}
	roots = x509.NewCertPool()
	roots.AddCert(c)
	keyDER, _ := x509.MarshalPKCS8PrivateKey(private) // It supports Ed25519.
	key = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	return writeTemp(t, "cert.der", string(der)), writeTemp(t, "key.pem", key), key, roots
}

// A running node serves a certificate and then its renewal. Bad ones change nothing, clouds.yaml keeps
// working, and the events have the fingerprints but no key.
func TestCLI_ReplacesTheAPICertificate(t *testing.T) {
	c := startNode(t)
	address, _ := url.Parse(c.url)
	serves := func(roots *x509.CertPool) bool {
		conn, err := tls.Dial("tcp", address.Host, &tls.Config{ServerName: "cloud.test", RootCAs: roots})
		return err == nil && conn.Close() == nil
	}
	first, firstKey, _, firstRoots := writeAPICertificate(t, time.Hour)
	second, secondKey, secret, secondRoots := writeAPICertificate(t, time.Hour)
	expired, expiredKey, _, _ := writeAPICertificate(t, -time.Hour)
	c.contains(c.notes("cluster certificate show"), "No certificate is set")
	before := c.one("cluster certificate set %s --key %s", first, firstKey)["fingerprint"]
	c.fails("does not belong", "cluster certificate set %s --key %s", second, firstKey)
	c.fails("it expired", "cluster certificate set %s --key %s", expired, expiredKey)
	c.fails("--key", "cluster certificate set %s", second)
	if !serves(firstRoots) {
		t.Error("the first certificate is not served")
	}
	after := c.one("cluster certificate set %s --key %s", second, secondKey)["fingerprint"]
	if !serves(secondRoots) {
		t.Error("the renewal is not served")
	}
	c.must("server list")
	shown := c.must("events -o json") + c.must("cluster certificate show -o json")
	c.contains(shown, "cluster.update_certificate", fmt.Sprint(before), fmt.Sprint(after))
	if strings.Contains(shown, strings.Split(secret, "\n")[1]) {
		t.Errorf("the key is shown:\n%s", shown)
	}
	c.must("cluster certificate delete")
	if serves(secondRoots) {
		t.Error("the deleted certificate is served")
	}
}

// A load balancer's certificate is in DER and its key in PEM. One secret must give both.
func TestCertificatePayload_JoinsDERAndPEM(t *testing.T) {
	certificate, key, _, _ := writeAPICertificate(t, time.Hour)
	payload, err := certificatePayload(certificate, key)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tls.X509KeyPair(payload, payload); err != nil {
		t.Errorf("the payload is no pair: %v", err)
	}
}
