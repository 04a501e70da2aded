package clusterapi

import (
	"encoding/base64"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/usertext"
)

// NewWebhook is the body of a request to create a webhook, below the key "webhook".
type NewWebhook struct {
	Name       string            `json:"name"`
	URL        string            `json:"url"` // a user and a password in it become an Authorization header
	Secret     string            `json:"secret,omitempty"`
	Actions    []string          `json:"actions,omitempty"`
	Format     string            `json:"format,omitempty"` // json, slack, mattermost, discord or mail; by default from the URL
	FailedOnly bool              `json:"failed_only,omitempty"`
	Headers    map[string]string `json:"headers,omitempty"`
	CACert     string            `json:"ca_cert,omitempty"` // replaces the leader's trust store
	Mail       *WebhookMail      `json:"mail,omitempty"`    // for an smtp or smtps URL

	// Replace takes the place of the webhook with the same name, and its undelivered events.
	Replace bool `json:"replace,omitempty"`
}

var (
	discordPath    = lazyregexp.New(`^/api(/v\d+)?/webhooks/\d{17,}/[\w-]+/?$`)
	mattermostPath = lazyregexp.New(`/hooks/[a-z0-9]{26}$`)
	headerName     = lazyregexp.New("^[a-zA-Z0-9!#$%&'*+.^_`|~-]+$") // a token of RFC 9110
)

// reservedHeaders are set by the sender, or belong to the connection.
var reservedHeaders = []string{
	"Connection", "Content-Encoding", "Content-Length", "Expect", "Host", "Te", "Trailer", "Transfer-Encoding", "Upgrade", "X-Kilonova-Signature",
}

// webhook reads a request.
func (req *NewWebhook) webhook(urls URLChecker) (cluster.Webhook, error) {
	w := cluster.Webhook{ID: rest.NewUUID(), Name: req.Name, Secret: req.Secret, FailedOnly: req.FailedOnly}
	var err error
	if slices.ContainsFunc(req.Actions, func(text string) bool { return strings.Trim(text, ", \t") == "" }) {
		return w, cluster.Errorf(cluster.Invalid, "The webhook's actions must not be empty.")
	}
	if w.Actions, err = rest.ActionPrefixes(req.Actions...); err != nil {
		return w, err
	}
	if strings.TrimSpace(req.CACert) != "" {
		if w.CA, err = usertext.CABundle([]byte(req.CACert)); err != nil {
			return w, cluster.Errorf(cluster.Invalid, "The CA certificate cannot be used: %v.", err)
		}
	}
	if req.isMail() {
		err = req.readMail(&w, urls)
	} else {
		err = req.readHTTP(&w, urls)
	}
	return w, err
}

// readHTTP completes a webhook from the request for an HTTP endpoint.
func (req *NewWebhook) readHTTP(w *cluster.Webhook, urls URLChecker) error {
	u, err := usertext.URL(req.URL)
	var user *url.Userinfo
	if err == nil {
		user, u.User = u.User, nil
		w.URL = u.String()
		err = urls.CheckURL(w.URL)
	}
	if err != nil {
		return cluster.Errorf(cluster.Invalid, "The webhook's URL cannot be used: %v.", err)
	}
	if w.Headers, err = webhookHeaders(req.Headers, user); err != nil {
		return err
	}
	if w.CA != "" && u.Scheme != "https" {
		return cluster.Errorf(cluster.Invalid, "A CA certificate needs an https URL.")
	}
	switch format := strings.ToLower(strings.TrimSpace(req.Format)); {
	case format == "" && req.Secret == "": // no chat service checks a signature
		w.Format = formatOf(u)
	case format != "json":
		w.Format = cluster.WebhookFormat(format)
	}
	return nil
}

// formatOf recognizes the URLs of chat services.
func formatOf(u *url.URL) cluster.WebhookFormat {
	switch {
	case u.Hostname() == "hooks.slack.com", u.Hostname() == "hooks.slack-gov.com":
		return cluster.WebhookSlack
	case discordPath.MatchString(u.Path):
		return cluster.WebhookDiscord
	case mattermostPath.MatchString(u.Path):
		return cluster.WebhookMattermost
	}
	return cluster.WebhookJSON
}

// webhookHeaders returns the headers to store. Its errors repeat no value, and no name that is not one.
func webhookHeaders(given map[string]string, user *url.Userinfo) (map[string]string, error) {
	headers := map[string]string{}
	if user != nil {
		password, _ := user.Password()
		headers["Authorization"] = "Basic " + base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password))
	}
	for _, typed := range slices.Sorted(maps.Keys(given)) {
		name, value := http.CanonicalHeaderKey(strings.TrimSpace(typed)), strings.TrimSpace(given[typed])
		switch {
		case !headerName.MatchString(name):
			return nil, cluster.Errorf(cluster.Invalid, "The name of a header must consist of letters, digits and hyphens.")
		case slices.Contains(reservedHeaders, name):
			return nil, cluster.Errorf(cluster.Invalid, "The header %s cannot be set.", name)
		case headers[name] != "":
			return nil, cluster.Errorf(cluster.Invalid, "The header %.64s is given twice. A password in the URL counts as Authorization.", name)
		case value == "" || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r == 0x7f }):
			return nil, cluster.Errorf(cluster.Invalid, "The header %.64s needs a value of one line.", name)
		}
		headers[name] = value
	}
	if len(headers) == 0 {
		return nil, nil
	}
	return headers, nil
}
