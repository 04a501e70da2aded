package clusterapi

import (
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/slowness"
)

// Slowness says what slowed a server down in a period.
type Slowness = slowness.Diagnosis

var ExplainSlowness = route("GET /instances/{instance}/slowness?at", forGrantees, classSlow, (*call).explainSlowness,
	spec{summary: "Explain why a server is slow", doc: "usage.md#causes-of-a-slow-server"})

func (c *call) explainSlowness() (Slowness, error) {
	in, err := c.visibleInstance()
	if err != nil {
		return Slowness{}, err
	}
	period, err := slowness.PeriodAt(c.r.URL.Query().Get("at"), time.Now())
	if err != nil {
		return Slowness{}, err
	}
	var usage Usage
	if in.Node != "" {
		if usage, err = c.Usage.History(c.r.Context(), in.Node, in.ID, period.Span); err != nil {
			return Slowness{}, err
		}
	}
	q := slowness.NewInquiry(c.view, in, c.admin, period, slowness.History(usage))
	out := q.Diagnose()
	if len(out.Causes) > 0 {
		details, _ := c.Usage.Details(c.r.Context(), in, period.Span, period.From, period.To) // The causes hold without them.
		neighbors := map[cluster.InstanceID]slowness.Load{}
		for id, load := range details.Neighbors {
			neighbors[id] = slowness.Load{CPU: load.CPU, IOPS: load.IOPS, Memory: load.Memory}
		}
		q.AddDetails(out.Causes, details.MountPoint, neighbors)
	}
	return out, nil
}
