package apicert

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
)

const maxFileBytes = 1 << 20

// readFile reads a regular file of bounded size.
func readFile(path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // opening a FIFO must not block
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("%s is larger than 1 MiB", path)
	}
	return text, err
}

// pemCleaner removes what editors add to PEM: byte order marks, the zero bytes of UTF-16 and
// carriage returns.
var pemCleaner = strings.NewReplacer("\xef\xbb\xbf", "", "\xff\xfe", "", "\xfe\xff", "", "\x00", "", "\r", "\n")

// decodeBlocks returns the PEM blocks of a file. It refuses a damaged one, such as the last block
// of a file that is still being written.
func decodeBlocks(text []byte) ([]*pem.Block, error) {
	var clean []byte
	for line := range strings.Lines(strings.ReplaceAll(pemCleaner.Replace(string(text)), "-----BEGIN", "\n-----BEGIN")) {
		if line = strings.TrimSpace(line); line != "" {
			clean = append(append(clean, line...), '\n')
		}
	}
	var blocks []*pem.Block
	for block, rest := pem.Decode(clean); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block)
	}
	if len(blocks) != bytes.Count(clean, []byte("-----BEGIN")) {
		return nil, errors.New("a PEM block is damaged or incomplete")
	}
	return blocks, nil
}

func parseChain(text []byte) ([]*x509.Certificate, error) {
	blocks, err := decodeBlocks(text)
	if err != nil {
		return nil, err
	}
	var chain []*x509.Certificate
	for _, b := range blocks {
		if b.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(b.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(chain)+1, err)
		}
		chain = append(chain, c)
	}
	if len(chain) == 0 {
		return nil, errors.New("it holds no certificate in PEM format")
	}
	return chain, nil
}

func parseKey(text []byte) (crypto.Signer, error) {
	blocks, err := decodeBlocks(text)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(blocks, func(b *pem.Block) bool { return strings.HasSuffix(b.Type, "PRIVATE KEY") })
	if at < 0 {
		return nil, errors.New("it holds no private key in PEM format: name the key's file with --api-key")
	}
	var key any
	switch b := blocks[at]; {
	case strings.HasPrefix(b.Type, "ENCRYPTED") || strings.Contains(b.Headers["Proc-Type"], "ENCRYPTED"):
		return nil, errors.New("the private key is encrypted: decrypt it with `openssl pkey -in FILE -out NEW_FILE`")
	case b.Type == "RSA PRIVATE KEY":
		key, err = x509.ParsePKCS1PrivateKey(b.Bytes)
	case b.Type == "EC PRIVATE KEY":
		key, err = x509.ParseECPrivateKey(b.Bytes)
	default:
		key, err = x509.ParsePKCS8PrivateKey(b.Bytes)
	}
	if signer, ok := key.(crypto.Signer); ok && err == nil {
		return signer, nil
	}
	return nil, errors.New("the private key is not a valid RSA, ECDSA or Ed25519 key")
}

// parse pairs a chain with its key. The certificate that has the key comes first, wherever it is in
// the file.
func (f Files) parse(certText, keyText []byte) (*tls.Certificate, error) {
	chain, err := parseChain(certText)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Cert, err)
	}
	key, err := parseKey(keyText)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.keyFile(), err)
	}
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	at := slices.IndexFunc(chain, func(c *x509.Certificate) bool { return ok && public.Equal(c.PublicKey) })
	if at < 0 {
		return nil, fmt.Errorf("the certificate in %s does not match the key in %s", f.Cert, f.keyFile())
	}
	pair := &tls.Certificate{Certificate: [][]byte{chain[at].Raw}, PrivateKey: key, Leaf: chain[at]}
	for _, c := range slices.Delete(chain, at, at+1) {
		pair.Certificate = append(pair.Certificate, c.Raw)
	}
	return pair, nil
}
