package events

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/events/smtpclient"
)

const (
	mailTimeout = 30 * time.Second

	// mailGather is how long a mail waits for further events after its first one.
	mailGather = 5 * time.Second

	// mailPause follows each mail with alerts.
	mailPause = time.Minute
)

// isAlert reports whether an event is mailed to a destination that names no actions.
func isAlert(e *cluster.LogEvent) bool {
	if e.Action == actionQuorumRegained { // QuorumWatch has mailed the loss itself.
		return true
	}
	objectType, _, _ := strings.Cut(e.Action, ".")
	switch objectType {
	case "backup", "backup_schedule", "backup_target", "certificate", "standby", "storage_pool":
		return e.Failed && e.Request == "" && e.User == "" && e.UserName == "" // not a refused request
	}
	return slices.Contains([]string{actionNodeDown, "node.declared_dead", "node.link_down", "node.roll_failed", "node.disk_failing", "node.mirror_degraded",
		"server.taken_over", actionProblem}, e.Action)
}

// isCreation reports whether an event is that of the webhook's own creation, which makes the first mail.
func isCreation(hook *cluster.Webhook, e *cluster.LogEvent) bool {
	return e.Action == "webhook.create" && e.Object == hook.ID
}

func wantsMail(hook *cluster.Webhook, e *cluster.LogEvent) bool {
	if isCreation(hook, e) {
		return true
	}
	return hook.Wants(e) && (len(hook.Actions) > 0 || isAlert(e) || e.Action == cluster.ActionEventsDropped || e.Object == hook.ID && !e.Failed)
}

// deliverMail sends all pending events in one mail, or tries to, and returns when the next is allowed.
// first is the oldest of them.
func (s *sender) deliverMail(ctx context.Context, first *cluster.LogEvent) {
	if !isCreation(&s.hook, first) && s.delay == 0 && !backoff.Sleep(ctx, mailGather) {
		return
	}
	view, _ := s.Cluster.Latest()
	events := s.pending(view)
	if len(events) == 0 {
		return
	}
	err := sendMail(ctx, s.DialMail, &s.hook, composeMail(view, &s.hook, events, time.Now()))
	_, partial := errors.AsType[smtpclient.PartialError](err)
	pause := mailPause
	switch {
	case ctx.Err() != nil:
		return
	case err != nil && !partial:
		pause = s.fail(events, err, true)
	default:
		s.delivered(events)
		s.storedAt = time.Time{} // commit at once, or a new leader would repeat the mail
		if partial {
			s.Failures.Inc()
			s.hook.LastError = err.Error()
			s.Log.Warn("mail server refused some recipients, will try them again with the next mail", "webhook", s.hook.Name, "err", err)
		}
		if len(events) == 1 && isCreation(&s.hook, first) {
			pause = 0
		}
	}
	s.store(ctx)
	backoff.Sleep(ctx, pause)
}

func sendMail(ctx context.Context, dial func(context.Context, string) (net.Conn, error), hook *cluster.Webhook, mail []byte) error {
	server := smtpclient.Server{URL: hook.URL, User: hook.Mail.User, Password: hook.Secret, CA: hook.CA, Dial: dial}
	ctx, cancel := context.WithTimeout(ctx, mailTimeout)
	defer cancel()
	return server.Send(ctx, hook.Mail.From, hook.Mail.To, mail)
}

// mailRefusalGrace is refusalGrace for the error of a mail server.
func mailRefusalGrace(err error) time.Duration {
	switch r, _ := errors.AsType[smtpclient.Refusal](err); {
	case !r.Permanent():
		return 0
	case r.OfContent():
		return badBodyGrace
	}
	return badAddressGrace
}
