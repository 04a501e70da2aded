package rest

import (
	"encoding/json"
	"testing"
)

func TestActionOf_NamesRoutes(t *testing.T) {
	for _, c := range []struct{ method, pattern, verb, want string }{
		{"POST", "/compute/v2.1/servers/{server}/action", "confirmResize", "server.confirm_resize"},
		{"POST", "/compute/v2.1/servers/{server}/action", "os-migrateLive", "server.live_migrate"},
		{"POST", "/volume/v3/volumes/{id}/action", "os-extend", "volume.extend"},
		{"POST", "/load-balancer/v2/lbaas/pools/{pool}/members", "", "pool_member.create"},
		{"PUT", "/network/v2.0/quotas/{project}", "", "project.update_quota"},
		{"DELETE", "/network/v2.0/future-policies/{id}", "", "future_policy.delete"},
		{"POST", "/identity/v3/auth/sso/{idp}/finish", "", "user.login"},
		{"POST", "/compute/v2.1/*", "", ""},
	} {
		if got, _ := actionOf(c.method, c.pattern, c.verb); got.action != c.want {
			t.Errorf("%s %s %s gives %q, want %q", c.method, c.pattern, c.verb, got.action, c.want)
		}
	}
}

func FuzzFirstMember(f *testing.F) {
	for _, seed := range []string{`{"reboot":{"type":"HARD"}}`, `{}`, `["a"]`, `{"`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		name := firstMember(body)
		var members map[string]any
		if json.Unmarshal(body, &members) != nil || len(members) == 0 {
			return
		}
		if _, ok := members[name]; !ok {
			t.Errorf("%q has no member %q", body, name)
		}
	})
}
