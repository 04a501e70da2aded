package events

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

type fixedMembers map[cluster.NodeID]clusterapi.Member

func (m fixedMembers) Members() map[cluster.NodeID]clusterapi.Member { return m }

// addNodes enrols the nodes x2 to x5.
func (c *testCluster) addNodes() {
	c.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: 4, Expires: c.Local().Time().Add(time.Hour)}})
	for _, i := range []string{"2", "3", "4", "5"} {
		n := c.Node
		n.ID, n.Name, n.Address = cluster.NodeID("x"+i), "x"+i, "198.51.100."+i
		c.Must(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: n})
	}
}

// Two of five voters survive. A slow start, an election and a planned shutdown are not reported. A real
// outage is mailed once, although the mail server is down at first and the daemons restart.
func TestQuorumWatch_ReportsAnOutageOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, dir := new(mailServer), t.TempDir()
		c := startMail(t, server.dial)
		c.addNodes()
		up, down := clusterapi.Member{Voter: true, Up: true}, clusterapi.Member{Voter: true}
		var planned atomic.Bool
		watch := func(id cluster.NodeID) (stop func()) {
			return start(t, (&QuorumWatch{
				Self: id, Cluster: c, DialMail: server.dial, File: filepath.Join(dir, string(id)), Log: discard,
				Members: fixedMembers{c.Node.ID: up, "x2": up, "x3": down, "x4": down, "x5": down},
				Reaches: func(ctx context.Context) bool { _, err := c.Read(ctx); return err == nil },
				Planned: func(*cluster.View) bool { return planned.Load() },
			}).Run)
		}
		stop := watch(c.Node.ID)
		defer watch("x2")()
		for _, d := range []time.Duration{3 * time.Minute, 10 * time.Second, 10 * time.Minute} {
			planned.Store(d > startGrace)
			c.LoseQuorum(true)
			time.Sleep(d)
			c.LoseQuorum(false)
			time.Sleep(time.Minute)
			if mails, _ := server.take(); len(mails) > 0 {
				t.Fatalf("an outage of %s was mailed: %s", d, mails)
			}
		}
		oneMail := func(words ...string) {
			t.Helper()
			time.Sleep(10 * time.Minute)
			mails, _ := server.take()
			if len(mails) != 1 {
				t.Fatalf("the mails are %q", mails)
			}
			if _, _, body := readMail(t, mails[0]); slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(body, w) }) {
				t.Errorf("the mail lacks one of %q: %s", words, body)
			}
		}
		planned.Store(false)
		server.set(true, nil)
		c.LoseQuorum(true)
		time.Sleep(time.Minute)
		server.set(false, nil)
		oneMail("lost the quorum", "voters: x3 (198.51.100.3), x4", "3 of 5", "kilonova node recover")
		stop()
		defer watch(c.Node.ID)()
		time.Sleep(10 * time.Minute)
		c.LoseQuorum(false)
		oneMail("has a quorum again", "x3")
		got := slices.DeleteFunc(c.actions(), func(a string) bool { return !strings.Contains(a, "quorum") })
		if !slices.Equal(got, []string{actionQuorumLost, actionQuorumRegained}) {
			t.Errorf("the events are %v", got)
		}
	})
}

// The only voter is gone. A node that is alone stays quiet, and the first of a majority reports.
func TestReporter_WithoutAVoter(t *testing.T) {
	c := newTestCluster(t)
	c.addNodes()
	for want, members := range map[cluster.NodeID]fixedMembers{
		"":   {c.Node.ID: {Voter: true}, "x3": {Up: true}},
		"x3": {c.Node.ID: {Voter: true}, "x3": {Up: true}, "x4": {Up: true}, "x5": {Up: true}},
	} {
		if got := reporter(clusterapi.QuorumOf(c.Local(), "x3", members)); got != want {
			t.Errorf("of %v, %q reports", members, got)
		}
	}
}
