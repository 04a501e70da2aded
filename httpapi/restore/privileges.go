package restore

import (
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// Warning names what the planned server does not get from the saved one, or is "".
func (p *Planner) Warning() string {
	var sentences []string
	if len(p.dropped) > 0 {
		sentences = []string{"The new server does not get these from the saved one: " + strings.Join(p.dropped, ", ") + "."}
	}
	if p.limits != nil {
		sentences = append(sentences, p.limits.notes...)
	}
	return strings.Join(sentences, " ")
}

// dropPrivileges takes from a new server what a member of its project could not ask for, and refuses
// it if it cannot do without. A server that takes a lost one's place may keep what that one has.
func (p *Planner) dropPrivileges(op *cluster.RestoreServerBackup, changes *ServerChanges) error {
	if p.privileged() {
		return nil
	}
	spec, had := &op.Spec, &cluster.Spec{}
	if changes.lost != nil {
		had = &changes.lost.Spec
	}
	if p.newOwner {
		if data := spec.OwnerData(); data != "" {
			p.dropped = append(p.dropped, data)
		}
		*spec = spec.ForNewOwner()
	}
	spec.Metadata = maps.Clone(spec.Metadata)
	for _, key := range []string{cluster.KeyStartOrder, cluster.KeyStartDelay} {
		switch {
		case spec.Metadata[key] == "":
		case had.Metadata[key] != "":
			spec.Metadata[key] = had.Metadata[key]
		default:
			delete(spec.Metadata, key)
			p.dropped = append(p.dropped, key)
		}
	}
	if changes.Flavor == "" && spec.Flavor.ID != had.Flavor.ID {
		if err := CheckSavedSize(p.View, &spec.Flavor); err != nil {
			return err
		}
	}
	op.Unprivileged = true
	granted := spec.Boot.GrantedCPUFlags
	if spec.Boot.GrantedCPUFlags = granted.Common(had.Boot.GrantedCPUFlags); spec.Boot.GrantedCPUFlags == granted {
		return nil
	}
	flags := spec.Hardware().CPU
	if !slices.ContainsFunc(slices.Collect(p.View.Hypervisors()), func(n *cluster.Node) bool { return flags.MissingOn(&n.Host.Platform) == "" }) {
		return cluster.Errorf(cluster.Forbidden, "The server needs CPU features that only an administrator can give it: %s.", granted)
	}
	return nil
}

// CheckSavedSize refuses a saved flavor with a custom size that a member could not ask for.
func CheckSavedSize(view *cluster.View, f *cluster.Flavor) error {
	_, stored := view.Flavor(f.ID)
	if _, custom := cluster.ParseCustomSize(f.ID); stored || !custom {
		return nil
	}
	settings := view.Settings().CustomSizes
	limit := settings.DiskLimitGiB()
	if base, ok := view.Flavor(f.BaseID()); ok {
		limit = max(limit, base.DiskGiB)
	}
	if !settings.Allowed || f.DiskGiB > limit {
		return cluster.Errorf(cluster.Forbidden, "The saved server has the custom size %s, which only an administrator can ask for. Name a flavor.", f.Name)
	}
	return nil
}
