package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
)

// Each service links to the next page in its own way. The link's host is not used, because the
// client may have failed over to another node.
func TestResource_ListReadsEveryPage(t *testing.T) {
	const next = `"https://elsewhere.invalid/things?kept=1&name=x&marker=a"`
	for service, link := range map[string]string{
		"Nova":     `"things_links":[{"rel":"next","href":` + next + `},{"rel":"previous","href":"/things?marker=z"}]`,
		"Glance":   `"next":` + next,
		"Keystone": `"links":{"previous":null,"next":` + next + `}`,
	} {
		var queries []string
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if queries = append(queries, r.URL.RawQuery); len(queries) == 1 {
				fmt.Fprintf(w, `{"things":["a"],%s}`, link)
			} else {
				fmt.Fprint(w, `{"things":["b"],"links":{"next":null}}`)
			}
		}))
		r := resource[string]{kind: "thing", key: "thing", listPath: "things?kept=1", service: (*cloud).Compute}
		provider := &gophercloud.ProviderClient{EndpointLocator: func(gophercloud.EndpointOpts) (string, error) { return api.URL + "/", nil }}
		all, err := r.list(t.Context(), &cloud{Cloud: &client.Cloud{Provider: provider}}, url.Values{"name": {"x"}})
		api.Close()
		if err != nil || !slices.Equal(all, []string{"a", "b"}) || !slices.Equal(queries, []string{"kept=1&name=x", "kept=1&name=x&marker=a"}) {
			t.Errorf("%s: got %v, %v with the queries %q", service, all, err, queries)
		}
	}
}

// fixedReplies is a requester with one reply for each path.
type fixedReplies map[string]string

func (r fixedReplies) Call(_ context.Context, _, path string, _, out any) error {
	return json.Unmarshal([]byte(r[path]), out)
}

func TestClusterResource_ListReadsEveryPage(t *testing.T) {
	pages := fixedReplies{
		"/backups?all_projects=true&name=x":          `{"backups":[{"id":"a"}],"next_marker":"a"}`,
		"/backups?all_projects=true&name=x&marker=a": `{"backups":[{"id":"b"}],"next_marker":"b"}`,
		"/backups?all_projects=true&name=x&marker=b": `{"backups":[{"id":"c"}]}`,
	}
	all, err := backupResource.list(t.Context(), pages, url.Values{"name": {"x"}})
	if err != nil || !slices.Equal(namesOf(all, backupResource.name), []string{"a", "b", "c"}) {
		t.Errorf("got %v, %v", all, err)
	}
}

// What can be listed can be shown, and the shell completes its name.
func TestCommands_EveryListHasAShowWithCompletion(t *testing.T) {
	eachCommand(newRootCommand(), func(list *cobra.Command) {
		// The lists of tokens, events, devices, operators, guests, grants and LUNs show everything. The machines of an import are shown by its plan.
		if list.Name() != "list" || slices.Contains([]string{"token", "events", "device", "operator", "guest", "grants", "import", "san"}, list.Parent().Name()) {
			return
		}
		show, _, _ := list.Parent().Find([]string{"show"})
		if show.Name() != "show" {
			t.Errorf("%s has no show: add the resource's showCommand", list.Parent().CommandPath())
		} else if word := argumentAt(show, 0); listers[word] == nil && clusterListers[word] == nil {
			t.Errorf("%s does not complete %s: add it to complete.go", show.CommandPath(), word)
		}
	})
}

// A user looks up one object of each kind by its name and by its ID.
func TestCLI_ShowFindsWhatListPrints(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	const key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g me"
	if _, _, err := c.run("keypair", "create", "me at-home", "--public-key", writeTemp(t, "key.pub", key+"\n")); err != nil {
		t.Fatal(err)
	}
	c.must("security-group create front")
	c.must("webhook create chat https://hooks.example.com/x")
	for _, kind := range []string{"network", "subnet", "image", "flavor", "keypair", "role", "security-group rule", "webhook"} {
		listed := c.list("%s list", kind)[0]
		for _, by := range []string{"id", "name"} {
			arg, ok := listed[by].(string)
			if !ok {
				continue
			}
			out, _, err := c.run(append(strings.Fields(kind), "show", arg, "-o", "json")...)
			var shown map[string]any
			if err != nil || json.Unmarshal([]byte(out), &shown) != nil {
				t.Fatalf("%s show %s: %v: %s", kind, arg, err, out)
			}
			c.has(shown, "id", listed["id"], "name", listed["name"])
		}
		c.fails("there is no "+kind, "%s show nothing", kind)
	}
	if out, _, err := c.run("keypair", "show", "me at-home"); err != nil || !strings.Contains(out, key) {
		t.Errorf("keypair show: %v: %s", err, out)
	}
	if _, _, err := c.run("keypair", "delete", "me at-home"); err != nil || strings.Contains(c.names("keypair list"), "home") {
		t.Errorf("keypair delete: %v", err)
	}
	c.has(c.one("network create tagged --physical lan --vlan 7 --external --mtu 1400"), "segment", "7", "external", true, "mtu", 1400, "type", "vlan")
}
