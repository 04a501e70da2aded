package cluster

import (
	"fmt"
	"testing"
)

// An upgraded cluster gets a key that carries no guest's packet. Its trial passes only when every node
// has probed at the size of the largest network, and that size fits into an encrypted tunnel.
func TestEncryptionTrial_PassesOnlyIfNoTrafficWouldBeCut(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.knows("n2", commandSet19-1)
	w.confirmEncryption(first)
	w.refuse(w.nextEncryptionStep(), Stale, "No step")
	w.confirmEncryption("n2")
	w.do(&PutNetwork{Network: Network{ID: "net", Project: home, Type: NetworkVXLAN, MTU: 1450}})
	w.takeEncryptionSteps("accept [1], send 0, required false")

	report := func(id NodeID, linkMTU, probed int, want string) {
		t.Helper()
		n, _ := w.s.View().Node(id)
		n = n.Clone()
		n.Host.Network.MTU, n.Host.Network.ESPProbePassed, n.Host.Network.ESPProbeMTU = linkMTU, true, probed
		w.do(&UpdateNode{Node: *n})
		trial, running := w.s.View().EncryptionTrial()
		if got := fmt.Sprint(running, trial.MaxMTU, len(trial.Unproven), trial.Passed()); got != want {
			t.Errorf("after the report of %s the trial is %q, want %q", id, got, want)
		}
	}
	report(first, 1500, 1450, "true 1410 1 false")
	report("n2", 1540, 1450, "true 1410 0 false")
	report(first, 1540, 1410, "true 1450 1 false")
	report(first, 1540, 1450, "true 1450 0 true")

	w.setEncryption(true)
	w.takeEncryptionSteps("accept [1], send 1, required false", "accept [1], send 1, required true")
	w.setEncryption(false) // as a node of 0.6.0 stored it
	w.takeEncryptionSteps("accept [1], send 1, required false", "accept [1], send 0, required false", "accept [], send 0, required false")
	if w.s.View().TunnelEncryptionPending() {
		t.Error("encryption is pending although it was turned off")
	}
}

func TestEncryptionTrial_EndsWhenPlainTextIsChosen(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.confirmEncryption(first, "n2")
	w.takeEncryptionSteps("accept [1], send 0, required false")
	settings := w.s.View().Settings()
	settings.Tunnel.Plain = true
	w.do(&PutSettings{Settings: settings})
	w.takeEncryptionSteps("accept [], send 0, required false")
}
