package cli

import (
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// A machine is imported into a VLAN of the site, cloned, and given an unfiltered NIC.
func TestCLI_UnmanagedNetwork(t *testing.T) {
	testenv.Slow(t)
	ova, c := newOVA(t), startNode(t)
	c.furnish()
	c.has(c.one("network create office --vlan 20 --unmanaged"), "unmanaged", "true", "segment", "20")
	c.must("import run %s --network office", ova)
	c.must("server clone shop twin")
	c.has(c.list("port list --server twin --network office")[0], "addresses", "[]")
	c.has(c.one("port create wan --network office --allowed-address 192.0.2.9"), "port_security", "true")
	c.must("port attach wan shop")
	c.has(c.one("port set wan --disable"), "enabled", "false")
	c.has(c.one("port set wan --enable"), "enabled", "true")
	c.has(c.one("port set wan --no-port-security"), "port_security", "false", "security_groups", "[]")
	c.fails("cannot be used with", "port set wan --no-port-security --security-group default")
	c.fails("needs --security-group", "port set wan --port-security")
	c.has(c.one("port set wan --port-security --security-group default"), "port_security", "true")
}
