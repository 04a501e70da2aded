package compute

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// addressActions give a server's port another address, and take one away, as clients did before 2.44.
var addressActions = map[string]serverAction{
	"addFixedIp":    {rule: "os-multinic:add", who: member, guards: unlessLocked, until: 43, body: addAddressSchema, do: addAddress},
	"removeFixedIp": {rule: "os-multinic:remove", who: member, guards: unlessLocked, until: 43, body: removeAddressSchema, do: removeAddress},
}

var (
	addAddressSchema = schema.Record(map[string]*schema.Schema{
		"networkId": {Types: []string{"string", "integer"}, MinLength: 1, MaxLength: 36}}, "networkId")
	removeAddressSchema = schema.Record(map[string]*schema.Schema{"address": schema.Text(0, 0).Formatted(formatIP)}, "address")
)

func addAddress(c *call, in *cluster.Instance, raw json.RawMessage) error {
	var body struct {
		Network flexText `json:"networkId"`
	}
	if err := json.Unmarshal(raw, &body); err != nil {
		return bad("Malformed request body")
	}
	return c.changePort(in, func(p *cluster.Port) (bool, error) {
		if p.Network != cluster.NetworkID(body.Network) {
			return false, nil
		}
		// A port has only one address of an autoconfigured subnet. If all others are full, Apply says so.
		subnets := slices.DeleteFunc(c.View.SubnetsWithFreeAddress(p.Network), (*cluster.Subnet).Autoconfigured)
		if subnets = slices.AppendSeq(subnets, c.View.SubnetsOf(p.Network)); len(subnets) > 0 {
			p.FixedIPs = append(p.FixedIPs, cluster.FixedIP{Subnet: subnets[0].ID})
		}
		return len(subnets) > 0, nil
	}, bad("Network %s could not be found for instance %s.", body.Network, in.ID))
}

func removeAddress(c *call, in *cluster.Instance, raw json.RawMessage) error {
	var body struct {
		Address string `json:"address"`
	}
	if err := json.Unmarshal(raw, &body); err != nil {
		return bad("Malformed request body")
	}
	address := canonicalIP(body.Address)
	return c.changePort(in, func(p *cluster.Port) (bool, error) {
		at := slices.IndexFunc(p.FixedIPs, func(f cluster.FixedIP) bool { return f.Address == address })
		if at < 0 {
			return false, nil
		}
		if p.FixedIPs = slices.Delete(p.FixedIPs, at, at+1); len(p.FixedIPs) == 0 {
			if n, ok := c.View.Network(p.Network); !ok || !c.Caller.Sees(n.Project) { // a guest without addresses may send from all
				return false, cluster.Errorf(cluster.Forbidden, "%s is the last address of its port, and only the owner of network %s may remove a port's last address.",
					address, p.Network)
			}
		}
		return true, nil
	}, bad("Instance %s does not have fixed IP '%s'.", in.ID, address))
}

// changePort stores the first port of the server that change changes. none is the error when there is no such port; a repetition finds
// none when the first one changed it.
func (c *call) changePort(in *cluster.Instance, change func(*cluster.Port) (bool, error), none error) error {
	err := c.Update(func(v *cluster.View) (cluster.Op, error) {
		c.View = v
		now, ok := v.Instance(in.ID)
		if !ok {
			return nil, noInstance(string(in.ID))
		}
		for _, id := range now.Ports {
			p, ok := v.Port(id)
			if !ok {
				continue
			}
			p = p.Clone()
			if changed, err := change(p); err != nil || changed {
				return &cluster.PutPort{Port: *p, Bare: true}, err
			}
		}
		if !c.first() {
			return nil, nil
		}
		return nil, none
	})
	if err != nil {
		return err
	}
	return c.done(http.StatusAccepted)
}
