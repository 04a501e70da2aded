package clusterapi

import (
	"cmp"
	"context"
	"net/http"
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

// visibleInstance returns the instance that a request names, if the caller may see it, and whether
// the caller sees all projects.
func (s *server) visibleInstance(r *http.Request) (view *cluster.View, in *cluster.Instance, all bool, err error) {
	all, project, err := s.scope(r)
	if err != nil {
		return nil, nil, false, err
	}
	if view, err = rest.View(r, s.Backend); err != nil {
		return nil, nil, false, err
	}
	id := cluster.InstanceID(chi.URLParam(r, "instance"))
	in, ok := view.Instance(id)
	if !ok || !all && (in.Project != project || !rest.CallerFrom(r.Context()).SeesServer(in)) {
		return nil, nil, false, cluster.Errorf(cluster.NotFound, "Instance %s could not be found.", id)
	}
	return view, in, all, nil
}

func (s *server) instanceUsage(r *http.Request) (any, error) {
	_, in, _, err := s.visibleInstance(r)
	if err != nil {
		return nil, err
	}
	if in.Node == "" {
		return nil, cluster.Errorf(cluster.Conflict, "Instance %s is not on a host, so its usage is not available.", in.ID)
	}
	return s.history(r, in.Node, in.ID)
}

func (s *server) nodeUsage(r *http.Request) (any, error) {
	_, n, err := s.find(r)
	if err != nil {
		return nil, err
	}
	return s.history(r, n.ID, "")
}

func (s *server) history(r *http.Request, node cluster.NodeID, id cluster.InstanceID) (any, error) {
	span := cmp.Or(r.URL.Query().Get("range"), "hour")
	if !slices.Contains(usageRanges, span) {
		return nil, cluster.Errorf(cluster.Invalid, "The range must be hour, day, week, month or year.")
	}
	usage, err := s.Usage.History(r.Context(), node, id, span)
	if err != nil {
		return nil, err
	}
	return map[string]any{"usage": usage}, nil
}

func (s *server) clusterUsage(r *http.Request) (any, error) {
	nodes := append([]NodeUsage{}, s.Usage.Latest(r.Context())...)
	slices.SortFunc(nodes, func(a, b NodeUsage) int { return strings.Compare(a.Name, b.Name) })
	return map[string]any{"nodes": nodes}, nil
}
