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

// cephRoutes adds the routes for Ceph pools to a router that admits only administrators.
func (s *server) cephRoutes(r chi.Router) {
	r.Get("/ceph-pools", handle(s.listCephPools))
	r.Post("/ceph-pools", reply(http.StatusCreated, s.addCephPool))
	r.Get("/ceph-pools/{pool}", handle(s.showCephPool))
	r.Patch("/ceph-pools/{pool}", handle(s.changeCephPool))
	r.Delete("/ceph-pools/{pool}", handle(s.removeCephPool))
	r.Post("/ceph-pools/{pool}/nodes/{node}/unfence", handle(s.unfence))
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

func cephPoolReply(view *cluster.View, idOrName string) (any, error) {
	p, err := findCephPool(view, idOrName)
	if err != nil {
		return nil, err
	}
	return map[string]any{"ceph_pool": renderCephPool(view, p)}, nil
}

func (s *server) listCephPools(r *http.Request) (any, error) {
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	all := []CephPool{}
	for p := range view.CephPools() {
		all = append(all, renderCephPool(view, p))
	}
	slices.SortFunc(all, func(a, b CephPool) int { return strings.Compare(a.Name, b.Name) })
	return map[string]any{"ceph_pools": all}, nil
}

func (s *server) showCephPool(r *http.Request) (any, error) {
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	return cephPoolReply(view, rest.Param(r, "pool"))
}

// readCephPool reads a request's body, and the view that it applies to.
func (s *server) readCephPool(r *http.Request) (CephPoolChange, *cluster.View, error) {
	body, err := rest.DecodeStrict[struct {
		Pool CephPoolChange `json:"ceph_pool"`
	}](r)
	if err != nil {
		return body.Pool, nil, err
	}
	body.Pool.User = strings.TrimPrefix(body.Pool.User, "client.")
	view, err := rest.View(r, s.Backend)
	return body.Pool, view, err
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

func (s *server) addCephPool(r *http.Request) (any, error) {
	req, view, err := s.readCephPool(r)
	if err != nil {
		return nil, err
	}
	if _, taken := view.CephPool(req.Name); taken && !rest.Repeats(r, view) {
		return nil, cluster.Errorf(cluster.Conflict, "The Ceph pool %s exists already.", req.Name)
	}
	p := cluster.CephPool{ID: rest.NewUUID(), Name: req.Name, Monitors: req.Monitors, Pool: req.Pool, User: req.User, Key: req.Key,
		Namespace: req.Namespace, DataPool: req.DataPool}
	if err := view.CheckCephLayout(&p); err != nil {
		return nil, err
	}
	if p.FSID, err = s.verifyCephPool(r.Context(), &p); err != nil {
		return nil, err
	}
	res, err := rest.Change(r, s.Backend, &cluster.AddCephPool{Pool: p, TypeID: rest.NewUUID()})
	if err != nil {
		return nil, err
	}
	return cephPoolReply(s.Backend.Local(), res.IDs[0])
}

func (s *server) changeCephPool(r *http.Request) (any, error) {
	req, view, err := s.readCephPool(r)
	if err != nil {
		return nil, err
	}
	old, err := findCephPool(view, rest.Param(r, "pool"))
	if err != nil {
		return nil, err
	}
	if cmp.Or(req.Name, old.Name) != old.Name || cmp.Or(req.Pool, old.Pool) != old.Pool ||
		cmp.Or(req.Namespace, old.Namespace) != old.Namespace || cmp.Or(req.DataPool, old.DataPool) != old.DataPool {
		return nil, cluster.Errorf(cluster.Invalid, "Only the monitors, the user and the key of a Ceph pool can be changed.")
	}
	p := old.Clone()
	p.User, p.Key = cmp.Or(req.User, p.User), cmp.Or(req.Key, p.Key)
	if req.Monitors != nil {
		p.Monitors = req.Monitors
	}
	fsid, err := s.verifyCephPool(r.Context(), p)
	if err != nil {
		return nil, err
	}
	if p.FSID != "" {
		p.FSID = fsid // Apply refuses another.
	}
	if _, err := rest.Change(r, s.Backend, &cluster.PutCephPool{Pool: *p}); err != nil {
		return nil, err
	}
	return cephPoolReply(s.Backend.Local(), p.ID)
}

func (s *server) removeCephPool(r *http.Request) (any, error) {
	_, err := rest.Update(r, s.Backend, func(view *cluster.View) (cluster.Op, error) {
		p, err := findCephPool(view, rest.Param(r, "pool"))
		switch {
		case err == nil:
			return &cluster.RemoveCephPool{ID: p.ID}, nil
		case rest.Repeats(r, view):
			return nil, nil
		}
		return nil, err
	})
	return nil, err
}

func (s *server) unfence(r *http.Request) (any, error) {
	_, err := rest.Update(r, s.Backend, func(view *cluster.View) (cluster.Op, error) {
		p, err := findCephPool(view, rest.Param(r, "pool"))
		if err != nil || rest.Repeats(r, view) {
			return nil, err
		}
		if view.Restored().Held() {
			return nil, cluster.Errorf(cluster.Conflict, "Fences cannot be lifted until the restore of the cluster is confirmed.")
		}
		node, err := fencedNode(renderCephPool(view, p).Nodes, rest.Param(r, "node"))
		return &cluster.LiftCephFence{Ceph: p.Ceph(), Node: node}, err
	})
	return nil, err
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
