package keymanager

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"software.sslmate.com/src/go-pkcs12"
)

// A PKCS #12 file can ask for any number of iterations, also in its encrypted parts, and decoding cannot
// be interrupted. So this program decodes it in a second process, which can be killed.

const (
	decoderName   = "kilonova-pkcs12" // the name under which the program is that process
	decodeTimeout = 5 * time.Second   // for all files of a request; common ones take milliseconds
)

func init() {
	if os.Args[0] != decoderName {
		return
	}
	time.AfterFunc(2*decodeTimeout, func() { syscall.Exit(2) }) // in case the daemon has died
	data, err := io.ReadAll(os.Stdin)
	if err == nil {
		data, err = fromPKCS12(data)
	}
	if err != nil {
		_, _ = os.Stdout.WriteString(err.Error()) // The daemon reports a lack of output.
		os.Exit(1)
	}
	_, _ = os.Stdout.Write(data)
	os.Exit(0)
}

func (k *KeyPairs) decodeInTime(ctx context.Context, data []byte) ([]byte, error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, decodeTimeout-k.spent)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/proc/self/exe")
	cmd.Args, cmd.Env, cmd.Stdin = []string{decoderName}, []string{}, bytes.NewReader(data)
	out, err := cmd.Output()
	k.spent += time.Since(began)
	switch {
	case err == nil:
		return normalize(out)
	case ctx.Err() != nil:
		return nil, errors.New("decoding the request's PKCS #12 files takes too long; use fewer files or iterations, or PEM text")
	case cmd.ProcessState.ExitCode() == 1 && len(out) > 0:
		return nil, errors.New(strings.TrimSpace(string(out)))
	}
	return nil, errors.New("the PKCS #12 file could not be decoded")
}

func fromPKCS12(data []byte) ([]byte, error) {
	key, leaf, chain, err := pkcs12.DecodeChain(data, "")
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return nil, errors.New("the PKCS #12 file has a password; export it with an empty one")
	} else if err != nil {
		return nil, errors.New("it is not a single PKCS #12 file with a certificate and its key")
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	text := encode("PRIVATE KEY", der)
	for _, c := range append([]*x509.Certificate{leaf}, chain...) {
		text = append(text, encode("CERTIFICATE", c.Raw)...)
	}
	return text, err
}
