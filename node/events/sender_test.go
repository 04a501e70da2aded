package events

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/image/fetch"
)

// chat is a receiver that answers with a status, and keeps the bodies that it accepts.
type chat struct {
	mu       sync.Mutex
	status   fetch.StatusError // the zero value accepts
	requests int
	bodies   string
}

func (c *chat) Send(_ context.Context, m fetch.Message) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.requests++; c.status.Code != 0 {
		return c.status
	}
	c.bodies += string(m.Body)
	return nil
}

// answer sets the status, and returns what was received since the last call.
func (c *chat) answer(status fetch.StatusError) (requests int, bodies string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	requests, bodies = c.requests, c.bodies
	c.status, c.requests, c.bodies = status, 0, ""
	return requests, bodies
}

func startChat(t *testing.T, hook cluster.Webhook) (*testCluster, *chat) {
	c, receiver := newTestCluster(t), new(chat)
	hook.ID, hook.Name, hook.URL, hook.Format = "h", "h", "chat", cluster.WebhookDiscord
	c.do(t, &cluster.CreateWebhook{Webhook: hook})
	t.Cleanup(start(t, (&Dispatcher{Cluster: c, Poster: receiver, Failures: new(counter), Log: discard}).Run))
	return c, receiver
}

// The filter is stored as 0.2.0 took it. More failures come at once than fit into a message.
func TestSender_SendsEachFailureOnceInSeveralMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, receiver := startChat(t, cluster.Webhook{FailedOnly: true, Actions: []string{"node.,server.*"}})
		var events []cluster.ReportedEvent
		for i := range 200 {
			events = append(events, cluster.ReportedEvent{Failed: i%2 == 0, Message: fmt.Sprint("#", i), Audit: cluster.Audit{Action: "server.stop"}})
		}
		c.do(t, &cluster.RecordEvents{Events: events})
		time.Sleep(time.Minute)
		requests, bodies := receiver.answer(fetch.StatusError{})
		if requests < 2 || strings.Count(bodies, "stop") != 100 || strings.Count(bodies, "`#") != 100 || !strings.Contains(bodies, "#198") {
			t.Errorf("%d requests had %s", requests, bodies)
		}
	})
}

func TestSender_SkipsEventsOnlyAfterLastingRefusals(t *testing.T) {
	for _, x := range []struct {
		status      fetch.StatusError
		lasts       time.Duration
		skipped     uint64
		maxRequests int
	}{
		{fetch.StatusError{Code: 400}, time.Hour, 1, 6},
		{fetch.StatusError{Code: 404}, time.Hour, 1, 30},
		{fetch.StatusError{Code: 404}, 5 * time.Minute, 0, 20},
		{fetch.StatusError{Code: 429, RetryAfter: 5 * time.Minute}, time.Hour, 0, 13},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, receiver := startChat(t, cluster.Webhook{})
			receiver.answer(x.status)
			c.record(t, "node.first")
			time.Sleep(x.lasts)
			hook, _ := c.Local().Webhook("h")
			if requests, _ := receiver.answer(fetch.StatusError{}); requests > x.maxRequests || hook.Skipped != x.skipped || hook.LastError != x.status.Error() {
				t.Errorf("%v: after %d requests the webhook is %+v", x.status, requests, hook)
			}
			c.record(t, "node.second")
			time.Sleep(time.Hour)
			_, bodies := receiver.answer(fetch.StatusError{})
			want := map[uint64]string{0: "node.first node.second", 1: "node.first webhook.failed node.second webhook.recovered"}[x.skipped]
			if got := strings.Join(c.actions(), " "); got != want || !strings.Contains(bodies, "second") ||
				strings.Contains(bodies, "first") != (x.skipped == 0) || strings.Contains(bodies, "skipped since") != (x.skipped > 0) {
				t.Errorf("%v: the events are %s, and the receiver got %s", x.status, got, bodies)
			}
		})
	}
}

func TestSender_NeverSkipsEventsForAProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, receiver := newTestCluster(t), new(chat)
		c.do(t, &cluster.CreateWebhook{Webhook: cluster.Webhook{ID: "h", Name: "h", URL: "program"}})
		t.Cleanup(start(t, (&Dispatcher{Cluster: c, Poster: receiver, Failures: new(counter), Log: discard}).Run))
		receiver.answer(fetch.StatusError{Code: 400})
		c.record(t, "node.first")
		time.Sleep(time.Hour)
		receiver.answer(fetch.StatusError{})
		time.Sleep(time.Hour)
		if _, bodies := receiver.answer(fetch.StatusError{}); !strings.Contains(bodies, "node.first") {
			t.Errorf("the receiver got %q", bodies)
		}
	})
}
