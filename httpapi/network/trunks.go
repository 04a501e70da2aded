package network

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

type trunkBody struct {
	ownerBody
	standardBody
	Name         string         `json:"name"`
	AdminStateUp bool           `json:"admin_state_up"`
	Status       string         `json:"status"`
	Parent       cluster.PortID `json:"port_id"`
	Subports     []subportBody  `json:"sub_ports"`
}

type subportBody struct {
	Port cluster.PortID `json:"port_id"`
	Type string         `json:"segmentation_type"`
	VLAN int            `json:"segmentation_id"`
	MAC  string         `json:"mac_address,omitempty"` // only in trunkDetails
}

// trunkDetails is what a parent port shows of its trunk.
type trunkDetails struct {
	Trunk    cluster.TrunkID `json:"trunk_id"`
	Subports []subportBody   `json:"sub_ports"`
}

func (s *server) trunkRoutes(r chi.Router) {
	type trunk = cluster.Trunk
	trunks := &collection[trunk]{
		server: s, path: "/trunks", name: "trunk", kind: "Trunk",
		attributes: []string{"name", "description", "admin_state_up", "port_id", "sub_ports"}, fixed: []string{"port_id", "sub_ports"},
		all:   (*cluster.View).Trunks,
		get:   func(v *cluster.View, id string) (*trunk, bool) { return v.Trunk(cluster.TrunkID(id)) },
		head:  func(x *trunk) recordHead { return recordHead{string(x.ID), x.Project, x.Revision} },
		item:  trunkItem,
		tags:  func(x *trunk) *[]string { return &x.Tags },
		blank: func(id string, p cluster.ProjectID) *trunk { return &trunk{ID: cluster.TrunkID(id), Project: p} },
		apply: applyTrunk,
		put:   func(x *trunk) cluster.Op { return &cluster.PutTrunk{Trunk: *x} },
		delete: func(id string, revision uint64) cluster.Op {
			return &cluster.DeleteTrunk{ID: cluster.TrunkID(id), Revision: revision}
		},
	}
	trunks.routes(r)
	r.Get(trunks.path+"/{id}/get_subports", handle(http.StatusOK, func(r *http.Request) (any, error) {
		v, c, err := s.reader(r)
		if err != nil {
			return nil, err
		}
		x, err := trunks.find(v, c, chi.URLParam(r, "id"))
		if err != nil {
			return nil, err
		}
		return map[string]any{"sub_ports": subportBodies(x)}, nil
	}))
	r.Put(trunks.path+"/{id}/add_subports", handle(http.StatusOK, editSubports(trunks, addSubports)))
	r.Put(trunks.path+"/{id}/remove_subports", handle(http.StatusOK, editSubports(trunks, removeSubports)))
}

// subportEdit changes the subports of a trunk as the attribute sub_ports says.
type subportEdit func(*cluster.View, *rest.Caller, attributes, *cluster.Trunk) error

// editSubports returns the handler of an action. As in Neutron, its reply is the bare trunk.
func editSubports(trunks *collection[cluster.Trunk], edit subportEdit) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		c, err := mayAct(r)
		if err != nil {
			return nil, err
		}
		a, err := rest.Decode[attributes](r)
		if err := cmp.Or(err, a.required("sub_ports")); err != nil {
			return nil, err
		}
		_, err = trunks.change(r, c, func(v *cluster.View, x *cluster.Trunk) error {
			if x.Locked {
				return cluster.TrunkLocked(x.ID)
			}
			return edit(v, c, a, x)
		})
		if err != nil {
			return nil, err
		}
		return trunks.body(r, c, chi.URLParam(r, "id"))
	}
}

func subportBodies(x *cluster.Trunk) []subportBody {
	bodies := []subportBody{}
	for _, sub := range x.Subports {
		bodies = append(bodies, subportBody{Port: sub.Port, Type: "vlan", VLAN: sub.VLAN})
	}
	return bodies
}

func trunkItem(v *cluster.View, _ *rest.Caller, x *cluster.Trunk) item {
	active := func(id cluster.PortID) (is bool) {
		if p, ok := v.Port(id); ok {
			_, is = binding(v, p)
		}
		return is
	}
	status := "ACTIVE"
	if !active(x.Parent) {
		status = "DOWN"
	} else if slices.ContainsFunc(x.Subports, func(sub cluster.Subport) bool { return !active(sub.Port) }) {
		status = "DEGRADED"
	}
	return plainItem(x.ID, trunkBody{
		ownerBody:    ownerOf(x.ID, x.Project),
		standardBody: standardBody{x.Description, orEmpty(x.Tags), rest.Nova(x.Created), rest.Nova(x.Updated), x.Revision},
		Name:         x.Name, AdminStateUp: !x.Locked, Status: status, Parent: x.Parent, Subports: subportBodies(x),
	}, x.Tags)
}

// trunkDetailsOf returns nil unless the port is the parent of a trunk.
func trunkDetailsOf(v *cluster.View, p *cluster.Port) *trunkDetails {
	x, ok := v.TrunkOf(p.ID)
	if !ok || x.Parent != p.ID {
		return nil
	}
	details := &trunkDetails{Trunk: x.ID, Subports: subportBodies(x)}
	for i, sub := range x.Subports {
		if port, ok := v.Port(sub.Port); ok {
			details.Subports[i].MAC = port.MAC
		}
	}
	return details
}

func applyTrunk(v *cluster.View, c *rest.Caller, a attributes, x *cluster.Trunk) error {
	up := !x.Locked
	err := cmp.Or(a.text("name", &x.Name, maxName), a.text("description", &x.Description, maxDescription), a.boolean("admin_state_up", &up))
	if x.Locked = !up; err != nil || x.Revision != 0 {
		return err
	}
	if err := cmp.Or(a.required("port_id"), read(a, "port_id", &x.Parent), addSubports(v, c, a, x)); err != nil {
		return err
	}
	_, err = ownPort(v, c, string(x.Parent), "trunk")
	return err
}

// readSubports reads the entries of sub_ports, each of which names a port.
func readSubports(a attributes) (entries []attributes, err error) {
	if err := read(a, "sub_ports", &entries); err != nil {
		return nil, err
	}
	if len(entries) > cluster.MaxVLAN {
		return nil, invalid("a trunk has at most %d subports", cluster.MaxVLAN)
	}
	for _, entry := range entries {
		if err := cmp.Or(entry.required("port_id"), entry.checkIDs()); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

func addSubports(v *cluster.View, c *rest.Caller, a attributes, x *cluster.Trunk) error {
	entries, err := readSubports(a)
	if err != nil {
		return err
	}
	added, tags := make([]cluster.Subport, len(entries)), map[int]bool{}
	for i, entry := range entries {
		switch kind := entry.scalar("segmentation_type"); {
		case kind == "inherit":
		case kind != "vlan":
			return invalid("the segmentation_type of a subport must be vlan or inherit")
		default:
			if err := cmp.Or(entry.required("segmentation_id"), readNumber(entry, "segmentation_id", &added[i].VLAN)); err != nil {
				return err
			}
			if tags[added[i].VLAN] {
				return invalid("the segmentation_id %d is given twice", added[i].VLAN)
			}
			tags[added[i].VLAN] = true
		}
	}
	for i, entry := range entries {
		p, err := ownPort(v, c, entry.scalar("port_id"), "trunk")
		if err != nil {
			return err
		}
		if added[i].Port = p.ID; entry.scalar("segmentation_type") == "inherit" {
			n, _ := v.Network(p.Network)
			if n.Type != cluster.NetworkVLAN {
				return invalid("port %s cannot inherit a segmentation_id, because its network is not a VLAN", p.ID)
			}
			added[i].VLAN = int(n.Segment)
		}
	}
	x.Subports = slices.Concat(x.Subports, added)
	return nil
}

func removeSubports(_ *cluster.View, _ *rest.Caller, a attributes, x *cluster.Trunk) error {
	entries, err := readSubports(a)
	x.Subports = slices.Clone(x.Subports)
	for _, entry := range entries {
		id := cluster.PortID(entry.scalar("port_id"))
		i := slices.IndexFunc(x.Subports, func(sub cluster.Subport) bool { return sub.Port == id })
		if i < 0 {
			return missing("SubPort", string(id))
		}
		x.Subports = slices.Delete(x.Subports, i, i+1)
	}
	return err
}
