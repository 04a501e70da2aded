package keymanager

import (
	"bytes"
	"context"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
)

// OpenSSL on Debian refuses shorter keys, and longer ones take long to check.
const minRSABits, maxRSABits = 2048, 8192

// KeyPair returns, in PEM, the certificate chain and the private key that a project has under a
// reference. That is a secret with a PKCS #12 file or PEM text, or a container of type certificate.
// The result is encoded anew, so it has nothing else of the payload. Errors quote no payload.
func KeyPair(v *cluster.View, project cluster.ProjectID, ref string) ([]byte, error) {
	if s, err := findSecret(v, project, idIn(ref)); err == nil {
		if bytes.Contains(s.Payload, []byte("-----BEGIN ")) {
			return normalize(s.Payload)
		}
		return decodeInTime(project, s.Payload)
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

// decodeTimeout is how long a request waits for a PKCS #12 file. Common ones take milliseconds.
const decodeTimeout = 5 * time.Second

// decoding has a channel for each project, which is full while one of its files is being decoded. A
// file can ask for any number of iterations, also in its encrypted parts, and decoding cannot be
// interrupted. Such a file then occupies one thread, and holds up only its own project.
var decoding sync.Map

func decodeInTime(project cluster.ProjectID, data []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(context.Background(), decodeTimeout,
		errors.New("decoding a PKCS #12 file of this project takes too long; use fewer iterations, or PEM text"))
	defer cancel()
	entry, _ := decoding.LoadOrStore(project, make(chan struct{}, 1))
	busy := entry.(chan struct{})
	select {
	case busy <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	var text []byte
	if err := abandon.On(ctx, func() (err error) {
		defer func() { <-busy }()
		text, err = fromPKCS12(data)
		return err
	}); err != nil {
		return nil, err
	}
	return normalize(text)
}

func fromPKCS12(data []byte) ([]byte, error) {
	key, leaf, chain, err := pkcs12.DecodeChain(data, "")
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return nil, errors.New("the PKCS #12 file has a password; export it with an empty one")
	} else if err != nil {
		return nil, errors.New("it is neither PEM text nor a PKCS #12 file with a certificate and its key")
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	text := encode("PRIVATE KEY", der)
	for _, c := range append([]*x509.Certificate{leaf}, chain...) {
		text = append(text, encode("CERTIFICATE", c.Raw)...)
	}
	return text, err
}
