package rest_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"unicode"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// refuse returns the advice and the body with which a caller gets a refusal.
func refuse(t *testing.T, c *resttest.Cloud, token string, refusal error) (advice rest.Advice, body string) {
	t.Helper()
	fail := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { rest.NovaErrors.Fail(w, r, refusal) })
	r, w := httptest.NewRequest(http.MethodGet, "/x", nil), httptest.NewRecorder()
	r.Header.Set(rest.TokenHeader, token)
	rest.RequestID("compute")(rest.Authenticate(c, c, rest.NovaErrors)(fail)).ServeHTTP(w, r)
	if header := w.Header().Get("X-Kilonova-Advice"); header != "" {
		if err := json.Unmarshal([]byte(header), &advice); err != nil {
			t.Fatalf("the header is %s: %v", header, err)
		}
		if strings.ContainsFunc(header, func(c rune) bool { return c < ' ' || c >= unicode.MaxASCII }) {
			t.Errorf("the header is not printable ASCII: %q", header)
		}
	}
	return advice, w.Body.String()
}

// Each caller gets only a remedy that its role allows, for an object that exists and that it sees.
func TestAdvice_OffersOnlyWhatTheCallerMayDo(t *testing.T) {
	c := resttest.NewCloud(t)
	demo, node, hostile := string(c.Projs["demo"]), string(c.Node.ID), rest.NewHexID()
	c.Must(&cluster.PutProject{Project: cluster.Project{ID: cluster.ProjectID(hostile), Name: "a; rm $(b)"}})
	for _, test := range []struct {
		token        string
		remedy       cluster.Remedy
		target, cure string
	}{
		{"admin", cluster.RemedyStartCluster, "", "kilonova cluster start"},
		{"demo", cluster.RemedyStartCluster, "", ""},
		{"admin", cluster.RemedyConfirmDead, node, "kilonova node confirm-dead node-1"},
		{"demo", cluster.RemedyConfirmDead, node, ""},
		{"admin", cluster.RemedyConfirmDead, "gone", ""},
		{"admin", cluster.RemedyRaiseQuota, demo, "kilonova quota set demo --QUOTA LIMIT"},
		{"viewer", cluster.RemedyRaiseQuota, demo, "kilonova quota show demo"},
		{"other", cluster.RemedyRaiseQuota, demo, ""},
		{"admin", cluster.RemedyReclaim, hostile, "kilonova standby reclaim " + hostile},
		{"admin", "of_a_later_release", "", ""},
	} {
		advice, _ := refuse(t, c, test.token, cluster.Errorf(cluster.Conflict, "No.").WithRemedy(test.remedy, test.target))
		if advice.Cure != test.cure || (advice.Remedy == nil) != (test.cure == "") {
			t.Errorf("for %s, %s gets %+v, want %q", test.remedy, test.token, advice, test.cure)
		}
	}
}

// The body keeps the command for OpenStack's clients. The plain text has none, and hides hosts as the message does.
func TestAdvice_LeavesTheCommandInTheMessage(t *testing.T) {
	c := resttest.NewCloud(t)
	refusal := cluster.Errorf(cluster.Conflict, "Server “bücher🙂\r\n” is on node %s. Move it", c.Node.ID).WithHint(" with `kilonova move`.")
	for token, host := range map[string]string{"admin": "node node-1", "demo": "a host"} {
		advice, body := refuse(t, c, token, refusal)
		if advice.Text != "Server “bücher🙂\r\n” is on "+host+". Move it." || !strings.Contains(body, host+". Move it with `kilonova move`.") {
			t.Errorf("%s gets %q and the body %s", token, advice.Text, body)
		}
	}
}

// A refusal of an earlier release has no advice, and a proxy would reject a very long header.
func TestAdvice_IsLeftOutIfEmptyOrTooLong(t *testing.T) {
	c := resttest.NewCloud(t)
	for _, refusal := range []error{
		cluster.Errorf(cluster.Conflict, "Run `kilonova x`."),
		cluster.Errorf(cluster.Conflict, "Run `kilonova x`.").Plainly("%s", strings.Repeat("ü", 1000)),
	} {
		if advice, body := refuse(t, c, "admin", refusal); advice != (rest.Advice{}) || !strings.Contains(body, "Run `kilonova x`.") {
			t.Errorf("got %+v and the body %s", advice, body)
		}
	}
}
