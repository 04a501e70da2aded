package cluster

import (
	"fmt"
	"testing"
)

func (w *testCluster) setEncryption(on bool) {
	settings := w.s.View().Settings()
	settings.Tunnel.Encrypt = on
	w.do(&PutSettings{Settings: settings})
}

func (w *testCluster) nextEncryptionStep() Op {
	return &AdvanceTunnelEncryption{After: w.s.View().TunnelEncryption().Step, Secret: make([]byte, TunnelSecretLength)}
}

func (w *testCluster) confirmEncryption(nodes ...NodeID) {
	for _, id := range nodes {
		n, _ := w.s.View().Node(id)
		n = n.Clone()
		n.Commands, n.Host.Network.Ready, n.Host.Network.EncryptionStep = CommandVersion, true, w.s.View().TunnelEncryption().Step
		w.do(&UpdateNode{Node: *n})
	}
}

// takeEncryptionSteps expects these steps, each only after both nodes have confirmed the last one.
func (w *testCluster) takeEncryptionSteps(steps ...string) {
	w.t.Helper()
	for _, want := range steps {
		w.do(w.nextEncryptionStep())
		e := w.s.View().TunnelEncryption()
		var numbers []uint64
		for _, key := range e.Keys {
			numbers = append(numbers, key.Number)
		}
		if got := fmt.Sprintf("accept %v, send %d, required %t", numbers, e.Send, e.Required); got != want {
			w.t.Fatalf("step %d is %q, want %q", e.Step, got, want)
		}
		w.confirmEncryption(first)
		w.refuse(w.nextEncryptionStep(), Stale, "No step")
		w.confirmEncryption("n2")
	}
	w.refuse(w.nextEncryptionStep(), Stale, "No step")
}

// No node sends with a key before all accept it, and none refuses what another still sends.
func TestTunnelEncryption_ChangesInConfirmedSteps(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.enrol("n3", "192.0.2.3") // It builds no networks, so nobody waits for it.
	w.knows("n3", CommandVersion)
	w.confirmEncryption(first, "n2")
	plain := w.s.View().PrivateMTU()
	w.setEncryption(true)
	w.takeEncryptionSteps("accept [1], send 0, required false", "accept [1], send 1, required false", "accept [1], send 1, required true")
	if mtu := w.s.View().PrivateMTU(); mtu != plain-espOverhead {
		t.Errorf("new networks get the MTU %d, and got %d", mtu, plain)
	}

	w.now = w.now.Add(defaultTunnelKeyLifetime)
	w.takeEncryptionSteps("accept [1 4], send 1, required true", "accept [1 4], send 4, required true", "accept [4], send 4, required true")
	w.do(&RemoveNode{ID: "n3"})
	w.takeEncryptionSteps("accept [4 7], send 4, required true", "accept [4 7], send 7, required true", "accept [7], send 7, required true")

	w.setEncryption(false)
	w.takeEncryptionSteps("accept [7], send 7, required false", "accept [7], send 0, required false", "accept [], send 0, required false")
}

// Neither a stale report nor a return to a former address brings back keys that were used.
func TestTunnelEncryption_AnEpochIsNeverRepeated(t *testing.T) {
	w := newTestCluster(t)
	report := func(tunnel string, step, epoch uint64) string {
		n := someNode(first, "192.0.2.1")
		n.Host.Network = HostNetwork{Tunnel: tunnel, EncryptionStep: step, EncryptionEpoch: epoch}
		w.do(&UpdateNode{Node: n})
		stored, _ := w.s.View().Node(first)
		return fmt.Sprint(stored.Host.Network.EncryptionStep, stored.Host.Network.EncryptionEpoch)
	}
	got := []string{report("", 3, 1), report("", 0, 0), report("198.51.100.1", 3, 1), report("", 3, 2)}
	if want := "[3 1 3 1 3 2 3 3]"; fmt.Sprint(got) != want {
		t.Errorf("the steps and epochs are %v, want %s", got, want)
	}
}
