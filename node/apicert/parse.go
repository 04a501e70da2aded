package apicert

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/internal/usertext"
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

// parse pairs a chain with its key.
func (f Files) parse(certText, keyText []byte) (*tls.Certificate, error) {
	chain, err := usertext.Certificates(certText)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Cert, err)
	}
	key, err := usertext.PrivateKey(keyText)
	if errors.Is(err, usertext.ErrNoPrivateKey) {
		err = fmt.Errorf("%w: name the key's file with --api-key", err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.keyFile(), err)
	}
	pair := usertext.KeyPair(chain, key, time.Now())
	if pair == nil {
		return nil, fmt.Errorf("the certificate in %s does not match the key in %s", f.Cert, f.keyFile())
	}
	return pair, nil
}
