package apicert

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/internal/usertext"
)

const (
	checkEvery = time.Second

	// settleTime is how long the files may be unusable before that is reported. A renewal replaces
	// them one after the other.
	settleTime = 3 * time.Second
)

// Files names a certificate chain and its private key, both in PEM.
type Files struct {
	Cert string
	Key  string // "": the key is in Cert
}

func (f Files) keyFile() string { return cmp.Or(f.Key, f.Cert) }

func (f Files) read() (certText, keyText []byte, err error) {
	if certText, err = readFile(f.Cert); err == nil {
		keyText, err = readFile(f.keyFile())
	}
	return certText, keyText, err
}

// Load reads the files once. It accepts an expired certificate, which must not keep a node down.
func (f Files) Load() (*tls.Certificate, error) {
	certText, keyText, err := f.read()
	if err != nil {
		return nil, err
	}
	return f.parse(certText, keyText)
}

// Source holds the last good certificate of some Files. A nil Source has none.
type Source struct {
	files Files
	log   *slog.Logger

	// Only Run uses these.
	loaded   [2][sha256.Size]byte // of the files that current was read from
	badSince time.Time            // zero while the files are good

	mu      sync.Mutex
	current *tls.Certificate
	refusal string // why the files are not in use
}

// Open loads the files and returns their Source.
func Open(f Files, log *slog.Logger) (*Source, error) {
	pair, err := f.Load()
	if err != nil {
		return nil, err
	}
	s := &Source{files: f, log: log, current: pair}
	s.logLoaded(pair, time.Now())
	return s, nil
}

// Certificate returns the certificate in use, with its Leaf set. The caller must not change it.
func (s *Source) Certificate() *tls.Certificate {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// Warning returns what an operator has to fix, or "".
func (s *Source) Warning(now time.Time) string {
	if s == nil {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal != "" {
		return "the new API certificate was refused and the previous one stays in use: " + s.refusal
	}
	if err := s.checkValidity(s.current, now); err != nil {
		return err.Error()
	}
	return ""
}

// Run reloads the files until ctx ends.
func (s *Source) Run(ctx context.Context) {
	if s == nil {
		return
	}
	ticker := time.NewTicker(checkEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			s.check(time.Now())
		case <-ctx.Done():
			return
		}
	}
}

// check reloads the files, and reports a failure once it has lasted for settleTime.
func (s *Source) check(now time.Time) {
	refusal := ""
	switch err := s.reload(now); {
	case err == nil:
		s.badSince = time.Time{}
	case s.badSince.IsZero():
		s.badSince = now
	case now.Sub(s.badSince) >= settleTime:
		refusal = err.Error()
	}
	s.mu.Lock()
	isNew := refusal != "" && refusal != s.refusal
	s.refusal = refusal
	s.mu.Unlock()
	if isNew {
		s.log.Error("failed to reload the API certificate, keeping the previous one", "err", refusal)
	}
}

func (s *Source) reload(now time.Time) error {
	certText, keyText, err := s.files.read()
	sums := [2][sha256.Size]byte{sha256.Sum256(certText), sha256.Sum256(keyText)}
	if err != nil || sums == s.loaded {
		return err
	}
	pair, err := s.files.parse(certText, keyText)
	if err != nil {
		return err
	}
	old := s.Certificate()
	if err := s.checkValidity(pair, now); err != nil && s.checkValidity(old, now) == nil {
		return err
	}
	s.loaded = sums
	if !slices.EqualFunc(old.Certificate, pair.Certificate, slices.Equal) {
		s.mu.Lock()
		s.current = pair
		s.mu.Unlock()
		s.logLoaded(pair, now)
	}
	return nil
}

func (s *Source) checkValidity(pair *tls.Certificate, now time.Time) error {
	switch leaf, first := pair.Leaf, usertext.FirstOfPairToExpire(pair); {
	case now.After(first.NotAfter):
		return fmt.Errorf("the API certificate in %s expired at %s, with that of %.100q", s.files.Cert, first.NotAfter.UTC().Format(time.RFC3339), first.Subject)
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("the API certificate in %s is not valid before %s", s.files.Cert, leaf.NotBefore.UTC().Format(time.RFC3339))
	}
	return nil
}

func (s *Source) logLoaded(pair *tls.Certificate, now time.Time) {
	s.log.Info("loaded the API certificate", "file", s.files.Cert, "names", pair.Leaf.DNSNames, "until", usertext.FirstOfPairToExpire(pair).NotAfter)
	if err := s.checkValidity(pair, now); err != nil {
		s.log.Warn("clients will reject the API certificate until it is replaced", "err", err)
	}
}
