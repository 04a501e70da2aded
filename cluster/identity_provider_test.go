package cluster

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"
	"time"
)

const corpIssuer = "https://login.example.org"

func someIdentityProvider() IdentityProvider {
	return IdentityProvider{
		ID: "corp", Domain: "d-corp", Issuer: corpIssuer, ClientID: "kilonova", UserClaim: "name", GroupsClaim: "groups", AuthorizationTTL: Day,
		Mappings: []RoleMapping{{"dev", "p2", "r-member"}, {"audit", "p2", "r-reader"}, {"ops", home, "r-admin"}},
	}
}

// federatedLogin is a login of the subject, whose user ID is the subject too.
func (w *testCluster) federatedLogin(subject, name string, groups ...string) *RecordFederatedLogin {
	return &RecordFederatedLogin{Provider: "corp", Issuer: corpIssuer, Subject: subject, NewUser: UserID(subject), Name: name, Groups: groups, Asserted: w.now}
}

func (w *testCluster) fillFederationTables() {
	w.do(&PutIdentityProvider{Provider: someIdentityProvider()})
	w.do(w.federatedLogin("s1", "alice", "dev", "unmapped"))
}

func federating(t *testing.T) *testCluster {
	w := newTestCluster(t)
	w.do(&PutProject{Project: Project{ID: "p2", Name: "two"}})
	w.fillFederationTables()
	return w
}

func (w *testCluster) changeProvider(change func(*IdentityProvider)) Op {
	old, _ := w.s.View().IdentityProvider("corp")
	p := *old
	change(&p)
	return &PutIdentityProvider{Provider: p}
}

func (w *testCluster) wantAssignments(u UserID, want string) {
	w.t.Helper()
	var got []string
	for a := range prefixed(&w.s.t.assignments, string(u)+sep) {
		got = append(got, fmt.Sprint(a.Project, "/", a.Role))
	}
	if fmt.Sprint(got) != want {
		w.t.Fatalf("user %s has the roles %v, want %s", u, got, want)
	}
}

// The roles follow the newest statement of the provider and the current mappings.
func TestFederatedLogin_ReplacesTheRoles(t *testing.T) {
	w := federating(t)
	w.wantAssignments("s1", "[p2/r-member]")
	older := w.federatedLogin("s1", "alice", "ops")
	w.do(older)
	w.wantAssignments("s1", "[home/r-admin]")
	w.do(w.federatedLogin("s1", "alice", "audit"))
	w.do(older)
	w.wantAssignments("s1", "[p2/r-reader]")
	w.do(w.changeProvider(func(p *IdentityProvider) { p.Mappings = []RoleMapping{{"audit", home, "r-reader"}} }))
	w.wantAssignments("s1", "[home/r-reader]")
	w.do(w.federatedLogin("s1", "alice"))
	w.wantAssignments("s1", "[]")
	w.refuse(w.federatedLogin("s2", "bob", "unmapped"), Forbidden, "mapped to a role")
}

// A name never selects the user: neither a local one, nor another account of the same provider.
func TestFederatedLogin_NeverTakesOverAnotherUser(t *testing.T) {
	w := federating(t)
	w.do(w.federatedLogin("s2", "admin", "audit"))
	w.wantAssignments("s2", "[p2/r-reader]")
	if u, _ := w.s.View().UserNamed("admin"); u.ID != root {
		t.Errorf("the local name belongs to %s", u.ID)
	}
	for range 2 {
		w.do(w.federatedLogin("s3", "alice", "audit"))
		if u, _ := w.s.View().User("s3"); u.Name != "alice (2)" {
			t.Errorf("the second alice is named %q", u.Name)
		}
	}
	w.refuse(w.federatedLogin(string(root), "x", "dev"), Conflict, "exists already")
	w.refuse(w.changeProvider(func(p *IdentityProvider) { p.Issuer = "https://other.example.org" }), Conflict, "while it has users")
}

// Nothing but the provider gives a federated user a way in or a role, and a local administrator stays.
func TestFederatedUser_IsManagedOnlyByItsProvider(t *testing.T) {
	w := federating(t)
	w.do(w.federatedLogin("s1", "alice", "ops"))
	w.do(&PutUserGroup{Group: UserGroup{ID: "g", Name: "staff"}})
	u, _ := w.s.View().User("s1")
	withPassword := *u
	withPassword.PasswordHash = "$argon2id$x"
	w.refuse(&PutUser{User: withPassword}, Forbidden, "cannot have a password")
	w.refuse(&PutUser{User: User{ID: "local", Name: "local", Domain: "d-corp"}}, Forbidden, "managed by")
	w.refuse(&PutAssignment{Assignment: Assignment{User: "s1", Project: "p2", Role: "r-member"}}, Forbidden, "mappings")
	w.refuse(&DeleteAssignment{Assignment: Assignment{User: "s1", Project: home, Role: "r-admin"}}, Forbidden, "mappings")
	w.refuse(&PutGroupUser{GroupUser{Group: "g", User: "s1"}}, Forbidden, "mappings")
	w.refuse(&DeleteDomain{ID: "d-corp"}, Forbidden, "managed by")
	w.refuse(&DeleteUser{ID: root}, Conflict, "without an administrator")
}

// A trust works until the authorization TTL is over or the provider is disabled, and again after a login.
func TestFederatedLogin_EndsWithItsTTLOrItsProvider(t *testing.T) {
	w := federating(t)
	w.do(&CreateTrust{Trust: Trust{ID: "t", Trustor: "s1", Trustee: root, Project: "p2", Roles: []RoleID{"r-member"}}})
	works := func(after time.Duration, want bool) {
		t.Helper()
		if _, err := w.s.View().TrustGrant("t", w.now.Add(after)); (err == nil) != want {
			t.Fatalf("the trust after %v: %v", after, err)
		}
	}
	works(time.Hour, true)
	works(Day, false)
	w.do(w.changeProvider(func(p *IdentityProvider) { p.Disabled = true }))
	w.refuse(w.federatedLogin("s1", "alice", "dev"), Forbidden, "disabled")
	w.do(w.changeProvider(func(p *IdentityProvider) { p.Disabled = false }))
	works(0, false)
	w.do(w.federatedLogin("s1", "alice", "dev"))
	works(0, true)
}

// A longer TTL extends a current login, but a user whose login has expired must log in again.
func TestPutIdentityProvider_ALongerTTLRevivesNoLogin(t *testing.T) {
	w := federating(t)
	w.do(&CreateTrust{Trust: Trust{ID: "t", Trustor: "s1", Trustee: root, Project: "p2", Roles: []RoleID{"r-member"}}})
	w.now = w.now.Add(Day)
	w.do(w.federatedLogin("s2", "bob", "dev"))
	w.do(w.changeProvider(func(p *IdentityProvider) { p.AuthorizationTTL = 7 * Day }))
	if _, err := w.s.View().TrustGrant("t", w.now); err == nil || !w.s.View().FederatedLoginEnded("s1", w.now) {
		t.Error("the expired login works again")
	}
	if w.s.View().FederatedLoginEnded("s2", w.now.Add(6*Day)) {
		t.Error("the current login was not extended")
	}
	w.do(w.federatedLogin("s1", "alice", "dev"))
	if _, err := w.s.View().TrustGrant("t", w.now); err != nil {
		t.Errorf("the trust after a new login: %v", err)
	}
}

// Deleting a project removes its mappings. Deleting the provider removes its users and frees its name.
func TestIdentityProvider_LeavesNoReferences(t *testing.T) {
	w := federating(t)
	w.do(&DeleteProject{ID: "p2"})
	p, _ := w.s.View().IdentityProvider("corp")
	if len(p.Mappings) != 1 {
		t.Errorf("the mappings are %v", p.Mappings)
	}
	w.do(&DeleteIdentityProvider{ID: "corp"})
	if _, ok := w.s.View().User("s1"); ok {
		t.Error("the user is still stored")
	}
	again := *p
	again.Revision = 0
	w.do(&PutIdentityProvider{Provider: again})
}

// The provider keeps its secret and mappings, and a subject still selects the same user.
func TestIdentityProvider_SurvivesASnapshotAndARestore(t *testing.T) {
	w := federating(t)
	w.do(w.changeProvider(func(p *IdentityProvider) { p.ClientSecret, p.Audiences = "secret", []string{"cli"} }))
	want, _ := w.s.View().IdentityProvider("corp")
	check := func(after string) {
		t.Helper()
		if got, _ := w.s.View().IdentityProvider("corp"); !reflect.DeepEqual(got, want) {
			t.Fatalf("after the %s, the provider is %+v, want %+v", after, got, want)
		}
		w.wantAssignments("s1", "[p2/r-member]")
		if w.s.View().FederatedLoginEnded("s1", w.now) {
			t.Errorf("the %s ended the login", after)
		}
		login := w.federatedLogin("s1", "alice", "dev")
		login.NewUser = "unused"
		w.do(login)
		if _, created := w.s.View().User("unused"); created {
			t.Errorf("after the %s, a login created a second user", after)
		}
	}
	var err error
	if w.s, err = readState(bytes.NewReader(snapshot(t, w.s))); err != nil {
		t.Fatal(err)
	}
	check("snapshot")
	if _, w.s, err = readBackup(bytes.NewReader(backup(t, w.s))); err != nil {
		t.Fatal(err)
	}
	w.restored()
	check("restore")
}

func TestPutIdentityProvider_RefusesBadFields(t *testing.T) {
	w := federating(t)
	for words, change := range map[string]func(*IdentityProvider){
		"https URL":         func(p *IdentityProvider) { p.Issuer = "http://login.example.org" },
		"without a user":    func(p *IdentityProvider) { p.Issuer = "https://me:pw@login.example.org" },
		"authorization TTL": func(p *IdentityProvider) { p.AuthorizationTTL = 0 },
		"client ID":         func(p *IdentityProvider) { p.ClientID = "" },
	} {
		w.refuse(w.changeProvider(change), Invalid, words)
	}
	w.refuse(w.changeProvider(func(p *IdentityProvider) { p.Mappings = []RoleMapping{{"g", "nowhere", "r-member"}} }), NotFound, "project")
	other := someIdentityProvider()
	other.ID, other.Domain = "Default", "d2"
	w.refuse(&PutIdentityProvider{Provider: other}, Conflict, "domain named")
}
