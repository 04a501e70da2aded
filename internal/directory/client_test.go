package directory

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"strings"
	"testing"
	"time"
)

// Samba generates a certificate without alternative names, and often with a negative serial number.
// The error says what to do.
func TestDo_AsksForANewCertificateInPlaceOfSambas(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{SerialNumber: big.NewInt(0x7a7b7c7d), Subject: pkix.Name{CommonName: "localhost"}, NotAfter: time.Now().Add(time.Hour)}
	positive, err := x509.CreateCertificate(nil, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	negative := bytes.Replace(positive, []byte{0x7a, 0x7b, 0x7c, 0x7d}, []byte{0xfa, 0x7b, 0x7c, 0x7d}, 1)
	for reason, der := range map[string][]byte{"IP SANs": positive, "negative serial number": negative} {
		listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}})
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			if conn, err := listener.Accept(); err == nil {
				_, _ = conn.Read(make([]byte, 1)) // The handshake fails.
				conn.Close()
			}
		}()
		err = new(Client).Do(t.Context(), Settings{URLs: []string{"ldaps://" + listener.Addr().String()}}, "", nil)
		if listener.Close(); err == nil || !strings.Contains(err.Error(), reason) || !strings.Contains(err.Error(), "issue a new certificate") {
			t.Errorf("%s: %v", reason, err)
		}
	}
}

func TestFoldDN_IsEqualForSpellingsOfOneDN(t *testing.T) {
	const dn = `cn=Dev Ops\, EU+ou=x,dc=example`
	for other, want := range map[string]bool{
		`OU=X + commonName=ｄev  ops\2c eu , DC=example`: true,
		`cn=Dev Ops\, EU,ou=x,dc=example`:               false,
		`cn=Dev Ops\, EU\+ou=x,dc=example`:              false,
		`cn=Dev Ops\, EU+ou=x\,dc=example`:              false,
	} {
		if got := foldDN(dn) == foldDN(other); got != want || foldDN(other) == "" {
			t.Errorf("%s: equal is %t, as %s", other, got, foldDN(other))
		}
	}
}

func TestCheckSyntax_RefusesAPlaceholderForTheLoginName(t *testing.T) {
	for filter, refused := range map[string]bool{
		"(uid=%s)": true, "(userPassword={SASL}*)": false, "(sAMAccountName={0})": true, "(uid={{.Username}})": true, "(uid=%{username})": true, "(uid=%u)": true,
		"(objectClass=person)": false, "(memberOf=cn={31B2F340-016D},dc=example)": false, "(department=100%sales)": false,
	} {
		if err := (&Settings{UserFilter: filter}).CheckSyntax(); (err != nil) != refused || refused && !strings.Contains(err.Error(), "--user-attribute") {
			t.Errorf("%s: %v", filter, err)
		}
	}
}
