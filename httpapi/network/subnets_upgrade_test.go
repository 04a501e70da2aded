package network

import (
	"encoding/json"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// A node of 0.2.0 stops at a command with the spelling of a name server, so none has it until all are upgraded.
func TestApplySubnet_KeepsSpellingsFromOlderNodes(t *testing.T) {
	c := resttest.NewCloud(t)
	for _, version := range []uint32{cluster.CommandVersion, cluster.NetworkCheckCommands - 1} {
		node := c.Node
		node.Commands = version
		c.Must(&cluster.UpdateNode{Node: node})
		n := &cluster.Subnet{CIDR: "fd00::/64"}
		err := applySubnet(c.Local(), attributes{"dns_nameservers": json.RawMessage(`["FD00::53"]`)}, n)
		if err != nil || (n.WrittenDNS != nil) != (version == cluster.CommandVersion) {
			t.Errorf("with command set %d the subnet is %+v: %v", version, n, err)
		}
	}
}
