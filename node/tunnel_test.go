package node

import (
	"bytes"
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/peer"
)

func (r *running) encryptionIs(want string) bool {
	var res struct{ Settings clusterapi.Settings }
	err := r.ask(http.MethodGet, "/settings", nil, &res)
	status := res.Settings.TunnelEncryptionStatus
	return err == nil && status != nil && status.Enforced && status.Summary == want
}

// A new cluster refuses plain text from its first entry on, and admits a host without ESP only after
// its administrator has turned encryption off.
func TestInit_EncryptsTunnels(t *testing.T) {
	l := newLAN(t)
	n1 := l.first()
	applicant := peer.JoinRequest{
		Node: cluster.Node{ID: cluster.NodeID(uuid.NewString()), Name: "n2", Address: "192.0.2.2"}, Commands: cluster.CommandVersion, LacksESP: true,
	}
	view := n1.replicatedState(t)
	if e := view.TunnelEncryption(); e.Step != 1 || !e.Required || e.Send == 0 {
		t.Errorf("at step %d, nodes send with key %d, and refuse plain text: %t", e.Step, e.Send, e.Required)
	}
	if err := checkApplicant(view, applicant); err == nil || !strings.Contains(err.Error(), "--tunnel-encryption off") {
		t.Errorf("a host without ESP gets %v", err)
	}
	l.until("the simulated node has confirmed the key", func() bool { return n1.encryptionIs("private networks are encrypted between nodes") })
	if err := n1.ask(http.MethodPut, "/settings", map[string]any{"settings": clusterapi.Settings{TunnelEncryption: "off"}}, nil); err != nil {
		t.Fatal(err)
	}
	if err := checkApplicant(n1.replicatedState(t), applicant); err != nil {
		t.Errorf("without encryption, a host without ESP gets %v", err)
	}
}

func (r *running) replicatedState(t *testing.T) *cluster.View {
	t.Helper()
	_, state, err := cluster.ReadBackup(bytes.NewReader(r.backup(t)))
	if err != nil {
		t.Fatal(err)
	}
	return state.View()
}
