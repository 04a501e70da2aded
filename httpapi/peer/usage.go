package peer

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// UsageHistory is what an instance or a node used, in steps of equal length.
type UsageHistory struct {
	Step   int64                 `json:"step"`   // seconds
	Times  []int64               `json:"times"`  // when each step began, in Unix seconds
	Series map[string][]*float64 `json:"series"` // a value for each time; nil: unknown
}

// HostUsage is the latest sample of a node.
type HostUsage struct {
	CPU         float64 `json:"cpu"` // 0 to 1
	Memory      int64   `json:"memory"`
	MemoryTotal int64   `json:"memory_total"`
	DiskUsed    int64   `json:"disk_used"`
	DiskTotal   int64   `json:"disk_total"`
}

// UsageStore holds what this node has recorded of its host and its guests.
type UsageStore interface {
	// History returns the history of an instance on this node, or of the host if id is empty. The
	// span is "hour", "day", "week", "month" or "year".
	History(id cluster.InstanceID, span string) (UsageHistory, error)

	// Latest returns the host's latest sample. The code is Unavailable if there is no recent one.
	Latest() (HostUsage, error)

	// Adopt merges encoded histories of instances that have moved to this node into its own. The
	// code is Stale if one of them is not on this node.
	Adopt(histories []byte) error
}

// GuestLoad is the latest sample of a guest.
type GuestLoad struct {
	CPU    *float64 `json:"cpu,omitempty"`    // 0 to 1, of its vCPUs; nil: unknown
	Memory int64    `json:"memory,omitempty"` // bytes; 0: unknown
	Uptime int64    `json:"uptime,omitempty"` // seconds; 0: unknown

	Disk    *float64 `json:"disk,omitempty"`    // bytes read and written per second
	Network *float64 `json:"network,omitempty"` // bytes received and sent per second
	IOPS    *float64 `json:"iops,omitempty"`    // reads and writes per second
	Latency *float64 `json:"latency,omitempty"` // their mean, in microseconds

	CPUWait     *float64 `json:"cpu_wait,omitempty"`     // the share of time that its vCPUs waited for a host CPU
	Throttled   *float64 `json:"throttled,omitempty"`    // 1 if it was at a limit of its vCPUs, disks or NICs
	ReplicaWait *float64 `json:"replica_wait,omitempty"` // the share of time that its replica owed an answer
	FileSystem  *float64 `json:"file_system,omitempty"`  // the used share of its fullest file system
}

// UsageDetails add to the history of an instance what explains it.
type UsageDetails struct {
	// Neighbors has the mean CPU, memory and IOPS of the node's other guests in a period.
	Neighbors map[cluster.InstanceID]GuestLoad `json:"neighbors"`

	MountPoint string `json:"mount_point"` // of the instance's fullest file system now; "": unknown
}

// GuestLoadStore holds the latest samples of this node's guests.
type GuestLoadStore interface {
	// GuestLoads returns the guests that have a recent sample.
	GuestLoads() map[cluster.InstanceID]GuestLoad

	// Details looks at the steps of a span that begin in [from, to), in Unix seconds.
	Details(id cluster.InstanceID, span string, from, to int64) (UsageDetails, error)
}

func (s *server) usageRoutes(r chi.Router) {
	s.capacityRoutes(r)
	if s.GuestLoads != nil {
		r.Get("/v1/usage/guests", func(w http.ResponseWriter, _ *http.Request) { reply(w, s.GuestLoads.GuestLoads()) })
		r.Get("/v1/usage/details", func(w http.ResponseWriter, r *http.Request) {
			q := r.URL.Query()
			from, _ := strconv.ParseInt(q.Get("from"), 10, 64) // a bad period has no steps
			to, _ := strconv.ParseInt(q.Get("to"), 10, 64)
			details, err := s.GuestLoads.Details(cluster.InstanceID(q.Get("instance")), q.Get("range"), from, to)
			s.answer(w, details, err)
		})
	}
	if s.Usage == nil {
		return
	}
	r.Get("/v1/usage/history", func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		history, err := s.Usage.History(cluster.InstanceID(q.Get("instance")), q.Get("range"))
		s.answer(w, history, err)
	})
	r.Get("/v1/usage/latest", func(w http.ResponseWriter, _ *http.Request) {
		latest, err := s.Usage.Latest()
		s.answer(w, latest, err)
	})
	r.Post("/v1/usage/history", func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequestBytes))
		if err != nil {
			fail(w, s.Log, cluster.Errorf(cluster.Invalid, "read usage histories: %v", err))
			return
		}
		s.answer(w, struct{}{}, s.Usage.Adopt(body))
	})
}

func (s *server) answer(w http.ResponseWriter, body any, err error) {
	if err != nil {
		fail(w, s.Log, err)
		return
	}
	reply(w, body)
}

// UsageHistory calls UsageStore.History on a node.
func (c *Client) UsageHistory(ctx context.Context, node cluster.NodeID, id cluster.InstanceID, span string) (UsageHistory, error) {
	var out UsageHistory
	query := url.Values{"instance": {string(id)}, "range": {span}}
	err := c.callUsage(ctx, http.MethodGet, node, "/v1/usage/history?"+query.Encode(), nil, &out)
	return out, err
}

// LatestUsage calls UsageStore.Latest on a node.
func (c *Client) LatestUsage(ctx context.Context, node cluster.NodeID) (HostUsage, error) {
	var out HostUsage
	err := c.callUsage(ctx, http.MethodGet, node, "/v1/usage/latest", nil, &out)
	return out, err
}

// GuestLoads calls GuestLoadStore.GuestLoads on a node.
func (c *Client) GuestLoads(ctx context.Context, node cluster.NodeID) (map[cluster.InstanceID]GuestLoad, error) {
	var out map[cluster.InstanceID]GuestLoad
	err := c.callUsage(ctx, http.MethodGet, node, "/v1/usage/guests", nil, &out)
	return out, err
}

// UsageDetails calls GuestLoadStore.Details on a node.
func (c *Client) UsageDetails(ctx context.Context, node cluster.NodeID, id cluster.InstanceID, span string, from, to int64) (UsageDetails, error) {
	var out UsageDetails
	query := url.Values{"instance": {string(id)}, "range": {span}, "from": {fmt.Sprint(from)}, "to": {fmt.Sprint(to)}}
	err := c.callUsage(ctx, http.MethodGet, node, "/v1/usage/details?"+query.Encode(), nil, &out)
	return out, err
}

// HandOverUsage calls UsageStore.Adopt on a node, with at most 1 MiB.
func (c *Client) HandOverUsage(ctx context.Context, node cluster.NodeID, histories []byte) error {
	return c.callUsage(ctx, http.MethodPost, node, "/v1/usage/history", histories, &struct{}{})
}

func (c *Client) callUsage(ctx context.Context, method string, node cluster.NodeID, path string, body []byte, into any) error {
	res, err := c.send(ctx, method, node, path, body)
	if err != nil {
		return err
	}
	defer drain(res.Body)
	if res.StatusCode != http.StatusOK {
		return refusalOf(res, node)
	}
	if err := json.NewDecoder(io.LimitReader(res.Body, maxRequestBytes)).Decode(into); err != nil {
		return fmt.Errorf("read usage from node %s: %w", node, err)
	}
	return nil
}
