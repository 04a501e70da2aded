package cluster

import (
	"fmt"
	"testing"
	"time"
)

// fillKeystoneTables adds one record to each table that command set 11 introduced.
func (w *testCluster) fillKeystoneTables() {
	w.do(&PutDomain{Domain: Domain{ID: DefaultDomainID, Name: DefaultDomainName}})
	w.do(&PutService{Service: Service{ID: "s", Type: "dns"}})
	w.do(&PutEndpoint{CreateRegion: true, Endpoint: Endpoint{ID: "e", Service: "s", Region: "r", Interface: "public"}})
	w.do(&PutEndpointGroup{Group: EndpointGroup{ID: "g", Name: "g"}})
	w.do(&PutEndpointFilter{Filter: EndpointFilter{Project: "p2", Group: "g"}})
	w.do(&PutPolicy{Policy: Policy{ID: "p"}})
	w.do(&CreateTrust{Trust: Trust{ID: "t", Trustor: "u2", Trustee: root, Project: "p2", Roles: []RoleID{"r-member"}}})
	w.do(&PutCredential{NewRules: []AccessRule{{ID: "a", User: "u2", Service: "dns", Method: "GET", Path: "/"}}, Credential: Credential{
		ID: "ruled", Name: "ruled", User: "u2", Project: "p2", Roles: []RoleID{"r-member"}, SecretHash: Hash{3}, AccessRules: []string{"a"},
	}})
	w.do(&PutUserCredential{Credential: UserCredential{ID: "c", User: "u2", Project: "p2", Type: "ec2", Access: "k", Application: "ruled"}})
}

func delegating(t *testing.T) *testCluster {
	w := newTestCluster(t)
	w.do(&PutProject{Project: Project{ID: "p2", Name: "two"}})
	w.do(&PutUser{User: User{ID: "u2", Name: "two"}})
	w.do(&PutAssignment{Assignment: Assignment{User: "u2", Project: "p2", Role: "r-member"}})
	w.fillKeystoneTables()
	return w
}

// Deleting a user or a project must leave no trust, credential or filter that refers to it.
func TestDelegations_AreDeletedWithTheirUserOrProject(t *testing.T) {
	for want, op := range map[string]Op{"0 0 0 1": &DeleteUser{ID: "u2"}, "0 0 1 0": &DeleteProject{ID: "p2"}, "1 0 1 1": &DeleteCredential{ID: "ruled"}} {
		w := delegating(t)
		w.do(op)
		s := &w.s.t
		if got := fmt.Sprint(s.trusts.Len(), s.userCredentials.Len(), s.accessRules.Len(), s.endpointFilters.Len()); got != want {
			t.Errorf("%T leaves %s trusts, credentials, access rules and filters, want %s", op, got, want)
		}
	}
}

// A trust that is used up stays until its last token has expired. The trustor's next trust removes it.
func TestCreateTrust_RemovesTrustsThatHaveEnded(t *testing.T) {
	w := delegating(t)
	create := func(id TrustID) {
		w.do(&CreateTrust{Trust: Trust{ID: id, Trustor: "u2", Trustee: root, Limited: true, Uses: 1}})
	}
	create("once")
	w.do(&UseTrust{ID: "once", Until: w.now.Add(time.Hour)})
	w.refuse(&UseTrust{ID: "once"}, Unauthorized, "no remaining uses")
	create("second")
	if _, err := w.s.View().TrustGrant("once", w.now); err != nil {
		t.Errorf("the last token is invalid at once: %v", err)
	}
	w.now = w.now.Add(2 * time.Hour)
	create("third")
	if _, ok := w.s.View().Trust("once"); ok {
		t.Error("the trust is still stored")
	}
}

// No client can grow one of the tables without limit.
func TestKeystoneTables_HaveLimits(t *testing.T) {
	for _, c := range []struct {
		limit int
		fill  func(s *state, id string)
		op    Op
	}{
		{maxRegions, func(s *state, id string) { s.identity().putRegion(&Region{ID: id}) }, &PutRegion{Region: Region{ID: "x"}}},
		{maxServices, func(s *state, id string) { s.identity().putService(&Service{ID: id}) }, &PutService{Service: Service{ID: "x", Type: "x"}}},
		{maxEndpoints, func(s *state, id string) { s.identity().putEndpoint(&Endpoint{ID: id}) },
			&PutEndpoint{Endpoint: Endpoint{ID: "x", Service: "s", Interface: "admin"}}},
		{maxEndpointGroups, func(s *state, id string) { s.identity().putEndpointGroup(&EndpointGroup{ID: id}) },
			&PutEndpointGroup{Group: EndpointGroup{ID: "x", Name: "x"}}},
		{maxEndpointFilters, func(s *state, id string) { s.identity().putEndpointFilter(EndpointFilter{Project: home, Endpoint: id}) },
			&PutEndpointFilter{Filter: EndpointFilter{Project: home, Group: "g"}}},
		{maxPolicies, func(s *state, id string) { s.identity().putPolicy(&Policy{ID: id}) }, &PutPolicy{Policy: Policy{ID: "x"}}},
		{maxTrustsOfTrustor, func(s *state, id string) {
			s.identity().putTrust(&Trust{ID: TrustID(id), Trustor: root, Trustee: root})
		},
			&CreateTrust{Trust: Trust{ID: "x", Trustor: root, Trustee: root}}},
		{maxUserCredentialsOfUser, func(s *state, id string) { s.identity().putUserCredential(&UserCredential{ID: id, User: root}) },
			&PutUserCredential{Credential: UserCredential{ID: "x", User: root, Type: "cert"}}},
		{maxAccessRulesOfUser, func(s *state, id string) { s.identity().putAccessRule(&AccessRule{ID: id, User: root}) },
			&PutCredential{NewRules: []AccessRule{{ID: "x", User: root, Service: "dns", Method: "GET", Path: "/"}},
				Credential: Credential{ID: "x", Name: "x", User: root, Project: home, Roles: []RoleID{"r-member"}, SecretHash: Hash{1}}}},
	} {
		w := delegating(t)
		for i := range c.limit {
			c.fill(w.s, fmt.Sprint(i))
		}
		w.refuse(c.op, OverQuota, fmt.Sprint("limit of ", c.limit))
	}
}

// A trustee who has no role of their own can open a console through a trust, until it is deleted.
func TestConsoleToken_EndsWithItsTrust(t *testing.T) {
	w := delegating(t)
	w.active("a")
	w.do(&CreateTrust{Trust: Trust{ID: "console", Trustor: root, Trustee: "u2", Project: home, Roles: []RoleID{"r-member"}}})
	add := someConsole("a", "1")
	add.Token.User, add.Token.Trust = "u2", "console"
	w.do(add)
	w.do(&UseConsoleToken{Hash: add.Token.Hash})
	w.do(&DeleteTrust{ID: "console"})
	if err := w.s.View().ConsoleAllowed(add.Token.Hash); CodeOf(err) != Forbidden {
		t.Errorf("after the trust's deletion: %v", err)
	}
}
