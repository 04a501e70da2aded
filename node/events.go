package node

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/gossip"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/image/fetch"
	"github.com/kilonova/kilonova/node/events"
)

// unheardGrace is how long a node that gossip has never heard of does not count as down, after it
// joined or this node started.
const unheardGrace = 30 * time.Second

// eventInstruments are the counters of the event log and of webhooks.
type eventInstruments struct{ suppressed, failedDeliveries prometheus.Counter }

func newEventInstruments(r prometheus.Registerer) eventInstruments {
	m := eventInstruments{
		suppressed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kilonova_events_suppressed_total", Help: "Events of requests to this node that exceeded the rate limits and were not recorded.",
		}),
		failedDeliveries: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kilonova_webhook_failures_total", Help: "Attempts to deliver events to a webhook that failed while this node was the leader.",
		}),
	}
	r.MustRegister(m.suppressed, m.failedDeliveries)
	return m
}

// serveEvents starts the recorder of events, which runs until the servers have closed, and adds what
// events and webhooks need to the configuration of the cluster API.
func (n *node) serveEvents(s *servers, c *clusterapi.Config) {
	recorder := events.NewRecorder(n.state, n.id.Node, n.instruments.events.suppressed, n.cfg.Log)
	s.after.begin(recorder.Run)
	s.quorum = n.newQuorumWatch()
	s.after.begin(s.quorum.Run)
	c.Quorum = s.quorum
	s.stopping = make(chan struct{})
	c.Auditor, c.Stopping, c.URLs, c.Log = recorder, s.stopping, n.webhookClient(), n.cfg.Log
}

// leadEvents records which nodes answer and which problems last, and delivers events to webhooks, for one term of leadership.
func (n *node) leadEvents(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { events.WatchNodes(ctx, n.state, n.members.alive) })
	status := clusterapi.StatusReader(clusterapi.Config{Members: n.members, Placer: n.state.chooser})
	wg.Go(func() { events.WatchProblems(ctx, n.state, status) })
	client := n.webhookClient()
	dispatcher := &events.Dispatcher{
		Cluster: n.state, Poster: client, DialMail: client.DialMail, Failures: n.instruments.events.failedDeliveries, Log: n.cfg.Log,
	}
	dispatcher.Run(ctx)
}

// webhookClient knows which addresses webhooks and mail may go to.
func (n *node) webhookClient() *fetch.Client {
	return fetch.New(n.cfg.ImportFrom, n.isOurs).WithServicePorts(APIPort, PeerPort, GossipPort)
}

// watchCertificates records the expiry of this node's certificates as events, until ctx ends.
func (n *node) watchCertificates(ctx context.Context) {
	events.WatchCertificates(ctx, n.state, n.cfg.Name, n.certificates())
}

// alive says which nodes answer gossip. It omits those that may only have not been heard of yet.
func (m *members) alive() map[cluster.NodeID]bool {
	alive := map[cluster.NodeID]bool{}
	for n := range m.consensus.Local().Nodes() {
		if min(time.Since(m.started), time.Since(n.Enrolled.Std())) > unheardGrace {
			alive[n.ID] = false
		}
	}
	for _, g := range m.gossip.Members() {
		alive[g.ID] = g.State == gossip.Alive
	}
	alive[m.self] = true
	return alive
}
