package clusterfile

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

const webhooksPath = "/cluster/v1/webhooks"

// receiver is what mail destinations and webhooks have in common.
type receiver struct {
	Actions    []string `json:"actions" export:"always" doc:"Only the events whose actions begin with one of these."`
	FailedOnly bool     `json:"failed_only" export:"always"`
	CA         string   `json:"ca_cert" as:"pem" doc:"The CA certificates in PEM format."`
}

func receiverKind(key, noun, doc string, mail bool) *kind {
	return &kind{key: key, noun: noun, doc: doc, remove: deleteAt(webhooksPath), names: func(v *cluster.View) map[string]bool {
		return namesOf(v.Webhooks(), func(w *cluster.Webhook) (string, bool) { return w.Name, (w.Mail != nil) == mail })
	}}
}

// replaceReceiver creates or replaces a webhook in one request. The secrets that the cluster has
// stored go only to the receiver that they were given for.
func (c *client) replaceReceiver(name, id string, want receiver, fields object, secrets ...secret) {
	fields["name"], fields["actions"], fields["failed_only"], fields["ca_cert"] = name, want.Actions, want.FailedOnly, want.CA
	old, existed := c.view().Webhook(id)
	fields["replace"] = existed
	c.do("POST", webhooksPath, object{"webhook": fields})
	next, created := c.view().Webhook(name)
	stored := slices.ContainsFunc(secrets, func(s secret) bool { return !s.given && s.value != "" })
	if existed && created && stored && (next.URL != old.URL || storedPEM(next.CA) != storedPEM(old.CA)) { // The rehearsal finds this.
		c.refuse("Its address or its CA changes, so the files of its secrets are needed.")
	}
}

type mailDestination struct {
	Server   string   `json:"server" rule:"stays" doc:"HOST[:PORT] or smtps://HOST[:PORT]"`
	To       []string `json:"to" rule:"stays"`
	From     string   `json:"from"`
	User     string   `json:"user"`
	Password secret   `json:"password_file"`
	receiver
}

func mailKind() *kind {
	return withType(receiverKind("mail", "mail destination", "Who gets alerts by mail.", true), access[mailDestination]{
		get: func(v *cluster.View, name string) (mailDestination, string) {
			w, ok := v.Webhook(name)
			if !ok || w.Mail == nil {
				return mailDestination{}, ""
			}
			return mailDestination{w.URL, w.Mail.To, w.Mail.From, w.Mail.User, secret{value: w.Secret}, receiver{w.Actions, w.FailedOnly, storedPEM(w.CA)}}, w.ID
		},
		put: func(c *client, name, id string, _, want mailDestination) {
			if want.User == "" && !want.Password.given {
				want.Password = secret{}
			}
			c.replaceReceiver(name, id, want.receiver, object{
				"url": usertext.MailURL(want.Server), "format": cluster.WebhookMail, "secret": want.Password.value,
				"mail": object{"to": want.To, "from": want.From, "user": want.User},
			}, want.Password)
		},
	})
}

type webhook struct {
	URL       string            `json:"url" rule:"stays"`
	SecretURL secret            `json:"url_file" doc:"The path of a file with the URL, if that holds a token."`
	Format    string            `json:"format" of:"json slack mattermost discord" rule:"stays" doc:"By default, the URL decides."`
	Secret    secret            `json:"secret_file"`
	Headers   map[string]secret `json:"header_files" keys_as:"header" rule:"stays" doc:"For each header, the path of a file with its value."`
	receiver
}

// mayHoldToken reports whether a webhook's URL has a part that could be a credential.
func mayHoldToken(w *cluster.Webhook) bool {
	const longestWord = 15
	u, err := url.Parse(w.URL)
	return err != nil || w.Format != cluster.WebhookJSON || u.RawQuery != "" || u.User != nil ||
		slices.ContainsFunc(strings.Split(u.Path, "/"), func(part string) bool { return len(part) > longestWord })
}

func webhookKind() *kind {
	return withType(receiverKind("webhooks", "webhook", "Where events are sent.", false), access[webhook]{get: getWebhook, put: putWebhook})
}

func getWebhook(v *cluster.View, name string) (webhook, string) {
	w, ok := v.Webhook(name)
	if !ok || w.Mail != nil {
		return webhook{}, ""
	}
	out := webhook{w.URL, secret{}, cmp.Or(string(w.Format), "json"), secret{value: w.Secret}, map[string]secret{}, receiver{w.Actions, w.FailedOnly, storedPEM(w.CA)}}
	if mayHoldToken(w) {
		out.URL, out.SecretURL.value = "", w.URL
	}
	for header, value := range w.Headers {
		out.Headers[header] = secret{value: value}
	}
	return out, w.ID
}

func putWebhook(c *client, name, id string, have, want webhook) {
	address := cmp.Or(want.URL, want.SecretURL.value)
	if want.SecretURL.given && want.SecretURL.value != "" {
		if address = want.SecretURL.value; want.URL != have.URL {
			c.refuse("A webhook has either url or url_file.")
		}
	}
	if stored := want.URL == "" && !want.SecretURL.given; stored && id != "" && (want.Format != have.Format || want.CA != have.CA) {
		c.refuse("Its format or its CA changes, so the file of its URL is needed.") // The API shows the URL of the format json.
	}
	headers, secrets := map[string]string{}, []secret{want.Secret}
	u, err := url.Parse(address)
	for header, s := range want.Headers {
		if fromURL := header == "Authorization" && !s.given && err == nil && u.User != nil; s.value != "" && !fromURL {
			headers[header], secrets = s.value, append(secrets, s)
		}
	}
	c.replaceReceiver(name, id, want.receiver, object{"url": address, "format": want.Format, "secret": want.Secret.value, "headers": headers}, secrets...)
}
