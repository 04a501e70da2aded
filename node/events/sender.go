package events

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"math"
	"net/http"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/image/fetch"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	deliveryTimeout = 10 * time.Second
	maxDelivery     = 100 // events in one request

	// cursorEvery is the least time between two commits of a webhook's cursor. A new leader repeats
	// the deliveries of at most about this long.
	cursorEvery = 10 * time.Second

	// chatPause follows each message to a chat service. Slack takes one a second.
	chatPause = time.Second

	// badBodyGrace is how long a request is repeated that the receiver refuses for its content.
	badBodyGrace = 5 * time.Second

	// badAddressGrace is the same for other refusals. Proxies send 403 and 404 while a receiver restarts.
	badAddressGrace = 10 * time.Minute

	// maxRetryAfter limits the delay that a receiver can ask for.
	maxRetryAfter = 10 * time.Minute
)

var deliveryBackoff = backoff.Policy{Min: time.Second, Max: time.Minute}

// sender delivers to one webhook.
type sender struct {
	*Dispatcher
	hook     cluster.Webhook // with the present cursor and error
	stored   cluster.Webhook // as it was last committed
	storedAt time.Time

	batch        int           // the most events for one request
	delay        time.Duration // after the last failure
	refusedSince time.Time     // when the present series of refusals began
}

func newSender(d *Dispatcher, hook *cluster.Webhook) *sender {
	s := &sender{Dispatcher: d, hook: *hook, stored: *hook, batch: maxDelivery}
	s.hook.Actions, _ = rest.ActionPrefixes(hook.Actions...) // 0.2.0 stored them as typed; the API shows the error
	if hook.Mail != nil {
		s.batch = math.MaxInt // one mail covers all pending events
	}
	return s
}

func (s *sender) run(ctx context.Context) {
	for ctx.Err() == nil {
		view, changed := s.Cluster.Latest()
		events := s.pending(view)
		if len(events) == 0 {
			s.hook.Cursor = max(s.hook.Cursor, view.LastEventID())
			s.wait(ctx, changed)
			continue
		}
		if s.hook.Mail != nil {
			s.deliverMail(ctx, events[0])
			continue
		}
		events, err := s.post(ctx, events)
		switch {
		case ctx.Err() != nil:
		case err == nil:
			s.delivered(events)
			if s.store(ctx); s.hook.Format != cluster.WebhookJSON {
				backoff.Sleep(ctx, chatPause)
			}
		default:
			// A program relies on getting every event. In a chat, a refused message would block later alerts.
			pause := s.fail(events, err, s.hook.Format != cluster.WebhookJSON)
			s.store(ctx)
			backoff.Sleep(ctx, pause)
		}
	}
}

// delivered notes a successful delivery.
func (s *sender) delivered(events []*cluster.LogEvent) {
	s.hook.Cursor, s.hook.LastError, s.delay, s.refusedSince = events[len(events)-1].ID, "", 0, time.Time{}
}

// fail notes a failed delivery, and returns the time until the next one. With maySkip, it skips the
// events if the receiver has refused requests for too long.
func (s *sender) fail(events []*cluster.LogEvent, err error, maySkip bool) time.Duration {
	s.Failures.Inc()
	s.delay, s.hook.LastError = deliveryBackoff.Next(s.delay), err.Error()
	status, _ := errors.AsType[fetch.StatusError](err)
	grace := cmp.Or(refusalGrace(status.Code), mailRefusalGrace(err))
	switch {
	case status.Code == http.StatusRequestEntityTooLarge && len(events) > 1:
		s.batch = len(events) / 2
	case grace == 0:
		s.refusedSince = time.Time{}
	case s.refusedSince.IsZero():
		s.refusedSince = time.Now()
	case maySkip && time.Since(s.refusedSince) >= grace:
		s.hook.Cursor, s.hook.Skipped = events[len(events)-1].ID, s.hook.Skipped+uint64(len(events))
		s.Log.Warn("webhook keeps refusing events, will skip them", "webhook", s.hook.Name, "events", len(events), "err", err)
		return s.delay
	}
	pause := max(s.delay, min(status.RetryAfter, maxRetryAfter))
	s.Log.Warn("failed to deliver events to webhook, will retry", "webhook", s.hook.Name, "retry_in", pause, "err", err)
	return pause
}

// refusalGrace returns how long requests are repeated after a status, or 0 if that is without end.
func refusalGrace(status int) time.Duration {
	switch status {
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests:
		return 0
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType, http.StatusUnprocessableEntity:
		return badBodyGrace
	}
	if status/100 == 4 {
		return badAddressGrace
	}
	return 0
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
	backoff.Sleep(ctx, pollPause)
}

// pending returns the next events for the webhook.
func (s *sender) pending(view *cluster.View) (events []*cluster.LogEvent) {
	for e := range view.Events("", s.hook.Cursor) {
		if !s.wants(e) {
			continue
		}
		named := *e
		named.Message = view.ReplaceHosts(e.Message, "")
		if events = append(events, &named); len(events) == s.batch {
			break
		}
	}
	return events
}

func (s *sender) wants(e *cluster.LogEvent) bool {
	if s.hook.Mail != nil {
		return wantsMail(&s.hook, e)
	}
	return s.hook.Wants(e)
}

// post sends as many of the events as fit into a request, and returns those.
func (s *sender) post(ctx context.Context, events []*cluster.LogEvent) ([]*cluster.LogEvent, error) {
	body, n, err := payload(s.hook.Format, events, time.Now())
	if err != nil {
		return events, err
	}
	header := http.Header{"Content-Type": {"application/json"}, "User-Agent": {"kilonova"}}
	for name, value := range s.hook.Headers {
		header.Set(name, value)
	}
	if s.hook.Secret != "" {
		mac := hmac.New(sha256.New, []byte(s.hook.Secret))
		mac.Write(body)
		header.Set(signatureHeader, "sha256="+hex.EncodeToString(mac.Sum(nil)))
	}
	ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	return events[:n], s.Poster.Send(ctx, fetch.Message{URL: s.hook.URL, Header: header, Body: body, CA: s.hook.CA})
}

// store commits the cursor and the error, and reports whether the state has them. It does so at most
// once in cursorEvery, unless deliveries have begun or ceased to fail, or events were just skipped.
func (s *sender) store(ctx context.Context) bool {
	if s.hook.Cursor == s.stored.Cursor && s.hook.LastError == s.stored.LastError {
		return true
	}
	if time.Since(s.storedAt) < cursorEvery && (s.hook.LastError == "") == (s.stored.LastError == "") && s.hook.Skipped == s.stored.Skipped {
		return false
	}
	s.storedAt = time.Now()
	op := &cluster.AdvanceWebhook{ID: s.hook.ID, Cursor: s.hook.Cursor, Error: s.hook.LastError, Skipped: s.hook.Skipped}
	if err := loop.Propose(ctx, s.Cluster, op); err != nil {
		return false
	}
	s.stored = s.hook
	return true
}
