package compute

import (
	"cmp"
	"maps"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

func (o *order) chooseArchitecture() (err error) {
	o.spec.Boot.Properties, err = o.View.WithArchitecture(o.spec.Boot.Properties)
	return err
}

// chooseHypervisor ties new servers to Xen, say, if the image, the zone and the host allow no other.
// It comes before schedule, because the layout of the disks depends on it.
func (o *order) chooseHypervisor() error {
	zone, forced, _ := strings.Cut(o.want.Zone, ":")
	host, node, _ := strings.Cut(forced, ":")
	host = cmp.Or(o.want.Host, o.want.Hypervisor, host, node)
	o.spec.Boot.Properties = o.View.WithHypervisor(o.spec.Boot.Properties, func(n *cluster.Node) bool {
		return n.Name == host || host == "" && (zone == "" || o.View.ZoneOf(n) == zone)
	})
	return nil
}

// rebuildArchitecture is chooseArchitecture and chooseHypervisor for a rebuild.
// An image that names no architecture is
// taken to have the server's, even if hosts of another one have joined since it was created.
func (c *call) rebuildArchitecture(in *cluster.Instance, properties map[string]string) (map[string]string, error) {
	if cluster.ImageArchitecture(in.Spec.Boot.Properties) == cluster.ArchArm64 {
		named := map[string]string{"architecture": cluster.ArchArm64}
		maps.Copy(named, properties)
		properties = named
	}
	if in.Spec.HostBus() != "" {
		properties = c.View.WithHypervisor(properties, func(n *cluster.Node) bool { return n.ID == in.Node })
	}
	return c.View.WithArchitecture(properties)
}

// chooseHardware chooses the firmware of new servers, and refuses hardware that they could not get.
func (o *order) chooseHardware() error {
	o.spec.Boot.Firmware = o.View.ChooseFirmware(&o.spec)
	o.spec.Boot.Hardware = o.View.NewHardwareVersion()
	o.spec.Scheduling.OverheadMiB = o.View.Settings().GuestOverheadMiB
	host, _ := o.View.NodeNamed(o.spec.Scheduling.Host)
	return cmp.Or(o.checkSecureBootVariables(), o.refuseBadHardware(&o.spec, host))
}

// rebuildHardware chooses the firmware of a server that is rebuilt. If its root disk stays as it is, so
// does its firmware, unless the image asks for another type.
func (c *call) rebuildHardware(op *cluster.RebuildInstance, in *cluster.Instance) error {
	keepIdentity(op, in)
	next := in.Spec
	next.Boot = op.Boot
	next.Boot.Firmware = c.View.ChooseFirmware(&next)
	if in.Spec.Boot.Volume && op.Reimage == "" && next.UEFI() == in.Spec.UEFI() {
		next.Boot.Firmware = in.Spec.Boot.Firmware
	}
	op.Boot.Firmware = next.Boot.Firmware
	host, _ := c.View.Node(in.Node)
	return c.refuseBadHardware(&next, host)
}

// refuseBadHardware refuses a spec whose hardware contradicts itself, or that no host provides. If host is
// not nil, only that one counts.
func (c *call) refuseBadHardware(spec *cluster.Spec, host *cluster.Node) error {
	if !c.first() {
		return nil
	}
	if err := cmp.Or(spec.CheckHardware(), c.refuseBadSettings(spec, host), c.refuseBadIdentity(spec.Boot.Properties)); err != nil {
		return err
	}
	if err := cmp.Or(c.refuseUnknownHardware(spec), c.refuseOversized(spec, host)); err != nil {
		return err
	}
	for _, need := range spec.HostNeeds() {
		switch {
		case host != nil && host.Host.Type != "" && !need.MetBy(host):
			return bad("The server's host does not support %s.", need.What)
		case host == nil && c.noHostMeets(need):
			return bad("No valid host was found. No host supports %s.", need.What)
		}
	}
	return nil
}

// refuseBadSettings is refuseBadHardware for Kilonova's own image properties and extra specs.
func (c *call) refuseBadSettings(spec *cluster.Spec, host *cluster.Node) error {
	if !spec.UsesHardwareSettings() {
		return nil
	}
	if _, err := usertext.TimeZone(spec.Boot.Properties[cluster.KeyTimeZone]); err != nil {
		return bad("Invalid image property %s: %v.", cluster.KeyTimeZone, err)
	}
	flags, missing := spec.Hardware().CPU, cluster.NameList("")
	for n := range c.View.Hypervisors() {
		if host != nil && host.ID != n.ID {
			continue
		}
		if missing = flags.MissingOn(&n.Host.Platform); missing == "" {
			break
		}
	}
	if missing != "" {
		return bad("No valid host was found. These required CPU features are not offered: %s.", missing)
	}
	return nil
}

// noHostMeets reports whether there are hosts, and none meets the need. A node whose hypervisor has
// never answered does not count.
func (c *call) noHostMeets(need cluster.HostNeed) (none bool) {
	for n := range c.View.Hypervisors() {
		if n.Host.Type == "" {
			continue
		}
		if need.MetBy(n) {
			return false
		}
		none = true
	}
	return none
}

// refuseOversized refuses a size that the server's host cannot run, or no host if that is nil.
func (c *call) refuseOversized(spec *cluster.Spec, host *cluster.Node) error {
	if c.Oversized == nil {
		return nil
	}
	why := ""
	for n := range c.View.Nodes() {
		if n.Witness || host != nil && n.ID != host.ID {
			continue
		}
		if why = c.Oversized(n, spec); why == "" {
			return nil
		}
	}
	switch {
	case why == "":
		return nil
	case host != nil:
		return bad("Flavor %s is too large: the server's host %s.", spec.Flavor.Name, why)
	}
	return bad("No valid host was found. Flavor %s is too large for each host. One of them %s.", spec.Flavor.Name, why)
}
