package usertext

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"math/big"
	"os"
	"strings"
	"testing"
	"time"
)

var testKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

func must[T any](x T, err error) T {
	if err != nil {
		panic(err)
	}
	return x
}

func armor(kind, der string) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: []byte(der)}))
}

// wide converts ASCII to UTF-16 without a byte order mark.
func wide(text string) string { return strings.Join(strings.Split(text, ""), "\x00") + "\x00" }

// newDER returns a certificate of testKey that is valid between two offsets from now.
func newDER(from, until time.Duration) string {
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(until)}
	return string(must(x509.CreateCertificate(rand.Reader, c, c, testKey.Public(), testKey)))
}

func TestCABundle_ReadsFilesAsPeopleSaveThem(t *testing.T) {
	derA, derB := newDER(0, time.Hour), newDER(0, 2*time.Hour)
	a, b := armor("CERTIFICATE", derA), armor("CERTIFICATE", derB)
	chain := pkcs7{Type: asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 2}}
	chain.Data.Digests, chain.Data.Content = asn1.NullRawValue, asn1.NullRawValue
	chain.Data.Certificates = asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Bytes: []byte(derA + derB)}
	p7b := string(must(asn1.Marshal(chain)))
	for name, text := range map[string]string{
		"plain":          a + b,
		"duplicate":      a + b + a,
		"comments":       "# Főtanúsítvány\n" + a + "subject=CN = b\n" + b,
		"BOM and CRLF":   "\ufeff" + strings.ReplaceAll(a+"\ufeff"+b, "\n", "\r\n"),
		"UTF-16":         "\xff\xfe" + wide(a+b),
		"no line break":  strings.TrimSpace(a) + strings.TrimSpace(b),
		"indented":       "  " + strings.ReplaceAll(a+b, "\n", "\n  "),
		"one line":       strings.ReplaceAll(a+b, "\n", " "),
		"escaped":        strings.ReplaceAll(a+b, "\n", `\n`),
		"DER":            derA + derB,
		"C string":       a + b + "\x00",
		"PKCS #7":        p7b,
		"PKCS #7 in PEM": armor("PKCS7", p7b),
	} {
		if got, err := CABundle([]byte(text)); err != nil || got != a+b {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

func TestCABundle_DropsNoBlockSilently(t *testing.T) {
	der := newDER(0, time.Hour)
	good := armor("CERTIFICATE", der)
	for text, want := range map[string]string{
		"":                                    "no certificate",
		good + good[:100]:                     "damaged",
		good[100:] + good:                     "damaged",
		der + der[:100]:                       "damaged",
		good + der:                            "mixes PEM with DER",
		der + good:                            "mixes PEM with DER",
		good + "\xff\xfe" + wide(good):        "UTF-16",
		"\xff\xfe" + wide(good) + good:        "UTF-16",
		wide(good):                            "without a byte order mark",
		good + armor("CERTIFICATE", der[:99]): "block 2 is not a valid certificate",
		good + armor("EC PRIVATE KEY", "x"):   "private key",
		good + armor("X509 CRL", "x"):         `"X509 CRL"`,
		good + armor("TRUSTED CERTIFICATE", der+"\x30\x00"): "trust settings",
		good + strings.Repeat(" ", MaxFileSize):             "larger than",
	} {
		if _, err := CABundle([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if pool, err := CertPool([]byte(good + good[:100])); pool == nil || err == nil {
		t.Errorf("a stored bundle with a damaged block gave %v, %v; want a pool and an error", pool, err)
	}
}

func TestCABundle_TakesTheSystemsBundleWithAnotherCA(t *testing.T) {
	system, err := os.ReadFile("/etc/ssl/certs/ca-certificates.crt")
	if err != nil {
		t.Skip("this host has no Debian CA bundle")
	}
	own := armor("CERTIFICATE", newDER(0, time.Hour))
	if got, err := CABundle(append(system, own...)); err != nil || !strings.HasSuffix(got, own) || len(got) < len(system)/2 {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
}

// A key in DER and a certificate in UTF-16 are joined, as for a load balancer.
func TestPEM_LetsFilesOfDifferentFormatsBeJoined(t *testing.T) {
	key, certificate := must(x509.MarshalPKCS8PrivateKey(testKey)), armor("CERTIFICATE", newDER(0, time.Hour))
	got := string(must(PEM(key))) + string(must(PEM([]byte("\xff\xfe"+wide(certificate)))))
	if want := armor("PRIVATE KEY", string(key)) + certificate; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestKeyPair_PrefersTheCertificateThatIsValid(t *testing.T) {
	expired, renewed, future := newDER(-2*time.Hour, -time.Hour), newDER(-time.Hour, time.Hour), newDER(time.Hour, 9*time.Hour)
	key := must(PrivateKey(must(x509.MarshalPKCS8PrivateKey(testKey))))
	for _, file := range []string{expired + renewed, renewed + expired, future + renewed + expired, newDER(-time.Hour, time.Minute) + renewed} {
		pair := KeyPair(must(Certificates([]byte(file))), key, time.Now())
		if len(pair.Certificate) != 1 || string(pair.Leaf.Raw) != renewed {
			t.Errorf("got %d certificates, the first valid until %v", len(pair.Certificate), pair.Leaf.NotAfter)
		}
	}
}

func FuzzCABundle(f *testing.F) {
	der := newDER(0, time.Hour)
	f.Add([]byte(der))
	f.Add([]byte(armor("CERTIFICATE", der) + "-----BEGIN"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if bundle, err := CABundle(data); err == nil {
			if again, err := CABundle([]byte(bundle)); err != nil || again != bundle {
				t.Fatalf("the result reads as %q, %v", again, err)
			}
		}
	})
}
