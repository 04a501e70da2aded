package volume

import "github.com/kilonova/kilonova/cluster"

// replicable refuses metadata that promise a second copy of a volume (cluster.KeyReplicas), for as long as a server has it, which it would not have. What
// the volume says already stays.
func replicable(view *cluster.View, v *cluster.Volume, meta map[string]string) error {
	if err := cluster.VolumeKeys.Check(v.Metadata, meta); err != nil {
		return err
	}
	switch meta[cluster.KeyReplicas] {
	case "", "1", v.Metadata[cluster.KeyReplicas]:
		return nil
	case "2":
	case "3":
		return bad("Invalid metadata: %s must be 1 or 2. For three copies, set it on the volume's server.", cluster.KeyReplicas)
	default:
		return bad("Invalid metadata: %s must be 1 or 2.", cluster.KeyReplicas)
	}
	if why := view.Unreplicable(v); why != "" && !v.Backend().ClusterWide() {
		return bad("The volume cannot have a replica (%s): it %s.", cluster.KeyReplicas, why)
	}
	for _, a := range v.Attachments {
		if in, ok := view.Instance(a.Instance); ok && !v.Backend().ClusterWide() {
			if err := view.CheckFeature(in, cluster.FeatureReplicas); err != nil {
				return err
			}
		}
	}
	return nil
}
