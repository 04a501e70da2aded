package clusterapi

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// Capacity is the history and the trends of the cluster, a node, a project or a pool.
type Capacity struct {
	Kind string `json:"kind"`
	Ref
	Step      int64              `json:"step"`  // seconds
	Times     []int64            `json:"times"` // when each step began, in Unix seconds
	Resources []CapacityResource `json:"resources"`
}

// CapacityResource is the use of one resource.
type CapacityResource struct {
	Name   string     `json:"name"`
	Unit   string     `json:"unit"`
	Used   *float64   `json:"used"`   // now; nil: unknown
	Limit  *float64   `json:"limit"`  // nil: there is none, or it is unknown
	Values []*float64 `json:"values"` // one for each time; nil: unknown
	Trend  Trend      `json:"trend"`
}

// CapacityReader reads the histories that the voters keep of CapacitySubjects.
type CapacityReader interface {
	// CapacityHistory returns a subject's history over a span, and by the day over a year. The
	// series are named after its gauges. The code is Unavailable if no voter answers.
	CapacityHistory(ctx context.Context, subject CapacitySubject, span string) (ranged, daily Usage, err error)
}

var ShowCapacity = route("GET /capacity?range&node&project&pool", forReaders, classSlow, (*call).showCapacity,
	spec{reply: "capacity",
		summary: "Show the history and the trends of the cluster, a node, a project or a pool", doc: "usage.md#capacity"})

func (c *call) showCapacity() (Capacity, error) {
	span := cmp.Or(c.r.URL.Query().Get("range"), "month")
	if !slices.Contains(usageRanges[1:], span) {
		return Capacity{}, cluster.Errorf(cluster.Invalid, "The range must be day, week, month or year.")
	}
	subject, err := c.capacitySubject()
	if err != nil {
		return Capacity{}, err
	}
	if c.Capacities == nil {
		return Capacity{}, cluster.Errorf(cluster.Unsupported, "This node has no history of capacities.")
	}
	ranged, daily, err := c.Capacities.CapacityHistory(c.r.Context(), subject, span)
	if err != nil {
		return Capacity{}, err
	}
	out := Capacity{Kind: subject.Kind, Ref: subject.Ref, Step: ranged.Step, Times: ranged.Times}
	for _, g := range subject.Gauges {
		res := CapacityResource{Name: g.Name, Unit: g.Unit, Values: ranged.Series[g.Name], Trend: trendOf(g, daily.Series[g.Name], time.Now())}
		if !math.IsNaN(g.Used) {
			res.Used = &g.Used
		}
		if g.Limit >= 0 {
			res.Limit = &g.Limit
		}
		out.Resources = append(out.Resources, res)
	}
	return out, nil
}

// capacitySubject returns what a request asks about, if the caller may see that.
func (c *call) capacitySubject() (none CapacitySubject, err error) {
	query := c.r.URL.Query()
	node, project, pool := query.Get("node"), query.Get("project"), query.Get("pool")
	switch {
	case len(node+project+pool) > max(len(node), len(project), len(pool)):
		return none, cluster.Errorf(cluster.Invalid, "Give only one of node, project and pool.")
	case project != "":
		id, err := c.findProject(project)
		if err != nil {
			return none, err
		}
		p, _ := c.view.Project(id)
		return projectCapacity(c.view, p), nil
	case !c.admin:
		return none, cluster.Errorf(cluster.Forbidden, "Only administrators see the capacity of the cluster, its nodes and its pools. Name your project.")
	case pool != "":
		b, ok := c.view.Pool(pool)
		if !ok {
			return none, missingPool(pool)
		}
		return poolCapacity(c.view, b), nil
	case node != "":
		n, err := findNode(c.view, node)
		if err != nil {
			return none, err
		}
		return nodeCapacity(c.view, n, samplesByNode(c.Usage.Latest(c.r.Context()))), nil
	}
	return clusterCapacity(c.view, samplesByNode(c.Usage.Latest(c.r.Context()))), nil
}
