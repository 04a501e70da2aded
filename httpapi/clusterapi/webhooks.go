package clusterapi

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// URLChecker knows which addresses the cluster may send requests to.
type URLChecker interface {
	// CheckURL returns why a URL must not be used, without quoting it, or nil.
	CheckURL(address string) error
}

// Webhook is a webhook as the API shows it. The secret, the values of headers and the path of a chat
// service's URL are never shown.
type Webhook struct {
	ID        string    `json:"id"`
	Name      string    `json:"name"`
	URL       string    `json:"url"`
	Actions   []string  `json:"actions"` // prefixes; empty: all
	Signed    bool      `json:"signed"`  // it has a secret
	Created   time.Time `json:"created"`
	Delivered uint64    `json:"delivered"` // all events up to this ID were delivered or skipped
	LastError string    `json:"last_error"`

	Format     string   `json:"format"`
	FailedOnly bool     `json:"failed_only"`
	Headers    []string `json:"headers"` // their names
	HasCA      bool     `json:"has_ca_cert"`
	Skipped    uint64   `json:"skipped"` // the number of events that the receiver refused for good

	// Only the format mail has these. Without actions, it gets the usual alerts instead of all events.
	Mail             *WebhookMail `json:"mail,omitempty"`
	FirstMailPending bool         `json:"first_mail_pending,omitempty"` // the mail that follows the creation is neither sent nor skipped
}

func renderWebhook(view *cluster.View, w *cluster.Webhook) Webhook {
	shown := Webhook{
		ID: w.ID, Name: w.Name, URL: w.URL, Actions: append([]string{}, w.Actions...), Signed: w.Secret != "",
		Created: w.Created.Std(), Delivered: w.Cursor, LastError: w.LastError, Skipped: w.Skipped,
		Format: cmp.Or(string(w.Format), "json"), FailedOnly: w.FailedOnly, HasCA: w.CA != "",
		Headers: append([]string{}, slices.Sorted(maps.Keys(w.Headers))...),
	}
	if m := w.Mail; m != nil {
		shown.Mail, shown.Signed = &WebhookMail{From: m.From, To: m.To, User: m.User}, false
		shown.FirstMailPending = firstMailPending(view, w)
	} else if u, err := usertext.URL(w.URL); err == nil && w.Format != cluster.WebhookJSON {
		shown.URL = u.Scheme + "://" + u.Host + "/..." // the path is the credential
	}
	if _, err := rest.ActionPrefixes(w.Actions...); err != nil && w.LastError == "" { // 0.2.0 stored any filter
		shown.LastError = err.Error()
	}
	return shown
}

func (s *server) listWebhooks(r *http.Request) (any, error) {
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	all := []Webhook{}
	for w := range view.Webhooks() {
		all = append(all, renderWebhook(view, w))
	}
	slices.SortFunc(all, func(a, b Webhook) int { return strings.Compare(a.Name, b.Name) })
	return map[string]any{"webhooks": all}, nil
}

func (s *server) createWebhook(r *http.Request) (any, error) {
	body, err := rest.DecodeStrict[struct {
		Webhook NewWebhook `json:"webhook"`
	}](r)
	if err != nil {
		return nil, err
	}
	req := body.Webhook
	if s.URLs == nil {
		return nil, cluster.Errorf(cluster.Unsupported, "This node does not support webhooks.")
	}
	hook, err := req.webhook(s.URLs)
	if err != nil {
		return nil, err
	}
	res, err := rest.Change(r, s.Backend, &cluster.CreateWebhook{Webhook: hook, Replace: req.Replace})
	if err != nil {
		return nil, err
	}
	view := s.Backend.Local()
	w, ok := view.Webhook(res.IDs[0])
	if !ok {
		return nil, missingWebhook(req.Name)
	}
	return map[string]any{"webhook": renderWebhook(view, w)}, nil
}

func (s *server) deleteWebhook(r *http.Request) (any, error) {
	_, err := rest.Update(r, s.Backend, func(view *cluster.View) (cluster.Op, error) {
		w, ok := view.Webhook(rest.Param(r, "webhook"))
		if found := withShortID(rest.Param(r, "webhook"), view.Webhooks(), func(w *cluster.Webhook) string { return w.ID }); !ok && len(found) == 1 {
			w, ok = found[0], true
		}
		switch {
		case ok:
			return &cluster.DeleteWebhook{ID: w.ID}, nil
		case rest.Repeats(r, view):
			return nil, nil
		}
		return nil, missingWebhook(rest.Param(r, "webhook"))
	})
	return nil, err
}

func missingWebhook(name string) error {
	return cluster.Errorf(cluster.NotFound, "Webhook %.64q could not be found.", name)
}
