package apicert

import (
	"crypto/tls"
	"sync"

	"github.com/kilonova/kilonova/cluster"
)

// Stored parses the certificate of the cluster's state once for each change. Its zero value is ready.
type Stored struct {
	mu     sync.Mutex
	record *cluster.APICertificate
	pair   *tls.Certificate
}

// In returns the certificate of a view, with its Leaf set, or nil if it has no usable one.
func (s *Stored) In(view *cluster.View) *tls.Certificate {
	record, ok := view.APICertificate()
	if !ok {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.record != record {
		s.record, s.pair = record, nil
		if pair, err := tls.X509KeyPair([]byte(record.Chain), []byte(record.Key)); err == nil { // The API has checked it.
			s.pair = &pair
		}
	}
	return s.pair
}
