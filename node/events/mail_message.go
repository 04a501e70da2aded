package events

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"mime"
	"mime/quotedprintable"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// maxMailedPerAction is how many events of one action a mail lists. It counts the others, so that a
// flood of one kind neither hides nor delays another.
const maxMailedPerAction = 50

// composeMail returns a mail about the events, of which there is at least one.
func composeMail(view *cluster.View, hook *cluster.Webhook, events []*cluster.LogEvent, now time.Time) []byte {
	id := fmt.Sprintf("%d.%d", events[0].ID, events[len(events)-1].ID)
	return formatMail(view, hook, mailContent{id, mailSubject(hook, events), mailText(hook, events)}, now)
}

// mailContent is what distinguishes the mails to one destination.
type mailContent struct{ id, subject, text string }

func mailTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

func formatMail(view *cluster.View, hook *cluster.Webhook, c mailContent, now time.Time) []byte {
	var clusterID string
	if a := view.Authority(); a != nil {
		clusterID = a.ClusterID
	}
	subject := fmt.Sprintf("[Kilonova %.8s] %s", clusterID, c.subject)
	// A mail program would decode a name that looks like an encoded word.
	subject = mime.QEncoding.Encode("utf-8", strings.ReplaceAll(subject, "=?", "= ?"))
	domain := hook.Mail.From[strings.LastIndex(hook.Mail.From, "@")+1:]
	var mail bytes.Buffer
	for _, header := range []string{
		"From: Kilonova <" + hook.Mail.From + ">",
		"To: " + strings.Join(hook.Mail.To, ",\r\n "),
		"Subject: " + strings.ReplaceAll(subject, "?= =?", "?=\r\n =?"),
		"Date: " + now.Format(time.RFC1123Z),
		// A repeated mail has the same ID, by which mailboxes can drop it.
		fmt.Sprintf("Message-ID: <%s.%s@%s>", c.id, hook.ID, domain),
		"Auto-Submitted: auto-generated",
		"X-Auto-Response-Suppress: All",
		"MIME-Version: 1.0",
		"Content-Type: text/plain; charset=utf-8",
		"Content-Transfer-Encoding: quoted-printable",
		"",
	} {
		mail.WriteString(header + "\r\n")
	}
	body := quotedprintable.NewWriter(&mail)
	fmt.Fprintf(body, "%sCluster: %s\nMail destination: %s\nRun \"kilonova events\" to see all events.\n",
		c.text, clusterID, plain(hook.Name, maxSentenceName))
	body.Close()
	return mail.Bytes()
}

// mailSubject names the first failure of a node, or else the first failure, or else the first event.
func mailSubject(hook *cluster.Webhook, events []*cluster.LogEvent) string {
	i := slices.IndexFunc(events, func(e *cluster.LogEvent) bool { return e.Failed && e.ObjectType == "node" })
	if i < 0 {
		i = max(0, slices.IndexFunc(events, func(e *cluster.LogEvent) bool { return e.Failed }))
	}
	subject := mailHeadline(hook, events[i])
	if len(events) > 1 {
		subject += fmt.Sprintf(" (and %d more)", len(events)-1)
	}
	return subject
}

func mailHeadline(hook *cluster.Webhook, e *cluster.LogEvent) string {
	if isCreation(hook, e) {
		return "Mail destination " + quoted(hook.Name, maxSentenceName) + " works"
	}
	return headline(e, quoted)
}

// mailText has a paragraph for each event.
func mailText(hook *cluster.Webhook, events []*cluster.LogEvent) string {
	var text strings.Builder
	count := map[string]int{}
	for _, e := range events {
		if count[e.Action]++; count[e.Action] > maxMailedPerAction {
			continue
		}
		message := plain(eventMessage(e), maxSentenceMessage)
		if isCreation(hook, e) {
			message = "It gets mail about " + cmp.Or(strings.Join(hook.Actions, " "), "failed backups, dead hosts and expiring certificates.")
		}
		fmt.Fprintf(&text, "%s.\n", mailHeadline(hook, e))
		if message != "" {
			fmt.Fprintf(&text, "  %s\n", message)
		}
		fmt.Fprintf(&text, "  %s, event %d, %s\n\n", mailTime(e.Time.Std()), e.ID, e.Action)
	}
	for _, action := range slices.Sorted(maps.Keys(count)) {
		if n := count[action] - maxMailedPerAction; n > 0 {
			fmt.Fprintf(&text, "Further events %s: %d.\n\n", action, n)
		}
	}
	return text.String()
}

func quoted(name string, limit int) string { return `"` + plain(name, limit) + `"` }
