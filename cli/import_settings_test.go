package cli

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/client/importer"
	"github.com/kilonova/kilonova/internal/testenv"
)

const testPublicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIfVxGtFBtfKxlIcaHAbCDm2HNEkJI6OQHTHSxFLsm7A me@here\n"

// send makes a request of a service in a cloud, and returns the object of its answer.
func (c *cli) send(cloudName string, of func(*client.Cloud) client.Service, method, path string, body attributes) (result map[string]any) {
	c.t.Helper()
	cmd := newRootCommand()
	cmd.SetContext(c.t.Context())
	login, err := sourceAt(cmd, importer.Source{}, "").LogIn(cloudName)
	if err != nil {
		c.t.Fatal(err)
	}
	defer login.Close()
	var answer map[string]any
	var sent any
	if body != nil {
		sent = body
	}
	if err := of(login).Call(c.t.Context(), method, path, sent, "", &answer); err != nil && !errors.Is(err, io.EOF) { // An action may answer nothing.
		c.t.Fatalf("%s %s: %v", method, path, err)
	}
	for _, value := range answer {
		if object, ok := value.(map[string]any); ok {
			return object
		}
	}
	return answer
}

var nova, neutron = (*client.Cloud).Compute, (*client.Cloud).Network

// A server of another cloud keeps its settings, and the plan names the address that it cannot keep.
func TestImport_KeepsTheSettingsOfAnOpenStackServer(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	c := startSites(t)
	there := func(line string, args ...any) map[string]any { return c.one(line+" --os-cloud first", args...) }
	there("keypair create me --public-key %s", writeTemp(t, "key.pub", testPublicKey))
	peers, front := there("security-group create peers")["id"], there("security-group create front")["id"]
	c.send("first", neutron, "POST", "security-group-rules", attributes{"security_group_rule": attributes{
		"security_group_id": front, "direction": "ingress", "protocol": "tcp", "port_range_min": 81, "port_range_max": 82, "remote_group_id": peers,
	}})
	group := c.send("first", nova, "POST", "os-server-groups", attributes{"server_group": attributes{"name": "apart", "policy": "soft-anti-affinity"}})
	volume := there("volume create root --image debian --size 1 --wait")["id"]
	c.send("first", nova, "POST", "servers", attributes{"os:scheduler_hints": attributes{"group": group["id"]}, "server": attributes{
		"name": "app", "flavorRef": there("flavor show small")["id"], "key_name": "me", "tags": []string{"shop"}, "description": "the shop",
		"metadata": attributes{"role": "web"}, "security_groups": []attributes{{"name": "front"}}, "kilonova:stopped": true,
		"networks":                []attributes{{"uuid": there("network show lan")["id"], "fixed_ip": "192.0.2.150"}},
		"block_device_mapping_v2": []attributes{{"uuid": volume, "source_type": "volume", "destination_type": "volume", "boot_index": 0}},
	}})
	c.eventuallyLists("app", "server list --status SHUTOFF --os-cloud first")

	c.must("network create other --physical lan --vlan 8 --os-cloud second")
	c.must("subnet create other --network other --range 198.51.100.0/24 --no-dhcp --os-cloud second")
	c.contains(c.must("import plan openstack://first app --network other --os-cloud second"), "does not keep the address 192.0.2.150", "new ID")
	c.must("import run openstack://first app --temp-dir %s --os-cloud second", t.TempDir())
	id := c.one("server show app --os-cloud second")["id"]
	got := c.send("second", nova, "GET", fmt.Sprint("servers/", id), nil)
	c.contains(fmt.Sprint(got), "tags:[shop]", "role:web", "key_name:me", "description:the shop", "addr:192.0.2.150", "security_groups:[map[name:front]]")
	c.contains(fmt.Sprint(c.send("second", nova, "GET", "os-server-groups", nil)), "name:apart", fmt.Sprint(id))
	rules := c.send("second", neutron, "GET", fmt.Sprint("security-groups/", c.one("security-group show front --os-cloud second")["id"]), nil)
	c.contains(fmt.Sprint(rules), "port_range_max:82", fmt.Sprint("remote_group_id:", c.one("security-group show peers --os-cloud second")["id"]))
}
