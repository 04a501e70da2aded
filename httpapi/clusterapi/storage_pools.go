package clusterapi

import (
	"cmp"
	"context"
	"net/http"
	"path"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// PoolAdder has nodes check the directories of a new pool.
type PoolAdder interface {
	// AddPool calls commit if all the nodes can use their directories, and then waits a short time
	// until they do. After a refusal the directories are as they were.
	AddPool(ctx context.Context, op *cluster.AddStoragePool, nodes []*cluster.Node, commit func() error) error
}

// StoragePool is a pool of any kind as the API shows it.
type StoragePool struct {
	Name       string `json:"name"`
	Kind       string `json:"kind"`
	BuiltIn    bool   `json:"built_in"`
	Status     string `json:"status"`      // ready, degraded, unavailable or draining
	VolumeType string `json:"volume_type"` // empty if it has none

	ReplicaSync cluster.ReplicaSync `json:"replica_sync,omitempty"` // write or flush; empty for a shared pool

	// These are only for administrators.
	Space *StoragePoolSpace `json:"space"` // nil if unknown
	Nodes []StoragePoolNode `json:"nodes"` // by name
	LUN   *StoragePoolLUN   `json:"lun,omitempty"`

	MissingOn []string `json:"missing_on,omitempty"` // the names of the nodes that lack a directory of the pool
}

// StoragePoolSpace is how full a pool is, as its nodes last reported.
type StoragePoolSpace struct {
	CapacityBytes int64 `json:"capacity_bytes"`
	UsedBytes     int64 `json:"used_bytes"`
	FreeBytes     int64 `json:"free_bytes"`
	AllocatedGiB  int64 `json:"allocated_gib"` // promised to disks, which may be thin
}

// StoragePoolNode is a pool on one node.
type StoragePoolNode struct {
	ID       cluster.NodeID    `json:"id"`
	Name     string            `json:"name"`
	Path     string            `json:"path"` // empty for Ceph and for built-in pools
	Usable   bool              `json:"usable"`
	Reflinks bool              `json:"reflinks"`
	Problem  string            `json:"problem"`
	Space    *StoragePoolSpace `json:"space"` // nil if unknown, or if the pool is shared
	Paths    []SANPath         `json:"paths,omitempty"`
}

// StoragePoolChange is the body of a request to add a pool or nodes of it, below the key "storage_pool".
type StoragePoolChange struct {
	Name      string   `json:"name"`
	Dir       string   `json:"dir,omitempty"`
	SharedDir string   `json:"shared_dir,omitempty"`
	Nodes     []string `json:"nodes,omitempty"`   // for Dir; empty means all that lack the pool
	Devices   []string `json:"devices,omitempty"` // instead of Dir, for one node
	SAN       string   `json:"san,omitempty"`     // the WWID of a LUN, instead of all of these
}

// StoragePoolSettings is the body of a request to change a pool, below the key "storage_pool".
type StoragePoolSettings struct {
	ReplicaSync cluster.ReplicaSync `json:"replica_sync"`
}

func missingPool(name string) error {
	return cluster.Errorf(cluster.NotFound, "Pool %.64q could not be found.", name)
}

// poolNodes describes the nodes that are meant to have a pool.
func poolNodes(view *cluster.View, b cluster.VolumeBackend) []StoragePoolNode {
	all := []StoragePoolNode{}
	for n := range view.Hypervisors() {
		if !view.HasPool(n, b) {
			continue
		}
		node := StoragePoolNode{ID: n.ID, Name: n.Name, Usable: n.ReachesBackend(b)}
		if p, ok := view.StoragePool(b.Name()); ok {
			d, _ := p.DirectoryOn(n.ID)
			node.Path = d.Path
		}
		if status, ok := view.PoolStatus(b, n.ID); ok {
			node.Paths = RenderPaths(status.Paths)
			if node.Reflinks, node.Problem = status.Reflinks, status.Problem; status.CapacityBytes > 0 {
				node.Space = &StoragePoolSpace{CapacityBytes: status.CapacityBytes, UsedBytes: status.UsedBytes, FreeBytes: status.FreeBytes}
			}
		}
		if view.DeclaredDead(n.ID) {
			node.Usable, node.Problem = false, "the node is down"
		} else if !node.Usable {
			node.Problem = cmp.Or(node.Problem, n.Host.Trouble, "the node has not checked the pool yet")
		}
		all = append(all, node)
	}
	slices.SortFunc(all, func(a, b StoragePoolNode) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

func renderStoragePool(view *cluster.View, b cluster.VolumeBackend, admin bool) StoragePool {
	out := StoragePool{Name: b.Name(), Kind: string(b.Kind()), BuiltIn: b.BuiltIn(), Status: "ready", Nodes: poolNodes(view, b)}
	if t, ok := view.PoolVolumeType(b); ok {
		out.VolumeType = t.Name
	}
	if !b.ClusterWide() {
		out.ReplicaSync = view.ReplicaSync(b)
	}
	for d := range view.PoolDrains() {
		if d.Pool == b.Name() && d.Node == "" {
			out.Status = "draining"
		}
	}
	if !slices.ContainsFunc(out.Nodes, func(n StoragePoolNode) bool { return n.Usable }) {
		out.Status = "unavailable"
	} else if out.Status == "ready" && slices.ContainsFunc(out.Nodes, StoragePoolNode.degraded) {
		out.Status = "degraded"
	}
	if p, ok := view.StoragePool(b.Name()); ok && admin && p.Kind == cluster.PoolSAN {
		out.LUN = renderLUN(view, p)
	}
	if admin {
		out.sumSpace(view, b)
		for n := range view.Hypervisors() {
			if lacksPool(view, n, b) {
				out.MissingOn = append(out.MissingOn, n.Name)
			}
		}
		slices.Sort(out.MissingOn)
	} else {
		out.Nodes = []StoragePoolNode{}
	}
	return out
}

// lacksPool reports whether a node could be given a directory of a pool. A node that joins has none.
func lacksPool(view *cluster.View, n *cluster.Node, b cluster.VolumeBackend) bool {
	return b.Kind() == cluster.PoolDir && !b.BuiltIn() && !view.HasPool(n, b)
}

func missingPools(view *cluster.View, n *cluster.Node) (names []string) {
	for _, b := range view.Pools() {
		if !n.Witness && lacksPool(view, n, b) {
			names = append(names, b.Name())
		}
	}
	return names
}

func (n StoragePoolNode) degraded() bool {
	return !n.Usable || slices.ContainsFunc(n.Paths, func(p SANPath) bool { return !p.Up })
}

// sumSpace adds up the nodes' space. A shared pool counts once, as a node that can use it sees it.
func (p *StoragePool) sumSpace(view *cluster.View, b cluster.VolumeBackend) {
	for i, n := range p.Nodes {
		switch {
		case n.Space == nil:
		case b.ClusterWide():
			if p.Nodes[i].Space = nil; p.Space == nil || n.Usable {
				p.Space = n.Space
			}
		default:
			n.Space.AllocatedGiB = view.PoolAllocatedGiB(b, n.ID)
			p.Space = cmp.Or(p.Space, &StoragePoolSpace{})
			p.Space.CapacityBytes += n.Space.CapacityBytes
			p.Space.UsedBytes += n.Space.UsedBytes
			p.Space.FreeBytes += n.Space.FreeBytes
			p.Space.AllocatedGiB += n.Space.AllocatedGiB
		}
	}
	if p.Space != nil && b.ClusterWide() {
		p.Space.AllocatedGiB = view.PoolAllocatedGiB(b, "")
	}
}

// visiblePools returns the pools that the caller may use: all, or only the one with a name.
func (c *call) visiblePools(name string) []StoragePool {
	all := []StoragePool{}
	for _, b := range c.view.Pools() {
		t, typed := c.view.PoolVolumeType(b)
		switch {
		case name != "" && b.Name() != name:
		case !c.admin && !(typed && t.OpenTo(c.project)):
		case b.BuiltIn() && b.ClusterWide() && len(poolNodes(c.view, b)) == 0 && !c.view.HasSharedDir():
		default:
			all = append(all, renderStoragePool(c.view, b, c.admin))
		}
	}
	return all
}

var ListStoragePools = route("GET /storage-pools", forReaders, classRead, (*call).listStoragePools,
	spec{reply: "storage_pools", summary: "List the pools that the caller may use", doc: "../operations/pools.md"})

func (c *call) listStoragePools() ([]StoragePool, error) {
	return c.visiblePools(""), nil
}

var ShowStoragePool = route("GET /storage-pools/{pool}", forReaders, classRead, (*call).showStoragePool,
	spec{reply: "storage_pool", summary: "Show a pool", doc: "../operations/pools.md"})

func (c *call) showStoragePool() (StoragePool, error) {
	name := rest.Param(c.r, "pool")
	found := c.visiblePools(name)
	if len(found) == 0 {
		return StoragePool{}, missingPool(name)
	}
	return found[0], nil
}

var AddStoragePool = bodyRoute("POST /storage-pools", forAdmins, classSlow, (*call).postStoragePool,
	spec{body: "storage_pool", reply: "storage_pool", status: http.StatusCreated, noBarrier: true,
		summary: "Add a pool, or nodes to one", doc: "../operations/pools.md"})

func (c *call) postStoragePool(req StoragePoolChange) (StoragePool, error) {
	if req.SAN != "" {
		return c.addSANPool(req)
	}
	if len(req.Devices) > 0 {
		return c.addDevicePool(req)
	}
	return c.addStoragePool(req)
}

// addStoragePool checks and adds a pool's directories, and returns the pool.
func (c *call) addStoragePool(req StoragePoolChange) (StoragePool, error) {
	if err := c.readView(); err != nil {
		return StoragePool{}, err
	}
	op, nodes, err := planStoragePool(c.view, req)
	commit := func() error { _, err := rest.Change(c.r, c.Backend, op); return err }
	switch {
	case rest.Repeats(c.r, c.view):
		err = commit() // It returns the first result.
	case err != nil:
	case c.Pools == nil:
		err = cluster.Errorf(cluster.Unsupported, "This node cannot add pools.")
	default:
		err = c.Pools.AddPool(c.r.Context(), op, nodes, commit)
	}
	c.view = c.Backend.Local()
	b, ok := c.view.Pool(req.Name)
	if err != nil || !ok {
		return StoragePool{}, cmp.Or(err, missingPool(req.Name))
	}
	return renderStoragePool(c.view, b, true), nil
}

// planStoragePool returns the command for a request, and the nodes that must check it. It touches no
// directory. The command is never nil.
func planStoragePool(view *cluster.View, c StoragePoolChange) (*cluster.AddStoragePool, []*cluster.Node, error) {
	op := &cluster.AddStoragePool{Name: c.Name, PoolKind: cluster.PoolDir, TypeID: rest.NewUUID(), CheckedAt: view.Index()}
	nodes, err := nodesToAdd(view, c)
	if err != nil {
		return op, nil, err
	}
	if c.SharedDir != "" {
		op.PoolKind, op.Directories = cluster.PoolSharedDir, []cluster.PoolDirectory{{Path: path.Clean(c.SharedDir), ID: rest.NewUUID()}}
		return op, nodes, op.Check(view)
	}
	for _, n := range nodes {
		op.Directories = append(op.Directories, cluster.PoolDirectory{Node: n.ID, Path: path.Clean(c.Dir), ID: rest.NewUUID()})
	}
	return op, nodes, op.Check(view)
}

func nodesToAdd(view *cluster.View, c StoragePoolChange) (nodes []*cluster.Node, err error) {
	switch {
	case (c.Dir == "") == (c.SharedDir == ""):
		return nil, cluster.Errorf(cluster.Invalid, "A pool needs either dir or shared_dir.")
	case c.SharedDir != "" && len(c.Nodes) > 0:
		return nil, cluster.Errorf(cluster.Invalid, "A shared directory is on all nodes, so it takes no list of nodes.")
	}
	for _, name := range c.Nodes {
		n, err := findNode(view, name)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	if len(nodes) > 0 {
		return nodes, nil
	}
	all := slices.SortedFunc(view.Hypervisors(), func(a, b *cluster.Node) int { return cmp.Compare(a.Name, b.Name) })
	b, exists := view.Pool(c.Name)
	for _, n := range all {
		// A dead node checks a shared directory by its marker when it returns.
		if !(exists && view.HasPool(n, b)) && !(c.SharedDir != "" && view.DeclaredDead(n.ID)) {
			nodes = append(nodes, n)
		}
	}
	switch {
	case len(all) == 0:
		return nil, cluster.Errorf(cluster.Conflict, "The cluster has no node that stores disks.")
	case len(nodes) == 0:
		return all, nil // The checks then say why none can be added.
	}
	return nodes, nil
}

var ChangeStoragePool = bodyRoute("PATCH /storage-pools/{pool}", forAdmins, classWrite, (*call).patchStoragePool,
	spec{body: "storage_pool", reply: "storage_pool", noBarrier: true,
		summary: "Change when the replicas of a pool's disks are synced", doc: "../operations/replicas.md"})

func (c *call) patchStoragePool(req StoragePoolSettings) (StoragePool, error) {
	op := &cluster.SetPool{Settings: cluster.PoolSettings{Pool: rest.Param(c.r, "pool"), ReplicaSync: req.ReplicaSync}}
	if _, err := rest.Change(c.r, c.Backend, op); err != nil {
		return StoragePool{}, err
	}
	c.view = c.Backend.Local()
	return c.showStoragePool()
}

var RemoveStoragePool = action("DELETE /storage-pools/{pool}?node", forAdmins, classWrite, (*call).removeStoragePool,
	spec{summary: "Remove an empty pool, or with `?node` only its directory on that node", doc: "../operations/pools.md"})

func (c *call) removeStoragePool() error {
	_, err := rest.Update(c.r, c.Backend, func(view *cluster.View) (cluster.Op, error) {
		op := &cluster.RemoveStoragePool{Name: rest.Param(c.r, "pool")}
		if query := c.r.URL.Query(); query.Has("node") {
			n, err := findNode(view, query.Get("node"))
			if err != nil {
				return nil, err
			}
			op.Node = n.ID
		}
		return op, nil
	})
	return err
}
