package client

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/config"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"

	"github.com/kilonova/kilonova/client/cloudconfig"
	"github.com/kilonova/kilonova/internal/terminal"
)

// Login says how to log in to a cloud.
type Login struct {
	// Settings has the credentials, the address and the TLS settings.
	Settings *cloudconfig.Cloud

	// Notes is told when a request has to wait or goes to another node. It may be nil.
	Notes io.Writer

	UserAgent string
	Query     string // of the requests for a token

	// Transport, if set, sends all requests in place of one with Settings.TLS. There is no failover then.
	Transport http.RoundTripper

	// NoRetries makes a 503 or a 429 the result of its request.
	NoRetries bool
}

// Cloud is a login to a cloud. It logs in again when its token expires, unless it began with a token.
type Cloud struct {
	Provider *gophercloud.ProviderClient
	Settings *cloudconfig.Cloud
	Notes    io.Writer // takes progress, and whatever else is not a result
	Quiet    bool      // Notes takes no progress of waits
}

// LogIn gets a token. It returns gophercloud's errors, which Explain words for people.
func LogIn(ctx context.Context, l Login) (*Cloud, error) {
	notes, next := cmp.Or(l.Notes, io.Discard), l.Transport
	var nodes *nodeSet
	if next == nil {
		direct := http.DefaultTransport.(*http.Transport).Clone()
		direct.TLSClientConfig, direct.ResponseHeaderTimeout = l.Settings.TLS, l.Settings.Timeout
		next = direct
		if nodes = newNodeSet(l.Settings, direct); nodes != nil {
			next = &failoverTransport{nodes: nodes, notes: notes}
		}
	}
	if l.Query != "" {
		next = loginQueryTransport{next, l.Query}
	}
	if !l.NoRetries {
		next = &retryTransport{next: next, notes: notes}
	}
	httpClient, auth := http.Client{Transport: next}, l.Settings.Auth
	auth.AllowReauth = auth.TokenID == ""
	provider, err := config.NewProviderClient(ctx, auth, config.WithHTTPClient(httpClient))
	if err != nil {
		httpClient.CloseIdleConnections()
		return nil, err
	}
	if nodes != nil {
		nodes.learn(ctx, provider.Token())
	}
	if l.UserAgent != "" {
		provider.UserAgent.Prepend(l.UserAgent)
	}
	provider.EndpointLocator = l.Settings.Locator(namingRegions(provider))
	return &Cloud{Provider: provider, Settings: l.Settings, Notes: notes}, nil
}

// namingRegions returns the provider's lookup in the catalog, with an error that names an unknown region.
func namingRegions(provider *gophercloud.ProviderClient) gophercloud.EndpointLocator {
	locate := provider.EndpointLocator
	return func(o gophercloud.EndpointOpts) (string, error) {
		address, err := locate(o)
		result, ok := provider.GetAuthResult().(interface {
			ExtractServiceCatalog() (*tokens.ServiceCatalog, error)
		})
		if err == nil || o.Region == "" || !ok {
			return address, err
		}
		var regions []string
		if catalog, unread := result.ExtractServiceCatalog(); unread == nil {
			for _, entry := range catalog.Entries {
				for _, e := range entry.Endpoints {
					regions = append(regions, e.Region)
				}
			}
		}
		if len(regions) == 0 || slices.Contains(regions, o.Region) {
			return "", err
		}
		slices.Sort(regions)
		return "", fmt.Errorf("the cloud has no region %q, but only %s: change or unset OS_REGION_NAME, or region_name in clouds.yaml",
			o.Region, strings.Join(slices.Compact(regions), ", "))
	}
}

// Close closes the idle connections.
func (c *Cloud) Close() { c.Provider.HTTPClient.CloseIdleConnections() }

// Note writes a line to c.Notes.
func (c *Cloud) Note(format string, args ...any) { terminal.PrintLine(c.Notes, format, args...) }

// IsAdmin reports whether the token has the role admin.
func (c *Cloud) IsAdmin() bool {
	result, ok := c.Provider.GetAuthResult().(interface{ ExtractRoles() ([]tokens.Role, error) })
	if !ok {
		return false
	}
	roles, _ := result.ExtractRoles()
	return slices.ContainsFunc(roles, func(r tokens.Role) bool { return r.Name == "admin" })
}

// Project returns the project of the token, or the zero value.
func (c *Cloud) Project() tokens.Project {
	if result, ok := c.Provider.GetAuthResult().(interface {
		ExtractProject() (*tokens.Project, error)
	}); ok {
		if p, err := result.ExtractProject(); err == nil && p != nil {
			return *p
		}
	}
	return tokens.Project{}
}

// ProjectID returns the project of the token, or "".
func (c *Cloud) ProjectID() string { return c.Project().ID }

// loginQueryTransport adds a query to the requests that ask for a token.
type loginQueryTransport struct {
	next  http.RoundTripper
	query string
}

// RoundTrip implements http.RoundTripper.
func (t loginQueryTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPost && isLogin(r) {
		r = r.Clone(r.Context())
		r.URL.RawQuery = t.query
	}
	return t.next.RoundTrip(r)
}

// CloseIdleConnections passes the call on.
func (t loginQueryTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.next}).CloseIdleConnections()
}
