package node

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node/pki"
)

// handshake checks that the API at an address has a certificate for a name from one of the roots.
func handshake(address, name string, roots *x509.CertPool) error {
	conn, err := tls.Dial("tcp", hostPort(address, APIPort), &tls.Config{ServerName: name, RootCAs: roots})
	if err == nil {
		conn.Close()
	}
	return err
}

func clusterRoots(t *testing.T, cfg Config) *x509.CertPool {
	t.Helper()
	trusted, err := (&dataDir{path: cfg.DataDir}).authorities()
	if err != nil {
		t.Fatal(err)
	}
	return trusted[0].Pool()
}

// writeCustomCert writes a certificate for cloud.test and its key to one file, and returns its new CA.
func writeCustomCert(t *testing.T, path string) *x509.CertPool {
	t.Helper()
	ca, err := pki.NewCA("operator", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := signSubject(ca, pki.Subject{Role: pki.RoleAPI, Name: "cloud.test"}, nil, key, time.Now())
	if err == nil {
		err = (&dataDir{path: filepath.Dir(path)}).saveLeaf(filepath.Base(path), leaf)
	}
	if err != nil {
		t.Fatal(err)
	}
	return ca.Pool()
}

func TestAPIAccess_BadSettingsNameTheirFlag(t *testing.T) {
	for want, api := range map[string]APIAccess{
		`--api-name "https://cloud.test"`: {Names: []string{"a.test,https://cloud.test"}},
		`--api-name "192.0.2.300"`:        {Names: []string{"192.0.2.300"}},
		`--trusted-proxy "proxy.test"`:    {TrustedProxies: []string{"10.0.0.0/8", "proxy.test"}},
		"--api-key needs --api-cert":      {KeyFile: "key.pem"},
		"--api-cert: open /missing.pem":   {CertFile: "/missing.pem"},
	} {
		if err := api.validate(true); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// An API certificate that names another node and its address is still no peer certificate.
func TestAPINames_DoNotMakeAPeer(t *testing.T) {
	ca, err := pki.NewCA("c", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	keys, err := newLeafKeys()
	if err != nil {
		t.Fatal(err)
	}
	cfg := &Config{Name: "n1", Bind: "192.0.2.1", Networks: Networks{API: APIAccess{Names: []string{"n2", "192.0.2.2"}}}}
	peer, api, err := signLeaves(ca, keys, "id1", cfg, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if !pki.IsFor(api.Leaf, "n2", "192.0.2.2") || peer.Leaf.VerifyHostname("n2") == nil {
		t.Errorf("the API certificate names %v, and the peer certificate %v", api.Leaf.DNSNames, peer.Leaf.DNSNames)
	}
	if id, err := ca.VerifyPeer([]*x509.Certificate{api.Leaf}, pki.RolePeer, time.Now()); err == nil {
		t.Errorf("the API certificate passes as the peer %s", id)
	}
}

// An enrolled node starts with a name and a certificate of the operator's. Old clients keep working,
// a renewal is picked up, and a broken one is reported while the last good certificate stays.
func TestAPICert_IsServedBesideTheClustersAndReloaded(t *testing.T) {
	testenv.Slow(t)
	l := newLAN(t)
	cfg := l.config(1)
	if _, err := Init(cfg); err != nil {
		t.Fatal(err)
	}
	cfg.API = APIAccess{CertFile: filepath.Join(t.TempDir(), "own.pem"), Names: []string{"Inner.Test."}}
	own, issued := writeCustomCert(t, cfg.API.CertFile), clusterRoots(t, cfg)
	r := l.run(cfg)
	l.until("the cluster's certificate has the name", func() bool { return handshake(cfg.Bind, "inner.test", issued) == nil })
	for name, roots := range map[string]*x509.CertPool{cfg.Bind: issued, cfg.Name: issued, "cloud.test": own} {
		if err := handshake(cfg.Bind, name, roots); err != nil {
			t.Errorf("as %s: %v", name, err)
		}
	}
	own = writeCustomCert(t, cfg.API.CertFile)
	l.until("the renewal is in use", func() bool { return handshake(cfg.Bind, "cloud.test", own) == nil })
	if err := os.WriteFile(cfg.API.CertFile, []byte("oops"), 0o600); err != nil {
		t.Fatal(err)
	}
	l.until("the node shows a warning", func() bool {
		nodes, _ := r.nodes()
		return strings.Contains(nodes[cfg.Name].Why, "API certificate was refused")
	})
	if err := handshake(cfg.Bind, "cloud.test", own); err != nil {
		t.Errorf("after a broken renewal: %v", err)
	}
}

// A cluster starts with a virtual address. A drain moves it, and the settings change and unset it.
func TestAPIAddress_FollowsDrainsAndSettings(t *testing.T) {
	testenv.Slow(t)
	l := newLAN(t)
	cfg, address := l.config(1), l.net.Address(10)
	cfg.API.Address = netip.MustParseAddr(address)
	if _, err := Init(cfg); err != nil {
		t.Fatal(err)
	}
	n1, roots := l.run(cfg), clusterRoots(t, cfg)
	heldBy := func(name string) {
		t.Helper()
		l.until(name+" serves on "+address, func() bool {
			var o clusterapi.Overview
			return n1.ask(http.MethodGet, "", nil, &o) == nil && o.APIAddressHolder == name && handshake(address, address, roots) == nil
		})
	}
	set := func(to string) error {
		return n1.ask(http.MethodPut, "/settings", map[string]any{"settings": map[string]string{"api_address": to}}, nil)
	}
	heldBy("n1")
	n2 := l.join(2, n1)
	if err := n1.ask(http.MethodPost, "/nodes/n1/drain", map[string]any{}, nil); err != nil {
		t.Fatal(err)
	}
	heldBy("n2")
	for bad, want := range map[string]string{n2.cfg.Bind: "belongs to the node n2", "cloud.test": "want an IP address", "192.0.2.1": "cannot be used"} {
		if err := set(bad); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", bad, err, want)
		}
	}
	address = l.net.Address(11)
	if err := set(address); err != nil {
		t.Fatal(err)
	}
	heldBy("n2")
	if err := set(""); err != nil {
		t.Fatal(err)
	}
	l.until("no certificate names the address", func() bool { return handshake(cfg.Bind, address, roots) != nil })
	l.until("the address is closed", func() bool { return handshake(address, n2.cfg.Name, roots) != nil })
}
