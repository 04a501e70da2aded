package httpapi_test

import (
	"fmt"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/restore"
)

const unfilteredPort = `{"port":{"port_security_enabled":false,"security_groups":[]}}`

// unmanagedNIC gives a server of demo a second NIC, at 198.51.100.255 on an unmanaged network that demo owns.
func (c *restoreCloud) unmanagedNIC() (network, server, port string) {
	_, in, _ := c.savedServer()
	server = string(in.ID)
	body := fmt.Sprintf(`{"network":{"name":"office","kilonova:unmanaged":true,"project_id":%q}}`, in.Project)
	c.expect("demo", "POST /network/v2.0/networks", body, 403, "kilonova:unmanaged")
	network = field(c.t, c.expect("admin", "POST /network/v2.0/networks", body, 201, "kilonova:unmanaged"), "network", "id")
	attach := "POST /compute/v2.1/servers/" + server + "/os-interface"
	c.expect("demo", attach, `{"interfaceAttachment":{"net_id":"`+network+`","fixed_ips":[{"ip_address":"10.0.0.1"}]}}`, 400, "unmanaged")
	port = field(c.t, c.expect("demo", attach, `{"interfaceAttachment":{"net_id":"`+network+`"}}`, 200, ""), "interfaceAttachment", "port_id")
	c.Must(&cluster.ReportAddresses{Node: c.Node.ID, Ports: []cluster.ObservedPort{{Port: cluster.PortID(port), Addresses: []string{"198.51.100.255"}}}})
	return network, server, port
}

// The observed address is in lists and searches. A restore test offers it to the guest again.
func TestUnmanagedNetwork_ShowsTheObservedAddress(t *testing.T) {
	c := newRestoreCloud(t)
	network, server, port := c.unmanagedNIC()
	for _, path := range []string{
		"/compute/v2.1/servers/detail?ip=198.51.100", "/network/v2.0/ports/" + port, "/cluster/v1/instances", "/cluster/v1/search?q=198.51.100",
		"/network/v2.0/ports?fields=kilonova:observed_addresses",
	} {
		c.expect("demo", "GET "+path, "", 200, "198.51.100.255")
	}
	c.expect("demo", "POST /network/v2.0/subnets", `{"subnet":{"network_id":"`+network+`","ip_version":4,"cidr":"10.2.0.0/24"}}`, 400, "unmanaged")
	c.expect("admin", "PUT /network/v2.0/networks/"+network, `{"network":{"router:external":true}}`, 400, "unmanaged")
	c.expect("admin", "PUT /network/v2.0/networks/"+network, `{"network":{"kilonova:unmanaged":false}}`, 400, "unmanaged")

	id := c.complete(&cluster.CreateBackup{Server: cluster.InstanceID(server)})
	backup, _ := c.Local().Backup(cluster.BackupID(id))
	trial := cluster.InstanceID(rest.NewUUID())
	commit := func(op cluster.Op) (*cluster.View, error) { c.Must(op); return c.Local(), nil }
	if err := restore.ForTest(c.Local(), commit, backup, trial); err != nil {
		t.Fatal(err)
	}
	in, _ := c.Local().Instance(trial)
	if p, _ := c.Local().Port(in.Ports[1]); string(p.Network) == network || p.FixedIPs[0].Address != "198.51.100.255" {
		t.Errorf("the restore test has the port %+v", p)
	}
}

// Even a member of the project that owns the network gets an unfiltered NIC only once that is allowed.
func TestUnmanagedNetwork_OnlyAdministratorsRemoveTheFilter(t *testing.T) {
	c := newRestoreCloud(t)
	network, server, port := c.unmanagedNIC()
	const allow = `{"network":{"port_security_enabled":false}}`
	const direct = `{"port":{"network_id":%q,"binding:vnic_type":"direct"}}`
	create := `{"port":{"network_id":"` + network + `","port_security_enabled":false}}`
	c.expect("demo", "PUT /network/v2.0/ports/"+port, unfilteredPort, 403, "port_security_enabled")
	c.expect("demo", "POST /network/v2.0/ports", create, 403, "port_security_enabled")
	c.expect("demo", "POST /network/v2.0/ports", fmt.Sprintf(direct, network), 403, "port_security_enabled")
	c.expect("demo", "PUT /network/v2.0/networks/"+network, allow, 403, "port_security_enabled")
	c.expect("admin", "PUT /network/v2.0/ports/"+port, unfilteredPort, 200, "")
	c.expect("demo", "PUT /network/v2.0/ports/"+port, `{"port":{"name":"wan"}}`, 200, "")

	restore := "POST /cluster/v1/backups/" + c.complete(&cluster.CreateBackup{Server: cluster.InstanceID(server)}) + "/restore"
	for token, secured := range map[string]bool{"demo": true, "admin": false} {
		id := field(t, c.expect(token, restore, `{"restore":{}}`, 202, ""), "restore", "server_id")
		in, _ := c.Local().Instance(cluster.InstanceID(id))
		if p, _ := c.Local().Port(in.Ports[1]); string(p.Network) != network || p.PortSecurity != secured {
			t.Errorf("a restore by %s has the port %+v", token, p)
		}
	}
	c.expect("admin", "PUT /network/v2.0/networks/"+network, allow, 200, "")
	c.expect("demo", "POST /network/v2.0/ports", create, 201, "")
}
