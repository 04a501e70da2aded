package cli

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/internal/usertext"
	"github.com/kilonova/kilonova/node"
)

const trustProbeTimeout = 15 * time.Second

// identityURL returns the URL of the identity API for a host, a host and port, or any URL of the
// cluster, such as one copied from the web UI.
func identityURL(text string) (string, error) {
	text = usertext.Trim(text)
	bare := !strings.Contains(text, "://")
	if address, err := netip.ParseAddr(text); err == nil && address.Is6() {
		text = "[" + text + "]"
	}
	if bare {
		text = "https://" + text
	}
	u, err := usertext.URL(text)
	switch {
	case err != nil:
		return "", err
	case u.User != nil:
		return "", errors.New("it has a user name: give that with --user")
	case bare && u.Port() == "":
		u.Host = net.JoinHostPort(u.Hostname(), strconv.Itoa(node.APIPort))
	}
	return u.Scheme + "://" + u.Host + "/identity/v3", nil
}

// trustedCA returns the CA of a login. If that does not verify the host, it asks the user whether to
// trust the CA that the host presents. No credentials have been sent by then.
func trustedCA(cmd *cobra.Command, s savedLogin) (string, error) {
	creds, err := s.credentials(gophercloud.AuthOptions{})
	if err != nil {
		return "", err
	}
	req, err := http.NewRequestWithContext(cmd.Context(), http.MethodGet, s.AuthURL, nil)
	if err != nil {
		return "", err
	}
	transport := &http.Transport{TLSClientConfig: creds.TLS, Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	res, err := (&http.Client{Transport: transport, Timeout: trustProbeTimeout}).Do(req)
	var unverified *tls.CertificateVerificationError
	switch {
	case err == nil:
		return s.CA, res.Body.Close()
	case !errors.As(err, &unverified) && s.CA != "": // The login may reach another node.
		return s.CA, nil
	case unverified == nil:
		return "", fmt.Errorf("connect to %s: %w", req.URL.Host, cmp.Or(errors.Unwrap(err), err))
	}
	ca := unverified.UnverifiedCertificates[len(unverified.UnverifiedCertificates)-1]
	if !errors.As(err, new(x509.UnknownAuthorityError)) {
		return "", fmt.Errorf("connect to %s: %w", req.URL.Host, unverified.Err)
	}
	if !ca.IsCA || !hasTerminal(cmd) {
		return "", fmt.Errorf("the certificate of %s is from an unknown CA: give --ca-file with ca.pem from a node's data directory", req.URL.Host)
	}
	notes := cmd.ErrOrStderr()
	if s.CA != "" {
		printLine(notes, "WARNING: the CA of %s has changed. Unless it was rotated, someone may be intercepting the connection.", req.URL.Host)
	}
	printLine(notes, "The certificate of %s is from the CA %q, with this SHA-256 fingerprint:", req.URL.Host, ca.Subject.CommonName)
	printLine(notes, "  %s", strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(ca.Raw)), " ", ":"))
	printLine(notes, "To compare it, run on a node: openssl x509 -noout -fingerprint -sha256 -in %s/ca.pem", node.DefaultDataDir)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw})), askYes(cmd, "Trust this CA?")
}
