package apicert

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"math/big"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func must[T any](x T, err error) T {
	if err != nil {
		panic(err)
	}
	return x
}

func block(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// certificate returns a self-signed certificate in PEM, which ends after life.
func certificate(key crypto.Signer, name string, life time.Duration) string {
	t := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{name}, NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(life),
	}
	return block("CERTIFICATE", must(x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)))
}

func newPair(name string, life time.Duration) (cert, key string) {
	k := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	return certificate(k, name, life), block("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(k)))
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func filesOf(t *testing.T, cert, key string) Files {
	dir := t.TempDir()
	f := Files{Cert: write(t, filepath.Join(dir, "cert.pem"), cert)}
	if key != "" {
		f.Key = write(t, filepath.Join(dir, "key.pem"), key)
	}
	return f
}

func TestLoad_ReadsFilesAsPeopleSaveThem(t *testing.T) {
	cert, key := newPair("cloud.test", time.Hour)
	issuer, _ := newPair("issuer.test", time.Hour)
	rsaKey, ecKey := must(rsa.GenerateKey(rand.Reader, 1024)), must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))
	edKey := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	windows := func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") + "\r\n\r\n" }
	for name, x := range map[string][2]string{
		"chain":         {cert + issuer, key},
		"reversed":      {issuer + cert, key},
		"combined":      {cert + issuer + key, ""},
		"key first":     {key + cert + issuer, ""},
		"BOM and CRLF":  {windows(cert) + windows(issuer), windows(key)},
		"UTF-16":        {"\xff\xfe" + strings.Join(strings.Split(cert+issuer, ""), "\x00") + "\x00", key},
		"no line break": {strings.TrimSpace(cert) + strings.TrimSpace(issuer), strings.TrimSpace(key)},
		"indented":      {"Bag Attributes\n  name: x\n  " + strings.ReplaceAll(cert+issuer, "\n", "\n  "), key},
		"RSA":           {certificate(rsaKey, "cloud.test", time.Hour) + issuer, block("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(rsaKey))},
		"Ed25519":       {certificate(edKey, "cloud.test", time.Hour) + issuer, block("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(edKey)))},
		"EC": {certificate(ecKey, "cloud.test", time.Hour) + issuer,
			block("EC PARAMETERS", []byte{6}) + block("EC PRIVATE KEY", must(x509.MarshalECPrivateKey(ecKey)))},
	} {
		pair, err := filesOf(t, x[0], x[1]).Load()
		if err != nil || len(pair.Certificate) != 2 || pair.Leaf.DNSNames[0] != "cloud.test" || !bytes.Equal(pair.Certificate[0], pair.Leaf.Raw) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLoad_SaysWhatIsWrong(t *testing.T) {
	cert, key := newPair("cloud.test", time.Hour)
	_, other := newPair("cloud.test", time.Hour)
	legacy := "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\nAAAA\n-----END RSA PRIVATE KEY-----\n"
	fifo := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	for f, want := range map[Files]string{
		filesOf(t, cert, other): "does not match the key",
		filesOf(t, cert, ""):    "no private key",
		filesOf(t, key, cert):   "no certificate",
		filesOf(t, "", key):     "no certificate",
		filesOf(t, cert, block("ENCRYPTED PRIVATE KEY", []byte{1})): "is encrypted",
		filesOf(t, cert, legacy):                                    "is encrypted",
		filesOf(t, cert, block("PRIVATE KEY", []byte{1})):           "not a valid",
		filesOf(t, cert+cert[:100], key):                            "incomplete",
		filesOf(t, strings.Repeat(" ", maxFileBytes)+cert, key):     "larger than",
		{Cert: fifo}:              "not a regular file",
		{Cert: fifo + ".missing"}: "no such file",
	} {
		if _, err := f.Load(); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), filepath.Dir(f.Cert)) {
			t.Errorf("got %v, want %q and the file's name", err, want)
		}
	}
}

// The files are symbolic links that a renewal replaces one after the other, as certbot's are.
func TestSource_KeepsTheLastGoodPair(t *testing.T) {
	dir := t.TempDir()
	f := Files{Cert: filepath.Join(dir, "fullchain.pem"), Key: filepath.Join(dir, "privkey.pem")}
	link := func(name, text string) {
		os.Remove(name)
		if err := os.Symlink(write(t, filepath.Join(t.TempDir(), "next.pem"), text), name); err != nil {
			t.Fatal(err)
		}
	}
	install := func(cert, key string) { link(f.Cert, cert); link(f.Key, key) }
	install(newPair("one", time.Hour))
	var log bytes.Buffer
	s, now := must(Open(f, slog.New(slog.NewTextHandler(&log, nil)))), time.Now()
	want := func(after time.Duration, name, warning string, errorLines int) {
		t.Helper()
		s.check(now)
		now = now.Add(after)
		s.check(now)
		got := s.Warning(now)
		if s.Certificate().Leaf.DNSNames[0] != name || !strings.Contains(got, warning) || (got == "") != (warning == "") ||
			strings.Count(log.String(), "level=ERROR") != errorLines {
			t.Fatalf("serving %v with the warning %q, want %s and %q:\n%s", s.Certificate().Leaf.DNSNames, got, name, warning, &log)
		}
	}
	cert, key := newPair("two", time.Hour)
	link(f.Cert, cert)
	want(checkEvery, "one", "", 0)
	link(f.Key, key)
	want(0, "two", "", 0)

	cert, _ = newPair("three", time.Hour)
	link(f.Cert, cert)
	want(settleTime, "two", "does not match", 1)
	want(time.Minute, "two", "does not match", 1)
	os.Remove(f.Key)
	want(0, "two", "no such file", 2)
	install(newPair("old", -time.Hour))
	want(0, "two", "expired", 3)
	install(newPair("four", time.Hour))
	want(0, "four", "", 3)
	want(2*time.Hour, "four", "expired", 3)
}

func TestPreferCustom_KeepsTheClustersCertificateForTheNodesAddress(t *testing.T) {
	bind, virtual, other := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("192.0.2.101")
	custom := &x509.Certificate{DNSNames: []string{"*.example.com"}, IPAddresses: []net.IP{bind.AsSlice(), virtual.AsSlice()}}
	issued := &x509.Certificate{DNSNames: []string{"node1", "both.example.com"}}
	for _, x := range []struct {
		name  string
		local netip.Addr
		want  bool
	}{
		{"", bind, false}, {"192.0.2.1", bind, false}, {"node1", bind, false}, {"", other, false},
		{"", virtual, true}, {"Cloud.Example.com", bind, true}, {"both.example.com", bind, true}, {"unknown", bind, true},
	} {
		if got := PreferCustom(custom, issued, x.name, x.local, bind); got != x.want {
			t.Errorf("%q at %s: %v", x.name, x.local, got)
		}
	}
}

func TestChooseCustom_KeepsTheFilesForNamesThatOnlyTheyHave(t *testing.T) {
	stored := &tls.Certificate{Leaf: &x509.Certificate{DNSNames: []string{"cloud.test"}}}
	files := &tls.Certificate{Leaf: &x509.Certificate{DNSNames: []string{"cloud.test", "n1.test"}}}
	for name, want := range map[string]*tls.Certificate{"cloud.test": stored, "n1.test": files, "unknown": stored} {
		if ChooseCustom(stored, files, name) != want || ChooseCustom(nil, files, name) != files || ChooseCustom(stored, nil, name) != stored {
			t.Errorf("%s gets the wrong certificate", name)
		}
	}
}

func FuzzParsePair(f *testing.F) {
	cert, key := newPair("cloud.test", time.Hour)
	f.Add([]byte(cert), []byte(key))
	f.Add([]byte(cert+key), []byte("-----BEGIN"))
	f.Fuzz(func(t *testing.T, cert, key []byte) {
		if pair, err := (Files{}).parse(cert, key); err == nil && (pair.Leaf == nil || pair.PrivateKey == nil) {
			t.Fatal("the pair is incomplete")
		}
	})
}
