package restore

import (
	"maps"
	"net/netip"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// notForTests are the settings of a server that its restore test does without: failover, a replica, and
// devices, which the original has.
var notForTests = []string{cluster.KeyHA, cluster.KeyReplicas, "pci_passthrough:alias", "resources:VGPU"}

// ForTest begins to restore a backup as the server of a restore test, on networks of its own that lead
// nowhere and have the server's ID as a tag. It can be repeated until the server exists.
func ForTest(view *cluster.View, commit Commit, backup *cluster.Backup, server cluster.InstanceID) error {
	b := &builder{view: view, commit: commit, project: cluster.RestoreTestProject, seed: string(server), isolated: true, tag: string(server)}
	project := cluster.Project{ID: b.project, Name: "kilonova-restore-tests", Description: "Kilonova boots backups here to test them."}
	if err := b.ensureProject(project, noLimits()); err != nil {
		return err
	}
	backup = withPorts(backup, manageForTest)
	if err := b.ensureNetworksOf(backup.Saved.Server.Ports); err != nil {
		return err
	}
	planner := &Planner{View: b.view, Project: b.project, Admin: true, By: cluster.By{Request: "req-" + rest.NewUUID(), User: "restore-test"}}
	planner.Backup = withPorts(backup, func(p *cluster.SavedPort) {
		id, _ := b.networkID(cluster.NetworkID(p.Network.ID))
		p.Network.ID, p.PortSecurity, p.SecurityGroups, p.AddressPairs = string(id), false, nil, nil
	})
	planner.limitIfForeign()
	spec := &planner.Backup.Saved.Server.Spec
	spec.Metadata, spec.Flavor.ExtraSpecs = maps.Clone(spec.Metadata), maps.Clone(spec.Flavor.ExtraSpecs)
	for _, key := range notForTests {
		delete(spec.Metadata, key)
		delete(spec.Flavor.ExtraSpecs, key)
	}
	op, err := planner.ToNewServer(ServerChanges{})
	if err != nil {
		return err
	}
	op.Server.ID = server
	for i := range op.Server.Volumes {
		op.Server.Volumes[i].Attachment.DeleteOnTermination = true
		delete(op.Server.Volumes[i].New.Metadata, cluster.KeyReplicas)
	}
	return b.do(op)
}

// manageForTest moves a port of an unmanaged network to a managed one of its own, with the IPv4 address
// that its guest last used. The guest then answers there, whether it uses DHCP or a static address.
func manageForTest(p *cluster.SavedPort) {
	if !p.Unmanaged {
		return
	}
	address := netip.MustParseAddr("192.0.2.10")
	if len(p.Observed) > 0 {
		if a, _ := netip.ParseAddr(p.Observed[0]); a.Is4() {
			address = a
		}
	}
	// A guest cannot have a subnet's first or last address.
	cidr := netip.PrefixFrom(address, 24)
	for cidr.Bits() > 8 && (!cidr.Contains(address.Prev()) || !cidr.Contains(address.Next())) {
		cidr = netip.PrefixFrom(address, cidr.Bits()-1)
	}
	p.Unmanaged, p.Network.ID = false, "network of "+string(p.ID)
	subnet := cluster.SavedReference{ID: "subnet of " + string(p.ID)}
	p.Addresses = []cluster.SavedAddress{{Subnet: subnet, CIDR: cidr.Masked().String(), Address: address.String()}}
}
