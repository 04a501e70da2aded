package compute

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/failover"
)

// replicable refuses to promise a second copy of a server's disks (cluster.KeyReplicas) that the server would not have, with the volumes that it has or gets.
func (c *call) replicable(spec *cluster.Spec, volumes ...*cluster.Volume) error {
	asked := spec.Metadata[cluster.KeyReplicas]
	switch asked {
	case "", "1", "2":
	case "3":
		asked = "2" // A third copy needs a replica.
	default:
		return bad("Invalid metadata: %s must be 1, 2 or 3.", cluster.KeyReplicas)
	}
	for _, v := range volumes {
		if why := c.View.Unreplicable(v); asked == "2" && why != "" && !v.Backend().ClusterWide() {
			return bad("The server cannot have a replica (%s): one of its volumes %s.", cluster.KeyReplicas, why)
		}
	}
	return nil
}

// mayReplicate gives new servers the HA that the request or their project asks for, and then is replicable for them.
func (o *order) mayReplicate() error {
	var volumes []*cluster.Volume
	for _, nv := range o.volumes(o.spec.Name) {
		v := nv.New
		if v == nil {
			v, _ = o.View.Volume(nv.Existing) // it was found before
		}
		if t, ok := o.View.VolumeType(v.Type); ok && nv.New != nil {
			v.SetBackend(t.Backend())
			v.Traits.Encrypted, v.Traits.Multiattach = t.Encrypted(), t.Multiattach()
		}
		volumes = append(volumes, v)
	}
	project := o.Caller.ProjectID()
	if err := failover.ForNewServer(o.View, project, (*bool)(o.want.HA), &o.spec, volumes); err != nil {
		return err
	}
	if err := failover.CheckQuota(o.View, project, o.Caller.User.ID, o.want.Metadata, o.spec.Metadata); err != nil {
		return err
	}
	return o.replicable(&o.spec, volumes...)
}

// volumesOf are the volumes that a server has.
func (c *call) volumesOf(in *cluster.Instance) []*cluster.Volume {
	var all []*cluster.Volume
	for v := range c.View.VolumesOf(in.ID) {
		all = append(all, v)
	}
	return all
}
