package lead

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// advanceEncryption takes the next step of turning the tunnels' encryption on or off, or of
// rotating their key, once the nodes have confirmed the last one.
func (l *Leader) advanceEncryption(ctx context.Context, view *cluster.View) {
	if !view.TunnelEncryptionDue(cluster.At(time.Now())) {
		return
	}
	l.attempt(ctx, newTask("advance the encryption of tunnels"), func() error {
		secret := make([]byte, cluster.TunnelSecretLength)
		rand.Read(secret) // never fails: crypto/rand ends the program instead
		return l.propose(ctx, &cluster.AdvanceTunnelEncryption{After: view.TunnelEncryption().Step, Secret: secret})
	})
}
