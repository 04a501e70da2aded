package lead

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// advanceEncryption takes the next step of turning the tunnels' encryption on or off, or of
// rotating their key, once the nodes have confirmed the last one. It turns pending encryption on
// once all nodes have passed their probes.
func (l *Leader) advanceEncryption(ctx context.Context, view *cluster.View) {
	if trial, running := view.EncryptionTrial(); running && trial.Passed() {
		l.attempt(ctx, newTask("turn the encryption of tunnels on"), func() error {
			settings := view.Settings()
			settings.Tunnel.Encrypt = true
			return l.propose(ctx, &cluster.PutSettings{Settings: settings})
		})
	}
	if !view.TunnelEncryptionDue(cluster.At(time.Now())) {
		return
	}
	l.attempt(ctx, newTask("advance the encryption of tunnels"), func() error {
		secret := make([]byte, cluster.TunnelSecretLength)
		rand.Read(secret) // never fails: crypto/rand ends the program instead
		return l.propose(ctx, &cluster.AdvanceTunnelEncryption{After: view.TunnelEncryption().Step, Secret: secret})
	})
}
