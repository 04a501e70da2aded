package openid

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/recent"
	"github.com/kilonova/kilonova/internal/usertext"
)

const (
	callTimeout   = 10 * time.Second
	discoveryLife = 10 * time.Minute // also how long a key that the provider removed is still trusted
	maxCalls      = 64               // at a time, for one provider
	maxReplyBytes = 1 << 20
	cachedIssuers = 64
)

// Clients has a client for each provider that is in use.
type Clients struct {
	clients *recent.Map[clientKey, *client]
}

type clientKey struct{ issuer, ca string }

// NewClients returns an empty Clients.
func NewClients() *Clients { return &Clients{clients: recent.New[clientKey, *client](cachedIssuers)} }

// client calls one issuer.
type client struct {
	http      *http.Client
	calls     atomic.Int64
	discovery atomic.Pointer[discovery]
}

// discovery is a provider's discovery document, with its keys.
type discovery struct {
	Keys          string   `json:"jwks_uri"`
	Authorization string   `json:"authorization_endpoint"`
	UserInfo      string   `json:"userinfo_endpoint"`
	Introspection string   `json:"introspection_endpoint"`
	Scopes        []string `json:"scopes_supported"`
	NamesIssuer   bool     `json:"authorization_response_iss_parameter_supported"` // RFC 9207

	provider *oidc.Provider
	keys     *oidc.RemoteKeySet
	fetched  time.Time
}

// call is one use of a provider.
type call struct {
	*discovery
	config *cluster.IdentityProvider
	http   *http.Client
}

// with runs do with the provider's discovery document, under the limits of time and concurrency.
func (c *Clients) with(ctx context.Context, p *cluster.IdentityProvider, do func(context.Context, *call) error) error {
	cl, ok := c.clients.Get(clientKey{p.Issuer, p.CA})
	if !ok {
		h, err := newHTTPClient(p)
		if err != nil {
			return err
		}
		cl = &client{http: h}
		c.clients.Put(clientKey{p.Issuer, p.CA}, cl)
	}
	defer cl.calls.Add(-1)
	if cl.calls.Add(1) > maxCalls {
		return unavailable("wait for the provider", errors.New("too many logins are waiting"))
	}
	ctx, cancel := context.WithTimeout(oidc.ClientContext(ctx, cl.http), callTimeout)
	defer cancel()
	d := cl.discovery.Load()
	if d == nil || time.Since(d.fetched) > discoveryLife {
		var err error
		if d, err = discover(ctx, cl.http, p.Issuer); err != nil {
			return err
		}
		cl.discovery.Store(d)
	}
	return do(ctx, &call{discovery: d, config: p, http: cl.http})
}

// check fetches the provider's discovery document, to find a wrong issuer or CA before a user does.
func check(ctx context.Context, p *cluster.IdentityProvider) error {
	return NewClients().with(ctx, p, func(context.Context, *call) error { return nil })
}

// otherIssuer is a discovery document that names another issuer than the one that it is below.
type otherIssuer struct {
	error
	named string
}

func (e otherIssuer) Unwrap() error { return e.error }

// FindIssuer is Check, and returns the issuer as the provider spells it, which its tokens must match.
func FindIssuer(ctx context.Context, p cluster.IdentityProvider) (string, error) {
	err := check(ctx, &p)
	if other, ok := errors.AsType[otherIssuer](err); ok && SameIssuer(p.Issuer, other.named) {
		p.Issuer = other.named
		err = check(ctx, &p)
	}
	return p.Issuer, err
}

// SameIssuer reports whether two issuers differ at most in a final slash and in the case of the host.
func SameIssuer(a, b string) bool {
	x, errA := usertext.URL(a)
	y, errB := usertext.URL(b)
	return errA == nil && errB == nil && strings.TrimSuffix(x.String(), "/") == strings.TrimSuffix(y.String(), "/")
}

func discover(ctx context.Context, h *http.Client, issuer string) (*discovery, error) {
	const action = "read the discovery document"
	provider, err := oidc.NewProvider(ctx, issuer)
	if mismatch, ok := errors.AsType[*oidc.IssuerMismatchError](err); ok {
		return nil, otherIssuer{unavailable(action, fmt.Errorf("it says that the issuer is %q", mismatch.Discovered)), mismatch.Discovered}
	}
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return nil, unavailable(action, fmt.Errorf("check the CA certificate, because the provider's certificate is not trusted: %w", untrusted.Err))
	}
	if err != nil {
		if _, unreachable := errors.AsType[*url.Error](err); !unreachable {
			// The library's error has the reply's body, and the address may be any service's.
			err = errors.New("/.well-known/openid-configuration below the issuer is missing or malformed")
		}
		return nil, unavailable(action, err)
	}
	d := &discovery{provider: provider, fetched: time.Now()}
	if err := provider.Claims(d); err != nil {
		return nil, unavailable(action, err)
	}
	if d.Keys == "" {
		return nil, unavailable(action, errors.New("it has no jwks_uri"))
	}
	d.keys = oidc.NewRemoteKeySet(oidc.ClientContext(context.Background(), h), d.Keys)
	return d, nil
}

func newHTTPClient(p *cluster.IdentityProvider) (*http.Client, error) {
	roots, err := usertext.CertPool([]byte(p.CA)) // nil selects the host's trust store
	if roots == nil && p.CA != "" {
		return nil, unavailable("read the CA certificate", err)
	}
	// Logins are rare, and without idle connections a client needs no Close.
	next := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	return &http.Client{
		Transport: transport{next: next, issuer: p.Issuer},
		Timeout:   callTimeout,

		// A redirect could carry the client secret to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}

// transport limits replies, and reports an overloaded or failing provider like an unreachable one:
// http.Client returns a *url.Error for both.
type transport struct {
	next   http.RoundTripper
	issuer string
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !allowedEndpoint(t.issuer, r.URL.String()) {
		return nil, errors.New("the endpoint does not use https")
	}
	res, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if res.StatusCode >= http.StatusInternalServerError || res.StatusCode == http.StatusTooManyRequests {
		_ = res.Body.Close() // nothing is read from it
		return nil, fmt.Errorf("status %d", res.StatusCode)
	}
	res.Body = http.MaxBytesReader(nil, res.Body, maxReplyBytes)
	return res, nil
}

// allowedEndpoint allows plain HTTP only if the issuer itself uses it, which it may on loopback.
func allowedEndpoint(issuer, endpoint string) bool {
	return strings.HasPrefix(endpoint, "https://") || strings.HasPrefix(endpoint, "http://") && strings.HasPrefix(issuer, "http://")
}

func unavailable(action string, err error) error {
	return cluster.Errorf(cluster.Unavailable, "%s: %s", action, cluster.OneLine(err.Error()))
}

func refused(format string, args ...any) error {
	return cluster.Errorf(cluster.Unauthorized, format, args...)
}
