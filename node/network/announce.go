package network

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/internal/backoff"
)

// announcePauses follow each round of announcements. A switch may drop the first frames on a new link.
var announcePauses = []time.Duration{300 * time.Millisecond, time.Second, 3 * time.Second, 0}

// notePathChanges asks for announcements if a provider bridge may have another way to the switches.
func (l *Loop) notePathChanges(changes provider.LinkChanges) {
	for _, b := range l.providerBridges() {
		if b.PathChanged(changes) {
			select {
			case l.links.pathChanged <- struct{}{}:
			default:
			}
		}
	}
}

// announcePorts tells the site's switches where this host's guests and external addresses are whenever
// that may have changed, as in a bond's failover. An idle guest would otherwise be cut off until its
// address has aged out there.
func (l *Loop) announcePorts(ctx context.Context) {
	for round := len(announcePauses); ; round++ {
		var next <-chan time.Time
		if round < len(announcePauses) {
			if !l.announce(ctx) {
				return
			}
			next = time.After(announcePauses[round])
		}
		select {
		case <-l.links.pathChanged:
			round = -1
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

// announce waits for a current view, because guests may have failed over while the host was cut off.
// It returns false if ctx ends.
func (l *Loop) announce(ctx context.Context) bool {
	for _, err := l.Cluster.Read(ctx); err != nil; _, err = l.Cluster.Read(ctx) {
		if !backoff.Sleep(ctx, 100*time.Millisecond) {
			return false
		}
	}
	l.plan()
	if err := l.host.Announce(ctx); err != nil {
		l.Log.Warn("failed to announce guests to the switches, idle ones may be unreachable for minutes", "err", err)
	}
	return ctx.Err() == nil
}
