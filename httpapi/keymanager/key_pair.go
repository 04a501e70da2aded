package keymanager

import (
	"cmp"
	"context"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// OpenSSL on Debian refuses shorter keys, and longer ones take long to check.
const minRSABits, maxRSABits = 2048, 8192

// KeyPairs reads the certificates that one request names. Each is decoded once, and all PKCS #12 files
// share one time limit. The zero value is ready for use.
type KeyPairs struct {
	read  map[string][]byte // by project and ID
	spent time.Duration     // on PKCS #12 files
}

// maxKeyPairs limits the work of one request.
const maxKeyPairs = 2 * cluster.MaxListenerCertificates

// Read returns, in PEM, the certificate chain and the private key that a project has under a
// reference. That is a secret with both, or a container of type certificate.
// The result is encoded again, so it has nothing else of the payload. Errors quote no payload.
func (k *KeyPairs) Read(ctx context.Context, v *cluster.View, project cluster.ProjectID, ref string) (pair []byte, err error) {
	id := idIn(ref)
	key := string(project) + "/" + id
	switch {
	case k.read == nil:
		k.read = map[string][]byte{}
	case k.read[key] != nil:
		return k.read[key], nil
	case len(k.read) >= maxKeyPairs:
		return nil, fmt.Errorf("one request can name at most %d certificates", maxKeyPairs)
	}
	if s, missing := findSecret(v, project, id); missing != nil {
		pair, err = fromContainer(v, project, id)
	} else if pair, err = normalize(s.Payload); errors.Is(err, usertext.ErrPKCS12) {
		pair, err = k.decodeInTime(ctx, s.Payload)
	}
	if err == nil {
		k.read[key] = pair
	}
	return pair, err
}

func fromContainer(v *cluster.View, project cluster.ProjectID, id string) ([]byte, error) {
	container, err := findContainer(v, project, id)
	if err != nil {
		return nil, errors.New("the load balancer's project has no such secret or container")
	}
	var joined []byte
	for _, name := range []string{"private_key", "certificate", "intermediates"} {
		i := slices.IndexFunc(container.Entries, func(e cluster.ContainedSecret) bool { return e.Name == name })
		if i < 0 {
			continue
		}
		s, err := findSecret(v, project, container.Entries[i].Secret)
		if err != nil {
			return nil, fmt.Errorf("the container's secret %s was deleted or has expired", name)
		}
		text, err := usertext.PEM(s.Payload)
		if err == nil && name != "private_key" {
			_, err = usertext.Certificates(text)
		}
		if err != nil {
			return nil, fmt.Errorf("read the container's secret %s: %w", name, withoutPayload(err))
		}
		joined = append(joined, text...)
	}
	return normalize(joined)
}

// withoutPayload drops the cause of an error of usertext, because package x509 quotes its input.
func withoutPayload(err error) error {
	if cause := errors.Unwrap(err); cause != nil {
		return errors.New(strings.TrimSuffix(err.Error(), ": "+cause.Error()))
	}
	return err
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// normalize checks certificates and their key, and returns the chain and the key in PEM.
func normalize(data []byte) (text []byte, err error) {
	certificates, badCertificate := usertext.Certificates(data)
	key, badKey := usertext.PrivateKey(data)
	switch noCertificate, noKey := errors.Is(badCertificate, usertext.ErrNoCertificate), errors.Is(badKey, usertext.ErrNoPrivateKey); {
	case noCertificate && noKey:
		return nil, errors.New("it is neither PEM text, DER nor a PKCS #12 file with a certificate and its key")
	case noCertificate || noKey:
		return nil, errors.New("it does not have both a valid certificate and a valid private key")
	case badCertificate != nil || badKey != nil:
		return nil, withoutPayload(cmp.Or(badCertificate, badKey))
	}
	if key, ok := key.(*rsa.PrivateKey); ok && (key.N.BitLen() < minRSABits || key.N.BitLen() > maxRSABits) {
		return nil, fmt.Errorf("an RSA key must have %d to %d bits", minRSABits, maxRSABits)
	}
	pair := usertext.KeyPair(certificates, key, time.Now())
	if pair == nil {
		return nil, errors.New("the private key does not match the certificate")
	}
	if first := usertext.FirstOfPairToExpire(pair); time.Now().After(first.NotAfter) {
		return nil, fmt.Errorf("it or one of its intermediates expired at %s", first.NotAfter.UTC().Format(time.RFC3339))
	}
	for _, der := range pair.Certificate {
		text = append(text, encode("CERTIFICATE", der)...)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return append(text, encode("PRIVATE KEY", der)...), err
}
