package clusterapi_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// newPair returns a valid certificate for cloud.test, after change has seen it, and its key.
func newPair(t testing.TB, change func(*x509.Certificate)) clusterapi.NewCertificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{DNSNames: []string{"cloud.test"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	if change != nil {
		change(c)
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, _ := x509.MarshalPKCS8PrivateKey(key) // It supports P-256.
	encode := func(kind string, b []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: b}))
	}
	return clusterapi.NewCertificate{Chain: encode("CERTIFICATE", der), Key: encode("PRIVATE KEY", keyDER)}
}

func certificateBody(c clusterapi.NewCertificate) string {
	b, _ := json.Marshal(map[string]any{"certificate": c}) // It holds only strings.
	return string(b)
}

func (e *exchanges) exchangeCertificate() {
	e.do("GET /certificate", "")
	e.do("PUT /certificate", certificateBody(newPair(e.t, nil)))
	e.do("GET /certificate", "")
	e.do("DELETE /certificate", "")
}

// A certificate is set while a node is down, from one file that also has the key. No bad one
// replaces it, and no answer has the key.
func TestSetCertificate_BadInputChangesNothing(t *testing.T) {
	a := newAPI(t)
	a.second()
	delete(a.members, a.Node.ID)
	good, other := newPair(t, nil), newPair(t, nil)
	var set struct{ Certificate clusterapi.Certificate }
	a.want(200, "PUT", "/certificate", certificateBody(clusterapi.NewCertificate{Chain: good.Key + good.Chain}), &set)
	if c := set.Certificate; strings.Join(c.Names, " ") != "cloud.test" || !strings.Contains(strings.Join(c.NodesDown, " "), "node-1") {
		t.Errorf("the certificate is %+v", c)
	}
	for want, bad := range map[string]clusterapi.NewCertificate{
		"does not belong":     {Chain: other.Chain, Key: good.Key},
		"no private key":      {Chain: other.Chain},
		"no certificate":      {Chain: other.Key, Key: other.Chain},
		"it expired":          newPair(t, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }),
		"not valid before":    newPair(t, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Minute) }),
		"no subject alternat": newPair(t, func(c *x509.Certificate) { c.DNSNames = nil }),
		"lacks serverAuth":    newPair(t, func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} }),
		"own addresses":       newPair(t, func(c *x509.Certificate) { c.DNSNames, c.IPAddresses = nil, []net.IP{net.ParseIP(a.Node.Address)} }),
	} {
		if status, _, text := a.ask("PUT", "/certificate", "admin", certificateBody(bad)); status != 400 || !strings.Contains(text, want) {
			t.Errorf("want %q, got %d %s", want, status, text)
		}
	}
	for _, method := range []string{"GET", "PUT", "DELETE"} {
		if status, _, text := a.ask(method, "/certificate", "demo", certificateBody(other)); status != 403 {
			t.Errorf("a member's %s: %d %s", method, status, text)
		}
	}
	if stored, _ := a.Local().APICertificate(); stored.Chain != good.Chain || stored.Key != good.Key {
		t.Errorf("the stored chain is %s", stored.Chain)
	}
	if _, _, text := a.ask("GET", "/certificate", "admin", ""); !strings.Contains(text, set.Certificate.Fingerprint) || strings.Contains(text, "BEGIN") {
		t.Errorf("the answer is %s", text)
	}
}

// issue returns a pair whose chain has the leaf and an intermediate that is valid until a time.
func issue(t *testing.T, until time.Time, key crypto.Signer, names ...string) (leaf, intermediate, keyText string) {
	caKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	create := func(c, issuer *x509.Certificate, public any) string {
		c.NotBefore = time.Now().Add(-time.Hour)
		der, err := x509.CreateCertificate(rand.Reader, c, issuer, public, caKey)
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: "Issuing CA"}, NotAfter: until, IsCA: true, BasicConstraintsValid: true}
	keyDER, _ := x509.MarshalPKCS8PrivateKey(key) // It supports the keys of these tests.
	return create(&x509.Certificate{DNSNames: names, NotAfter: time.Now().Add(time.Hour)}, ca, key.Public()),
		create(ca, &x509.Certificate{Subject: pkix.Name{CommonName: "Root"}}, caKey.Public()),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}

// A certificate that is valid by itself can still lock clients out.
func TestSetCertificate_ChecksItsChainAndWhatItReplaces(t *testing.T) {
	a, soon, later := newAPI(t), time.Now().Add(10*time.Minute), time.Now().Add(time.Hour)
	p256, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	p521, _ := ecdsa.GenerateKey(elliptic.P521(), rand.Reader)
	for _, c := range []struct {
		until        time.Time
		key          crypto.Signer
		names        string
		alone, force bool
		status       int
		want         string
	}{
		{time.Now().Add(-time.Minute), p256, "a.cloud.test", false, true, 400, `Issuing CA\" expired`},
		{later, p256, "a.cloud.test b.test", true, false, 200, "fullchain.pem"},
		{later, p256, "*.cloud.test", false, false, 400, "it lacks b.test,"},
		{later, p521, "*.cloud.test b.test", false, false, 200, "P-521"},
		{later, ed25519.NewKeyFromSeed(make([]byte, 32)), "*.cloud.test b.test", false, false, 200, "Ed25519"},
		{later, p256, "other.test", false, true, 200, `"nodes_down":[]}`},
		{soon, p256, "other.test", false, false, 200, `"expires":"` + soon.UTC().Format(time.RFC3339)},
	} {
		chain, intermediate, key := issue(t, c.until, c.key, strings.Fields(c.names)...)
		if !c.alone {
			chain += intermediate
		}
		status, _, text := a.ask("PUT", "/certificate", "admin", certificateBody(clusterapi.NewCertificate{Chain: chain, Key: key, Force: c.force}))
		if status != c.status || !strings.Contains(text, c.want) {
			t.Errorf("want %d with %s, got %d %s", c.status, c.want, status, text)
		}
	}
}
