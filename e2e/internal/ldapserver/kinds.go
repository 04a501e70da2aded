package ldapserver

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

var people = []string{"kilonova", "alice", "bob", "carol"}

func (s *Server) addGroups(class string) {
	for _, g := range [][]string{{"web", s.User("alice")}, {"developers", s.Group("web")}, {"staff", s.Group("developers"), s.User("bob")}} {
		attributes := strings.ReplaceAll(class, "NAME", g[0])
		s.Apply(fmt.Sprintf("dn: %s\n%s\nmember: %s\n", s.Group(g[0]), attributes, strings.Join(g[1:], "\nmember: ")))
	}
}

// OpenLDAP starts slapd. It takes a DN with an empty password for an anonymous login, as Active
// Directory does. Its groups loop and staff contain each other. Every user may read all but passwords.
func OpenLDAP(t *testing.T) *Server {
	testenv.NeedPrograms(t, "slapd", "ldapmodify")
	s := newServer(t)
	s.admin, s.users, s.groups, s.userRDN = "cn=admin,"+Base, "ou=people,"+Base, "ou=groups,"+Base, "uid"
	s.BindDN, s.Disable, s.Enable = s.User("kilonova"), "replace: shadowExpire\nshadowExpire: 1", "delete: shadowExpire"
	config := s.write("slapd.conf", strings.ReplaceAll(`include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/nis.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
allow bind_anon_dn
security tls=1
TLSCertificateFile DIR/cert.pem
TLSCertificateKeyFile DIR/key.pem
database mdb
directory DIR
suffix "`+Base+`"
rootdn "`+s.admin+`"
rootpw "`+Password+`"
access to attrs=userPassword by anonymous auth
access to * by users read
`, "DIR", s.dir))
	s.argv = []string{"slapd", "-d", "none", "-f", config, "-h", s.URL() + " ldap://" + s.Address}
	s.Start()
	s.Apply(fmt.Sprintf("dn: %s\nobjectClass: domain\n\ndn: %s\nobjectClass: organizationalUnit\n\ndn: %s\nobjectClass: organizationalUnit\n", Base, s.users, s.groups))
	s.AddUser = func(name string) {
		s.Apply(fmt.Sprintf("dn: %s\nobjectClass: inetOrgPerson\nobjectClass: shadowAccount\ncn: %s\nsn: %[2]s\nmail: %[2]s@corp.example\nuserPassword: %s\n",
			s.User(name), name, Password))
	}
	s.LetRead = func(attributes ...string) {
		text, err := os.ReadFile(config)
		s.must(err)
		before, _, _ := strings.Cut(string(text), "by anonymous auth\n")
		s.write("slapd.conf", fmt.Sprintf("%sby anonymous auth\naccess to attrs=entry,%s by dn.exact=%q read\n", before, strings.Join(attributes, ","), s.BindDN))
		s.Stop()
		s.Start()
	}
	for _, name := range people {
		s.AddUser(name)
	}
	s.addGroups("objectClass: groupOfNames")
	s.Apply(fmt.Sprintf("dn: %s\nobjectClass: groupOfNames\nmember: %s\n", s.Group("loop"), s.Group("staff")))
	s.Modify(s.Group("staff"), "add: member\nmember: "+s.Group("loop"))
	return s
}

// Samba provisions and starts a domain controller that serves only LDAP.
func Samba(t *testing.T) *Server {
	testenv.NeedPrograms(t, "samba", "samba-tool", "ldapmodify")
	s := newServer(t)
	s.admin, s.users, s.groups, s.userRDN = "Administrator@corp.example", "cn=Users,"+Base, "cn=Users,"+Base, "cn"
	s.BindDN = "kilonova@corp.example"
	s.Disable, s.Enable = "replace: userAccountControl\nuserAccountControl: 514", "replace: userAccountControl\nuserAccountControl: 512"
	args := []string{"domain", "provision", "--targetdir", s.dir, "--configfile", s.write("empty.conf", ""), "--realm", "CORP.EXAMPLE", "--domain", "CORP",
		"--host-name", "dc1", "--host-ip", s.Address, "--dns-backend", "NONE", "--adminpass", Password}
	options := []string{
		"server services=ldap", "interfaces=" + s.Address + "/8", "bind interfaces only=yes", "tls certfile=" + s.CAFile, "tls cafile=",
		"tls keyfile=" + s.dir + "/key.pem", "pid directory=" + s.dir, "ncalrpc dir=" + s.dir + "/rpc", "log file=" + s.dir + "/samba.log",
		"winbindd socket directory=" + s.dir + "/winbind",
	}
	for i := range options {
		options[i] = "--option=" + options[i]
	}
	if out, err := exec.Command("samba-tool", append(args, options...)...).CombinedOutput(); err != nil {
		t.Fatalf("samba-tool: %v\n%s", err, out)
	}
	s.argv = append([]string{"samba", "--foreground", "--no-process-group", "--debug-stdout", "--model", "single", "--configfile", filepath.Join(s.dir, "etc/smb.conf")}, options...)
	s.Start()
	var quoted []byte // in UTF-16
	for _, c := range []byte(`"` + Password + `"`) {
		quoted = append(quoted, c, 0)
	}
	s.AddUser = func(name string) {
		s.Apply(fmt.Sprintf("dn: %s\nobjectClass: user\nsAMAccountName: %s\nuserPrincipalName: %[2]s@corp.example\nuserAccountControl: 512\nunicodePwd:: %s\n",
			s.User(name), name, base64.StdEncoding.EncodeToString(quoted)))
	}
	for _, name := range people {
		s.AddUser(name)
	}
	s.addGroups("objectClass: group\nsAMAccountName: NAME")
	return s
}

// Harden empties the group of Samba through which every user may read all attributes of the others.
func (s *Server) Harden() {
	s.Modify("cn=Pre-Windows 2000 Compatible Access,cn=Builtin,"+Base, "delete: member")
}

// GrantAccountRestrictions lets Samba's users read the property set of that name of all users.
func (s *Server) GrantAccountRestrictions() {
	const rule = "(OA;CIIO;RP;4c164200-20c0-11d0-a768-00aa006e0529;bf967aba-0de6-11d0-a285-00aa003049e2;AU)"
	if out, err := exec.Command("samba-tool", "dsacl", "set", "--URL", filepath.Join(s.dir, "private/sam.ldb"),
		"--configfile", filepath.Join(s.dir, "etc/smb.conf"), "--objectdn", Base, "--sddl", rule).CombinedOutput(); err != nil {
		s.t.Fatalf("samba-tool: %v\n%s", err, out)
	}
}
