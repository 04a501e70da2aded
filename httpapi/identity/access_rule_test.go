package identity_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/compute"
	"github.com/kilonova/kilonova/httpapi/image"
	"github.com/kilonova/kilonova/httpapi/network"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/volume"
)

const listProjectsOnly = `"access_rules":[{"service":"identity","method":"GET","path":"/v3/auth/projects"}]`

// An administrator's credential has a rule for one service. Every other service refuses its token.
func TestAccessRules_AreEnforcedByEveryService(t *testing.T) {
	a := newAPI(t)
	all := httpapi.New(httpapi.Config{
		Compute: compute.Router(compute.Config{Backend: a.Cloud, Verifier: a.tokens}),
		Image:   image.Router(image.Config{Backend: a.Cloud, Verifier: a.tokens}),
		Network: network.Router(network.Config{Backend: a.Cloud, Verifier: a.tokens}),
		Volume:  volume.Router(volume.Config{Backend: a.Cloud, Verifier: a.tokens}),
		Cluster: clusterapi.Router(clusterapi.Config{Backend: a.Cloud, Verifier: a.tokens}),
	})
	status := func(path, token, serviceToken string) int {
		r, w := httptest.NewRequest("GET", path, nil), httptest.NewRecorder()
		r.Header.Set(rest.TokenHeader, token)
		r.Header.Set(rest.ServiceTokenHeader, serviceToken)
		all.ServeHTTP(w, r)
		return w.Code
	}
	paths := map[string]string{
		"compute": "/v2.1/flavors", "image": "/v2/images", "network": "/v2.0/networks", "volume": "/v3/volumes", "cluster": "/v1/tokens",
	}
	service, user := a.serviceToken(), a.demo()
	for allowed := range paths {
		_, login := a.credential("admin", a.admin(), `"name":"`+allowed+`","access_rules":[{"service":"`+allowed+`","method":"GET","path":"/*/*"}]`)
		token := a.tokenFor(login)
		a.want(http.StatusUnauthorized, "GET", "/v3/users", token, "")
		for name, path := range paths {
			want := http.StatusUnauthorized
			if name == allowed {
				want = http.StatusOK
			}
			if got := status("/"+name+path, token, user); got != want {
				t.Errorf("with a rule for %s, %s answers %d", allowed, name, got)
			}
			if got := status("/"+name+path, token, service); got != http.StatusOK {
				t.Errorf("%s answers %d to a service that calls for the user", name, got)
			}
		}
	}
}

// The rules follow a token into derived tokens, new credentials and other services' validation.
func TestAccessRules_CannotBeShed(t *testing.T) {
	a := newAPI(t)
	const create = `{"service":"identity","method":"POST","path":"/v3/users/*/application_credentials"}`
	_, login := a.credential("demo", a.demo(), `"name":"c","unrestricted":true,"access_rules":[`+create+`]`)
	token := a.tokenFor(rescopeBody(a.tokenFor(login), projectScope("demo")))
	if a.works(token) {
		t.Error("a derived token has no rules")
	}
	for _, fields := range []string{`"access_rules":[]`, listProjectsOnly} {
		a.want(http.StatusForbidden, "POST", a.credentialPath("demo"), token, `{"application_credential":{"name":"wider",`+fields+`}}`)
	}
	a.credential("demo", token, `"name":"same","access_rules":[`+create+`]`)
	rules := a.list("/v3/users/"+string(a.Users["demo"])+"/access_rules", "access_rules", a.demo())
	if len(rules) != 1 {
		t.Fatalf("the rules are %v", rules)
	}
	id := at(t, rules[0], "id").(string)
	a.credential("demo", a.demo(), `"name":"by ID","access_rules":[{"id":"`+id+`"}]`)
	a.want(http.StatusNotFound, "POST", a.credentialPath("admin"), a.admin(), `{"application_credential":{"name":"x","access_rules":[{"id":"`+id+`"}]}}`)
	a.want(http.StatusForbidden, "DELETE", "/v3/users/"+string(a.Users["demo"])+"/access_rules/"+id, a.demo(), "")

	service := a.serviceToken()
	a.want(http.StatusNotFound, "GET", "/v3/auth/tokens", service, "", "X-Subject-Token", token)
	body := a.want(http.StatusOK, "GET", "/v3/auth/tokens", service, "", "X-Subject-Token", token, "OpenStack-Identity-Access-Rules", "1")
	if got := at(t, body, "token/application_credential/access_rules").([]any); len(got) != 1 {
		t.Errorf("the token's rules are %v", got)
	}
}

func TestAccessRules_ThatCannotMatchAreRefused(t *testing.T) {
	a := newAPI(t)
	for words, rule := range map[string]string{
		"the type compute": `"service":"nova","path":"/v2.1/servers"`,
		"the type image":   `"service":"Image","path":"/v2/images"`,
		"no query":         `"service":"compute","path":"/v2.1/servers?name=a"`,
	} {
		a.refused(http.StatusBadRequest, words, "POST", "/v3/users/"+string(a.Users["admin"])+"/application_credentials", a.admin(),
			`{"application_credential":{"name":"x","access_rules":[{"method":"GET",`+rule+`}]}}`)
	}
}
