package clusterapi_test

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

func TestResetTOTP_IsForAdministrators(t *testing.T) {
	a := newAPI(t)
	a.Must(&cluster.EnableTOTP{User: a.Users["demo"], Credential: "phone", Secret: "GEZDGNBVGY3TQOJQ"})
	a.as("demo", 403, "POST /users/demo/reset-totp", "")
	a.as("admin", 404, "POST /users/nobody/reset-totp", "")
	a.as("admin", 204, "POST /users/demo/reset-totp", "")
	if u, _ := a.Local().User(a.Users["demo"]); len(u.AuthRules()) > 0 {
		t.Errorf("the rules are still %v", u.AuthRules())
	}
}
