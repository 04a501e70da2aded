package keymanager

import (
	"bytes"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// OpenSSL on Debian refuses shorter keys, and longer ones take long to check.
const minRSABits, maxRSABits = 2048, 8192

// KeyPair returns, in PEM, the certificate chain and the private key that a project has under a
// reference. That is a secret with a PKCS #12 file or PEM text, or a container of type certificate.
// The result is encoded again, so it has nothing else of the payload. Errors quote no payload.
func KeyPair(v *cluster.View, project cluster.ProjectID, ref string) ([]byte, error) {
	if s, err := findSecret(v, project, idIn(ref)); err == nil {
		if bytes.Contains(s.Payload, []byte("-----BEGIN ")) {
			return normalize(s.Payload)
		}
		return decodeInTime(s.Payload)
	}
	container, err := findContainer(v, project, idIn(ref))
	if err != nil {
		return nil, errors.New("the load balancer's project has no such secret or container")
	}
	var parts [][]byte
	for _, name := range []string{"certificate", "intermediates", "private_key"} {
		for _, e := range container.Entries {
			if s, err := findSecret(v, project, e.Secret); err == nil && e.Name == name {
				parts = append(parts, s.Payload)
			}
		}
	}
	return normalize(bytes.Join(parts, []byte("\n")))
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// normalize checks PEM text, and returns its chain and its key.
func normalize(data []byte) (text []byte, err error) {
	pair, err := tls.X509KeyPair(data, data)
	switch {
	case err == nil:
	case strings.Contains(err.Error(), "does not match"):
		return nil, errors.New("the private key does not match the certificate")
	case bytes.Contains(data, []byte("ENCRYPTED")):
		return nil, errors.New("the private key is encrypted; store it without a passphrase")
	default:
		return nil, errors.New("it does not have both a valid certificate and a valid private key")
	}
	if key, ok := pair.PrivateKey.(*rsa.PrivateKey); ok && (key.N.BitLen() < minRSABits || key.N.BitLen() > maxRSABits) {
		return nil, fmt.Errorf("an RSA key must have %d to %d bits", minRSABits, maxRSABits)
	}
	for _, der := range pair.Certificate {
		if _, err := x509.ParseCertificate(der); err != nil {
			return nil, errors.New("an intermediate certificate is not valid")
		}
		text = append(text, encode("CERTIFICATE", der)...)
	}
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	return append(text, encode("PRIVATE KEY", key)...), err
}
