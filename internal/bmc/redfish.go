package bmc

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"

	"github.com/google/uuid"
	"github.com/stmcginnis/gofish"
	"github.com/stmcginnis/gofish/common"
	"github.com/stmcginnis/gofish/redfish"

	"github.com/kilonova/kilonova/internal/usertext"
)

const (
	systemsPath = "/redfish/v1/Systems"
	maxAnswer   = 4 << 20 // bytes
)

var errElsewhere = errors.New("it refers to another address, which does not get the password")

type redfishSession struct {
	host      string
	transport *http.Transport
	client    *gofish.APIClient
	path      string // of the system; "": not known yet
	system    *redfish.ComputerSystem
}

// openRedfish uses basic authentication, which leaves nothing behind in a BMC's few session slots.
func openRedfish(ctx context.Context, u *url.URL, c Config) (Session, error) {
	trust, err := tlsConfig(c)
	if err != nil {
		return nil, err
	}
	s := &redfishSession{host: u.Host, path: u.Path, transport: &http.Transport{
		TLSClientConfig: trust,
		DialContext:     func(_ context.Context, network, address string) (net.Conn, error) { return dial(ctx, network, address) },
	}}
	s.client, err = gofish.ConnectContext(ctx, gofish.ClientConfig{
		Endpoint: "https://" + u.Host, Username: c.User, Password: c.Password, BasicAuth: true, HTTPClient: &http.Client{Transport: s},
	})
	if err != nil {
		s.Close()
		return nil, redfishFailure(err)
	}
	return s, nil
}

func tlsConfig(c Config) (*tls.Config, error) {
	switch {
	case c.Fingerprint != "":
		return &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
			if fmt.Sprintf("%x", sha256.Sum256(s.PeerCertificates[0].Raw)) != c.Fingerprint {
				return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: errors.New("wrong fingerprint")}
			}
			return nil
		}}, nil
	case c.CA != "":
		pool, err := usertext.CertPool([]byte(c.CA))
		return &tls.Config{RootCAs: pool}, err
	}
	return &tls.Config{}, nil
}

// RoundTrip keeps links and redirects on the BMC, and limits the size of its answers.
func (s *redfishSession) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" || r.URL.Host != s.host {
		return nil, errElsewhere
	}
	r = r.Clone(r.Context())
	r.Close = false // A TLS handshake takes a BMC up to a second.
	res, err := s.transport.RoundTrip(r)
	if err == nil {
		res.Body = http.MaxBytesReader(nil, res.Body, maxAnswer)
	}
	return res, err
}

func (s *redfishSession) Read() (State, error) {
	if s.path == "" {
		all, err := common.GetCollection(s.client, systemsPath)
		if err != nil {
			return State{}, redfishFailure(err)
		}
		if len(all.ItemLinks) != 1 {
			return State{}, fmt.Errorf("it manages %d systems: add %s/ID to the address", len(all.ItemLinks), systemsPath)
		}
		s.path = all.ItemLinks[0]
	}
	system, err := redfish.GetComputerSystem(s.client, s.path)
	if err != nil {
		return State{}, redfishFailure(err)
	}
	if system.PowerState == "" {
		return State{}, errors.New("it reports no power state")
	}
	s.system = system
	system.DisableEtagMatch(true) // The system's ETag is not that of its action.
	state := State{Off: system.PowerState == redfish.OffPowerState}
	if id, err := uuid.Parse(system.UUID); err == nil {
		state.UUID = uuidText(id)
	}
	return state, nil
}

func (s *redfishSession) SetPower(on bool) error {
	reset := redfish.ForceOffResetType
	if on {
		reset = redfish.OnResetType
	}
	if allowed := s.system.SupportedResetTypes; len(allowed) > 0 && !slices.Contains(allowed, reset) {
		return fmt.Errorf("it does not offer the reset type %s", reset)
	}
	if err := s.system.Reset(reset); err != nil {
		return redfishFailure(err)
	}
	return nil
}

func (s *redfishSession) Close() { s.transport.CloseIdleConnections() }

// redfishFailure words an error without the text of the answer.
func redfishFailure(err error) error {
	if e, ok := errors.AsType[*common.Error](err); ok && e.HTTPReturnedStatusCode != 0 {
		if e.HTTPReturnedStatusCode == http.StatusUnauthorized || e.HTTPReturnedStatusCode == http.StatusForbidden {
			return ErrDenied
		}
		return fmt.Errorf("it answered with HTTP status %d", e.HTTPReturnedStatusCode)
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("its certificate is not trusted: give its CA, or verify and give its fingerprint %x",
			sha256.Sum256(e.UnverifiedCertificates[0].Raw))
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return fmt.Errorf("%w: %w", ErrUnreachable, e.Err)
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return ErrUnreachable
	case errors.Is(err, errElsewhere):
		return errElsewhere
	}
	return errors.New("its answer is not Redfish over HTTPS")
}
