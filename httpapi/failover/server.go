package failover

import (
	"maps"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// Enable gives a spec what failover needs, or returns Conflict with the reason why a server with these
// volumes cannot have it. It replaces the map of the metadata. The server always asks for a replica,
// which the cluster makes only while it has local disks.
func Enable(view *cluster.View, spec *cluster.Spec, volumes []*cluster.Volume) error {
	if why := obstacle(view, volumes); why != "" {
		return cluster.Errorf(cluster.Conflict, "The server cannot have HA, because %s.", why)
	}
	Set(spec, cluster.KeyHA, "true")
	if !spec.AsksReplica() {
		Set(spec, cluster.KeyReplicas, "2")
	}
	return nil
}

// AddReplica gives a spec that asks for HA the replica that its local disks need, unless the spec says how
// many copies it wants. A server that cannot have one stays as it is, because HA also restarts a crashed guest.
func AddReplica(view *cluster.View, spec *cluster.Spec, volumes []*cluster.Volume) {
	local := !spec.Boot.Volume || spec.HasOwnEphemeral() ||
		slices.ContainsFunc(volumes, func(v *cluster.Volume) bool { return !v.Backend().ClusterWide() })
	chosen := spec.Metadata[cluster.KeyReplicas]+spec.Flavor.ExtraSpecs[cluster.KeyReplicas] != ""
	if asksHA(spec) && local && !chosen && obstacle(view, volumes) == "" {
		Set(spec, cluster.KeyReplicas, "2")
	}
}

func obstacle(view *cluster.View, volumes []*cluster.Volume) string {
	if why := TooFewHosts(view); why != "" {
		return why
	}
	for _, v := range volumes {
		if why := view.Unreplicable(v); why != "" && !v.Backend().ClusterWide() {
			return "one of its local volumes " + why + ", which can have no replica"
		}
	}
	hosts := 0
	for n := range view.Hypervisors() {
		if !slices.ContainsFunc(volumes, func(v *cluster.Volume) bool { return !n.ReachesBackend(v.Backend()) }) {
			if hosts++; hosts == 2 {
				return ""
			}
		}
	}
	return "no two hosts have all the pools of its disks"
}

// CheckAttachment refuses a volume that would leave a server without the replica that it asks for.
func CheckAttachment(view *cluster.View, in *cluster.Instance, v *cluster.Volume) error {
	_, attached := v.AttachmentTo(in.ID)
	if why := view.Unreplicable(v); why != "" && !attached && !v.Backend().ClusterWide() && (in.Spec.AsksReplica() || view.AsksReplica(in)) {
		return cluster.Errorf(cluster.Invalid, "The server cannot have a replica (%s): one of its volumes %s.", cluster.KeyReplicas, why)
	}
	return nil
}

// Disable turns HA off, also if the flavor asks for it. A replica stays.
func Disable(spec *cluster.Spec) {
	if Set(spec, cluster.KeyHA, ""); asksHA(spec) {
		Set(spec, cluster.KeyHA, "false")
	}
}

func asksHA(spec *cluster.Spec) bool { return (&cluster.Instance{Spec: *spec}).HA() }

// Set changes one key of a spec's metadata in a new map. An empty value removes the key.
func Set(spec *cluster.Spec, key, value string) {
	metadata := map[string]string{}
	maps.Copy(metadata, spec.Metadata)
	if metadata[key] = value; value == "" {
		delete(metadata, key)
	}
	spec.Metadata = metadata
}

// ForNewServer applies what a request asks for. If asked is nil, the project's default applies, unless
// the server or its flavor is disposable or turns HA off.
func ForNewServer(view *cluster.View, project cluster.ProjectID, asked *bool, spec *cluster.Spec, volumes []*cluster.Volume) error {
	switch {
	case asked != nil && *asked:
		return Enable(view, spec, volumes)
	case asked != nil:
		Disable(spec)
		return nil
	}
	declines := spec.Metadata[cluster.KeyHA]+spec.Flavor.ExtraSpecs[cluster.KeyHA] != "" && !asksHA(spec)
	p, ok := view.Project(project)
	if !ok || !p.HA() || declines || spec.Disposable() {
		AddReplica(view, spec, volumes)
		return nil
	}
	if why := obstacle(view, volumes); why != "" {
		return cluster.Errorf(cluster.Conflict, "New servers of project %s get HA, but this one cannot, because %s. "+
			"To create it without, give it the property %s=false (--ha=false).", p.Name, why, cluster.KeyHA).
			Plainly("New servers of project %s get HA, but this one cannot, because %s. Turn HA off for it.", p.Name, why)
	}
	return Enable(view, spec, volumes)
}

// CheckQuota refuses metadata that has grown beyond a user's quota.
func CheckQuota(view *cluster.View, project cluster.ProjectID, user cluster.UserID, before, after map[string]string) error {
	if limit := view.UserLimit(project, user, cluster.QuotaMetadataItems); limit >= 0 && int64(len(after)) > limit && len(after) > len(before) {
		return cluster.Errorf(cluster.OverQuota, "Maximum number of metadata items exceeds %d", limit)
	}
	return nil
}
