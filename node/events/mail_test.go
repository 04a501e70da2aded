package events

import (
	"context"
	"io"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

var mailHook = cluster.Webhook{
	ID: "h", Name: "ops", URL: "smtp://relay.test:25", Format: cluster.WebhookMail,
	Mail: &cluster.MailEnvelope{From: "cloud@example.org", To: []string{"ops@example.org"}},
}

func startMail(t *testing.T, dial func(context.Context, string) (net.Conn, error)) *testCluster {
	c := newTestCluster(t)
	c.do(t, &cluster.CreateWebhook{Webhook: mailHook})
	t.Cleanup(start(t, (&Dispatcher{Cluster: c, DialMail: dial, Failures: new(counter), Log: discard}).Run))
	return c
}

// fail records n failures.
func (c *testCluster) fail(t *testing.T, n int, a cluster.Audit) {
	c.do(t, &cluster.RecordEvents{Events: slices.Repeat([]cluster.ReportedEvent{{Failed: true, Audit: a}}, n)})
}

func readMail(t *testing.T, text string) (header mail.Header, subject, body string) {
	t.Helper()
	m, err := mail.ReadMessage(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	subject, _ = new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
	decoded, _ := io.ReadAll(quotedprintable.NewReader(m.Body))
	return m.Header, subject, string(decoded)
}

// After the first mail, events that are no alerts come, and then a storm with a dead host at its end.
func TestMail_SendsAlertsAtMostOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := new(mailServer)
		c := startMail(t, server.dial)
		c.do(t, &cluster.RecordEvents{Events: []cluster.ReportedEvent{{Audit: cluster.Audit{Action: "webhook.create", Object: "h"}}}})
		time.Sleep(time.Second)
		c.record(t, "backup.completed", "node.up", "webhook.create")
		c.fail(t, 1, cluster.Audit{Action: "backup.create", Request: "req-1"})
		c.fail(t, 1, cluster.Audit{Action: "server.error"})
		time.Sleep(time.Hour)
		if mails, _ := server.take(); len(mails) != 1 || !strings.Contains(mails[0], `Mail destination "ops" works`) {
			t.Fatalf("the first mails are %q", mails)
		}
		for range 30 {
			c.fail(t, 10, cluster.Audit{Action: "backup.failed", ObjectType: "backup"})
			time.Sleep(time.Second)
		}
		c.fail(t, 1, cluster.Audit{Action: "node.down", ObjectType: "node", Object: "n9"})
		time.Sleep(30 * time.Second)
		if mails, _ := server.take(); len(mails) != 1 {
			t.Fatalf("the first minute had %d mails", len(mails))
		}
		time.Sleep(time.Hour)
		mails, _ := server.take()
		if len(mails) != 1 {
			t.Fatalf("%d mails followed", len(mails))
		}
		if _, subject, body := readMail(t, mails[0]); !strings.Contains(subject, `Host "n9" stopped answering (and 2`) ||
			!strings.Contains(body, `Host "n9"`) || !strings.Contains(body, "Further events backup.failed: ") {
			t.Errorf("the mail is %s", mails[0])
		}
	})
}

func TestMail_SkipsEventsOnlyAfterPermanentRefusals(t *testing.T) {
	for _, x := range []struct {
		down    bool
		replies map[string]string
		err     string
		skipped uint64
	}{
		{true, nil, "connection refused", 0},
		{false, map[string]string{".": "451 later"}, "451 later", 0},
		{false, map[string]string{".": "554 spam"}, "the message: 554 spam", 1},
		{false, map[string]string{"RCPT TO:<ops@example.org>": "550 unknown"}, "550 unknown", 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			server := &mailServer{down: x.down, replies: x.replies}
			c := startMail(t, server.dial)
			c.fail(t, 1, cluster.Audit{Action: "backup.tested"})
			time.Sleep(time.Hour)
			if hook, _ := c.Local().Webhook("h"); hook.Skipped != x.skipped || !strings.Contains(hook.LastError, x.err) {
				t.Errorf("%s: the destination is %+v", x.err, hook)
			}
			server.set(false, nil)
			c.fail(t, 1, cluster.Audit{Action: "node.declared_dead"})
			time.Sleep(time.Hour)
			mails, _ := server.take()
			all := strings.Join(mails, "")
			if hook, _ := c.Local().Webhook("h"); hook.LastError != "" || !strings.Contains(all, "declared dead") ||
				strings.Contains(all, "restore test") != (x.skipped == 0) || strings.Contains(all, "receives events again") != (x.skipped > 0) {
				t.Errorf("%s: the error is %q, and the mails are %s", x.err, hook.LastError, all)
			}
		})
	}
}

func TestMail_SendsStorageAlertsByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &mailServer{}
		c := startMail(t, server.dial)
		for kind, want := range map[cluster.StorageAlertKind]string{
			cluster.AlertSpace: "is low on space", cluster.AlertUnavailable: "cannot be used",
			cluster.AlertDisk: "has a failing disk", cluster.AlertMirror: "has a degraded mirror",
		} {
			c.Must(&cluster.ReportStorageAlert{Alert: cluster.StorageAlert{Node: c.Node.ID, Kind: kind, Subject: "fast"}})
			time.Sleep(2 * mailPause)
			if mails, _ := server.take(); !strings.Contains(strings.Join(mails, ""), want) {
				t.Errorf("the mails lack %q: %s", want, mails)
			}
		}
	})
}

func TestMail_GivesUpOnASilentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startMail(t, func(context.Context, string) (net.Conn, error) { conn, _ := net.Pipe(); return conn, nil })
		c.fail(t, 1, cluster.Audit{Action: "node.down"})
		time.Sleep(time.Minute)
		if hook, _ := c.Local().Webhook("h"); !strings.Contains(hook.LastError, "did not respond in time") {
			t.Errorf("the error is %q", hook.LastError)
		}
	})
}

func TestComposeMail_KeepsUsersTextAsText(t *testing.T) {
	view := newTestCluster(t).Local()
	for name, want := range map[string]string{
		"a\r\nBcc: x@example.org": `"a  Bcc: x@example.org"`,
		"=?utf-8?q?a=0Ab?=":       `"= ?utf-8?q?a=0Ab?="`,
		strings.Repeat("💾", 255):  strings.Repeat("💾", 79) + "…",
	} {
		e := &cluster.LogEvent{Action: "backup.failed", Failed: true, ObjectType: "backup", ObjectName: name, ProjectName: name, Message: "ü\r\n.\r\nQUIT"}
		text := string(composeMail(view, &mailHook, []*cluster.LogEvent{e}, time.Now()))
		header, subject, body := readMail(t, text)
		_, err := header.Date()
		if err != nil || len(header) != 10 || !strings.Contains(subject, want) || !strings.Contains(body, "ü  .  QUIT") ||
			slices.ContainsFunc(strings.Split(text, "\r\n"), func(line string) bool { return len(line) > 998 }) {
			t.Errorf("the subject is %q in %s", subject, text)
		}
	}
}

func TestIsAlert_IncludesTheFailuresOfStandbys(t *testing.T) {
	for action, failed := range map[string]bool{"standby.too_old": true, "standby.blocked": true, "server.taken_over": true, "standby.caught_up": false} {
		if got := isAlert(&cluster.LogEvent{Action: action, Failed: failed}); got != failed {
			t.Errorf("%s is mailed: %v", action, got)
		}
	}
}
