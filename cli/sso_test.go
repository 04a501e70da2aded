package cli

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coreos/go-oidc/v3/oidc/oidctest"
)

// An administrator adds a provider, changes its mappings and settings, and removes it.
func TestSSO_ProviderIsAddedChangedAndRemoved(t *testing.T) {
	provider := &oidctest.Server{}
	server := httptest.NewServer(provider)
	t.Cleanup(server.Close)
	provider.SetIssuer(server.URL)
	c := startNode(t)
	secret := writeTemp(t, "secret", "\ufeffthe-secret\r\n\r\n")

	c.fails("cannot be used", "sso add corp --issuer %s/typo --client-id kn", server.URL)
	c.fails("GROUP=PROJECT:ROLE", "sso add corp --issuer %s --client-id kn --map dev=admin", server.URL)
	added := c.one("sso add corp --issuer %s --client-id kn --client-secret-file %s --map cn=dev,o=corp=admin:member --audience cli", server.URL, secret)
	if got := fmt.Sprint(added["mappings"], added["has_client_secret"]); got != "[cn=dev,o=corp=admin:member] true" || strings.Contains(fmt.Sprint(added), "the-secret") {
		t.Errorf("the provider is %v", added)
	}
	if got := added["redirect_path"]; got != "/ui/sso/corp" {
		t.Errorf("the redirect path is %v", got)
	}
	c.must("sso set corp --map urn:audit=admin:reader")
	c.fails("no such mapping", "sso set corp --unmap dev=admin:member")
	c.must("sso set corp --unmap cn=dev,o=corp=admin:member --unset audiences --authorization-ttl 12h --disable")
	p := c.one("sso show corp")
	if got := fmt.Sprintln(p["mappings"], p["audiences"], p["authorization_ttl"], p["enabled"], p["has_client_secret"]); got != "[urn:audit=admin:reader] [] 12h0m0s false true\n" {
		t.Errorf("the provider has %s", got)
	}
	if got := c.names("sso list"); got != "corp" {
		t.Errorf("the providers are %q", got)
	}
	c.must("sso remove corp")
	c.fails("Could not find identity provider", "sso show corp")
}
