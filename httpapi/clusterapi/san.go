package clusterapi

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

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
func (c *call) sanHosts() ([]*cluster.Node, error) {
	err := c.readView()
	if err != nil {
		return nil, err
	}
	nodes := slices.SortedFunc(c.view.Hypervisors(), func(a, b *cluster.Node) int { return cmp.Compare(a.Name, b.Name) })
	switch nodes = slices.DeleteFunc(nodes, func(n *cluster.Node) bool { return c.view.DeclaredDead(n.ID) }); {
	case c.SAN == nil:
		err = cluster.Errorf(cluster.Unsupported, "This node cannot work with a SAN.")
	case len(nodes) == 0:
		err = cluster.Errorf(cluster.Conflict, "The cluster has no node that stores disks.")
	}
	return nodes, err
}

var SurveySAN = route("GET /san", forAdmins, classSlow, (*call).surveySAN,
	spec{reply: "san", summary: "Ask each hypervisor for its LUNs and its iSCSI name", doc: "../operations/san.md"})

func (c *call) surveySAN() (SANSurvey, error) {
	nodes, err := c.sanHosts()
	if err != nil {
		return SANSurvey{}, err
	}
	out, pools, seen := SANSurvey{Portals: []ISCSIPortal{}, Hosts: c.SAN.Survey(c.r.Context(), nodes)}, map[string]string{}, map[string]int{}
	for p := range c.view.ISCSIPortals() {
		out.Portals = append(out.Portals, ISCSIPortal{p.Address, p.User, p.InitiatorAsUser})
	}
	for p := range c.view.SANPools() {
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
	return out, nil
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

var LoginISCSI = bodyAction("POST /iscsi-portals", forAdmins, classSlow, (*call).loginISCSI,
	spec{body: "login", noBarrier: true, summary: "Log all hypervisors in to an iSCSI array", doc: "../operations/san.md"})

func (c *call) loginISCSI(req ISCSILogin) error {
	op := &cluster.PutISCSIPortals{}
	for _, p := range req.Portals {
		op.Portals = append(op.Portals, cluster.ISCSIPortal{
			Address: portalAddress(p), User: req.User, Password: req.Password, InitiatorAsUser: req.InitiatorAsUser,
		})
	}
	nodes, err := c.sanHosts()
	if err == nil {
		err = op.Check(c.view)
	}
	if err == nil && !rest.Repeats(c.r, c.view) {
		err = c.SAN.Login(c.r.Context(), nodes, op.Portals)
	}
	if err == nil {
		_, err = rest.Change(c.r, c.Backend, op)
	}
	return err
}

var ForgetISCSI = action("DELETE /iscsi-portals/{portal}", forAdmins, classWrite, (*call).forgetISCSI,
	spec{noBarrier: true, summary: "Forget an iSCSI portal", doc: "../operations/san.md"})

func (c *call) forgetISCSI() error {
	_, err := rest.Change(c.r, c.Backend, &cluster.RemoveISCSIPortal{Address: portalAddress(rest.Param(c.r, "portal"))})
	return err
}

// addSANPool commits the pool before anything is written. The first node that gets its lock formats it.
func (c *call) addSANPool(req StoragePoolChange) (StoragePool, error) {
	if req.Dir != "" || req.SharedDir != "" || len(req.Nodes)+len(req.Devices) > 0 {
		return StoragePool{}, cluster.Errorf(cluster.Invalid, "A SAN pool is on all nodes, and takes no directory, device or list of nodes.")
	}
	op := &cluster.AddStoragePool{Name: req.Name, PoolKind: cluster.PoolSAN, TypeID: rest.NewUUID(), LUN: cluster.PoolLUN{WWID: "not-inspected", ID: rest.NewUUID()}}
	nodes, err := c.sanHosts()
	if id := op.LUN.ID; err == nil && !rest.Repeats(c.r, c.view) {
		if err = op.Check(c.view); err == nil {
			op.LUN, err = c.SAN.Inspect(c.r.Context(), nodes, req.SAN)
			op.LUN.ID = id
		}
	}
	if err == nil {
		_, err = rest.Change(c.r, c.Backend, op)
	}
	b, ok := c.Backend.Local().Pool(req.Name)
	if err != nil || !ok {
		return StoragePool{}, cmp.Or(err, missingPool(req.Name))
	}
	c.SAN.AwaitUsable(c.r.Context(), nodes, b)
	return renderStoragePool(c.Backend.Local(), b, true), nil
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

var GrowPool = action("POST /storage-pools/{pool}/grow", forAdmins, classSlow, (*call).growPool,
	spec{summary: "Use all of a SAN pool's LUN", doc: "../operations/san.md"})

func (c *call) growPool() error {
	nodes, err := c.sanHosts()
	if err != nil {
		return err
	}
	p, err := findSANPool(c.view, rest.Param(c.r, "pool"))
	if err != nil {
		return err
	}
	return c.SAN.Grow(c.r.Context(), nodes, p)
}

var CheckPool = action("POST /storage-pools/{pool}/check", forAdmins, classSlow, (*call).checkPool,
	spec{summary: "Repeat the proof of a SAN pool's fence", doc: "../operations/san.md"})

func (c *call) checkPool() error {
	nodes, err := c.sanHosts()
	if err != nil {
		return err
	}
	p, err := findSANPool(c.view, rest.Param(c.r, "pool"))
	if err != nil {
		return err
	}
	checker, ok := c.SAN.(SANChecker)
	if !ok {
		return cluster.Errorf(cluster.Unsupported, "This node cannot check a SAN pool.")
	}
	return checker.Check(c.r.Context(), nodes, p)
}

var UnfenceInSAN = action("POST /storage-pools/{pool}/nodes/{node}/unfence", forAdmins, classWrite, (*call).unfenceInSAN,
	spec{summary: "Stop waiting for the fence of a removed node", doc: "../operations/san.md"})

// unfenceInSAN is for a removed node that the array cannot shut out. A member lifts its own fence.
func (c *call) unfenceInSAN() error {
	_, err := rest.Update(c.r, c.Backend, func(view *cluster.View) (cluster.Op, error) {
		p, err := findSANPool(view, rest.Param(c.r, "pool"))
		if err != nil || rest.Repeats(c.r, view) {
			return nil, err
		}
		if view.Restored().Held() {
			return nil, cluster.Errorf(cluster.Conflict, "Fences cannot be lifted until the restore of the cluster is confirmed.")
		}
		name := rest.Param(c.r, "node")
		for client := range view.FencedCephClients(p.FenceDomain()) {
			if view.Departed(client.Node) && (client.NodeName == name || string(client.Node) == name) {
				return &cluster.LiftCephFence{Ceph: client.Ceph, Node: client.Node}, nil
			}
		}
		return nil, cluster.Errorf(cluster.NotFound, "The pool %s waits for no removed node %.64q.", p.Name, name).
			WithHint(" For a member that is off, run `kilonova node confirm-dead`.")
	})
	return err
}
