package cluster

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode"

	"github.com/tidwall/btree"
)

// Limits of webhooks.
const (
	maxWebhooks       = 32
	maxWebhookURL     = 2048
	maxWebhookActions = 64
	maxWebhookHeaders = 16
	maxWebhookHeader  = 4096
)

// WebhookFormat is the shape of the requests to a webhook.
type WebhookFormat string

// The formats of webhooks.
const (
	WebhookJSON       WebhookFormat = "" // a list of events
	WebhookSlack      WebhookFormat = "slack"
	WebhookMattermost WebhookFormat = "mattermost"
	WebhookDiscord    WebhookFormat = "discord"
	WebhookMail       WebhookFormat = "mail" // the URL is an SMTP server's
)

// Webhook is an HTTP endpoint or a mail server to which the leader sends events.
type Webhook struct {
	ID      string   `json:"id"`
	Name    string   `json:"name"`
	URL     string   `json:"url"`               // may hold a token, so it is never logged
	Secret  string   `json:"secret,omitempty"`  // the key of the signature
	Actions []string `json:"actions,omitempty"` // prefixes of the actions to send; none: all
	Created Time     `json:"created,omitempty"`

	Cursor    uint64 `json:"cursor,omitempty"` // all events up to this ID were delivered or skipped
	LastError string `json:"last_error,omitempty"`

	Format     WebhookFormat     `json:"format,omitempty"`
	FailedOnly bool              `json:"failed_only,omitempty"`
	Headers    map[string]string `json:"headers,omitempty"`  // the values are secret
	CA         string            `json:"ca,omitempty"`       // PEM; "": the leader's trust store
	Skipped    uint64            `json:"skipped,omitempty"`  // the number of events that the receiver refused for good
	Skipping   bool              `json:"skipping,omitempty"` // no delivery has succeeded since the last of them

	Mail *MailEnvelope `json:"mail,omitempty"` // set exactly for WebhookMail
}

// MailEnvelope says from and to whom a webhook's mail goes. The password of User is the webhook's Secret.
type MailEnvelope struct {
	From string   `json:"from"`
	To   []string `json:"to"`
	User string   `json:"user,omitempty"` // empty: the server needs no login
}

// MaxMailRecipients limits MailEnvelope.To.
const MaxMailRecipients = 32

func checkMail(w *Webhook) *Error {
	switch m := w.Mail; {
	case (m != nil) != (w.Format == WebhookMail):
		return Errorf(Invalid, "A sender and recipients go with the format mail, which needs them")
	case m == nil:
		return nil
	case len(m.To) == 0 || slices.Contains(m.To, ""):
		return Errorf(Invalid, "Mail needs at least one recipient")
	default:
		return firstOf(checkName("The sender", m.From), checkTexts("The list of recipients", m.To, MaxMailRecipients, maxText),
			checkText("The mail server's user", m.User))
	}
}

// HasOptions reports whether a webhook has a setting that needs command set 15.
func (w *Webhook) HasOptions() bool {
	return w.Format != WebhookJSON || w.FailedOnly || len(w.Headers) > 0 || w.CA != "" || w.Mail != nil
}

// Wants reports whether the webhook receives an event. It always learns of dropped events, and of
// skipped ones once it takes events again.
func (w *Webhook) Wants(e *LogEvent) bool {
	switch {
	case e.Action == ActionEventsDropped, e.Action == "webhook.recovered" && e.Object == w.ID:
		return true
	case w.FailedOnly && !e.Failed, e.Action == "webhook.failed" && e.Object == w.ID:
		return false
	}
	return len(w.Actions) == 0 ||
		slices.ContainsFunc(w.Actions, func(prefix string) bool { return strings.HasPrefix(e.Action, prefix) })
}

// CreateWebhook adds a webhook, which receives the events from this command on.
type CreateWebhook struct {
	Webhook Webhook `json:"webhook"`

	// Replace deletes the webhook with the same name, if there is one. The new one then also
	// receives the events that were not delivered to that one.
	Replace bool `json:"replace,omitempty" since:"20"`
}

// DeleteWebhook removes a webhook.
type DeleteWebhook struct {
	ID string `json:"id"`
}

// AdvanceWebhook records the progress of deliveries. The cursor never moves back.
type AdvanceWebhook struct {
	ID     string `json:"id"`
	Cursor uint64 `json:"cursor,omitempty"`
	Error  string `json:"error,omitempty"` // why the last delivery failed

	// Skipped is the webhook's new total.
	Skipped uint64 `json:"skipped,omitempty"`
}

func (*CreateWebhook) Kind() Kind  { return 351 }
func (*DeleteWebhook) Kind() Kind  { return 352 }
func (*AdvanceWebhook) Kind() Kind { return 353 }

type webhookTables struct {
	webhooks btree.Map[string, *Webhook]
}

func (webhookTables) commands() []commandDef {
	return []commandDef{
		op("CreateWebhook", eventState.createWebhook).
			guards(ungated, keepsCopies, noServer),
		op("DeleteWebhook", eventState.deleteWebhook).
			guards(ungated, keepsCopies, noServer),
		op("AdvanceWebhook", eventState.advanceWebhook).
			guards(ungated, keepsCopies, noServer),
	}
}

func (webhookTables) tables() []tableDef {
	return []tableDef{
		stored(142, func(t *tables) *btree.Map[string, *Webhook] { return &t.webhooks }, eventState.putWebhook),
	}
}

func (s eventState) putWebhook(w *Webhook) { s.t.webhooks.Set(w.ID, w) }

func checkWebhook(w *Webhook) *Error {
	if w.URL == "" || slices.Contains(w.Actions, "") {
		return Errorf(Invalid, "The webhook's URL and its actions must not be empty")
	}
	if strings.Contains(w.Name, "/") {
		return Errorf(Invalid, "The webhook's name must not contain a slash")
	}
	if !slices.Contains([]WebhookFormat{WebhookJSON, WebhookSlack, WebhookMattermost, WebhookDiscord, WebhookMail}, w.Format) {
		return Errorf(Invalid, "The webhook's format must be json, slack, mattermost, discord or mail")
	}
	return firstOf(
		checkID("Webhook", w.ID),
		checkName("The webhook's name", w.Name),
		checkRunes("The webhook's URL", w.URL, maxWebhookURL, unicode.IsControl),
		checkText("The webhook's secret", w.Secret),
		checkTexts("The webhook's list of actions", w.Actions, maxWebhookActions, maxID),
		checkMap("The webhook's list of headers", w.Headers, maxWebhookHeaders, maxWebhookHeader),
		checkLines("The CA certificate", w.CA, maxCABundle),
		checkMail(w),
	)
}

func (s eventState) createWebhook(o *CreateWebhook) ([]string, *Error) {
	w := o.Webhook
	if !s.t.logsEvents() {
		return nil, Errorf(Conflict, "Webhooks cannot be used until all nodes are upgraded.")
	}
	if w.HasOptions() && !s.t.allKnow(commandSet15) {
		return nil, Errorf(Conflict, "The options of webhooks cannot be used until all nodes are upgraded.")
	}
	if err := checkWebhook(&w); err != nil {
		return nil, err
	}
	old, replaces := s.t.webhook(w.Name)
	replaces = replaces && o.Replace && old.Name == w.Name
	for _, taken := range []string{w.ID, w.Name} {
		if _, ok := s.t.webhook(taken); ok && (!replaces || taken == w.ID) {
			return nil, Errorf(Conflict, "The webhook %s exists already.", taken)
		}
	}
	if s.t.webhooks.Len() >= maxWebhooks && !replaces {
		return nil, Errorf(Conflict, "A cluster can have at most %d webhooks.", maxWebhooks)
	}
	w.Created, w.Cursor, w.LastError = s.t.meta.Time, s.t.lastEventID(), ""
	w.Skipped, w.Skipping = 0, false
	if replaces {
		w.Cursor = old.Cursor
		s.t.webhooks.Delete(old.ID)
	}
	s.putWebhook(&w)
	return []string{w.ID}, nil
}

func (s eventState) deleteWebhook(o *DeleteWebhook) ([]string, *Error) {
	if _, ok := s.t.webhooks.Delete(o.ID); !ok {
		return nil, missing("Webhook", clip(o.ID, maxID))
	}
	return []string{o.ID}, nil
}

func (s eventState) advanceWebhook(o *AdvanceWebhook) ([]string, *Error) {
	old, ok := s.t.webhooks.Get(o.ID)
	if !ok {
		return nil, missing("Webhook", clip(o.ID, maxID))
	}
	w := *old
	w.Cursor, w.LastError = max(w.Cursor, min(o.Cursor, s.t.lastEventID())), eventText(o.Error, maxText)
	announce := func(action string, failed bool, message string) {
		s.announce(&LogEvent{Action: action, Failed: failed, Message: message, ObjectType: "webhook", Object: w.ID, ObjectName: w.Name})
	}
	if o.Skipped > w.Skipped && !w.Skipping {
		w.Skipping = true
		announce("webhook.failed", true, "The receiver keeps refusing events, so they are skipped: "+cmp.Or(w.LastError, "it has stopped doing so")+".")
	}
	if w.Skipped = max(w.Skipped, o.Skipped); w.Skipping && w.LastError == "" {
		w.Skipping = false
		announce("webhook.recovered", false, fmt.Sprintf("Events that were skipped since its creation: %d.", w.Skipped))
	}
	s.putWebhook(&w)
	return []string{w.ID}, nil
}

func (t *tables) webhook(idOrName string) (*Webhook, bool) {
	for w := range values(&t.webhooks) {
		if w.ID == idOrName || w.Name == idOrName {
			return w, true
		}
	}
	return nil, false
}

// Webhook finds a webhook by its ID or its name.
func (v *View) Webhook(idOrName string) (*Webhook, bool) { return tablesOf(v).webhook(idOrName) }

// Webhooks yields all webhooks in the order of their IDs.
func (v *View) Webhooks() iter.Seq[*Webhook] { return values(&tablesOf(v).webhooks) }
