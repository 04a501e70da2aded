package network

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

var forwardingAttributes = []string{
	"protocol", "external_port", "external_port_range", "internal_port", "internal_port_range", "internal_port_id", "internal_ip_address",
	"description", "tenant_id", "project_id",
}

func (s *server) forwardingRoutes(r chi.Router) {
	const all = "/floatingips/{id}/port_forwardings"
	r.Get(all, handle(http.StatusOK, s.listForwardings))
	r.Post(all, handle(http.StatusCreated, s.createForwarding))
	r.Get(all+"/{forwarding}", handle(http.StatusOK, func(r *http.Request) (any, error) {
		return s.showForwarding(r, chi.URLParam(r, "forwarding"))
	}))
	r.Put(all+"/{forwarding}", handle(http.StatusOK, s.updateForwarding))
	r.Delete(all+"/{forwarding}", handle(http.StatusNoContent, s.deleteForwarding))
}

// forwardingBody is what clients see. The single ports are null for a range of several.
type forwardingBody struct {
	ID            string         `json:"id"`
	Protocol      string         `json:"protocol"`
	ExternalPort  *uint16        `json:"external_port"`
	ExternalRange string         `json:"external_port_range"`
	InternalPort  *uint16        `json:"internal_port"`
	InternalRange string         `json:"internal_port_range"`
	Target        cluster.PortID `json:"internal_port_id"`
	FixedAddress  string         `json:"internal_ip_address"`
	Description   string         `json:"description"`
}

func forwardingOf(x cluster.PortForwarding) forwardingBody {
	b := forwardingBody{ID: x.ID, Protocol: x.Protocol, Target: x.Target, FixedAddress: x.FixedAddress, Description: x.Description}
	b.ExternalPort, b.ExternalRange = showPortRange(x.External)
	b.InternalPort, b.InternalRange = showPortRange(x.Internal)
	return b
}

func showPortRange(r cluster.PortRange) (only *uint16, text string) {
	if r.First == r.Last {
		only = &r.First
	}
	return only, fmt.Sprintf("%d:%d", r.First, r.Last)
}

func forwardingItem(x cluster.PortForwarding) item {
	return item{id: x.ID, body: forwardingOf(x), values: map[string][]string{}}
}

// readPortRange reads the attribute key, which is a number, or key_range, which is "80" or "80:90".
func readPortRange(a attributes, key string, into *cluster.PortRange) error {
	var found *cluster.PortRange
	for _, name := range []string{key, key + "_range"} {
		if !a.has(name) || a.null(name) {
			continue
		}
		first, last, err := usertext.PortRange(a.scalar(name))
		if err != nil || first == 0 || first != last && name == key {
			return cluster.InvalidInput(name, "'%s' is not within the ports 1 to 65535.", clip(a.scalar(name)))
		}
		r := cluster.PortRange{First: first, Last: last}
		if found != nil && *found != r {
			return badRequest("port_forwarding", "%s and %s disagree", key, name)
		}
		found, *into = &r, r
	}
	if *into == (cluster.PortRange{}) {
		return a.required(key)
	}
	return nil
}

func applyForwarding(v *cluster.View, c *rest.Caller, a attributes, x *cluster.PortForwarding) error {
	target := string(x.Target)
	if err := firstError(a.text("protocol", &x.Protocol, maxName), a.text("description", &x.Description, maxDescription),
		readPortRange(a, "external_port", &x.External), readPortRange(a, "internal_port", &x.Internal),
		a.text("internal_port_id", &target, maxName)); err != nil {
		return err
	}
	if x.Protocol = strings.ToLower(x.Protocol); x.Protocol != "tcp" && x.Protocol != "udp" {
		return cluster.InvalidInput("protocol", "'%s' is neither tcp nor udp.", clip(x.Protocol))
	}
	if target != string(x.Target) {
		x.Target, x.FixedAddress = cluster.PortID(target), ""
	}
	_, err := ownPort(v, c, target, "port_forwarding")
	return firstError(err, a.ipAddress("internal_ip_address", &x.FixedAddress))
}

func findForwarding(f *cluster.FloatingIP, id string) (cluster.PortForwarding, error) {
	x, ok := f.Forwarding(id)
	if !ok {
		return x, &rest.HTTPError{Status: http.StatusNotFound, Code: cluster.NotFound, Type: "PortForwardingNotFound",
			Message: "Port Forwarding " + clip(id) + " could not be found."}
	}
	return x, nil
}

func (s *server) listForwardings(r *http.Request) (any, error) {
	_, f, err := s.pathFloatingIP(r)
	if err != nil {
		return nil, err
	}
	var items []item
	for _, x := range f.Forwardings {
		items = append(items, forwardingItem(x))
	}
	return list(r, "port_forwardings", items)
}

func (s *server) showForwarding(r *http.Request, id string) (any, error) {
	_, f, err := s.pathFloatingIP(r)
	if err != nil {
		return nil, err
	}
	x, err := findForwarding(f, id)
	if err != nil {
		return nil, err
	}
	return show(r, "port_forwarding", forwardingItem(x))
}

func (s *server) createForwarding(r *http.Request) (any, error) {
	c, err := mayAct(r)
	if err != nil {
		return nil, err
	}
	v, f, err := s.pathFloatingIP(r)
	if err != nil {
		return nil, err
	}
	a, err := single(r, "port_forwarding", forwardingAttributes)
	if err != nil {
		return nil, err
	}
	x := cluster.PortForwarding{ID: rest.NewUUID(), Protocol: "tcp"}
	_, err = a.owner(c)
	if err := firstError(err, a.required("internal_port_id"), applyForwarding(v, c, a, &x)); err != nil {
		return nil, err
	}
	res, err := rest.Change(r, s.Backend, &cluster.PutPortForwarding{FloatingIP: f.ID, Forwarding: x})
	if err != nil {
		return nil, err
	}
	return s.showForwarding(r, res.IDs[0])
}

func (s *server) updateForwarding(r *http.Request) (any, error) {
	c, err := mayAct(r)
	if err != nil {
		return nil, err
	}
	a, err := single(r, "port_forwarding", forwardingAttributes)
	if err := firstError(err, a.readOnly("tenant_id", "project_id"), refuseRevision(r, "port_forwarding")); err != nil {
		return nil, err
	}
	id := chi.URLParam(r, "forwarding")
	_, err = rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		f, err := findFloatingIP(v, c, chi.URLParam(r, "id"))
		if err != nil {
			return nil, err
		}
		put := &cluster.PutPortForwarding{FloatingIP: f.ID, Revision: f.Revision}
		if put.Forwarding, err = findForwarding(f, id); err != nil {
			return nil, err
		}
		return put, applyForwarding(v, c, a, &put.Forwarding)
	})
	if err != nil {
		return nil, err
	}
	return s.showForwarding(r, id)
}

func (s *server) deleteForwarding(r *http.Request) (any, error) {
	_, err := mayAct(r)
	if err := firstError(err, refuseRevision(r, "port_forwarding")); err != nil {
		return nil, err
	}
	v, f, err := s.pathFloatingIP(r)
	if err != nil {
		return nil, err
	}
	x, err := findForwarding(f, chi.URLParam(r, "forwarding"))
	if err != nil {
		return nil, unlessRepeated(r, v, err)
	}
	_, err = rest.Change(r, s.Backend, &cluster.DeletePortForwarding{FloatingIP: f.ID, ID: x.ID})
	return nil, err
}
