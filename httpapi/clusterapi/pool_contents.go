package clusterapi

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/poolusage"
)

const (
	measurePoolTimeout = 10 * time.Second
	measuredAtOnce     = 32 // nodes
)

// A PoolMeasurer asks a node what fills one of its pools.
type PoolMeasurer func(ctx context.Context, node cluster.NodeID, pool string) (poolusage.Report, error)

// PoolContents says what fills a pool.
type PoolContents struct {
	Largest []PoolItem       `json:"largest"` // at most 20, the largest first
	ByKind  map[string]int64 `json:"by_kind"` // the bytes of all items

	// UsedBytes is the sum of Largest, SmallerBytes and UnexplainedBytes.
	UsedBytes        int64 `json:"used_bytes"`
	SmallerBytes     int64 `json:"smaller_bytes"`     // of the items that Largest leaves out
	UnexplainedBytes int64 `json:"unexplained_bytes"` // outside the pool's directory, or the file system's own

	// Nominal is true for Ceph and SAN pools. Their items are volumes with the sizes that guests see.
	Nominal bool `json:"nominal,omitempty"`

	Unmeasured []UnmeasuredNode `json:"unmeasured"` // the nodes that all figures leave out
}

// PoolItem is the files of one object on one node.
type PoolItem struct {
	Kind     string    `json:"kind"` // disk, volume, replica, snapshot, image, set_aside, node or foreign
	ID       string    `json:"id"`   // empty if the files belong to no object
	Name     string    `json:"name"`
	Project  string    `json:"project"` // its name
	Node     string    `json:"node"`    // its name; empty in a pool that the nodes share
	Bytes    int64     `json:"bytes"`
	Modified time.Time `json:"modified,omitzero"`
}

// UnmeasuredNode is a node that could not say what fills its pool.
type UnmeasuredNode struct {
	Node    string `json:"node"`
	Problem string `json:"problem"`
}

var ShowPoolContents = route("GET /storage-pools/{pool}/contents?node", forAdmins, classSlow, (*call).showPoolContents,
	spec{reply: "contents", summary: "Show what fills a pool, or with `?node` its part on one node", doc: "../operations/pools.md#see-what-fills-a-pool"})

func (c *call) showPoolContents() (PoolContents, error) {
	out := PoolContents{Largest: []PoolItem{}, ByKind: map[string]int64{}, Unmeasured: []UnmeasuredNode{}}
	b, ok := c.view.Pool(rest.Param(c.r, "pool"))
	if !ok {
		return out, missingPool(rest.Param(c.r, "pool"))
	}
	nodes, err := c.nodesToMeasure(b)
	if err != nil {
		return out, err
	}
	if out.Nominal = !b.Files(); out.Nominal {
		out.add("", poolusage.Summarize(PoolVolumeSizes(c.view, b)))
		nodes = nil
	}
	reports, failures := c.measurePool(b, nodes)
	for i, n := range nodes {
		switch {
		case failures[i] != nil:
			out.Unmeasured = append(out.Unmeasured, UnmeasuredNode{n.Name, failures[i].Error()})
		case b.ClusterWide():
			out.add("", reports[i])
		default:
			out.add(n.Name, reports[i])
		}
	}
	slices.SortStableFunc(out.Largest, func(a, b PoolItem) int { return cmp.Compare(b.Bytes, a.Bytes) })
	out.Largest = out.Largest[:min(len(out.Largest), poolusage.MaxItems)]
	out.SmallerBytes = out.UsedBytes - out.UnexplainedBytes
	for _, item := range out.Largest {
		out.SmallerBytes -= item.Bytes
	}
	return out, nil
}

// nodesToMeasure returns one node for a shared pool, and if possible one that can use it.
func (c *call) nodesToMeasure(b cluster.VolumeBackend) ([]StoragePoolNode, error) {
	nodes, members := poolNodes(c.view, b), c.Members.Members()
	if name := c.r.URL.Query().Get("node"); name != "" {
		only, err := findNode(c.view, name)
		if err != nil {
			return nil, err
		}
		if nodes = slices.DeleteFunc(nodes, func(n StoragePoolNode) bool { return n.ID != only.ID }); len(nodes) == 0 {
			return nil, cluster.Errorf(cluster.NotFound, "Node %s does not have the pool %s.", only.Name, b.Name())
		}
	}
	for i := range nodes {
		if n := &nodes[i]; n.ID != c.Self && !members[n.ID].Up {
			n.Usable, n.Problem = false, "the node is down"
		}
	}
	if b.ClusterWide() && len(nodes) > 0 {
		return nodes[max(0, slices.IndexFunc(nodes, func(n StoragePoolNode) bool { return n.Usable })):][:1], nil
	}
	return nodes, nil
}

func (c *call) measurePool(b cluster.VolumeBackend, nodes []StoragePoolNode) ([]poolusage.Report, []error) {
	ctx, cancel := context.WithTimeout(c.r.Context(), measurePoolTimeout)
	defer cancel()
	reports, failures := make([]poolusage.Report, len(nodes)), make([]error, len(nodes))
	var group errgroup.Group
	group.SetLimit(measuredAtOnce)
	for i, n := range nodes {
		if !n.Usable || c.Contents == nil {
			failures[i] = errors.New(cmp.Or(n.Problem, "it cannot be asked through this node"))
			continue
		}
		group.Go(func() error {
			reports[i], failures[i] = c.Contents(ctx, n.ID, b.Name())
			return nil
		})
	}
	_ = group.Wait() // The failures are by node.
	return reports, failures
}

func (p *PoolContents) add(node string, r poolusage.Report) {
	p.UsedBytes += r.UsedBytes
	p.UnexplainedBytes += r.UsedBytes
	for kind, bytes := range r.ByKind {
		p.ByKind[kind] += bytes
		p.UnexplainedBytes -= bytes
	}
	for _, item := range r.Largest {
		p.Largest = append(p.Largest, PoolItem{item.Kind, item.ID, item.Name, item.Project, node, item.Bytes, item.Modified})
	}
}

// PoolVolumeSizes returns the volumes of a pool that has no files to measure, with their nominal sizes.
func PoolVolumeSizes(view *cluster.View, b cluster.VolumeBackend) (items []poolusage.Item) {
	for v := range view.Volumes() {
		if v.Backend() != b {
			continue
		}
		owner := poolusage.Owner{Kind: poolusage.Volume, ID: string(v.ID), Name: cmp.Or(v.Name, string(v.ID))}
		if p, ok := view.Project(v.Project); ok {
			owner.Project = p.Name
		}
		items = append(items, poolusage.Item{Owner: owner, Bytes: v.SizeGiB << 30})
	}
	return items
}
