package clusterapi

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/httpapi/health"
)

// HostLoss is what the loss of one host would do now. Unlike the status, it counts disposable servers too.
type HostLoss struct {
	Quorum bool   `json:"quorum"` // the other nodes would keep it
	Text   string `json:"text"`

	Outcomes map[string]int `json:"outcomes"` // how many servers would have each outcome
	Servers  []ServerLoss   `json:"servers"`  // by name
}

// ServerLoss is what the loss of its host would do to a server.
type ServerLoss struct {
	Ref
	DataLoss
	RestartsOn string `json:"restarts_on,omitempty"` // the name of a host, for the outcome "failover"
}

var ShowHostLoss = route("GET /nodes/{node}/loss", forAdmins, classRead, (*call).showHostLoss,
	spec{reply: "loss",
		summary: "Predict what the loss of a host would do to each server", doc: "status.md#what-a-loss-would-cost"})

func (c *call) showHostLoss() (HostLoss, error) {
	n, err := c.pathNode()
	if err != nil {
		return HostLoss{}, err
	}
	r := &statusReport{call: &call{server: c.server, view: c.view, admin: true}, judge: c.judge(c.view)}
	r.now = r.judge.Now
	out := HostLoss{Quorum: r.judge.KeepsQuorum(n.ID), Servers: []ServerLoss{}}
	for in := range c.view.InstancesOn(n.ID) {
		if !health.HasReport(c.view, in) {
			continue
		}
		report := r.judge.Server(in)
		report.Disposable = false
		r.servers.add(r.judge, report)
		row := ServerLoss{Ref: Ref{ID: string(in.ID), Name: in.Spec.Name}, DataLoss: renderLoss(report.HostLoss)}
		if report.HostLoss.Outcome == health.FailsOver {
			row.RestartsOn = r.hostName(r.judge.Fates(n.ID)[in.ID])
		}
		out.Servers = append(out.Servers, row)
	}
	for v := range c.view.VolumesOn(n.ID) {
		if health.IsDetached(c.view, v) && !v.Backend().ClusterWide() {
			r.volumes.add(r.judge, r.judge.Volume(v))
		}
	}
	slices.SortFunc(out.Servers, func(a, b ServerLoss) int { return cmp.Or(compareNatural(a.Name, b.Name), strings.Compare(a.ID, b.ID)) })
	out.Outcomes, out.Text = r.servers.hostLoss.counts(), r.hostLoss()
	if !out.Quorum {
		out.Text = strings.TrimSpace("The cluster would lose its quorum. Until it has one again, nothing could be changed, " +
			"and HA servers on all hosts could be frozen or stopped. " + out.Text)
	}
	out.Text = cmp.Or(out.Text, "No server would go down.")
	return out, nil
}
