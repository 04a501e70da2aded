package events

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	actionQuorumLost     = "node.quorum_lost"
	actionQuorumRegained = "node.quorum_regained"

	// quorumGrace is how long a quorum may be missing before that is reported. It outlasts an election,
	// and gossip knows by then which nodes are left.
	quorumGrace = 20 * time.Second

	// startGrace takes its place until the daemon has had a quorum, because hosts boot at different speeds.
	startGrace = 5 * time.Minute
)

// QuorumWatch notices that this node has no quorum. One of the nodes that still reach each other mails
// that at once, and records it as events afterwards. Its methods are safe for concurrent use.
type QuorumWatch struct {
	Self     cluster.NodeID
	Cluster  loop.Replica
	Members  clusterapi.Members
	Reaches  func(context.Context) bool // whether a quorum answers now
	Planned  func(*cluster.View) bool   // whether the cluster was shut down on purpose
	DialMail func(ctx context.Context, address string) (net.Conn, error)
	File     string // keeps an outage across restarts of the daemon, such as that of a recovery
	Log      *slog.Logger

	status atomic.Pointer[quorumStatus] // nil until the first probe has ended
}

// quorumStatus is the result of the latest probes.
type quorumStatus struct {
	lost  bool
	since time.Time
	grace time.Duration
}

// outage is a loss of the quorum that this node has to report.
type outage struct {
	Since  time.Time `json:"since"`
	Cause  string    `json:"cause"`
	Mailed []string  `json:"mailed"` // the IDs of the destinations

	retryAt time.Time
}

// LostSince implements clusterapi.QuorumWatcher.
func (w *QuorumWatch) LostSince() time.Time {
	if s := w.status.Load(); s != nil && s.lost {
		return s.since
	}
	return time.Time{}
}

// DescribeOutage implements identity.OutageDescriber.
func (w *QuorumWatch) DescribeOutage() string {
	if w.LostSince().IsZero() {
		return ""
	}
	view, _ := w.Cluster.Latest()
	q := clusterapi.QuorumOf(view, w.Self, w.Members.Members())
	return fmt.Sprintf("Node %s cannot reach a quorum. %s", q.Node, outageCause(q))
}

// Run watches and reports until ctx ends. Run it on every node.
func (w *QuorumWatch) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { w.probe(ctx) }) // A slow mail server must not delay it.
	o := w.load()
	for backoff.Sleep(ctx, watchEvery) {
		view, _ := w.Cluster.Latest()
		switch s := w.status.Load(); {
		case s == nil:
		case !s.lost:
			if o != nil && w.record(ctx, view, o, s.since) {
				o = nil
			}
		case o != nil:
			w.mail(ctx, view, o)
		case time.Since(s.since) >= s.grace && !w.Planned(view):
			if q := clusterapi.QuorumOf(view, w.Self, w.Members.Members()); reporter(q) == w.Self {
				o = &outage{Since: s.since, Cause: outageCause(q)}
				w.save(o)
			}
		}
	}
}

func (w *QuorumWatch) probe(ctx context.Context) {
	grace := startGrace
	for backoff.Sleep(ctx, watchEvery) {
		asked := time.Now()
		lost := !w.Reaches(ctx)
		if !lost {
			grace = quorumGrace
		}
		if s := w.status.Load(); s == nil || s.lost != lost {
			w.status.Store(&quorumStatus{lost, asked, grace})
		}
	}
}

// reporter chooses one of the nodes that answer: the first voter. Without one, it takes the first
// other node if most of those answer, so that a failed switch does not make every node send a mail.
func reporter(q clusterapi.Quorum) cluster.NodeID {
	var answering []cluster.NodeID
	others := 0
	for _, h := range q.Hosts {
		switch {
		case h.Voter && h.Answers:
			return h.ID
		case !h.Voter:
			if others++; h.Answers {
				answering = append(answering, h.ID)
			}
		}
	}
	if len(answering) > others/2 {
		return answering[0]
	}
	return ""
}

// record adds an outage that has ended to the event log, and reports whether that is settled.
func (w *QuorumWatch) record(ctx context.Context, view *cluster.View, o *outage, ended time.Time) bool {
	lost := cluster.Audit{Action: actionQuorumLost, ObjectType: "node", Object: string(w.Self), Admin: true}
	if n, ok := view.Node(w.Self); ok {
		lost.Node = n.Name
	}
	regained := lost
	regained.Action = actionQuorumRegained
	regained.Detail = fmt.Sprintf("It had none for %s, from %s. %s", ended.Sub(o.Since).Round(time.Second), mailTime(o.Since), o.Cause)
	err := loop.CommitAs(ctx, w.Cluster, cluster.RequestID(o.id(w.Self)), &cluster.RecordEvents{Events: []cluster.ReportedEvent{
		{Audit: lost, Failed: true, Message: "That was at " + mailTime(o.Since) + ". " + o.Cause}, {Audit: regained},
	}})
	if loop.Unknown(err) {
		return false
	}
	if err := errors.Join(err, os.RemoveAll(w.File)); err != nil {
		w.Log.Warn("failed to record the loss of the quorum, its events may be missing or repeated", "err", err)
	}
	return true
}

func (o *outage) id(node cluster.NodeID) string {
	return fmt.Sprintf("quorum-%d-%s", o.Since.Unix(), node)
}

func (w *QuorumWatch) load() (o *outage) {
	data, err := os.ReadFile(w.File)
	if err == nil {
		err = json.Unmarshal(data, &o)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		w.Log.Warn("failed to read the last loss of the quorum, it will have no event", "file", w.File, "err", err)
		return nil
	}
	return o
}

func (w *QuorumWatch) save(o *outage) {
	data, err := json.Marshal(o)
	if err == nil {
		err = durable.Replace(w.File, data)
	}
	if err != nil {
		w.Log.Warn("failed to save the loss of the quorum, a restart of the daemon will forget it", "err", err)
	}
}
