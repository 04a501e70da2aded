package events

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	day = 24 * time.Hour

	certificateCheckEvery = time.Minute

	// renewalGrace is how long a node that has just started has to renew its own certificates.
	renewalGrace = 10 * time.Minute
)

// Certificate is a certificate whose expiry is watched.
type Certificate struct {
	Name        string                   // as in the metric, for example "ca"
	Description string                   // begins a sentence
	Advice      string                   // a sentence that says what to do
	SelfRenewed bool                     // the node renews it
	Current     func() *x509.Certificate // returns nil if it cannot be read
}

// WatchCertificates records when certificates are about to expire and when they have, until ctx ends.
// Run it on every node. The log tells it what was recorded before a restart, or by another node
// that has the same certificate.
func WatchCertificates(ctx context.Context, c loop.Replica, node string, certificates []Certificate) {
	started, recorded := time.Now(), map[string]cluster.ReportedEvent{}
	for backoff.Sleep(ctx, certificateCheckEvery) {
		for _, cert := range certificates {
			view, _ := c.Latest()
			e, due := expiryEvent(cert, time.Now())
			if !due || recorded[cert.Name] == e || cert.SelfRenewed && time.Since(started) < renewalGrace {
				continue
			}
			if inLog(view, e) {
				recorded[cert.Name] = e // the log may drop it
				continue
			}
			e.Audit.Node, e.Message = node, e.Message+" Reported by node "+node+"."
			// Whatever the outcome, the next round reads it from the log.
			_ = loop.Propose(ctx, c, &cluster.RecordEvents{Events: []cluster.ReportedEvent{e}})
		}
	}
}

func inLog(view *cluster.View, e cluster.ReportedEvent) bool {
	for old := range view.EventsBefore("", math.MaxUint64) {
		if old.Object == e.Audit.Object && old.Action == e.Audit.Action && strings.HasPrefix(old.Message, e.Message) {
			return true
		}
	}
	return false
}

// expiryEvent returns the latest warning that is due for a certificate. It is the same until the next is due.
//
// No warning comes before the last quarter of a certificate's life. Nodes and ACME clients renew
// when a third is left, so for their certificates a warning means that the renewal is overdue.
func expiryEvent(cert Certificate, now time.Time) (e cluster.ReportedEvent, due bool) {
	c := cert.Current()
	if c == nil {
		return e, false
	}
	left, within := c.NotAfter.Sub(now), min(30*day, c.NotAfter.Sub(c.NotBefore)/4)
	if left > within {
		return e, false
	}
	for _, step := range []time.Duration{7 * day, day} {
		if left <= step {
			within = min(within, step)
		}
	}
	action, state := "certificate.expiring", fmt.Sprintf("expires within %d days,", (within+day-1)/day)
	if left < 0 {
		action, state = "certificate.expired", "expired"
	} else if within <= day {
		state = "expires within a day,"
	}
	fingerprint := sha256.Sum256(c.Raw)
	return cluster.ReportedEvent{
		Audit:   cluster.Audit{Action: action, ObjectType: "certificate", Object: fmt.Sprintf("%s-%x", cert.Name, fingerprint[:4]), Admin: true},
		Failed:  true,
		Message: fmt.Sprintf("%s %s on %s. %s", cert.Description, state, c.NotAfter.UTC().Format("2006-01-02 at 15:04 UTC"), cert.Advice),
	}, true
}
