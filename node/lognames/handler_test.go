package lognames

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"testing/slogtest"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

const web cluster.InstanceID = "11111111-1111-4111-8111-111111111111"

// newCloud returns a cluster with one node and the instance web.
func newCloud(t *testing.T) *resttest.Cloud {
	c := resttest.NewCloud(t)
	c.Must(&cluster.CreateInstances{
		Request: "req", Project: c.Projs["demo"], User: c.Users["demo"],
		Spec: cluster.Spec{Name: "web", Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64, RxTxFactor: 1}},
		Items: []cluster.NewInstance{{
			ID: web, Name: "web", Hostname: "web", Node: c.Node.ID, Explanation: &cluster.Explanation{Node: c.Node.ID},
		}},
	})
	return c
}

// newHandler returns a handler and a function that returns the attributes logged since its last call.
func newHandler() (*Handler, func() string) {
	var out bytes.Buffer
	return New(slog.NewTextHandler(&out, nil)), func() string {
		defer out.Reset()
		_, attrs, _ := strings.Cut(strings.TrimSpace(out.String()), "msg=m ")
		return attrs
	}
}

func TestHandler_AddsNamesBesideIDs(t *testing.T) {
	type serverID string
	c := newCloud(t)
	id := c.Node.ID
	expand := strings.NewReplacer("NODE", string(id), "NAME", c.Node.Name, "WEB", string(web))
	h, logged := newHandler()
	h.SetView(c.Local)
	log := slog.New(h)
	for _, x := range []struct {
		log  *slog.Logger
		args []any
		want string
	}{
		{log, []any{"holder", id, "n", 1}, "holder=NODE holder_name=NAME n=1"},
		{log, []any{"of", web}, "of=WEB of_name=web"},
		{log, []any{"node", string(id), "instance", string(web)}, "node=NODE node_name=NAME instance=WEB instance_name=web"},
		{log, []any{"peer", serverID(id)}, "peer=NODE peer_name=NAME"},
		{log, []any{"promote", []cluster.NodeID{id, "x"}}, `promote="[NODE x]" promote_name="[NAME x]"`},
		{log, []any{slog.Group("g", "to", id)}, "g.to=NODE g.to_name=NAME"},
		{log.With("instance", web), []any{"to", id}, "instance=WEB instance_name=web to=NODE to_name=NAME"},
		{log.With("node", id).WithGroup("g"), []any{"of", web}, "node=NODE node_name=NAME g.of=WEB g.of_name=web"},

		{log, []any{"node", cluster.NodeID("x"), "from", "10.0.0.1", "to", nil}, "node=x from=10.0.0.1 to=<nil>"},
		{log, []any{"path", string(id)}, "path=NODE"},
		{log, []any{"node", id, "node_name", "given"}, "node=NODE node_name=given"},
		{log.With("node", id), []any{"node_name", "given"}, "node=NODE node_name=given"},
	} {
		x.log.Info("m", x.args...)
		if got, want := logged(), expand.Replace(x.want); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

// A component derives its logger before the state is open. It logs without names until then, and
// with the current names afterwards.
func TestHandler_UsesTheViewAtTheTimeOfTheRecord(t *testing.T) {
	c := newCloud(t)
	h, logged := newHandler()
	log := slog.New(h).With("instance", web)
	check := func(names string) {
		t.Helper()
		log.Info("m")
		if got, want := logged(), "instance="+string(web)+names; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	check("")
	h.SetView(func() *cluster.View { return nil })
	check("")
	h.SetView(c.Local)
	check(" instance_name=web")
	c.Must(&cluster.UpdateInstance{ID: web, Name: new("db")})
	check(" instance_name=db")
}

func TestHandler_FollowsTheRulesOfSlog(t *testing.T) {
	c := newCloud(t)
	var out bytes.Buffer
	slogtest.Run(t, func(*testing.T) slog.Handler {
		out.Reset()
		h := New(slog.NewJSONHandler(&out, nil))
		h.SetView(c.Local)
		return h
	}, func(t *testing.T) (record map[string]any) {
		if err := json.Unmarshal(out.Bytes(), &record); err != nil {
			t.Fatal(err)
		}
		return record
	})
}
