package volume

import (
	"strconv"

	"github.com/kilonova/kilonova/cluster"
)

const defaultZone = "nova"

// render shows a volume. A detailed one has what administrators, and those who list, look for.
func (c *call) render(v *cluster.Volume, detailed bool) map[string]any {
	path := "/volumes/" + string(v.ID)
	out := map[string]any{
		"id": v.ID, "status": c.View.ShownVolumeStatus(v), "size": v.SizeGiB, "availability_zone": c.View.ZoneOfVolume(v),
		"created_at": stamp(v.Times.Created), "updated_at": stamp(v.Times.Updated),
		"name": orNull(v.Name), "description": orNull(v.Description), "volume_type": c.View.VolumeTypeName(v.Type),
		"snapshot_id": nil, "source_volid": nil, "metadata": orObject(v.Metadata), "links": c.links(path), "user_id": v.User,
		"bootable": strconv.FormatBool(v.Traits.Bootable), "encrypted": v.Traits.Encrypted, "replication_status": nil,
		"consistencygroup_id": nil, "multiattach": v.Traits.Multiattach, "attachments": c.attachments(v), "migration_status": nil,
	}
	if s := v.MadeFrom(); s.Snapshot != "" {
		out["snapshot_id"] = s.Snapshot
	} else if s.Volume != "" {
		out["source_volid"] = s.Volume
	}
	if v.Traits.ModeSaid {
		meta := map[string]string{"readonly": "False"}
		if v.Traits.ReadOnly {
			meta["readonly"] = "True"
		}
		for k, x := range v.Metadata {
			meta[k] = x
		}
		out["metadata"] = meta
	}
	if len(v.ImageMetadata) > 0 && detailed {
		out["volume_image_metadata"] = v.ImageMetadata
	}
	if detailed {
		out["os-vol-tenant-attr:tenant_id"] = v.Project
	}
	if detailed && c.Caller.Admin() {
		out["os-vol-mig-status-attr:migstat"], out["os-vol-mig-status-attr:name_id"] = orNull(v.MigrationStatus), nil
		out["migration_status"] = orNull(v.MigrationStatus)
		if v.File.Next.Node != "" {
			out["os-vol-mig-status-attr:migstat"], out["migration_status"] = "migrating", "migrating"
		}
		out["os-vol-host-attr:host"] = orNull(c.hostOf(v))
	}
	c.versioned(v, out)
	return out
}

// versioned adds what later microversions show.
func (c *call) versioned(v *cluster.Volume, out map[string]any) {
	add := func(since version, key string, value any) {
		if c.Version >= since {
			out[key] = value
		}
	}
	typeID := v.Type
	if t, ok := c.View.VolumeType(v.Type); ok {
		typeID = t.ID
	}
	add(13, "group_id", orNull(string(v.Group)))
	add(21, "provider_id", nil)
	add(48, "shared_targets", false)
	add(48, "service_uuid", nil)
	add(61, "cluster_name", nil)
	add(63, "volume_type_id", typeID)
	if v.Traits.Encrypted {
		add(64, "encryption_key_id", v.ID)
	}
	add(65, "consumes_quota", true)
}

// hostOf names a volume's place as Cinder does: host@backend#pool. Every node that reaches a
// cluster-wide backend serves its volumes, so one without an owner is shown on the first of them. Any other
// volume has no host, "", until it has a file. If its type asks for a backend by name, it shows that
// backend on a placeholder host, because this field is where Cinder's clients look for it.
func (c *call) hostOf(v *cluster.Volume) string {
	backend := v.Backend()
	if n, ok := c.View.Node(v.File.Node); ok {
		return poolName(n, backend.Name())
	}
	if v.Status == cluster.VolumeError {
		return ""
	}
	if backend.ClusterWide() {
		for n := range c.View.Hypervisors() {
			if n.ReachesBackend(backend) && !c.View.DeclaredDead(n.ID) {
				return poolName(n, backend.Name())
			}
		}
	}
	if t, ok := c.View.VolumeType(v.Type); ok && t.Specs[cluster.SpecBackend]+t.Specs["capabilities:"+cluster.SpecBackend] != "" {
		return poolName(&cluster.Node{Name: "unassigned"}, backend.Name())
	}
	return ""
}

// marksBoot is the microversion from which an attachment says that its server boots from it.
// Cinder has no such field, and Tempest allows no others in the versions before.
const marksBoot version = 60

// attachments shows who has a volume. What is only about to have it is not shown, as in Cinder.
func (c *call) attachments(v *cluster.Volume) []any {
	all := []any{}
	for i := range v.Attachments {
		a := &v.Attachments[i]
		if a.Shown() == cluster.Attaching {
			continue
		}
		host := ""
		if in, ok := c.View.Instance(a.Instance); ok && c.Caller.Admin() {
			if n, ok := c.View.Node(in.Node); ok {
				host = n.Name
			}
		}
		one := map[string]any{
			"id": v.ID, "attachment_id": a.ID, "volume_id": v.ID, "server_id": a.Instance, "host_name": orNull(host),
			"device": orNull(a.Device), "attached_at": stamp(a.At),
		}
		if a.Boot && c.Version >= marksBoot {
			one["kilonova:boot"] = true
		}
		all = append(all, one)
	}
	return all
}

func (c *call) summary(v *cluster.Volume) map[string]any {
	return map[string]any{"id": v.ID, "name": orNull(v.Name), "links": c.links("/volumes/" + string(v.ID))}
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func (c *call) hasZone(name string) bool {
	for n := range c.View.Hypervisors() {
		if c.View.ZoneOf(n) == name {
			return true
		}
	}
	return name == defaultZone
}
