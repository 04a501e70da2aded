package network

import (
	"encoding/json"

	"github.com/kilonova/kilonova/cluster"
)

// bindingBody is what only administrators see of a port.
type bindingBody struct {
	Host    string          `json:"binding:host_id"`
	Type    string          `json:"binding:vif_type"`
	Details vifDetails      `json:"binding:vif_details"`
	Profile json.RawMessage `json:"binding:profile"`
}

// vifDetails is empty while a port is not bound.
type vifDetails struct {
	PortFilter *bool `json:"port_filter,omitempty"`
}

// The values of binding:vnic_type.
const vnicNormal, vnicDirect = "normal", "direct"

func vnicType(p *cluster.Port) string {
	if p.Binding.Direct {
		return vnicDirect
	}
	return vnicNormal
}

var noProfile = json.RawMessage("{}")

// bindingOf shows where a port is bound: on the host of its server, or where an administrator has
// bound it. As in Neutron, binding fails on a host that does not have the port's network. host is
// the result of binding.
func bindingOf(v *cluster.View, p *cluster.Port, host string) *bindingBody {
	b := &bindingBody{Host: p.Binding.Host, Type: "unbound", Profile: noProfile}
	if p.Binding.Profile != "" {
		b.Profile = json.RawMessage(p.Binding.Profile)
	}
	switch {
	case host != "":
		b.Host = host
	case b.Host == "":
		return b
	case !hasNetwork(v, b.Host, p.Network):
		b.Type = "binding_failed"
		return b
	}
	b.Type, b.Details = "bridge", vifDetails{PortFilter: &p.PortSecurity}
	if p.Binding.Direct {
		b.Type = "hw_veb"
	}
	return b
}

func hasNetwork(v *cluster.View, host string, id cluster.NetworkID) bool {
	node, isNode := v.NodeNamed(host)
	n, isNetwork := v.Network(id)
	return isNode && isNetwork && node.Reaches(n)
}

// applyBinding reads the binding attributes of a request into a port.
func applyBinding(v *cluster.View, a attributes, p *cluster.Port) error {
	before, vnic := p.Binding, vnicType(p)
	var profile map[string]json.RawMessage
	for _, err := range []error{
		a.text("binding:host_id", &p.Binding.Host, maxName), read(a, "binding:profile", &profile),
		a.notEmpty("binding:vnic_type"), a.text("binding:vnic_type", &vnic, maxName),
	} {
		if err != nil {
			return err
		}
	}
	if vnic != vnicNormal && vnic != vnicDirect && !a.null("binding:vnic_type") {
		return invalid("binding:vnic_type '%s' is not supported", vnic)
	}
	if p.Binding.Direct = vnic == vnicDirect; p.Binding.Direct && !before.Direct {
		p.PortSecurity = false // Nothing can filter it. A request for port security is refused.
	}
	if a.has("binding:profile") {
		p.Binding.Profile = ""
	}
	if len(profile) > 0 {
		text, err := json.Marshal(profile)
		if err != nil {
			return err
		}
		p.Binding.Profile = string(text)
	}
	if _, attached := v.Instance(cluster.InstanceID(p.Device)); attached && a.has("binding:host_id") {
		if host, _ := binding(v, p); p.Binding.Host != host {
			return portOfServer(p, "binding:host_id", "Migrate the server or detach the port")
		}
		p.Binding.Host = ""
	}
	return nil
}

// portOfServer refuses to change an attribute that follows from the server that has the port.
func portOfServer(p *cluster.Port, attribute, remedy string) error {
	return typed(cluster.Errorf(cluster.Conflict, "The %s of port %s cannot be changed while it is attached to server %s. %s.",
		attribute, p.ID, p.Device, remedy), map[cluster.Code]string{cluster.Conflict: "PortInUse"})
}
