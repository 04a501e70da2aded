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

var ListWebhooks = route("GET /webhooks", forAdmins, classRead, (*call).listWebhooks,
	spec{reply: "webhooks", summary: "List the webhooks", doc: "events.md#webhooks"})

func (c *call) listWebhooks() ([]Webhook, error) {
	all := []Webhook{}
	for w := range c.view.Webhooks() {
		all = append(all, renderWebhook(c.view, w))
	}
	slices.SortFunc(all, func(a, b Webhook) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

var CreateWebhook = bodyRoute("POST /webhooks", forAdmins, classSlow, (*call).createWebhook,
	spec{body: "webhook", reply: "webhook", status: http.StatusCreated, bodyLimit: rest.MaxBodyWithCA, noBarrier: true,
		summary: "Create a webhook", doc: "events.md#webhooks"})

func (c *call) createWebhook(req NewWebhook) (Webhook, error) {
	if c.URLs == nil {
		return Webhook{}, cluster.Errorf(cluster.Unsupported, "This node does not support webhooks.")
	}
	hook, err := req.webhook(c.URLs)
	if err != nil {
		return Webhook{}, err
	}
	res, err := rest.Change(c.r, c.Backend, &cluster.CreateWebhook{Webhook: hook, Replace: req.Replace})
	if err != nil {
		return Webhook{}, err
	}
	view := c.Backend.Local()
	w, ok := view.Webhook(res.IDs[0])
	if !ok {
		return Webhook{}, missingWebhook(req.Name)
	}
	return renderWebhook(view, w), nil
}

var DeleteWebhook = action("DELETE /webhooks/{webhook}", forAdmins, classWrite, (*call).deleteWebhook,
	spec{summary: "Delete a webhook"})

func (c *call) deleteWebhook() error {
	_, err := rest.Update(c.r, c.Backend, func(view *cluster.View) (cluster.Op, error) {
		w, ok := view.Webhook(rest.Param(c.r, "webhook"))
		if found := withShortID(rest.Param(c.r, "webhook"), view.Webhooks(), func(w *cluster.Webhook) string { return w.ID }); !ok && len(found) == 1 {
			w, ok = found[0], true
		}
		switch {
		case ok:
			return &cluster.DeleteWebhook{ID: w.ID}, nil
		case rest.Repeats(c.r, view):
			return nil, nil
		}
		return nil, missingWebhook(rest.Param(c.r, "webhook"))
	})
	return err
}

func missingWebhook(name string) error {
	return cluster.Errorf(cluster.NotFound, "Webhook %.64q could not be found.", name)
}
