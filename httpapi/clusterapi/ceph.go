package clusterapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// CephVerifier tries a Ceph pool before it is registered or changed.
type CephVerifier interface {
	// VerifyPool returns the ID of the pool's Ceph cluster, or says what does not work. The error
	// never includes the key.
	VerifyPool(ctx context.Context, p *cluster.CephPool) (fsid string, err error)
}

// CephPool is a Ceph pool as the API shows it. The key is never shown.
type CephPool struct {
	ID       string     `json:"id"`
	Name     string     `json:"name"`
	Monitors []string   `json:"monitors"`
	Pool     string     `json:"pool"`
	User     string     `json:"user"`
	FSID     string     `json:"fsid"`
	Created  time.Time  `json:"created"`
	Nodes    []CephNode `json:"nodes"` // by name; also removed nodes that are fenced

	Namespace string `json:"namespace"`
	DataPool  string `json:"data_pool"`
}

// CephNode is one node's access to a Ceph pool.
type CephNode struct {
	ID        cluster.NodeID `json:"id"`
	Name      string         `json:"name"`
	Removed   bool           `json:"removed"`
	Reaches   bool           `json:"reaches"`   // its guests can use the pool, as it last reported
	Addresses []string       `json:"addresses"` // that Ceph sees of it
	Fence     string         `json:"fence"`     // "", required, adding, active or lifting
	Since     *time.Time     `json:"fenced_since"`
	Problem   string         `json:"problem"`
}

// CephPoolChange is the body of a request to register or change a pool, below the key "ceph_pool".
// A change leaves out what stays.
type CephPoolChange struct {
	Name     string   `json:"name,omitempty"`
	Monitors []string `json:"monitors,omitempty"`
	Pool     string   `json:"pool,omitempty"`
	User     string   `json:"user,omitempty"`
	Key      string   `json:"key,omitempty"`

	Namespace string `json:"namespace,omitempty"`
	DataPool  string `json:"data_pool,omitempty"`
}

func renderCephPool(view *cluster.View, p *cluster.CephPool) CephPool {
	out := CephPool{ID: p.ID, Name: p.Name, Monitors: p.Monitors, Pool: p.Pool, User: p.User, FSID: p.FSID,
		Namespace: p.Namespace, DataPool: p.DataPool, Created: p.Created.Std(), Nodes: []CephNode{}}
	for c := range view.CephClients(p.Ceph()) {
		node := CephNode{ID: c.Node, Name: c.NodeName, Removed: view.Departed(c.Node), Addresses: c.Addresses,
			Fence: string(c.Fence.State), Problem: c.Problem}
		if n, ok := view.Node(c.Node); ok {
			node.Name = n.Name
			node.Reaches = n.ReachesBackend(p.Backend()) && n.Lost == nil && c.Fence.State == ""
		}
		if since := c.Fence.Since.Std(); c.Fence.State != "" {
			node.Since = &since
		}
		out.Nodes = append(out.Nodes, node)
	}
	for n := range view.Nodes() {
		if _, ok := view.CephClient(p.Ceph(), n.ID); !ok && !n.Witness {
			out.Nodes = append(out.Nodes, CephNode{ID: n.ID, Name: n.Name, Addresses: []string{},
				Problem: cmp.Or(n.Host.Trouble, "it has not recorded its address yet")})
		}
	}
	slices.SortFunc(out.Nodes, func(a, b CephNode) int { return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return out
}

func findCephPool(view *cluster.View, idOrName string) (*cluster.CephPool, error) {
	p, ok := view.CephPool(idOrName)
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "Ceph pool %.64q could not be found.", idOrName)
	}
	return p, nil
}

func cephPoolReply(view *cluster.View, idOrName string) (CephPool, error) {
	p, err := findCephPool(view, idOrName)
	if err != nil {
		return CephPool{}, err
	}
	return renderCephPool(view, p), nil
}

var ListCephPools = route("GET /ceph-pools", forAdmins, classRead, (*call).listCephPools,
	spec{reply: "ceph_pools", summary: "List the Ceph pools", doc: "#ceph-pools"})

func (c *call) listCephPools() ([]CephPool, error) {
	all := []CephPool{}
	for p := range c.view.CephPools() {
		all = append(all, renderCephPool(c.view, p))
	}
	slices.SortFunc(all, func(a, b CephPool) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

var ShowCephPool = route("GET /ceph-pools/{pool}", forAdmins, classRead, (*call).showCephPool,
	spec{reply: "ceph_pool", summary: "Show a Ceph pool", doc: "#ceph-pools"})

func (c *call) showCephPool() (CephPool, error) {
	return cephPoolReply(c.view, rest.Param(c.r, "pool"))
}

// verifyCephPool checks a pool's fields, tries it from this node, and returns its FSID.
func (s *server) verifyCephPool(ctx context.Context, p *cluster.CephPool) (string, error) {
	if err := p.Check(); err != nil {
		return "", err
	}
	if s.Ceph == nil {
		return "", cluster.Errorf(cluster.Unsupported, "This node does not support Ceph.")
	}
	fsid, err := s.Ceph.VerifyPool(ctx, p)
	if err != nil {
		return "", cluster.Errorf(cluster.Invalid, "The Ceph pool cannot be used: %v", err)
	}
	return fsid, nil
}

var AddCephPool = bodyRoute("POST /ceph-pools", forAdmins, classSlow, (*call).addCephPool,
	spec{body: "ceph_pool", reply: "ceph_pool", status: http.StatusCreated, noBarrier: true,
		summary: "Register a Ceph pool", doc: "#ceph-pools"})

func (c *call) addCephPool(req CephPoolChange) (_ CephPool, err error) {
	req.User = strings.TrimPrefix(req.User, "client.")
	if err := c.readView(); err != nil {
		return CephPool{}, err
	}
	if _, taken := c.view.CephPool(req.Name); taken && !rest.Repeats(c.r, c.view) {
		return CephPool{}, cluster.Errorf(cluster.Conflict, "The Ceph pool %s exists already.", req.Name)
	}
	p := cluster.CephPool{ID: rest.NewUUID(), Name: req.Name, Monitors: req.Monitors, Pool: req.Pool, User: req.User, Key: req.Key,
		Namespace: req.Namespace, DataPool: req.DataPool}
	if err := c.view.CheckCephLayout(&p); err != nil {
		return CephPool{}, err
	}
	if p.FSID, err = c.verifyCephPool(c.r.Context(), &p); err != nil {
		return CephPool{}, err
	}
	res, err := rest.Change(c.r, c.Backend, &cluster.AddCephPool{Pool: p, TypeID: rest.NewUUID()})
	if err != nil {
		return CephPool{}, err
	}
	return cephPoolReply(c.Backend.Local(), res.IDs[0])
}

var ChangeCephPool = bodyRoute("PATCH /ceph-pools/{pool}", forAdmins, classSlow, (*call).changeCephPool,
	spec{body: "ceph_pool", reply: "ceph_pool", noBarrier: true, summary: "Change a Ceph pool", doc: "#ceph-pools"})

func (c *call) changeCephPool(req CephPoolChange) (CephPool, error) {
	req.User = strings.TrimPrefix(req.User, "client.")
	if err := c.readView(); err != nil {
		return CephPool{}, err
	}
	old, err := findCephPool(c.view, rest.Param(c.r, "pool"))
	if err != nil {
		return CephPool{}, err
	}
	if cmp.Or(req.Name, old.Name) != old.Name || cmp.Or(req.Pool, old.Pool) != old.Pool ||
		cmp.Or(req.Namespace, old.Namespace) != old.Namespace || cmp.Or(req.DataPool, old.DataPool) != old.DataPool {
		return CephPool{}, cluster.Errorf(cluster.Invalid, "Only the monitors, the user and the key of a Ceph pool can be changed.")
	}
	p := old.Clone()
	p.User, p.Key = cmp.Or(req.User, p.User), cmp.Or(req.Key, p.Key)
	if req.Monitors != nil {
		p.Monitors = req.Monitors
	}
	fsid, err := c.verifyCephPool(c.r.Context(), p)
	if err != nil {
		return CephPool{}, err
	}
	if p.FSID != "" {
		p.FSID = fsid // Apply refuses another.
	}
	if _, err := rest.Change(c.r, c.Backend, &cluster.PutCephPool{Pool: *p}); err != nil {
		return CephPool{}, err
	}
	return cephPoolReply(c.Backend.Local(), p.ID)
}

var RemoveCephPool = action("DELETE /ceph-pools/{pool}", forAdmins, classWrite, (*call).removeCephPool,
	spec{summary: "Remove a Ceph pool", doc: "#ceph-pools"})

func (c *call) removeCephPool() error {
	_, err := rest.Update(c.r, c.Backend, func(view *cluster.View) (cluster.Op, error) {
		p, err := findCephPool(view, rest.Param(c.r, "pool"))
		switch {
		case err == nil:
			return &cluster.RemoveCephPool{ID: p.ID}, nil
		case rest.Repeats(c.r, view):
			return nil, nil
		}
		return nil, err
	})
	return err
}

var UnfenceInCeph = action("POST /ceph-pools/{pool}/nodes/{node}/unfence", forAdmins, classWrite, (*call).unfence,
	spec{summary: "Lift a node's fence", doc: "../operations/ceph.md#lift-a-fence-by-hand"})

func (c *call) unfence() error {
	_, err := rest.Update(c.r, c.Backend, func(view *cluster.View) (cluster.Op, error) {
		p, err := findCephPool(view, rest.Param(c.r, "pool"))
		if err != nil || rest.Repeats(c.r, view) {
			return nil, err
		}
		if view.Restored().Held() {
			return nil, cluster.Errorf(cluster.Conflict, "Fences cannot be lifted until the restore of the cluster is confirmed.")
		}
		node, err := fencedNode(renderCephPool(view, p).Nodes, rest.Param(c.r, "node"))
		return &cluster.LiftCephFence{Ceph: p.Ceph(), Node: node}, err
	})
	return err
}

// fencedNode finds a node by its ID or name. A name prefers a node with a fence, because a new node
// may have the name of a removed one.
func fencedNode(nodes []CephNode, idOrName string) (cluster.NodeID, error) {
	named := slices.DeleteFunc(nodes, func(n CephNode) bool { return n.Name != idOrName && string(n.ID) != idOrName })
	fenced := slices.DeleteFunc(slices.Clone(named), func(n CephNode) bool { return n.Fence == "" })
	switch {
	case len(fenced) > 1:
		return "", cluster.Errorf(cluster.Conflict, "Several fenced nodes have the name %s. Use an ID.", idOrName)
	case len(fenced) == 1:
		return fenced[0].ID, nil
	case len(named) > 0:
		return named[0].ID, nil
	}
	return "", cluster.Errorf(cluster.NotFound, "Node %.64q could not be found.", idOrName)
}
