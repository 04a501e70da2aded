package clusterapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// Nothing delivers in this test, so no address is dialed.
func TestWebhooks_ReadMailDestinations(t *testing.T) {
	a := newEventAPI(t)
	const relay, to = `"url":"smtp://relay.test",`, `"mail":{"to":["a@example.org"]}`
	for i, x := range [][2]string{
		{relay + to, `"url":"smtp://relay.test:25"`},
		{relay + to, `"mail":{"from":"a@example.org","to":["a@example.org"]}`},
		{`"url":"SMTPS://Relay.test/",` + to, `"url":"smtps://relay.test:465"`},
		{relay + `"secret":"hunter2","mail":{"to":["a@example.org"],"user":"me"}`, `:587","actions":[],"signed":false`},
		{relay + `"secret":"hunter2","mail":{"to":["A <a@x.test>, root@localhost","a@x.test"],"user":"me@x.test"}`, `"from":"me@x.test","to":["a@x.test","root@localhost"]`},
		{relay + `"mail":{"to":["a@example.org\r\nBcc: b@example.org"]}`, "is not a mail address"},
		{relay + `"mail":{"to":["\"a> b\"@example.org"]}`, "is not a mail address"},
		{relay + `"mail":{"to":["a@example.org"],"from":"a\nb@example.org"}`, "is not one mail address"},
		{relay + `"format":"mail"`, "at least one recipient"},
		{relay + `"secret":"hunter2",` + to, "both a user and a password"},
		{relay + `"actions":["*"],` + to, "cannot carry all events"},
		{`"url":"smtp://me:hunter2@relay.test",` + to, "only a host and a port"},
		{`"url":"smtp://relay.test:465",` + to, "needs smtps://"},
		{`"url":"https://relay.test",` + to, "does not begin with smtp://"},
		{`"url":"smtp://[fe80::1]",` + to, "link-local"},
	} {
		_, _, text := a.ask("POST", "/webhooks", "admin", fmt.Sprintf(`{"webhook":{"name":"h%d",%s}}`, i, x[0]))
		if !strings.Contains(text, x[1]) || strings.Contains(text, "hunter2") {
			t.Errorf("%s gives %s", x[0], text)
		}
	}
	hook, _ := a.Local().Webhook("h0") // this API has no auditor, so the test records the creation
	a.Must(&cluster.RecordEvents{Events: []cluster.ReportedEvent{{Audit: cluster.Audit{Action: "webhook.create", Object: hook.ID}}}})
	for _, want := range []int{1, 0} {
		if _, _, text := a.ask("GET", "/webhooks", "admin", ""); strings.Count(text, `"first_mail_pending":true`) != want {
			t.Errorf("want %d pending first mails in %s", want, text)
		}
		a.Must(&cluster.AdvanceWebhook{ID: hook.ID, Cursor: a.Local().LastEventID()})
	}
}
