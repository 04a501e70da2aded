package ui

import (
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/ldapserver"
	"github.com/kilonova/kilonova/internal/testenv"
)

// An administrator adds slapd as a directory, maps a group and tests a login. Its user then logs in.
func TestDirectoryScreens(t *testing.T) {
	testenv.Slow(t)
	d := ldapserver.OpenLDAP(t)
	runScript(t, nil, "guest/directory.js", "KILONOVA_LOOPBACK="+testenv.Loopback(t).Prefix(),
		"LDAP_URL="+d.URL(), "LDAP_CA="+d.CAFile, "LDAP_ACCOUNT="+d.BindDN, "LDAP_PASSWORD="+ldapserver.Password)
}
