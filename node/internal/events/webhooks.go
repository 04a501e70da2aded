package events

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
)

// SignatureHeader holds "sha256=" and the HMAC-SHA256 of the body in hexadecimal.
const SignatureHeader = "X-Kilonova-Signature"

const (
	deliveryTimeout = 10 * time.Second
	maxDelivery     = 100 // events in one request

	// cursorEvery is the least time between two commits of a webhook's cursor. A new leader repeats
	// the deliveries of at most about this long.
	cursorEvery = 10 * time.Second

	// pollPause is the least time between two looks at a state that changes often.
	pollPause = 100 * time.Millisecond
)

var deliveryBackoff = backoff.Policy{Min: time.Second, Max: time.Minute}

// Poster sends HTTP requests to the addresses that the operator allows.
type Poster interface {
	// Post returns nil if the response has a 2xx status. Its errors do not contain the address.
	Post(ctx context.Context, address string, header http.Header, body []byte) error
}

// Dispatcher delivers events to webhooks, in order and at least once.
type Dispatcher struct {
	Cluster  Cluster
	Poster   Poster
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
				wg.Go(func() { (&sender{Dispatcher: d, hook: *hook, stored: *hook}).run(hookCtx) })
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
		if !sleep(ctx, pollPause) {
			return
		}
	}
}

// sender delivers to one webhook.
type sender struct {
	*Dispatcher
	hook     cluster.Webhook // with the present cursor and error
	stored   cluster.Webhook // as it was last committed
	storedAt time.Time
}

func (s *sender) run(ctx context.Context) {
	var delay time.Duration
	for ctx.Err() == nil {
		view, changed := s.Cluster.Latest()
		events, end := nextDelivery(view, &s.hook)
		if len(events) == 0 {
			s.hook.Cursor = end
			s.wait(ctx, changed)
			continue
		}
		err := s.post(ctx, events)
		switch {
		case ctx.Err() != nil:
		case err == nil:
			s.hook.Cursor, s.hook.LastError, delay = end, "", 0
			s.store(ctx)
		default:
			s.Failures.Inc()
			delay = deliveryBackoff.Next(delay)
			s.Log.Warn("failed to deliver events to webhook, will retry", "webhook", s.hook.Name, "retry_in", delay, "err", err)
			s.hook.LastError = err.Error()
			s.store(ctx)
			sleep(ctx, delay)
		}
	}
}

// wait returns when the state has changed, or when it is time to commit the cursor.
func (s *sender) wait(ctx context.Context, changed <-chan struct{}) {
	var due <-chan time.Time
	if !s.store(ctx) {
		due = time.After(cursorEvery - time.Since(s.storedAt))
	}
	select {
	case <-changed:
	case <-due:
	case <-ctx.Done():
	}
	sleep(ctx, pollPause)
}

// nextDelivery returns the next events for a webhook, and its cursor once they are delivered.
func nextDelivery(view *cluster.View, hook *cluster.Webhook) (events []cluster.EventJSON, end uint64) {
	for e := range view.Events("", hook.Cursor) {
		if !hook.Wants(e) {
			continue
		}
		if events = append(events, e.JSON(true)); len(events) == maxDelivery {
			return events, e.ID
		}
	}
	return events, max(hook.Cursor, view.LastEventID())
}

func (s *sender) post(ctx context.Context, events []cluster.EventJSON) error {
	body, err := json.Marshal(map[string]any{"events": events})
	if err != nil {
		return err
	}
	header := http.Header{"Content-Type": {"application/json"}, "User-Agent": {"kilonova"}}
	if s.hook.Secret != "" {
		mac := hmac.New(sha256.New, []byte(s.hook.Secret))
		mac.Write(body)
		header.Set(SignatureHeader, "sha256="+hex.EncodeToString(mac.Sum(nil)))
	}
	ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	return s.Poster.Post(ctx, s.hook.URL, header, body)
}

// store commits the cursor and the error, and reports whether the state has them. It does so at
// most once in cursorEvery, unless deliveries have begun or ceased to fail.
func (s *sender) store(ctx context.Context) bool {
	if s.hook.Cursor == s.stored.Cursor && s.hook.LastError == s.stored.LastError {
		return true
	}
	if time.Since(s.storedAt) < cursorEvery && (s.hook.LastError == "") == (s.stored.LastError == "") {
		return false
	}
	s.storedAt = time.Now()
	op := &cluster.AdvanceWebhook{ID: s.hook.ID, Cursor: s.hook.Cursor, Error: s.hook.LastError}
	if _, err := s.Cluster.Propose(ctx, cluster.Command{Time: cluster.At(time.Now()), Op: op}); err != nil {
		return false
	}
	s.stored = s.hook
	return true
}
