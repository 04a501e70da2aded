package volume

import (
	"net/http"

	"github.com/kilonova/kilonova/internal/guestid"
)

// extension is a part of Cinder's API under the alias and the name that clients look for.
type extension struct{ alias, name, description string }

// extensions are the parts that are served, and no others.
var extensions = []extension{
	{"OS-SCH-HNT", "SchedulerHints", "The hints same_host, different_host and local_to_instance."},
	{"backups", "Backups", "Back up volumes to a backup target, and restore them."},
	{"capabilities", "Capabilities", "What a backend can do."},
	{"encryption", "VolumeTypeEncryption", "Encryption settings of volume types."},
	{"os-admin-actions", "AdminActions", "Reset the status of a volume, migrate it, or force its deletion."},
	{"os-availability-zone", "AvailabilityZones", "The availability zones of the nodes."},
	{"os-extended-services", "ExtendedServices", "The reason why a service is disabled."},
	{"os-extended-snapshot-attributes", "ExtendedSnapshotAttributes", "The project and the progress of a snapshot."},
	{"os-hosts", "Hosts", "The hosts, and what each project stores on them."},
	{"os-quota-class-sets", "QuotaClasses", "Default quotas."},
	{"os-quota-sets", "Quotas", "Quotas of projects."},
	{"os-services", "Services", "The volume services of the nodes."},
	{"os-snapshot-actions", "SnapshotActions", "Update the status and the progress of a snapshot."},
	{"os-types-extra-specs", "TypesExtraSpecs", "Extra specs of volume types."},
	{"os-types-manage", "TypesManage", "Create, update and delete volume types."},
	{"os-used-limits", "UsedLimits", "The usage of a project beside its limits."},
	{"os-vol-host-attr", "VolumeHostAttribute", "The host of a volume."},
	{"os-vol-image-meta", "VolumeImageMetadata", "The properties of the image that a volume was created from."},
	{"os-vol-mig-status-attr", "VolumeMigStatusAttribute", "The migration status of a volume."},
	{"os-vol-tenant-attr", "VolumeTenantAttribute", "The project of a volume."},
	{"os-volume-actions", "VolumeActions", "Attach, detach, extend, retype and upload volumes."},
	{"os-volume-encryption-metadata", "VolumeEncryptionMetadata", "How a volume is encrypted."},
	{"os-volume-transfer", "VolumeTransfer", "Transfer a volume to another project."},
	{"os-volume-type-access", "VolumeTypeAccess", "Private volume types and the projects that may use them."},
	{"qos-specs", "Qos_specs_manage", "I/O limits of volume types."},
	{"scheduler-stats", "Scheduler_stats", "The capacity of the storage pools."},
	{guestid.Extension, "GuestIdentity", "Image metadata chooses the identifiers that a guest sees."},
}

func (e extension) render() map[string]any {
	return map[string]any{"alias": e.alias, "name": e.name, "description": e.description, "links": []any{},
		"updated": "2022-08-31T00:00:00+00:00"}
}

func (c *call) listExtensions() error {
	var all []any
	for _, e := range extensions {
		all = append(all, e.render())
	}
	return c.reply(http.StatusOK, map[string]any{"extensions": all})
}

func (c *call) showExtension() error {
	for _, e := range extensions {
		if e.alias == c.Param("id") {
			return c.reply(http.StatusOK, map[string]any{"extension": e.render()})
		}
	}
	return missing("Extension", c.Param("id"))
}
