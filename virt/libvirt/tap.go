package libvirt

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// tapInterface is libvirt's type of an interface on a tap device that is not in a bridge.
const tapInterface = "ethernet"

// errDisconnectedNIC says that the guest has a NIC with the wanted MAC that cannot reach the port.
var errDisconnectedNIC = errors.New("the guest's NIC is not connected to the tap device of its port")

// bridged reports whether libvirt attaches a NIC to a bridge and filters it.
func bridged(n virt.NIC) bool { return n.Tap == "" && n.Function == "" }

// useTap puts an interface on an existing tap device, which libvirt only opens. The interface gets
// no bandwidth limits, because libvirt would replace the device's queueing disciplines for them.
func useTap(i *libvirtxml.DomainInterface, tap string) {
	i.Source = &libvirtxml.DomainInterfaceSource{Ethernet: &libvirtxml.DomainInterfaceSourceEthernet{}}
	i.Target = &libvirtxml.DomainInterfaceTarget{Dev: tap, Managed: "no"}
	i.Bandwidth = nil
}

// asAttached returns n with the kind of attachment that the domain has for it. libvirt cannot move
// the NIC of a running or saved guest between a bridge and a tap device.
func (v domainView) asAttached(n virt.NIC) virt.NIC {
	switch have, ok := v.nic(n.MAC); {
	case !ok:
	case have.Type == tapInterface:
		n.Tap = have.Target.Dev
	case n.Bridge != "":
		n.Tap = ""
	}
	return n
}

// currentAttachment is asAttached for a NIC that may still be on a bridge. It asks libvirt only
// about NICs that name both a tap device and a bridge.
func (d *Driver) currentAttachment(ctx context.Context, id cluster.InstanceID, n virt.NIC) (virt.NIC, error) {
	if bridged(n) || n.Bridge == "" {
		return n, nil
	}
	dom, err := d.lookUp(ctx, id)
	var v domainView
	if err == nil {
		v, err = d.look(ctx, dom, 0)
	}
	if errors.Is(err, virt.ErrNotFound) {
		return n, nil
	}
	return v.asAttached(n), err
}

// disconnected reports whether the running guest has a NIC with n's MAC that only a new NIC can
// connect to n's port. That happens when a port is detached and attached again, or replaced by
// one with the same MAC, before the guest has released the NIC.
func (f deviceChange) disconnected(n virt.NIC) bool {
	have, ok := f.live.nic(n.MAC)
	if !ok || !f.on || bridged(n) && have.Type != tapInterface {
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
func interfaceDefinitions(nics []virt.NIC, h hardware, p platform) (map[string]string, error) {
	all := map[string]string{}
	for _, n := range nics {
		c, err := card(n, h, p)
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

// landTap gives an interface the host side that it has at the destination of a migration, if it is
// on a tap device at either end. libvirt requires only that the guest sees the same hardware.
func landTap(c *libvirtxml.DomainInterface, l virt.Landing) (landed bool, err error) {
	if c.MAC == nil || c.Source == nil {
		return false, nil
	}
	onTap := c.Source.Ethernet != nil
	text, expected := l.Interfaces[strings.ToLower(c.MAC.Address)]
	if !expected && onTap {
		return false, fmt.Errorf("the destination does not expect NIC %s", c.MAC.Address)
	}
	if !expected {
		return false, nil
	}
	var there libvirtxml.DomainInterface
	if err := xml.Unmarshal([]byte(text), &there); err != nil {
		return false, fmt.Errorf("read the destination's definition of NIC %s: %w", c.MAC.Address, err)
	}
	if !onTap && (there.Source == nil || there.Source.Ethernet == nil) {
		return false, nil
	}
	c.Source, c.Target, c.FilterRef, c.Bandwidth = there.Source, there.Target, there.FilterRef, there.Bandwidth
	return true, nil
}
