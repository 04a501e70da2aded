package vsphere

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"strings"

	"github.com/vmware/govmomi/vim25/soap"
)

// UntrustedError means that a source's certificate needs a thumbprint. No password has been sent.
type UntrustedError struct{ Host, Thumbprint string }

func (e *UntrustedError) Error() string {
	return fmt.Sprintf("the certificate of %s is not trusted: give its SHA-256 fingerprint with --thumbprint", e.Host)
}

// trustThumbprint accepts the certificate that has a thumbprint, even after it has expired, as well
// as those that the system trusts.
func trustThumbprint(t *http.Transport, host, thumbprint string) {
	digits := strings.NewReplacer(":", "", " ", "").Replace
	want := strings.ToUpper(digits(thumbprint))
	t.DialTLSContext = nil // govmomi's compares thumbprints only after some kinds of failure.
	t.TLSClientConfig = &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
		leaf, intermediates := s.PeerCertificates[0], x509.NewCertPool()
		if want == digits(soap.ThumbprintSHA256(leaf)) || want == digits(soap.ThumbprintSHA1(leaf)) {
			return nil
		}
		for _, c := range s.PeerCertificates[1:] {
			intermediates.AddCert(c)
		}
		if _, err := leaf.Verify(x509.VerifyOptions{DNSName: host, Intermediates: intermediates}); err != nil {
			return fmt.Errorf("the thumbprint of %s does not match %q", host, thumbprint)
		}
		return nil
	}}
}
