package restore

import (
	"maps"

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
	limits := map[cluster.QuotaName]int64{}
	for name := range cluster.DefaultQuota {
		limits[name] = cluster.Unlimited
	}
	project := cluster.Project{ID: b.project, Name: "kilonova-restore-tests", Description: "Kilonova boots backups here to test them."}
	if err := b.ensureProject(project, limits); err != nil {
		return err
	}
	if err := b.ensureNetworksOf(backup.Saved.Server.Ports); err != nil {
		return err
	}
	planner := &Planner{View: b.view, Project: b.project, Admin: true, By: cluster.By{Request: "req-" + rest.NewUUID(), User: "restore-test"}}
	planner.Backup = withPorts(backup, func(p *cluster.SavedPort) {
		id, _ := b.networkID(cluster.NetworkID(p.Network.ID))
		p.Network.ID, p.PortSecurity, p.SecurityGroups, p.AddressPairs = string(id), false, nil, nil
	})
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
