package libvirt

import (
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/virt"
)

// tapInterface is libvirt's type of an interface on a tap device that is not in a bridge.
const tapInterface = "ethernet"

// errDisconnectedNIC says that the guest has a NIC with the wanted MAC that cannot reach the port.
var errDisconnectedNIC = errors.New("the guest's NIC is not connected to the tap device of its port")

// disconnected reports whether the running guest has a NIC with n's MAC that only a new NIC can
// connect to n's port. That happens when a port is detached and attached again, or replaced by
// one with the same MAC, before the guest has released the NIC.
func (f deviceChange) disconnected(n virt.NIC) bool {
	have, ok := f.live.nic(n.MAC)
	if !ok || !f.on {
		return false
	}
	return have.Alias.Name != nicPrefix+string(n.Port) || have.Type == tapInterface && unopened(have.Target.Dev)
}

// unopened reports whether a tap device is up and no process has it open.
func unopened(tap string) bool {
	carrier, err := os.ReadFile(filepath.Join("/sys/class/net", tap, "carrier"))
	return err == nil && strings.TrimSpace(string(carrier)) == "0"
}

// interfaceDefinitions returns the XML that each NIC has on this host, by MAC.
func interfaceDefinitions(nics []virt.NIC, h hardware) (map[string]string, error) {
	all := map[string]string{}
	for _, n := range nics {
		c, err := card(n, h)
		if err != nil {
			return nil, err
		}
		text, err := xml.Marshal(&c)
		if err != nil {
			return nil, err
		}
		all[strings.ToLower(n.MAC)] = string(text)
	}
	return all, nil
}

// landCard gives an interface the host side that it has at the destination of a migration. libvirt
// requires only that the guest sees the same hardware.
func landCard(c *libvirtxml.DomainInterface, l virt.Landing) error {
	if c.MAC == nil || c.Source == nil {
		return errors.New("the domain has a NIC that Kilonova does not manage")
	}
	text, expected := l.Interfaces[strings.ToLower(c.MAC.Address)]
	if !expected {
		return fmt.Errorf("the destination does not expect NIC %s", c.MAC.Address)
	}
	var there libvirtxml.DomainInterface
	if err := xml.Unmarshal([]byte(text), &there); err != nil {
		return fmt.Errorf("read the destination's definition of NIC %s: %w", c.MAC.Address, err)
	}
	if there.Source == nil || there.Source.Ethernet == nil {
		return fmt.Errorf("the destination has no tap device for NIC %s: upgrade it first", c.MAC.Address)
	}
	c.Source, c.Target = there.Source, there.Target
	return nil
}
