package identity_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/httpapi/identity"
)

type outage struct{}

func (outage) DescribeOutage() string { return "host2 is missing" }

// Without a quorum nobody gets a token, and only an administrator's whole login learns the missing hosts.
func TestLogin_ExplainsAnOutageOnlyToAdministrators(t *testing.T) {
	a := newAPIWith(t, identity.Config{Outage: outage{}})
	try := func(user, password string, told bool) {
		t.Helper()
		a.LoseQuorum(true)
		defer a.LoseQuorum(false)
		res := a.call("POST", "/v3/auth/tokens?explain_outage", "", fmt.Sprintf(`{"auth":{"identity":{"methods":["password"],
			"password":{"user":{"name":%q,"domain":{"id":"default"},"password":%q}}}}}`, user, password))
		body, _ := io.ReadAll(res.Body)
		if res.StatusCode != http.StatusServiceUnavailable || res.Header.Get("X-Subject-Token") != "" || strings.Contains(string(body), "host2") != told {
			t.Errorf("%s with %q: %d %s", user, password, res.StatusCode, body)
		}
	}
	try("admin", password, true)
	try("admin", "wrong", false)
	try("demo", password, false)
	try("nobody", password, false)
	a.want(http.StatusOK, "PATCH", "/v3/users/"+string(a.Users["admin"]), a.admin(), `{"user":{"options":{"multi_factor_auth_rules":[["password","totp"]]}}}`)
	try("admin", password, false)
}
