package cluster

import (
	"maps"
	"slices"
	"strings"
)

// This file takes from a saved server what an administrator had granted it, unless that is granted here and now.

// grantingSpecs are the extra specs that give a server more of its host than a member could ask for.
var grantingSpecs = []string{specDevices, specVGPU, "hw:mem_page_size", KeyCPUFlags, KeyNested}

// withLocalGrants returns another cluster's backup of a server, with only the grants that the server has in
// this cluster, or that a flavor of its project has. present is empty for a new copy.
func (t *tables) withLocalGrants(b *Backup, present *Instance) *Backup {
	if !t.allKnow(commandSet18) {
		return b
	}
	backup, contents, server := *b, *b.Saved, *b.Saved.Server
	backup.Saved, contents.Server = &contents, &server
	t.keepCPUGrants(&server.Spec.Boot, present)
	server.Spec.Flavor.ExtraSpecs = t.grantedSpecs(b.Project, present, server.Spec.Flavor.ExtraSpecs)
	return &backup
}

// GrantedSpecs returns saved extra specs without the grants that no flavor of a project has in this cluster.
func (v *View) GrantedSpecs(project ProjectID, saved map[string]string) map[string]string {
	return tablesOf(v).grantedSpecs(project, &Instance{}, saved)
}

func (t *tables) grantedSpecs(project ProjectID, present *Instance, saved map[string]string) map[string]string {
	specs := maps.Clone(saved)
	maps.DeleteFunc(specs, func(key, value string) bool {
		return slices.Contains(grantingSpecs, key) && !t.grantsSpec(project, present, key, value)
	})
	return specs
}

// limitsRestore reports whether a restore gets only a member's images and CPU features, whoever asks for it,
// because another cluster writes to the backup's target.
func (t *tables) limitsRestore(b *Backup) bool {
	target, _ := lookup(&t.backupTargets, b.Target)
	return target.ReadOnly && t.allKnow(commandSet19)
}

func (t *tables) grantsSpec(project ProjectID, present *Instance, key, value string) bool {
	for f := range values(&t.flavors) {
		if f.ExtraSpecs[key] == value && f.OpenTo(project) && !f.Disabled {
			return true
		}
	}
	alone := Spec{Flavor: Flavor{ExtraSpecs: map[string]string{key: value}}}
	return present.Spec.Flavor.ExtraSpecs[key] == value ||
		(key == KeyCPUFlags || key == KeyNested) && t.needGrant(alone.Hardware().CPU.Required, present.Node) == ""
}

// keepCPUGrants leaves saved boot settings only the grants that a server has now. It also removes the features
// that need one of the others, so that the server can start.
func (t *tables) keepCPUGrants(b *BootSource, present *Instance) {
	withdrawn := b.GrantedCPUFlags.Without(present.Spec.Boot.GrantedCPUFlags)
	spec, lost := Spec{Boot: *b}, t.needGrant(withdrawn, present.Node)
	if lost != "" {
		kept := slices.DeleteFunc(splitWords(b.Properties[KeyCPUFlags]), func(word string) bool { return lost.Has(strings.TrimPrefix(word, "+")) })
		spec.setProperty(KeyCPUFlags, strings.Join(kept, ","))
	}
	if lost.Has(FeatureNested) {
		spec.setProperty(KeyNested, "")
	}
	b.Properties, b.GrantedCPUFlags = spec.Boot.Properties, b.GrantedCPUFlags.Without(withdrawn)
}

// needGrant returns the CPU features that a node gives no guest without a grant. The empty ID stands for all nodes.
func (t *tables) needGrant(features NameList, node NodeID) NameList {
	for n := range values(&t.nodes) {
		if features != "" && !n.Witness && (node == "" || n.ID == node) {
			features = CPUFlags{Required: features}.MissingOn(&n.Host.Platform)
		}
	}
	return features
}

// imageUser returns the project whose access limits the images of a standby's server, as planRestoredServer takes it.
func (t *tables) imageUser(b *Backup) ProjectID {
	if !t.allKnow(commandSet18) {
		return ""
	}
	return b.Project
}
