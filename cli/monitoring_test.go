package cli

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// tokenOf logs a user in to a project.
func (c *cli) tokenOf(user, password, project string) string {
	c.t.Helper()
	const domain = `"domain":{"name":"Default"}`
	status, header, body := c.request(http.MethodPost, "/identity/v3/auth/tokens", fmt.Sprintf(
		`{"auth":{"identity":{"methods":["password"],"password":{"user":{"name":%q,"password":%q,%s}}},"scope":{"project":{"name":%q,%[3]s}}}}`,
		user, password, domain, project))
	if status != http.StatusCreated {
		c.t.Fatalf("log in as %s: %d %s", user, status, body)
	}
	return header.Get("X-Subject-Token")
}

func (c *cli) adminToken() string {
	c.t.Helper()
	var file struct {
		Clouds map[string]struct{ Auth struct{ Password string } }
	}
	text, err := os.ReadFile(filepath.Join(c.dir, "clouds.yaml"))
	if err == nil {
		err = yaml.Unmarshal(text, &file)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return c.tokenOf("admin", file.Clouds["kilonova"].Auth.Password, "admin")
}

// checkMonitoringFiles checks that the alert rules and the dashboard use only metrics that a node
// exports, and select them only by labels that they have.
func checkMonitoringFiles(t *testing.T, exported map[string]metric) {
	t.Helper()
	selector, matcher := regexp.MustCompile(`(kilonova_\w+)(\{[^}]*\})?`), regexp.MustCompile(`(\w+)[=!]`)
	for _, file := range []string{"alerts.yml", "alerts_test.yml", "dashboard.json"} {
		text, err := os.ReadFile("../packaging/monitoring/" + file)
		uses := selector.FindAllStringSubmatch(string(text), -1)
		if err != nil || len(uses) == 0 {
			t.Fatalf("found %d metrics in %s: %v", len(uses), file, err)
		}
		for _, use := range uses {
			m, ok := exported[use[1]]
			if !ok {
				m = exported[strings.TrimSuffix(strings.TrimSuffix(use[1], "_count"), "_bucket")]
				ok = m.kind == "histogram"
			}
			if !ok {
				t.Errorf("%s uses %s, which the node does not export", file, use[1])
			}
			for _, label := range matcher.FindAllStringSubmatch(use[2], -1) {
				if l := label[1]; ok && l != "job" && l != "instance" && !slices.Contains(m.labels, "`"+l+"`") {
					t.Errorf("%s selects %s by %s, which it does not have", file, use[1], l)
				}
			}
		}
	}
}

// Two projects have a server each. A scrape names only those that its credentials may see.
func TestMetrics_NameServersOnlyToThoseWhoMaySeeThem(t *testing.T) {
	c := startNode(t)
	c.furnish()
	c.must("server create ours --image debian --flavor small --network lan --wait")
	admin := c.adminToken()
	// call returns the first ID in the response.
	call := func(token, method, path, body string) string {
		t.Helper()
		status, _, text := c.request(method, path, body, "X-Auth-Token", token)
		if status/100 != 2 {
			t.Fatalf("%s %s: %d %s", method, path, status, text)
		}
		var res map[string]struct{ ID string }
		_ = json.Unmarshal([]byte(text), &res) // lists have another shape
		for _, object := range res {
			if object.ID != "" {
				return object.ID
			}
		}
		return regexp.MustCompile(`[0-9a-f]{32}`).FindString(text)
	}
	project := call(admin, "POST", "/identity/v3/projects", `{"project":{"name":"tenant"}}`)
	user := call(admin, "POST", "/identity/v3/users", `{"user":{"name":"bob","password":"correct horse"}}`)
	call(admin, "PUT", "/identity/v3/projects/"+project+"/users/"+user+"/roles/"+call(admin, "GET", "/identity/v3/roles?name=member", ""), "")
	bob := c.tokenOf("bob", "correct horse", "tenant")
	call(bob, "POST", "/compute/v2.1/servers", fmt.Sprintf(`{"server":{"name":"theirs","imageRef":%q,"flavorRef":%q,"networks":[{"uuid":%q}]}}`,
		c.one("image show debian")["id"], c.one("flavor show small")["id"], c.one("network show lan")["id"]))

	c.scheduleBackups()

	const secret = "a secret of some length"
	credentials := "/identity/v3/users/" + user + "/application_credentials"
	credential := func(name, rules string) string {
		return call(bob, "POST", credentials, fmt.Sprintf(`{"application_credential":{"name":%q,"secret":%q,"access_rules":[%s]}}`, name, secret, rules))
	}
	plain, deleted := credential("plain", ""), credential("deleted", "")
	call(bob, "DELETE", credentials+"/"+deleted, "")
	basic := func(id, secret string) []string {
		return []string{"Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte(id+":"+secret))}
	}
	for _, scrape := range []struct {
		who     string
		headers []string
		want    string // the status, and the names in the response
	}{
		{"nobody", nil, "401"},
		{"a proxy's user", basic("alice", "x"), "401"},
		{"an administrator", []string{"X-Auth-Token", admin}, "200 ours theirs tenant all"},
		{"a member", []string{"X-Auth-Token", bob}, "200 theirs tenant"},
		{"a member's credential", basic(plain, secret), "200 theirs tenant"},
		{"a credential for metrics", basic(credential("metrics", `{"service":"metrics","method":"GET","path":"/metrics"}`), secret), "200 theirs tenant"},
		{"a credential for compute", basic(credential("compute", `{"service":"compute","method":"GET","path":"/**"}`), secret), "401"},
		{"a wrong secret", basic(plain, "wrong"), "401"},
		{"a deleted credential", basic(deleted, secret), "401"},
		{"a forged token", []string{"X-Auth-Token", "forged"}, "401"},
	} {
		status, _, text := c.request(http.MethodGet, "/metrics", "", scrape.headers...)
		got := fmt.Sprint(status)
		for _, name := range []string{"ours", "theirs", "tenant", "all"} { // The last is the administrator's backup schedule.
			if strings.Contains(text, `"`+name+`"`) {
				got += " " + name
			}
		}
		others := regexp.MustCompile(`(?m)^(go_|process_|kilonova_(node|raft|http))`).MatchString(text)
		if got != scrape.want || others != (scrape.who == "an administrator") {
			t.Errorf("%s gets %q, want %q; it gets the metrics of hosts: %t", scrape.who, got, scrape.want, others)
		}
	}
}
