package events

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/localcluster"
)

const (
	webhookSecret = "the-secret-of-the-webhook"
	urlToken      = "the-token-in-the-url"
)

// receiver is a webhook's server. It keeps the IDs of correctly signed events that it has not seen.
type receiver struct {
	mu  sync.Mutex
	ids []uint64
}

func (h *receiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	mac := hmac.New(sha256.New, []byte(webhookSecret))
	mac.Write(body)
	var delivery struct{ Events []cluster.EventJSON }
	if r.Header.Get("X-Kilonova-Signature") != fmt.Sprintf("sha256=%x", mac.Sum(nil)) || json.Unmarshal(body, &delivery) != nil {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range delivery.Events {
		if !slices.Contains(h.ids, e.ID) {
			h.ids = append(h.ids, e.ID)
		}
	}
}

// Three commands follow the log: on the leader, on another node and through the API. The leader is
// killed and started again while requests continue. In the end the three commands, a webhook and the
// lists of all nodes have the same events, each once and in order.
func TestEvents_EveryReaderGetsEveryEventThroughALeaderChange(t *testing.T) {
	c := newCluster(t, "--import-from", "127.0.0.1/32", "--log-format", "json")
	hook := &receiver{}
	hooks := httptest.NewServer(hook)
	defer hooks.Close()
	broken := httptest.NewServer(http.NotFoundHandler())
	defer broken.Close()
	leader, other := c.leaderAndOther()
	c.kilonova(other, webhookSecret+"\n", "webhook", "create", "all", hooks.URL+"/"+urlToken, "--secret-file", "-")
	c.kilonova(other, "", "webhook", "create", "broken", broken.URL+"/"+urlToken)
	followers := []string{c.follow("--data-dir", leader.Dir), c.follow("--data-dir", other.Dir), c.follow("--os-cloud", "kilonova")}

	token := c.login(other)
	server := c.createServer(other, token)
	c.await(other, "server.create succeeded web admin", "server.active succeeded web", "image.upload succeeded disk admin")
	c.streamEndsWhenItsTokenIsRevoked(other)

	if err := leader.Process().Kill(); err != nil {
		t.Fatal(err)
	}
	c.await(other, "node.down failed "+leader.Name)
	c.kilonova(other, "", "node", "undrain", other.Name)
	if _, err := c.loginAs(other, "mallory", "guess"); !client.HasStatus(err, http.StatusUnauthorized) {
		t.Fatalf("a login with a wrong password returned %v, want the status 401", err)
	}
	if _, err := leader.Start("run"); err != nil {
		t.Fatal(err)
	}
	c.await(leader, "node.up succeeded "+leader.Name, "user.login failed mallory", "node.undrain succeeded "+other.Name+" root")
	c.call(leader, token, "DELETE", "/compute/v2.1/servers/"+server, "", http.StatusNoContent)
	all := c.await(leader, "server.delete succeeded web admin", "server.deleted succeeded web")
	t.Log("\n" + c.kilonova(leader, "", "events"))

	for _, n := range c.Nodes {
		if got := c.await(n, "server.deleted succeeded web"); !reflect.DeepEqual(got[:min(len(all), len(got))], all) {
			t.Errorf("%s has the events\n%v\nand %s has\n%v", n.Name, got, leader.Name, all)
		}
	}
	if n := strings.Count(strings.Join(summaries(all), "\n"), "node.became_leader"); n < 2 {
		t.Errorf("%d leaders were recorded", n)
	}
	for _, output := range followers {
		c.eventually(func() error { return printedAll(output, all) })
	}
	first := slices.IndexFunc(all, func(e cluster.EventJSON) bool { return e.Action == "webhook.create" })
	c.eventually(func() error {
		hook.mu.Lock()
		defer hook.mu.Unlock()
		for i, e := range all[first:] {
			if i >= len(hook.ids) || hook.ids[i] != e.ID {
				return fmt.Errorf("the webhook lacks event %d, or has it out of order: %v", e.ID, hook.ids)
			}
		}
		return nil
	})
	if list := c.kilonova(other, "", "webhook", "list"); !strings.Contains(list, "the server returned 404") {
		t.Errorf("the list does not say why a webhook fails:\n%s", list)
	}
	c.checkLogs(other, fmt.Sprint(all))
}

// printedAll checks that the output of "kilonova events --follow -o json" begins with the events.
func printedAll(output string, want []cluster.EventJSON) error {
	f, err := os.Open(output)
	if err != nil {
		return err
	}
	defer f.Close()
	printed := json.NewDecoder(f)
	for _, e := range want {
		var got cluster.EventJSON
		if err := printed.Decode(&got); err != nil || !reflect.DeepEqual(got, e) {
			return fmt.Errorf("%s has %+v instead of %+v: %v", output, got, e, err)
		}
	}
	return nil
}

func (c *testCluster) streamEndsWhenItsTokenIsRevoked(n *localcluster.Node) {
	token := c.login(n)
	stream := c.open(n, "GET", "/cluster/v1/events?follow=true", "", http.StatusOK, "X-Auth-Token", token)
	defer stream.Body.Close()
	c.open(n, "DELETE", "/identity/v3/auth/tokens", "", http.StatusNoContent, "X-Auth-Token", token, "X-Subject-Token", token).Body.Close()
	if _, err := io.ReadAll(stream.Body); err != nil {
		c.t.Errorf("the stream did not end cleanly: %v", err)
	}
}

// checkLogs checks that the log of n names actions and users, and that no secret was recorded.
func (c *testCluster) checkLogs(n *localcluster.Node, events string) {
	for _, each := range c.Nodes {
		if log := each.LogTail(1<<20) + events; strings.Contains(log, webhookSecret) || strings.Contains(log, urlToken) {
			c.t.Errorf("a webhook's secret or URL is in the log of %s or in an event", each.Name)
		}
	}
	for _, want := range []string{
		`"action":"node.undrain","user_name":"root"`, `"action":"server.create",.*"user_name":"admin"`,
		`"msg":"authentication refused",.*"user_name":"mallory","from":"127\.`,
	} {
		if !regexp.MustCompile(want).MatchString(n.LogTail(1 << 20)) {
			c.t.Errorf("the log of %s has no line that matches %s", n.Name, want)
		}
	}
}
