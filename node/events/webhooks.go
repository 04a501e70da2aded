package events

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/kilonova/kilonova/httpapi/image/fetch"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

// signatureHeader holds "sha256=" and the HMAC-SHA256 of the body in hexadecimal.
const signatureHeader = "X-Kilonova-Signature"

// pollPause is the least time between two looks at a state that changes often.
const pollPause = 100 * time.Millisecond

// Poster sends HTTP requests to the addresses that the operator allows.
type Poster interface {
	// Send returns nil if the response has a 2xx status. Its errors do not contain the address.
	Send(ctx context.Context, m fetch.Message) error
}

// Dispatcher delivers events to webhooks, in order and at least once, unless a chat service or a
// mail server keeps refusing them.
type Dispatcher struct {
	Cluster  loop.Replica
	Poster   Poster
	DialMail func(ctx context.Context, address string) (net.Conn, error)
	Failures Counter // of deliveries
	Log      *slog.Logger
}

// Run delivers events until ctx ends. Run it on the leader. A restored cluster delivers nothing
// until the restore is confirmed, because the original cluster may still be running.
func (d *Dispatcher) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	running := map[string]context.CancelFunc{}
	for {
		view, changed := d.Cluster.Latest()
		for id, stop := range running {
			if _, ok := view.Webhook(id); !ok {
				stop()
				delete(running, id)
			}
		}
		for hook := range view.Webhooks() {
			if running[hook.ID] == nil && !view.Restored().Held() {
				hookCtx, stop := context.WithCancel(ctx)
				running[hook.ID] = stop
				wg.Go(func() { newSender(d, hook).run(hookCtx) })
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
		if !backoff.Sleep(ctx, pollPause) {
			return
		}
	}
}
