package usertext

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// maxCABundle is the size in bytes of the largest result of CABundle. A distribution's bundle has about
// 220 KiB, and a record with the largest one fits into a Raft entry.
const maxCABundle = 384 << 10

// ErrNoCertificate is the error of Certificates for a file without one.
var ErrNoCertificate = errors.New("it holds no certificate in PEM or DER format")

// Certificates reads the certificates of a file in PEM, DER or PKCS #7, without duplicates. PEM may be
// indented, joined without line breaks or in UTF-16. Other blocks, such as keys, are left to other readers.
//
// A block that cannot be read is an error, which is returned with the certificates of the other blocks.
// Errors here are clauses about the file, such as "it holds no certificate".
func Certificates(data []byte) ([]*x509.Certificate, error) {
	certificates, _, err := readCertificates(data)
	return certificates, err
}

// readCertificates also returns the types of the blocks that are not certificates.
func readCertificates(data []byte) (all []*x509.Certificate, others []string, err error) {
	blocks, err := decodeBlocks(data)
	seen := map[string]bool{}
	for i, b := range blocks {
		switch b.Type {
		case "CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE", "PKCS7", "PKCS #7 SIGNED DATA", "CMS":
		default:
			others = append(others, b.Type)
			continue
		}
		var chain pkcs7
		if _, notPKCS7 := asn1.Unmarshal(b.Bytes, &chain); notPKCS7 == nil { // Windows labels it CERTIFICATE
			b.Bytes = chain.Data.Certificates.Bytes
		}
		certificates, bad := x509.ParseCertificates(b.Bytes)
		switch {
		case bad != nil && b.Type == "TRUSTED CERTIFICATE": // its settings may say that it is not to be trusted
			err = cmp.Or(err, fmt.Errorf("block %d has OpenSSL's trust settings: remove them with `openssl x509 -in FILE`", i+1))
		case bad != nil && strings.Contains(bad.Error(), "negative serial number"): // Samba generates such certificates.
			err = cmp.Or(err, fmt.Errorf("block %d has a negative serial number, which RFC 5280 forbids: issue a new certificate", i+1))
		case bad != nil || len(certificates) == 0:
			err = cmp.Or(err, fmt.Errorf("block %d is not a valid certificate: %w", i+1, cmp.Or(bad, errors.New("it is empty"))))
		}
		for _, c := range certificates {
			if !seen[string(c.Raw)] {
				seen[string(c.Raw)], all = true, append(all, c)
			}
		}
	}
	if len(all) == 0 && err == nil {
		err = ErrNoCertificate
	}
	return all, others, err
}

// CABundle reads CA certificates as Certificates does, and returns them as plain PEM to send and to store.
// It refuses a file that holds anything else, above all a private key.
func CABundle(data []byte) (string, error) {
	certificates, others, err := readCertificates(data)
	switch {
	case slices.ContainsFunc(others, isPrivateKey):
		return "", errors.New("it contains a private key: give only the certificates")
	case len(others) > 0 && (err == nil || len(certificates) == 0) && others[0] != "PKCS12":
		return "", fmt.Errorf("it contains a block of the type %.40q: give only certificates", others[0])
	case err != nil:
		return "", err
	}
	var bundle []byte
	for _, c := range certificates {
		bundle = append(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	if len(bundle) > maxCABundle {
		return "", fmt.Errorf("its %d certificates are larger than %d KiB: give only the CAs that are needed", len(certificates), maxCABundle>>10)
	}
	return string(bundle), nil
}

// CertPool returns a pool of what Certificates reads, and its error. The pool is nil only if no certificate
// can be read, so a bundle that an earlier release stored with a damaged block remains usable.
func CertPool(data []byte) (*x509.CertPool, error) {
	certificates, err := Certificates(data)
	if len(certificates) == 0 {
		return nil, err
	}
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool, err
}

func isPrivateKey(blockType string) bool { return strings.HasSuffix(blockType, "PRIVATE KEY") }

// ErrNoPrivateKey is the error of PrivateKey for a file without a key.
var ErrNoPrivateKey = errors.New("it holds no private key in PEM or DER format")

// PrivateKey reads the first private key of a file, which may be saved in the ways that Certificates reads.
func PrivateKey(data []byte) (crypto.Signer, error) {
	blocks, err := decodeBlocks(data)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(blocks, func(b *pem.Block) bool { return isPrivateKey(b.Type) })
	if at < 0 {
		return nil, ErrNoPrivateKey
	}
	if b := blocks[at]; strings.HasPrefix(b.Type, "ENCRYPTED") || strings.Contains(b.Headers["Proc-Type"], "ENCRYPTED") {
		return nil, errors.New("the private key is encrypted: decrypt it with `openssl pkey -in FILE -out NEW_FILE`")
	}
	if key := signerOf(blocks[at].Bytes); key != nil {
		return key, nil
	}
	return nil, errors.New("the private key is not a valid RSA, ECDSA or Ed25519 key")
}

// signerOf returns nil if der is not a key in PKCS #8, PKCS #1 or SEC 1.
func signerOf(der []byte) crypto.Signer {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	key, _ := x509.ParsePKCS8PrivateKey(der) // nil after an error
	signer, _ := key.(crypto.Signer)
	return signer
}

// KeyPair returns the chain for a key, or nil if no certificate has that key. The key's certificate comes
// first, wherever it is in the list. If there are several, as after appending a renewal, it is the one
// that lasts longest among those valid at now, and the others are left out. Each certificate is
// followed by its issuer.
func KeyPair(certificates []*x509.Certificate, key crypto.Signer, now time.Time) *tls.Certificate {
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	hasKey := func(c *x509.Certificate) bool { return ok && public.Equal(c.PublicKey) }
	valid := func(c *x509.Certificate) bool { return !now.Before(c.NotBefore) && !now.After(c.NotAfter) }
	var leaf *x509.Certificate
	for _, c := range certificates {
		if hasKey(c) && (leaf == nil || valid(c) && !valid(leaf) || valid(c) == valid(leaf) && c.NotAfter.After(leaf.NotAfter)) {
			leaf = c
		}
	}
	if leaf == nil {
		return nil
	}
	pair := &tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key, Leaf: leaf}
	at := slices.Index(certificates, leaf) // its own issuers follow it
	rest := slices.DeleteFunc(slices.Concat(certificates[at:], certificates[:at]), hasKey)
	for last := leaf; len(rest) > 0; {
		next := max(0, slices.IndexFunc(rest, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, last.RawIssuer) }))
		last = rest[next]
		pair.Certificate, rest = append(pair.Certificate, last.Raw), slices.Delete(rest, next, next+1)
	}
	return pair
}
