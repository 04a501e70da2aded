package clusterapi

import (
	"cmp"
	"errors"
	"net"
	"net/mail"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// maxMailAddress is the length of the longest address that SMTP carries (RFC 5321, 4.5.3.1.3).
const maxMailAddress = 254

// WebhookMail says from and to whom the mail of a webhook with the format mail goes.
type WebhookMail struct {
	From string   `json:"from,omitempty"` // by default User if that is an address, or else the first recipient
	To   []string `json:"to"`
	User string   `json:"user,omitempty"` // its password is the webhook's secret
}

// isMail reports whether the request is for a mail destination.
func (req *NewWebhook) isMail() bool {
	return req.Mail != nil || strings.EqualFold(strings.TrimSpace(req.Format), string(cluster.WebhookMail)) ||
		strings.HasPrefix(strings.ToLower(usertext.Trim(req.URL)), "smtp")
}

// readMail completes a webhook from the request for a mail destination.
func (req *NewWebhook) readMail(w *cluster.Webhook, urls URLChecker) (err error) {
	switch format := strings.ToLower(strings.TrimSpace(req.Format)); {
	case format != "" && format != string(cluster.WebhookMail):
		return cluster.Errorf(cluster.Invalid, "A mail server and recipients need the format mail.")
	case req.Mail == nil || len(req.Mail.To) == 0:
		return cluster.Errorf(cluster.Invalid, "Mail needs at least one recipient.")
	case len(req.Headers) > 0:
		return cluster.Errorf(cluster.Invalid, "Headers cannot be set for mail.")
	case (strings.TrimSpace(req.Mail.User) == "") != (req.Secret == ""):
		return cluster.Errorf(cluster.Invalid, "A login at the mail server needs both a user and a password.")
	case len(req.Actions) > 0 && len(w.Actions) == 0:
		return cluster.Errorf(cluster.Invalid, "Mail cannot carry all events. Name the actions, or name none to get the usual alerts.")
	}
	w.Format = cluster.WebhookMail
	if w.Mail, err = req.Mail.envelope(); err != nil {
		return err
	}
	if w.URL, err = mailServerURL(req.URL, w.Mail.User != ""); err == nil {
		err = urls.CheckURL(w.URL)
	}
	if err != nil {
		return cluster.Errorf(cluster.Invalid, "The mail server's URL cannot be used: %v.", err)
	}
	return nil
}

// mailServerURL returns the URL to store, which always has a port. Its errors do not repeat the text.
func mailServerURL(text string, login bool) (string, error) {
	scheme, rest, _ := strings.Cut(usertext.Trim(text), "://")
	if scheme = strings.ToLower(scheme); scheme != "smtp" && scheme != "smtps" {
		return "", errors.New("it does not begin with smtp:// or smtps://")
	}
	if strings.ContainsAny(strings.TrimSuffix(rest, "/"), "@/?#") {
		return "", errors.New("it must have only a host and a port, and the user and the password are given separately")
	}
	u, err := usertext.URL("http://" + rest)
	if err != nil {
		return "", err
	}
	port := "25"
	switch {
	case strings.Contains(u.Hostname(), ":") && !strings.HasPrefix(u.Host, "["):
		return "", errors.New("an IPv6 address must be in square brackets")
	case scheme == "smtp" && u.Port() == "465":
		return "", errors.New("port 465 needs smtps://")
	case scheme == "smtps":
		port = "465"
	case login:
		port = "587"
	}
	return (&url.URL{Scheme: scheme, Host: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))}).String(), nil
}

func (m *WebhookMail) envelope() (*cluster.MailEnvelope, error) {
	e := &cluster.MailEnvelope{User: strings.TrimSpace(m.User)}
	for _, text := range m.To {
		addresses, ok := mailAddresses(text)
		if !ok {
			return nil, cluster.Errorf(cluster.Invalid, "The recipient %.80q is not a mail address in ASCII, such as ops@example.com.", text)
		}
		for _, a := range addresses {
			if !slices.Contains(e.To, a) {
				e.To = append(e.To, a)
			}
			if len(e.To) > cluster.MaxMailRecipients {
				return nil, cluster.Errorf(cluster.Invalid, "Mail can have at most %d recipients.", cluster.MaxMailRecipients)
			}
		}
	}
	switch from, ok := mailAddresses(cmp.Or(m.From, e.User)); {
	case ok && len(from) == 1:
		e.From = from[0]
	case m.From == "":
		e.From = e.To[0]
	default:
		return nil, cluster.Errorf(cluster.Invalid, "The sender %.80q is not one mail address in ASCII, such as cloud@example.com.", m.From)
	}
	return e, nil
}

// mailAddresses reads a list of addresses, and drops the display names. What it returns needs no
// quoting in a header or in an SMTP command.
func mailAddresses(text string) (addresses []string, ok bool) {
	list, err := mail.ParseAddressList(usertext.Trim(text))
	if err != nil { // Outlook separates addresses with semicolons, and ends a list with one.
		list, err = mail.ParseAddressList(strings.ReplaceAll(strings.TrimSuffix(usertext.Trim(text), ";"), ";", ","))
	}
	for _, a := range list {
		if len(a.Address) > maxMailAddress || strings.ContainsFunc(a.Address, func(r rune) bool { return r > unicode.MaxASCII }) ||
			(&mail.Address{Address: a.Address}).String() != "<"+a.Address+">" {
			return nil, false
		}
		addresses = append(addresses, a.Address)
	}
	return addresses, err == nil && len(addresses) > 0
}

// firstMailPending reports whether the event of a mail destination's creation, which makes its first
// mail, is neither delivered nor skipped. The command that created it may have logged other events first.
func firstMailPending(view *cluster.View, w *cluster.Webhook) bool {
	for e := range view.Events("", w.Cursor) {
		if created := e.Action == "webhook.create" && e.Object == w.ID; created || e.Time > w.Created {
			return created
		}
	}
	return false
}
