package cluster

import (
	"testing"
	"time"
)

func (w *testCluster) putAPIAddress(address string) *PutSettings {
	s := w.s.View().Settings()
	s.APIAddress = address
	return &PutSettings{Settings: s}
}

func (w *testCluster) takeAPIAddress(id NodeID) *TakeAPIAddress {
	return &TakeAPIAddress{Node: id, Epoch: w.s.View().APIHolder().Epoch}
}

func (w *testCluster) releaseAPIAddress(id NodeID) *ReleaseAPIAddress {
	return &ReleaseAPIAddress{Node: id, Epoch: w.s.View().APIHolder().Epoch}
}

func (w *testCluster) wantAPIHolder(node, previous NodeID) {
	w.t.Helper()
	if h := w.s.View().APIHolder(); h.Node != node || h.Previous != previous {
		w.t.Fatalf("the holder is %+v, want %q after %q", h, node, previous)
	}
	if _, answers := w.s.View().NodeAtAPIAddress(); answers != (node != "" && previous == "") {
		w.t.Fatalf("a node may answer: %v", answers)
	}
}

// However often the address moves, the state remembers the one node that may still answer for it.
func TestAPIAddress_RemembersWhoMayStillAnswer(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.enrol("n3", "192.0.2.3")
	w.refuse(w.takeAPIAddress(first), Conflict, "no API address")
	w.do(w.putAPIAddress("192.0.2.100"))
	rival := w.takeAPIAddress("n2")
	w.do(w.takeAPIAddress(first))
	w.refuse(rival, Stale, "in the meantime")
	w.wantAPIHolder(first, "")

	late := w.releaseAPIAddress(first)
	w.do(w.takeAPIAddress(first))
	w.refuse(late, Stale, "in the meantime")
	w.wantAPIHolder(first, "")

	w.do(w.takeAPIAddress("n2"))
	w.do(w.takeAPIAddress("n3"))
	w.wantAPIHolder("n3", first)
	w.do(w.releaseAPIAddress("n3"))
	w.wantAPIHolder("", first)
	w.do(w.takeAPIAddress(first))
	w.wantAPIHolder(first, "")

	w.do(&LoseNode{Node: first})
	w.refuse(w.takeAPIAddress(first), Conflict, "not a live member")
	w.do(w.takeAPIAddress("n2"))
	w.refuse(w.releaseAPIAddress("n3"), Conflict, "does not hold")
	w.do(w.releaseAPIAddress(first))
	w.wantAPIHolder("n2", "")
}

func TestAPIAddress_IsNeverANodesAddress(t *testing.T) {
	w := newTestCluster(t)
	w.refuse(w.putAPIAddress("192.0.2.1"), Conflict, "belongs to the node")
	w.refuse(w.putAPIAddress("cloud.test"), Invalid, "not an IP address")
	w.refuse(w.putAPIAddress("224.0.0.1"), Invalid, "unicast")
	w.do(w.putAPIAddress("192.0.2.100"))
	w.refuse(&RelocateNode{ID: first, From: []string{"192.0.2.1"}, To: "192.0.2.100"}, Conflict, "virtual API address")

	w.do(&RestoreCluster{
		From: "c1", Authority: Authority{ClusterID: "c2"}, Node: someNode("new", "192.0.2.100"),
		Project: Project{ID: "other", Name: "admin"}, Admin: User{ID: "other", Name: "admin"},
	})
	if got := w.s.View().Settings().APIAddress; got != "" {
		t.Errorf("the cluster was restored on its API address, which is still %s", got)
	}
}

func TestAPIAddress_WaitsForEveryNodeToBeUpgraded(t *testing.T) {
	w := newTestCluster(t)
	w.knows(first, commandSet13-1)
	w.refuse(w.putAPIAddress("192.0.2.100"), Conflict, "upgrade it first")
}

// The original cluster may still answer for the address.
func TestAPIAddress_OfARestoredClusterWaitsForConfirmation(t *testing.T) {
	w := newTestCluster(t)
	w.do(w.putAPIAddress("192.0.2.100"))
	w.do(w.takeAPIAddress(first))
	w.restored()
	w.refuse(w.takeAPIAddress("new"), Conflict, "restore is confirmed")
	w.do(&ConfirmRestore{})
	w.do(w.takeAPIAddress("new"))
	w.wantAPIHolder("new", first)
}

// A session is not bound to its token's lifetime, but to the application credential behind it.
func TestConsoleSession_OutlivesItsTokenButNotItsCredential(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(&PutCredential{Credential: Credential{
		ID: "cred", Name: "cred", User: root, Project: home, Roles: []RoleID{"r-admin"}, SecretHash: Hash{3},
		Expires: w.now.Add(2 * time.Hour),
	}})
	add := someConsole("a", "1")
	add.Token.Credential = "cred"
	w.do(add)
	token, _ := w.s.View().ConsoleToken(add.Token.Hash)
	w.now = w.now.Add(time.Hour)
	w.do(someConsole("a", "2"))
	if w.s.View().ConsoleAllowed(token.Hash) == nil {
		t.Fatal("the token has not expired")
	}
	if err := w.s.View().ConsoleSessionAllowed(token, w.now); err != nil {
		t.Fatal(err)
	}
	if err := w.s.View().ConsoleSessionAllowed(token, w.now.Add(time.Hour)); err == nil || err.Code != Forbidden {
		t.Fatalf("after the credential expired: %v", err)
	}
}
