package cluster

import (
	"slices"
	"strings"
	"testing"
)

func (w *testCluster) fillLayer7Tables() {
	w.do(&PutBalancerProfile{Profile: BalancerProfile{ID: "profile", Name: "big", Provider: "kilonova", Threads: 2}})
	w.do(&PutBalancerFlavor{Flavor: BalancerFlavor{ID: "big", Name: "big", Profile: "profile"}})
	w.do(&CreateSecret{Secret: Secret{ID: "key", Project: home, SecretHeader: SecretHeader{Type: "opaque"}, Payload: []byte("x")}})
	w.do(&CreateSecretContainer{Container: SecretContainer{
		ID: "box", Project: home, SecretHeader: SecretHeader{Type: "generic"}, Entries: []ContainedSecret{{Secret: "key"}},
	}})
}

func (w *testCluster) installProxy(id NodeID) {
	w.editNode(id, func(n *Node) { n.Host.Network.HAProxy = true })
}

func httpBalancer() *CreateLoadBalancer {
	op := someBalancer("web")
	op.Balancer.Listeners[0].Protocol, op.Balancer.Pools[0].Protocol = BalanceHTTP, BalanceHTTP
	return op
}

// An HTTP listener needs upgraded nodes and one with HAProxy. It then stays on nodes that have it.
func TestLoadBalancer_RunsOnlyWhereHAProxyIs(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.enableBalancers(first, "n2")
	w.knows(first, commandSet15-1)
	w.refuse(httpBalancer(), Conflict, "upgraded")
	w.knows(first, commandSet15)
	w.refuse(httpBalancer(), Conflict, "package haproxy")
	w.installProxy("n2")
	w.do(httpBalancer())
	if got := w.balancer("web").Node; got != "n2" {
		t.Errorf("it is on %q", got)
	}
	w.refuse(&FailOverLoadBalancer{ID: "web"}, Conflict, "No other node")
	w.installProxy(first)
	w.do(&FailOverLoadBalancer{ID: "web"})
	if got := w.balancer("web").Node; got != first {
		t.Errorf("after a failover it is on %q", got)
	}
}

// A fault counts only for the revision that the node tried, and the next change clears it.
func TestReportBalancerFault_BelongsToOneRevision(t *testing.T) {
	w := newTestCluster(t)
	w.enableBalancers(first)
	w.do(someBalancer("web"))
	report := &ReportBalancerFault{ID: "web", Node: first, Revision: w.balancer("web").Revision, Fault: "bad\nrule"}
	w.do(report)
	if got := w.balancer("web").Fault; got != "bad rule" {
		t.Errorf("the fault is %q", got)
	}
	if !slices.ContainsFunc(slices.Collect(w.s.View().Events("", 0)), func(e *LogEvent) bool { return e.Action == "load_balancer.failed" }) {
		t.Error("the fault made no event")
	}
	w.do(&ChangeLoadBalancer{ID: "web", Remove: []string{"web-a"}})
	w.do(report)
	if got := w.balancer("web").Fault; got != "" {
		t.Errorf("after a change the fault is %q", got)
	}
}

// Policies are inserted and moved by position. They keep their pool, and go with their listener.
func TestPolicies_KeepTheirOrderAndTheirPool(t *testing.T) {
	w := newTestCluster(t)
	w.enableBalancers(first)
	w.installProxy(first)
	w.do(httpBalancer())
	put := func(id string, position int, want string) {
		t.Helper()
		p, _ := w.balancer("web").Policy(id)
		p.ID, p.Listener, p.Action, p.Pool, p.MoveTo = id, "web-listener", PolicyRedirectToPool, "web-pool", position
		w.do(&ChangeLoadBalancer{ID: "web", Put: BalancerParts{Policies: []BalancerPolicy{p}}})
		var got []string
		for p := range w.balancer("web").PoliciesOf("web-listener") {
			got = append(got, p.ID)
		}
		if strings.Join(got, "") != want {
			t.Errorf("after %s moved to %d the order is %v, want %s", id, position, got, want)
		}
	}
	put("a", 0, "a")
	put("b", 9, "ab")
	put("c", 1, "cab")
	put("c", 2, "acb")
	put("a", 0, "acb")
	put("a", 3, "cba")
	rule := BalancerRule{BalancerPart: BalancerPart{ID: "r"}, Policy: "a", Type: RulePath, Compare: CompareEqual, Value: "/"}
	w.do(&ChangeLoadBalancer{ID: "web", Put: BalancerParts{Rules: []BalancerRule{rule}}})
	w.refuse(&ChangeLoadBalancer{ID: "web", Remove: []string{"web-pool"}}, Conflict, "in use by L7 policy")
	w.do(&ChangeLoadBalancer{ID: "web", Remove: []string{"web-listener"}})
	if b := w.balancer("web"); len(b.Policies)+len(b.Rules) > 0 {
		t.Errorf("what is left is %+v", b.BalancerParts)
	}
}

// Expired secrets stop counting against the quota, and a container takes only its project's secrets.
func TestSecrets_ExpireAndStayInTheirProject(t *testing.T) {
	w := newTestCluster(t)
	secret := func(id string, expires Time) *CreateSecret {
		return &CreateSecret{Secret: Secret{ID: id, Project: home, SecretHeader: SecretHeader{Type: "opaque"}, Expires: expires}}
	}
	w.do(&PutQuota{Quota: Quota{Project: home, Limits: map[QuotaName]int64{QuotaSecrets: 1}}})
	w.do(secret("old", 1))
	w.do(secret("new", 0))
	w.refuse(secret("more", 0), OverQuota, "secrets")
	w.do(&SetSecretPayload{ID: "new", Payload: []byte("x")})
	w.refuse(&SetSecretPayload{ID: "new", Payload: []byte("y")}, Conflict, "already has data")
	w.do(&PutProject{Project: Project{ID: "guest", Name: "guest"}})
	w.refuse(&CreateSecretContainer{Container: SecretContainer{
		ID: "box", Project: "guest", SecretHeader: SecretHeader{Type: "generic"}, Entries: []ContainedSecret{{Secret: "new"}},
	}}, NotFound, "doesn't exist")
}
