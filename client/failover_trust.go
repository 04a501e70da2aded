package client

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
)

// clusterCAName starts the common name of every cluster's CA. The cluster's ID follows, so the
// subject stays the same when the CA is rotated.
const clusterCAName = "Kilonova cluster "

// soleClusterCA returns the subject of the one cluster whose CA is among the trusted ones. It returns
// nil if there is no such cluster, or more than one.
func soleClusterCA(trusted *x509.CertPool) (found []byte) {
	if trusted == nil {
		return nil
	}
	//lint:ignore SA1019 Subjects omits only the system's CAs, and this pool was read from a file.
	for _, subject := range trusted.Subjects() {
		if !bytes.Contains(subject, []byte(clusterCAName)) {
			continue
		}
		if found != nil && !bytes.Equal(found, subject) {
			return nil
		}
		found = subject
	}
	return found
}

// issuedBy returns a check that a verified certificate leads to a CA with the given subject.
func issuedBy(ca []byte) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		for _, chain := range state.VerifiedChains {
			if bytes.Equal(chain[len(chain)-1].RawSubject, ca) {
				return nil
			}
		}
		return errors.New("the certificate is not from this cluster's CA")
	}
}
