package people

import (
	"os"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/ldapserver"
	"github.com/kilonova/kilonova/internal/testenv"
)

const password = ldapserver.Password

func TestDirectory_ActiveDirectory(t *testing.T) {
	admin := newAdmin(t)
	d := ldapserver.Samba(t)
	addDirectory(admin, d, "ad")
	admin.says("Domain Users", "ldap test corp carol") // the primary group
	admin.must(admin.other().logIn("alice@corp.example", password, "--domain", "corp"))
	useDirectory(admin, d, func() { d.Modify(d.User("alice"), "replace: sAMAccountName\nsAMAccountName: alicia") })
}

func TestDirectory_OpenLDAP(t *testing.T) {
	admin := newAdmin(t)
	d := ldapserver.OpenLDAP(t)
	addDirectory(admin, d, "ldap")
	useDirectory(admin, d, func() {
		d.Apply("dn: " + d.User("alice") + "\nchangetype: modrdn\nnewrdn: uid=alicia\ndeleteoldrdn: 1\n")
	})
}

// addDirectory tries wrong settings, which store nothing, and then adds the directory behind a dead server.
func addDirectory(admin *person, d *ldapserver.Server, schema string) {
	add := func(secret string, args ...string) (string, error) {
		return admin.try(secret, "ldap add corp --bind-password-file - --recheck 1s --map STAFF=shop:member --bind-dn", append([]string{d.BindDN}, args...)...)
	}
	good := []string{"--url", d.URL(), "--ca-file", d.CAFile}
	admin.refusal("unknown authority")(add(password, "--url", d.URL()))
	admin.refusal("unknown authority")(add(password, "--url", "ldap://"+d.Address))
	admin.refusal("name or password is wrong")(add("wrong", good...))
	admin.refusal("exactly one line")(add("", good...))
	admin.refusal("does not exist")(add(password, append(good, "--base-dn", "ou=nowhere,"+ldapserver.Base)...))
	admin.refusal("is not a filter")(add(password, append(good, "--user-filter", "(a=b))(")...))
	admin.refusal("without a user or a path")(add(password, "--url", "https://"+d.Address))
	admin.says("[]", "ldap list -o json")

	dead := "ldaps://" + testenv.Loopback(admin.t).Prefix() + ".1"
	admin.must(add(password, "--url", dead, "--url", "ldap://"+d.Address, "--ca-file", d.CAFile))
	admin.says(`"schema": "`+schema+`"`, "ldap show corp -o json")
	admin.says("member in shop", "ldap test corp alice")
	admin.must(admin.try(password, "ldap test corp alice --password-file -"))
	admin.refusal("refused the password")(admin.try("wrong", "ldap test corp alice --password-file -"))
	admin.refusal("no such user")(admin.try("", "ldap test corp al*"))
	admin.must(admin.try(password, "ldap set corp --bind-password-file - --url", dead+","+d.URL()))
	admin.says("[]", "sso list -o json")

	// The exported file adds the same directory again.
	file, dir := admin.does("cluster export"), admin.t.TempDir()
	admin.does("ldap delete corp")
	admin.refusal("does not exist")(admin.try(file, "cluster apply -"))
	admin.must("", os.WriteFile(dir+"/secret", []byte(password), 0o600))
	admin.must(admin.try(strings.Replace(file, "secrets/directories/corp.bind_password", dir+"/secret", 1), "cluster apply -"))
	admin.says(file, "cluster export")
	admin.must(admin.try(file, "cluster apply - --dry-run --prune"))
	if out := file + admin.does("ldap show corp -o json") + admin.does("events"); strings.Contains(out, password) {
		admin.t.Errorf("the password is shown:\n%s", out)
	}
}

func useDirectory(admin *person, d *ldapserver.Server, renameAlice func()) {
	alice, bob, stranger := admin.other(), admin.other(), admin.other()
	admin.must(alice.logIn("Alice", password, "--domain", "corp", "--project", "shop")) // through two nested groups
	admin.must(bob.logIn("bob", password, "--domain", "corp"))
	alice.does("security-group create mine")
	for _, name := range []string{"*", "al*", "alice)(cn=*", `\61lice`, "nobody"} {
		admin.refusal(unauthorized)(stranger.logIn(name, password, "--domain", "corp"))
	}
	admin.refusal(unauthorized)(stranger.logIn("alice", "wrong", "--domain", "corp"))
	admin.refusal("none of your groups")(stranger.logIn("carol", password, "--domain", "corp"))

	// An outage refuses new logins, and ends none.
	d.Stop()
	admin.eventually("directory.unreachable", "events --action directory")
	admin.says("connection refused", "ldap list")
	admin.refusal("Directory corp is not available")(stranger.logIn("bob", password, "--domain", "corp"))
	alice.does("server list")
	admin.does("ldap set corp --map web=admin:reader")
	d.Start()
	admin.eventually("directory.reachable", "events --action directory")
	admin.eventually("alice", "role assignments --project admin")

	d.Modify(d.User("bob"), d.Disable)
	bob.eventually(unauthorized, "server list")
	admin.says("bob", "events --action user.revoked")
	admin.refusal(unauthorized)(stranger.logIn("bob", password, "--domain", "corp"))
	d.Modify(d.User("bob"), d.Enable)
	admin.must(stranger.logIn("bob", password, "--domain", "corp"))
	admin.refusal(unauthorized)(bob.try("", "server list"))
	d.Apply("dn: " + d.User("bob") + "\nchangetype: delete\n")
	stranger.eventually(unauthorized, "server list")

	d.Modify(d.Group("staff"), "delete: member\nmember: "+d.Group("developers"))
	alice.eventually(unauthorized, "server list")
	before := admin.does("user show alice -o json")
	renameAlice()
	_, _ = alice.logIn("alicia", password, "--domain", "corp") // In slapd, her groups still name the old DN.
	if after := admin.does("user show alicia -o json"); strings.Replace(after, `"alicia"`, `"alice"`, 1) != before {
		admin.t.Errorf("a rename made another user:\n%s\n%s", before, after)
	}
	admin.refusal("--delete-users")(admin.try("", "ldap delete corp"))
	admin.does("ldap delete corp --delete-users")
}
