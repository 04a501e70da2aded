package clusterapi

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const iscsiPort = 3260

// SAN has the hypervisors work on their LUNs.
type SAN interface {
	Survey(ctx context.Context, nodes []*cluster.Node) []SANHost
	Login(ctx context.Context, nodes []*cluster.Node, portals []cluster.ISCSIPortal) error

	// Inspect checks that all nodes see a blank LUN, and tries its fence. It leaves the ID empty.
	Inspect(ctx context.Context, nodes []*cluster.Node, wwid string) (cluster.PoolLUN, error)

	AwaitUsable(ctx context.Context, nodes []*cluster.Node, b cluster.VolumeBackend)
	Grow(ctx context.Context, nodes []*cluster.Node, pool *cluster.StoragePool) error
}

// SANChecker is a SAN that can repeat the proof of a fence on a pool in use.
type SANChecker interface {
	// Check records the result, and returns nil only if the fence is proved.
	Check(ctx context.Context, nodes []*cluster.Node, pool *cluster.StoragePool) error
}

// SANSurvey is what the hypervisors see of a SAN now.
type SANSurvey struct {
	Portals []ISCSIPortal `json:"portals"`
	Hosts   []SANHost     `json:"hosts"`
}

// ISCSIPortal is an address at which all hypervisors log in.
type ISCSIPortal struct {
	Address string `json:"address"`
	User    string `json:"user"` // for CHAP

	InitiatorAsUser bool `json:"initiator_as_user,omitempty"` // Each host's iSCSI name is its CHAP user.
}

// SANHost is one hypervisor's view of a SAN.
type SANHost struct {
	Name      string   `json:"name"`
	Initiator string   `json:"initiator"` // its iSCSI name
	Problem   string   `json:"problem"`
	LUNs      []SANLUN `json:"luns"`
}

// SANLUN is a LUN as one host sees it.
type SANLUN struct {
	WWID  string    `json:"wwid"`
	Model string    `json:"model"`
	Bytes int64     `json:"bytes"`
	Pool  string    `json:"pool"` // empty if it is none
	Paths []SANPath `json:"paths"`
}

// SANPath is one way from a host to a LUN.
type SANPath struct {
	Device string `json:"device"`
	Via    string `json:"via"`
	Up     bool   `json:"up"`
	State  string `json:"state,omitempty"` // of ALUA or ANA, if it permits no reads and writes
}

// StoragePoolLUN is what only a SAN pool has.
type StoragePoolLUN struct {
	WWID    string     `json:"wwid"`
	NoFence string     `json:"no_fence"` // why failover needs a BMC; empty if the fence is proved
	Lock    string     `json:"lock"`     // the node that is changing the pool
	Fences  []SANFence `json:"fences"`
}

// SANFence is a node that is shut out of a SAN pool, or is about to be.
type SANFence struct {
	Node    string `json:"node"`
	State   string `json:"state"`
	Problem string `json:"problem"`
}

// ISCSILogin is the body of a request to log in, below the key "login".
type ISCSILogin struct {
	Portals  []string `json:"portals"`
	User     string   `json:"user,omitempty"`
	Password string   `json:"password,omitempty"`

	InitiatorAsUser bool `json:"initiator_as_user,omitempty"` // in place of User
}

// sanRoutes adds the routes of a SAN to a router that admits only administrators.
func (s *server) sanRoutes(r chi.Router) {
	r.Get("/san", handle(s.surveySAN))
	r.Post("/iscsi-portals", handle(s.loginISCSI))
	r.Delete("/iscsi-portals/{portal}", handle(s.forgetISCSI))
	r.Post("/storage-pools/{pool}/grow", handle(s.growPool))
	r.Post("/storage-pools/{pool}/check", handle(s.checkPool))
	r.Post("/storage-pools/{pool}/nodes/{node}/unfence", handle(s.unfenceInSAN))
}

// RenderPaths returns paths as the API shows them.
func RenderPaths(paths []cluster.PoolPath) []SANPath {
	all := []SANPath{}
	for _, p := range paths {
		all = append(all, SANPath(p))
	}
	return all
}

func renderLUN(view *cluster.View, p *cluster.StoragePool) *StoragePoolLUN {
	out := &StoragePoolLUN{WWID: p.LUN.WWID, NoFence: p.LUN.NoFence, Fences: []SANFence{}}
	for c := range view.CephClients(p.FenceDomain()) {
		if _, holds := view.SANHold(p.Name, cluster.SANMetadata, c.Node); holds {
			out.Lock = c.NodeName
		}
		if c.Fence.State != "" {
			out.Fences = append(out.Fences, SANFence{c.NodeName, string(c.Fence.State), c.Problem})
		}
	}
	return out
}

// sanHosts returns the hypervisors that are not declared dead, by name. A dead one catches up by itself.
func (s *server) sanHosts(r *http.Request) (*cluster.View, []*cluster.Node, error) {
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, nil, err
	}
	nodes := slices.SortedFunc(view.Hypervisors(), func(a, b *cluster.Node) int { return cmp.Compare(a.Name, b.Name) })
	switch nodes = slices.DeleteFunc(nodes, func(n *cluster.Node) bool { return view.DeclaredDead(n.ID) }); {
	case s.SAN == nil:
		err = cluster.Errorf(cluster.Unsupported, "This node cannot work with a SAN.")
	case len(nodes) == 0:
		err = cluster.Errorf(cluster.Conflict, "The cluster has no node that stores disks.")
	}
	return view, nodes, err
}

func (s *server) surveySAN(r *http.Request) (any, error) {
	view, nodes, err := s.sanHosts(r)
	if err != nil {
		return nil, err
	}
	out, pools, seen := SANSurvey{Portals: []ISCSIPortal{}, Hosts: s.SAN.Survey(r.Context(), nodes)}, map[string]string{}, map[string]int{}
	for p := range view.ISCSIPortals() {
		out.Portals = append(out.Portals, ISCSIPortal{p.Address, p.User, p.InitiatorAsUser})
	}
	for p := range view.SANPools() {
		pools[p.LUN.WWID] = p.Name
	}
	for _, h := range out.Hosts {
		for i, l := range h.LUNs {
			h.LUNs[i].Pool = pools[l.WWID]
			seen[l.WWID]++
		}
	}
	for i, h := range out.Hosts { // A host's own disks are left out. A SAS array looks like one to each host.
		out.Hosts[i].LUNs = slices.DeleteFunc(h.LUNs, func(l SANLUN) bool {
			return seen[l.WWID] == 1 && l.Pool == "" && !slices.ContainsFunc(l.Paths, func(p SANPath) bool { return p.Via != "" })
		})
	}
	return map[string]SANSurvey{"san": out}, nil
}

// portalAddress adds iSCSI's port to an address without one. Apply refuses what is no address.
func portalAddress(text string) string {
	text = strings.TrimSpace(text)
	if a, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return netip.AddrPortFrom(a, iscsiPort).String()
	}
	if a, err := netip.ParseAddrPort(text); err == nil {
		return a.String()
	}
	return text
}

func (s *server) loginISCSI(r *http.Request) (any, error) {
	body, err := rest.DecodeStrict[struct {
		Login ISCSILogin `json:"login"`
	}](r)
	if err != nil {
		return nil, err
	}
	op := &cluster.PutISCSIPortals{}
	for _, p := range body.Login.Portals {
		op.Portals = append(op.Portals, cluster.ISCSIPortal{
			Address: portalAddress(p), User: body.Login.User, Password: body.Login.Password, InitiatorAsUser: body.Login.InitiatorAsUser,
		})
	}
	view, nodes, err := s.sanHosts(r)
	if err == nil {
		err = op.Check(view)
	}
	if err == nil && !rest.Repeats(r, view) {
		err = s.SAN.Login(r.Context(), nodes, op.Portals)
	}
	if err == nil {
		_, err = rest.Change(r, s.Backend, op)
	}
	return nil, err
}

func (s *server) forgetISCSI(r *http.Request) (any, error) {
	_, err := rest.Change(r, s.Backend, &cluster.RemoveISCSIPortal{Address: portalAddress(rest.Param(r, "portal"))})
	return nil, err
}

// addSANPool commits the pool before anything is written. The first node that gets its lock formats it.
func (s *server) addSANPool(r *http.Request, c StoragePoolChange) (any, error) {
	if c.Dir != "" || c.SharedDir != "" || len(c.Nodes)+len(c.Devices) > 0 {
		return nil, cluster.Errorf(cluster.Invalid, "A SAN pool is on all nodes, and takes no directory, device or list of nodes.")
	}
	op := &cluster.AddStoragePool{Name: c.Name, PoolKind: cluster.PoolSAN, TypeID: rest.NewUUID(), LUN: cluster.PoolLUN{WWID: "not-inspected", ID: rest.NewUUID()}}
	view, nodes, err := s.sanHosts(r)
	if id := op.LUN.ID; err == nil && !rest.Repeats(r, view) {
		if err = op.Check(view); err == nil {
			op.LUN, err = s.SAN.Inspect(r.Context(), nodes, c.SAN)
			op.LUN.ID = id
		}
	}
	if err == nil {
		_, err = rest.Change(r, s.Backend, op)
	}
	b, ok := s.Backend.Local().Pool(c.Name)
	if err != nil || !ok {
		return nil, cmp.Or(err, missingPool(c.Name))
	}
	s.SAN.AwaitUsable(r.Context(), nodes, b)
	return map[string]any{"storage_pool": renderStoragePool(s.Backend.Local(), b, true)}, nil
}

func findSANPool(view *cluster.View, name string) (*cluster.StoragePool, error) {
	if p, ok := view.StoragePool(name); ok && p.Kind == cluster.PoolSAN {
		return p, nil
	}
	if _, ok := view.Pool(name); ok {
		return nil, cluster.Errorf(cluster.Invalid, "The pool %s is not on a SAN.", name)
	}
	return nil, missingPool(name)
}

func (s *server) growPool(r *http.Request) (any, error) {
	view, nodes, err := s.sanHosts(r)
	if err != nil {
		return nil, err
	}
	p, err := findSANPool(view, rest.Param(r, "pool"))
	if err != nil {
		return nil, err
	}
	return nil, s.SAN.Grow(r.Context(), nodes, p)
}

func (s *server) checkPool(r *http.Request) (any, error) {
	view, nodes, err := s.sanHosts(r)
	if err != nil {
		return nil, err
	}
	p, err := findSANPool(view, rest.Param(r, "pool"))
	if err != nil {
		return nil, err
	}
	checker, ok := s.SAN.(SANChecker)
	if !ok {
		return nil, cluster.Errorf(cluster.Unsupported, "This node cannot check a SAN pool.")
	}
	return nil, checker.Check(r.Context(), nodes, p)
}

// unfenceInSAN is for a removed node that the array cannot shut out. A member lifts its own fence.
func (s *server) unfenceInSAN(r *http.Request) (any, error) {
	_, err := rest.Update(r, s.Backend, func(view *cluster.View) (cluster.Op, error) {
		p, err := findSANPool(view, rest.Param(r, "pool"))
		if err != nil || rest.Repeats(r, view) {
			return nil, err
		}
		if view.Restored().Held() {
			return nil, cluster.Errorf(cluster.Conflict, "Fences cannot be lifted until the restore of the cluster is confirmed.")
		}
		name := rest.Param(r, "node")
		for c := range view.FencedCephClients(p.FenceDomain()) {
			if view.Departed(c.Node) && (c.NodeName == name || string(c.Node) == name) {
				return &cluster.LiftCephFence{Ceph: c.Ceph, Node: c.Node}, nil
			}
		}
		return nil, cluster.Errorf(cluster.NotFound, "The pool %s waits for no removed node %.64q. For a member that is off, run `kilonova node confirm-dead`.", p.Name, name)
	})
	return nil, err
}
