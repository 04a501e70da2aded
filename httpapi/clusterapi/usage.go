package clusterapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

var usageRanges = []string{"hour", "day", "week", "month", "year"}

// Usage is what an instance or a node used, in steps of equal length.
type Usage struct {
	Step   int64                 `json:"step"`   // seconds
	Times  []int64               `json:"times"`  // when each step began, in Unix seconds
	Series map[string][]*float64 `json:"series"` // a value for each time; nil: unknown
}

// NodeUsage is the latest sample of a node. Sizes are in bytes.
type NodeUsage struct {
	ID          cluster.NodeID `json:"id"`
	Name        string         `json:"name"`
	CPU         float64        `json:"cpu"` // 0 to 1
	Memory      int64          `json:"memory"`
	MemoryTotal int64          `json:"memory_total"`
	DiskUsed    int64          `json:"disk_used"`
	DiskTotal   int64          `json:"disk_total"`
}

// UsageDetails add to the history of an instance what explains it.
type UsageDetails struct {
	Neighbors  map[cluster.InstanceID]Load // the mean CPU, memory and IOPS of the other guests of its host
	MountPoint string                      // of its fullest file system now; "": unknown
}

// UsageReader reads the usage that any node has recorded.
type UsageReader interface {
	// History returns the history of an instance on a node, or of the node itself if id is empty.
	// The code is Unavailable if the node does not respond.
	History(ctx context.Context, node cluster.NodeID, id cluster.InstanceID, span string) (Usage, error)

	// Details asks the host of an instance about some steps of a span.
	Details(ctx context.Context, in *cluster.Instance, span string, from, to time.Time) (UsageDetails, error)

	// Latest returns the latest sample of each node that responds. The caller does not change it.
	Latest(ctx context.Context) []NodeUsage
}

// visibleInstance returns the instance that a request names, if the caller may see it.
func (c *call) visibleInstance() (*cluster.Instance, error) {
	id := cluster.InstanceID(chi.URLParam(c.r, "instance"))
	in, ok := c.view.Instance(id)
	if !ok || !c.admin && (in.Project != c.project || !rest.CallerFrom(c.r.Context()).SeesServer(in)) {
		return nil, cluster.Errorf(cluster.NotFound, "Instance %s could not be found.", id)
	}
	return in, nil
}

var ShowInstanceUsage = route("GET /instances/{instance}/usage?range", forGrantees, classSlow, (*call).instanceUsage,
	spec{reply: "usage", summary: "Show a server's usage history", doc: "usage.md"})

func (c *call) instanceUsage() (Usage, error) {
	in, err := c.visibleInstance()
	if err != nil {
		return Usage{}, err
	}
	if in.Node == "" {
		return Usage{}, cluster.Errorf(cluster.Conflict, "Instance %s is not on a host, so its usage is not available.", in.ID)
	}
	return c.history(in.Node, in.ID)
}

var ShowNodeUsage = route("GET /nodes/{node}/usage?range", forAdmins, classSlow, (*call).nodeUsage,
	spec{reply: "usage", summary: "Show a host's usage history", doc: "usage.md"})

func (c *call) nodeUsage() (Usage, error) {
	n, err := c.pathNode()
	if err != nil {
		return Usage{}, err
	}
	return c.history(n.ID, "")
}

func (c *call) history(node cluster.NodeID, id cluster.InstanceID) (Usage, error) {
	span := cmp.Or(c.r.URL.Query().Get("range"), "hour")
	if !slices.Contains(usageRanges, span) {
		return Usage{}, cluster.Errorf(cluster.Invalid, "The range must be hour, day, week, month or year.")
	}
	return c.Usage.History(c.r.Context(), node, id, span)
}

var ShowClusterUsage = route("GET /usage", forAdmins, classSlow, (*call).clusterUsage,
	spec{reply: "nodes", noBarrier: true, summary: "Show the latest usage of all nodes", doc: "usage.md#latest-samples"})

func (c *call) clusterUsage() ([]NodeUsage, error) {
	nodes := append([]NodeUsage{}, c.Usage.Latest(c.r.Context())...)
	slices.SortFunc(nodes, func(a, b NodeUsage) int { return strings.Compare(a.Name, b.Name) })
	return nodes, nil
}
