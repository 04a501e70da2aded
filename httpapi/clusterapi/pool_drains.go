package clusterapi

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/recyclebin"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// PoolDrain is the drain of a storage pool, as the API shows it.
type PoolDrain struct {
	Pool      string          `json:"pool"`
	Node      string          `json:"node"`
	To        string          `json:"to"`
	Status    string          `json:"status"` // draining, blocked or drained
	Left      []PoolDrainItem `json:"left"`
	Remaining []string        `json:"remaining"` // what else keeps a drained pool from being removed
	Snapshots []string        `json:"snapshots"` // those that stay in the pool, and that delete-snapshots deletes

	Warning string `json:"warning,omitempty"` // what the moves that are left mean for replicas
}

// PoolDrainItem is a server or a volume that a drain has yet to move.
type PoolDrainItem struct {
	Name     string   `json:"name"`
	ServerID string   `json:"server_id"`
	Disks    []string `json:"disks"`
	SizeGiB  int64    `json:"size_gib"`
	Moving   bool     `json:"moving"`
	Progress int      `json:"progress"` // per cent of the disk that is being copied
	Obstacle string   `json:"obstacle"`
}

// NewPoolDrain is the body of a request to drain a pool.
type NewPoolDrain struct {
	To             string `json:"to,omitempty"`
	Node           string `json:"node,omitempty"`
	BytesPerSecond int64  `json:"bytes_per_second,omitempty"`
}

func renderPoolDrain(view *cluster.View, d *cluster.PoolDrain) PoolDrain {
	out := PoolDrain{Pool: d.Pool, To: d.To, Status: "drained", Left: []PoolDrainItem{}, Remaining: []string{}, Snapshots: []string{}}
	for _, left := range leftSnapshots(view, d) {
		out.Snapshots = append(out.Snapshots, left.name)
	}
	if n, ok := view.Node(d.Node); ok {
		out.Node = n.Name
	}
	if d.Finished != 0 {
		pool, _ := view.Pool(d.Pool)
		for what := range view.PoolContents(pool, d.Node) {
			out.Remaining = append(out.Remaining, withSnapshotName(view, what))
		}
		return out
	}
	blocked := 0
	for _, item := range view.PlanPoolDrain(d) {
		left := PoolDrainItem{Name: item.Name, ServerID: string(item.Instance), Disks: item.Disks, SizeGiB: item.SizeGiB, Obstacle: item.Obstacle}
		if item.Obstacle != "" {
			left.Obstacle = view.ReplaceHosts(item.Obstacle, "") +
				noteForAdmin(view, recyclebin.Refusal{Cause: item.Cause, Message: item.Obstacle, Subject: string(item.Instance)})
		}
		if in, ok := view.Instance(item.Instance); ok && view.AsksReplica(in) {
			out.Warning = "A server with a replica cannot fail over from the start of its move until the replica is rebuilt. The drain waits for that."
		}
		if item.Moving != nil {
			left.Moving, left.Progress = true, renderDiskMove(view, item.Moving, true).Progress
		} else if item.Next == nil {
			blocked++
		}
		out.Left = append(out.Left, left)
	}
	if out.Status = "draining"; blocked > 0 && blocked == len(out.Left) {
		out.Status = "blocked"
	}
	return out
}

// drainedNode returns the ID of the node with a name, or "" for all nodes.
func drainedNode(view *cluster.View, name string) (cluster.NodeID, error) {
	if name == "" {
		return "", nil
	}
	n, err := findNode(view, name)
	if err != nil {
		return "", err
	}
	return n.ID, nil
}

func (c *call) findPoolDrain(nodeName string) (*cluster.PoolDrain, error) {
	node, err := drainedNode(c.view, nodeName)
	if err != nil {
		return nil, err
	}
	pool := rest.Param(c.r, "pool")
	for d := range c.view.PoolDrains() {
		if d.Pool == pool && d.Node == node {
			return d, nil
		}
	}
	return nil, cluster.Errorf(cluster.NotFound, "The pool %.64s is not being drained on %s.", pool, cmp.Or(nodeName, "all nodes"))
}

var ListPoolDrains = route("GET /pool-drains", forAdmins, classRead, (*call).listPoolDrains,
	spec{reply: "pool_drains", summary: "List the drains of pools"})

func (c *call) listPoolDrains() ([]PoolDrain, error) {
	all := []PoolDrain{}
	for d := range c.view.PoolDrains() {
		all = append(all, renderPoolDrain(c.view, d))
	}
	return all, nil
}

var ShowPoolDrain = route("GET /storage-pools/{pool}/drain?node", forAdmins, classRead, (*call).showPoolDrain,
	spec{summary: "Show the drain of a pool"})

func (c *call) showPoolDrain() (PoolDrain, error) {
	d, err := c.findPoolDrain(c.r.URL.Query().Get("node"))
	if err != nil {
		return PoolDrain{}, err
	}
	return renderPoolDrain(c.view, d), nil
}

var DrainPool = bodyRoute("POST /storage-pools/{pool}/drain", forAdmins, classWrite, (*call).drainPool,
	spec{status: http.StatusAccepted, summary: "Move all disks out of a pool"})

func (c *call) drainPool(body NewPoolDrain) (_ PoolDrain, err error) {
	d := cluster.PoolDrain{ID: rest.NewUUID(), Pool: rest.Param(c.r, "pool"), To: body.To, BytesPerSecond: body.BytesPerSecond}
	if d.Node, err = drainedNode(c.view, body.Node); err != nil {
		return PoolDrain{}, err
	}
	if d.ID, err = c.change(&cluster.DrainPool{Drain: d}); err != nil {
		return PoolDrain{}, err
	}
	return renderPoolDrain(c.view, &d), nil
}

var UndrainPool = action("POST /storage-pools/{pool}/undrain?node", forAdmins, classWrite, (*call).undrainPool,
	spec{summary: "Cancel the drain of a pool"})

func (c *call) undrainPool() error {
	d, err := c.findPoolDrain(c.r.URL.Query().Get("node"))
	if err != nil {
		return c.unlessRepeated(err)
	}
	_, err = c.change(&cluster.EndPoolDrain{ID: d.ID})
	return err
}

func (l *taskList) addPoolDrains() {
	for d := range l.view.PoolDrains() {
		t := Task{ID: d.ID, Action: "drain", Object: l.object("storage_pool", d.Pool, d.Pool, ""), Started: d.Created.Std()}
		if d.Finished == 0 {
			shown := renderPoolDrain(l.view, d)
			if t.Message = fmt.Sprintf("Servers and volumes left to move: %d.", len(shown.Left)); shown.Status == "blocked" {
				t.Message += " " + shown.Left[0].Name + ": " + shown.Left[0].Obstacle
			}
		}
		l.add(t, "", d.Finished, false)
	}
}
