package people

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/ldapserver"
)

// addCorp tries to add a directory as corp.
func (p *person) addCorp(d *ldapserver.Server, url string, flags ...string) (string, error) {
	return p.try(password, "ldap add corp --bind-password-file - --recheck 1s --url", append([]string{url, "--ca-file", d.CAFile, "--bind-dn", d.BindDN}, flags...)...)
}

// member logs a user of corp in.
func (p *person) member(name string) *person {
	p.t.Helper()
	user := p.other()
	p.must(user.logIn(name, password, "--domain", "corp"))
	return user
}

// hasRoles checks the roles that "ldap test" finds for a user.
func (p *person) hasRoles(name string, roles ...string) {
	p.t.Helper()
	_, list, _ := strings.Cut(p.does("ldap test corp -o json", name), `"roles": `)
	list, _, _ = strings.Cut(list, "]")
	if got := strings.Join(strings.Fields(strings.NewReplacer("[", "", `"`, "").Replace(list)), " "); got != strings.Join(roles, ", ") {
		p.t.Errorf("%s has the roles %q, want %q", name, got, roles)
	}
}

func (p *person) contains(out string, words ...string) {
	p.t.Helper()
	for _, w := range words {
		if !strings.Contains(out, w) {
			p.t.Errorf("%q is missing in:\n%s", w, out)
		}
	}
}

// One user loses the address with which users log in, and the searches for another hang. Both are
// named, and those who are disabled, leave the group or are deleted lose their access all the same.
func TestDirectory_JudgesEachUserAlone(t *testing.T) {
	admin := newAdmin(t)
	d := ldapserver.OpenLDAP(t)
	proxy := d.Proxy()
	admin.must(admin.addCorp(d, proxy.URL, "--user-attribute", "mail", "--map", "staff=shop:member"))
	users := map[string]*person{}
	for _, name := range []string{"nameless", "slow", "disabled", "left", "deleted", "stays"} {
		d.AddUser(name)
		d.Modify(d.Group("staff"), "add: member\nmember: "+d.User(name))
		users[name] = admin.member(name + "@corp.example")
	}
	d.Modify(d.User("nameless"), "delete: mail")
	admin.eventually("uid=nameless,ou=people,dc=corp,dc=example has no mail", "ldap list -o json")
	proxy.Stall("uid=slow,")
	admin.eventually("User slow@corp.example", "events --action directory.user_unchecked")
	d.Modify(d.User("disabled"), d.Disable)
	d.Modify(d.Group("staff"), "delete: member\nmember: "+d.User("left"))
	d.Apply("dn: " + d.User("deleted") + "\nchangetype: delete\n")
	for _, name := range []string{"nameless", "disabled", "left", "deleted"} {
		users[name].eventually(unauthorized, "server list")
	}
	users["slow"].does("server list")
	users["stays"].does("server list")
	admin.member("stays@corp.example")
	admin.eventually("no longer give member in shop", "events --action user.roles_removed")
	admin.says("[]", "events --action directory.unreachable -o json")

	proxy.Stall("")
	admin.does("user set nameless@corp.example --disable")
	admin.eventually(`"fault": ""`, "ldap show corp -o json")
}

// Whoever may create a group chooses its name, which gives no role. POSIX groups and the spellings of
// DNs and names follow the directory's rules.
func TestDirectory_FollowsTheRulesOfLDAP(t *testing.T) {
	admin := newAdmin(t)
	d := ldapserver.OpenLDAP(t)
	admin.contains(admin.must(admin.addCorp(d, d.URL(), "--map", "devs=shop:member", "--map", "cn=a,,dc=b=shop:member", "--map", d.User("bob")+"=shop:member",
		"--map", "CN=Web , ou=groups, dc=corp, dc=example=admin:admin", "--map", "developers=shop:reader")),
		`"devs" matches no group`, "not a valid DN", `"`+d.User("bob")+`" matches no group`)
	if out := admin.does("ldap test corp alice"); strings.Count(out, "Warning") != 3 {
		t.Errorf("want the same three warnings:\n%s", out)
	}
	admin.hasRoles("alice", "admin in admin", "reader in shop")

	teams := "ou=teams," + ldapserver.Base
	d.Apply("dn: " + teams + "\nobjectClass: organizationalUnit\n")
	addTeam := func(rdn, name string) {
		d.Apply(fmt.Sprintf("dn: cn=%s,%s\nobjectClass: groupOfNames\ncn: %s\nmember: %s\n", rdn, teams, name, d.User("carol")))
	}
	admin.does("ldap set corp --map", d.Group("web")+"=shop:admin")
	addTeam(strings.ReplaceAll(d.Group("web"), ",", `\,`), d.Group("web"))
	addTeam(`cn=a\,\,dc=b`, "cn=a,,dc=b")
	addTeam("web", "web")
	addTeam("Developers", "Developers")
	admin.hasRoles("carol")
	admin.refusal("none of your groups")(admin.other().logIn("carol", password, "--domain", "corp"))
	admin.says("Map a DN instead", "ldap test corp alice")
	limitsGuesses(admin, "bob", "ｂob", "bｏb")
	admin.does("ldap delete corp --delete-users")

	d.Modify(d.User("carol"), "add: objectClass\nobjectClass: posixAccount\n-\nadd: uidNumber\nuidNumber: 7\n-\nadd: gidNumber\ngidNumber: 500\n-\nadd: homeDirectory\nhomeDirectory: /")
	d.Apply("dn: " + d.Group("ops") + "\nobjectClass: posixGroup\ngidNumber: 500\nmemberUid: bob\nmemberUid: alice@corp.example\n")
	admin.must(admin.addCorp(d, d.URL(), "--user-attribute", "mail", "--map", "ops=shop:member"))
	admin.hasRoles("carol@corp.example", "member in shop")
	admin.hasRoles("bob@corp.example", "member in shop")
	admin.hasRoles("alice@corp.example")
}

// limitsGuesses guesses a password under one name until that is slowed down. Other names of the same
// user then get no guesses of their own. The limit returns one every few seconds.
func limitsGuesses(admin *person, names ...string) {
	guess := func(name string) int { return admin.passwordStatus(name, "wrong") }
	for tries := 0; guess(names[0]) != 429; tries++ {
		if tries > 40 {
			admin.t.Fatalf("the guesses for %s are not limited", names[0])
		}
	}
	for _, name := range names[1:] {
		if !slices.Contains([]int{guess(name), guess(name), guess(name)}, 429) {
			admin.t.Errorf("%s gets new guesses", name)
		}
	}
}

// A service account that cannot read whether accounts are locked is refused. If it loses that right
// later, the logins end.
func TestDirectory_LeastRightsInOpenLDAP(t *testing.T) {
	admin := newAdmin(t)
	d := ldapserver.OpenLDAP(t)
	const others = "objectClass,entryUUID,uid,cn,member"
	d.LetRead(others, "shadowExpire", "pwdEndTime")
	admin.refusal("permission to read pwdAccountLockedTime")(admin.addCorp(d, d.URL()))
	d.LetRead(others, "shadowExpire", "pwdEndTime", "pwdAccountLockedTime")
	admin.must(admin.addCorp(d, d.URL(), "--map", "staff=shop:member"))
	alice := admin.member("alice")
	for _, lock := range []string{"pwdAccountLockedTime: 000001010000Z", "pwdEndTime: 20200101000000Z"} {
		bob := admin.member("bob")
		attribute, _, _ := strings.Cut(lock, ":")
		d.Modify(d.User("bob"), "add: "+attribute+"\n"+lock)
		bob.eventually(unauthorized, "server list")
		d.Modify(d.User("bob"), "delete: "+attribute)
	}
	alice.does("server list")

	d.LetRead(others, "pwdEndTime", "pwdAccountLockedTime")
	alice.eventually(unauthorized, "server list")
	admin.says("permission to read shadowExpire of "+d.User("alice"), "ldap list -o json")
	admin.refusal("permission to read shadowExpire")(admin.try("", "ldap test corp alice"))
	admin.refusal("cannot be checked")(admin.other().logIn("alice", password, "--domain", "corp"))
}

// Users get the groups that Windows would give them, also in a hardened domain, where the service
// account cannot read tokenGroups. Without the right to read their state, nobody counts as enabled.
func TestDirectory_FollowsTheRulesOfWindows(t *testing.T) {
	admin := newAdmin(t)
	d := ldapserver.Samba(t)
	cloud := "ou=cloud," + ldapserver.Base
	d.Apply("dn: " + cloud + "\nobjectClass: organizationalUnit\n")
	d.Apply("dn: cn=news," + cloud + "\nobjectClass: group\nsAMAccountName: news\ngroupType: 2\nmember: " + d.User("carol") + "\n")
	d.Apply("dn: cn=ops," + cloud + "\nobjectClass: group\nsAMAccountName: ops\nmember: cn=news," + cloud + "\nmember: " + d.Group("developers") + "\n")
	d.Apply("dn: cn=all," + cloud + "\nobjectClass: group\nsAMAccountName: all\nmember: " + d.Group("Domain Users") + "\n")
	flags := []string{"--group-base-dn", cloud, "--map", "CN=Ops, ou=cloud, dc=corp, dc=example=shop:member", "--map", "all=shop:reader",
		"--map", "news=admin:reader", "--map", d.Group("web") + "=admin:member"}
	checkGroups := func() {
		admin.contains(admin.must(admin.addCorp(d, d.URL(), flags...)), `"news" matches no group`, `"`+d.Group("web")+`" matches no group`)
		admin.hasRoles("alice", "member in shop", "reader in shop")
		admin.hasRoles("carol", "reader in shop")
	}
	checkGroups()
	d.Modify(d.User("alice"), "delete: userPrincipalName")
	var alice *person
	for _, name := range []string{`CORP\alice`, `corp.example\Alice`, "alice@corp.example"} {
		alice = admin.member(name)
	}
	for _, name := range []string{`OTHER\alice`, `\alice`, `CORP\`, `*\alice`, "alice@other.example"} {
		admin.refusal("no such user")(admin.try("", "ldap test corp", name))
	}
	limitsGuesses(admin, "bob", `CORP\bob`, "bob@corp.example")

	const permission = `"Read account restrictions" to read userAccountControl`
	d.Harden()
	d.Modify(d.User("alice"), d.Disable)
	alice.eventually(unauthorized, "server list")
	admin.says("userAccountControl of CN=alice", "ldap list -o json")
	admin.refusal(permission)(admin.try("", "ldap test corp alice"))
	admin.does("ldap delete corp --delete-users")
	admin.refusal(permission)(admin.addCorp(d, d.URL(), flags...))

	d.GrantAccountRestrictions()
	d.Modify(d.User("alice"), d.Enable)
	checkGroups()
	alice = admin.member(`CORP\alice`)
	d.Modify(d.User("alice"), "replace: accountExpires\naccountExpires: 130000000000000000")
	alice.eventually(unauthorized, "server list")
}
