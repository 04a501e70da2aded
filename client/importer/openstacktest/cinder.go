package openstacktest

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/google/uuid"
)

// Volume describes a volume.
type Volume struct {
	Name          string
	Type          string // "" is __DEFAULT__
	Disk          Disk
	ImageMetadata Object // makes it bootable
}

const defaultVolumeType = "__DEFAULT__"

// AddVolume adds an available volume, and its type if that is new. It returns the volume's ID.
func (p *Project) AddVolume(v Volume) (id string) {
	p.locked(func() {
		v.Type = cmp.Or(v.Type, defaultVolumeType)
		if len(p.where("volume_types", "name", v.Type)) == 0 {
			p.add("volume_types", Object{"name": v.Type, "is_public": true})
		}
		id = text(p.addVolume(p.ID, v, "available"), "id")
	})
	return id
}

func (c *Cloud) addVolume(project string, v Volume, status string) Object {
	volume := c.add("volumes", Object{
		"name": v.Name, "size": v.Disk.GiB, "volume_type": v.Type, "status": status, "attachments": []Object{},
		"bootable": fmt.Sprint(v.ImageMetadata != nil), "encrypted": false, "multiattach": false, "metadata": Object{},
		"availability_zone": "nova", "os-vol-tenant-attr:tenant_id": project, "created_at": timestamp(), "updated_at": timestamp(),
	})
	if v.ImageMetadata != nil {
		volume["volume_image_metadata"] = v.ImageMetadata
	}
	c.disks[text(volume, "id")] = v.Disk
	return volume
}

func (c *Cloud) cinder() map[string]handler {
	const base = " /volume/v3/" + adminProject
	return map[string]handler{
		"GET /volume/{$}":                      versions("v3.0"),
		"GET" + base + "/volumes":              c.listVolumes,
		"GET" + base + "/volumes/detail":       c.listVolumes,
		"GET" + base + "/volumes/{id}":         c.show("volumes", "volume"),
		"POST" + base + "/volumes":             c.createVolume,
		"DELETE" + base + "/volumes/{id}":      c.deleteVolume,
		"POST" + base + "/volumes/{id}/action": c.volumeAction,
		"GET" + base + "/types":                c.list("volume_types"),
		"GET" + base + "/messages":             c.listMessages,
		"GET" + base + "/os-quota-sets/{id}":   c.volumeQuota,
	}
}

func (c *Cloud) listVolumes(r *request) (int, any) {
	all := c.where("volumes", "os-vol-tenant-attr:tenant_id", r.tenant(), "name", r.FormValue("name"))
	return http.StatusOK, Object{"volumes": all}
}

// listMessages follows cinder/api/v3/messages.py, index, which exists from microversion 3.3, and
// filters from 3.5.
func (c *Cloud) listMessages(r *request) (int, any) {
	switch {
	case r.minorVersion() < 3:
		return fault(http.StatusNotFound, "API version 3.%d is not supported on this method.", r.minorVersion())
	case r.minorVersion() < 5:
		return c.list("messages")(r)
	}
	return c.list("messages", "resource_uuid", "request_id")(r)
}

// volumeQuota follows cinder/quota.py, VolumeTypeQuotaEngine.resources.
func (c *Cloud) volumeQuota(r *request) (int, any) {
	limits := Object{
		"id": r.id, "volumes": 10, "snapshots": 10, "gigabytes": 1000, "backups": 10, "backup_gigabytes": 1000,
		"per_volume_gigabytes": -1, "groups": 10,
	}
	for _, t := range append(c.where("volume_types"), Object{"name": defaultVolumeType}) {
		for _, prefix := range []string{"volumes_", "gigabytes_", "snapshots_"} {
			limits[prefix+text(t, "name")] = -1
		}
	}
	return http.StatusOK, Object{"quota_set": c.quota("volume", r.id, limits)}
}

// createVolume makes an empty volume in the token's project.
func (c *Cloud) createVolume(r *request) (int, any) {
	kind := cmp.Or(text(r.body, "volume_type"), defaultVolumeType)
	if byID := c.find("volume_types", kind); byID != nil {
		kind = text(byID, "name")
	}
	if kind != defaultVolumeType && len(c.where("volume_types", "name", kind)) == 0 {
		return fault(http.StatusNotFound, "Volume type with name %s could not be found.", kind)
	}
	size, _ := r.body["size"].(float64)
	volume := c.addVolume(adminProject, Volume{Name: text(r.body, "name"), Type: kind, Disk: Disk{GiB: int(size)}}, "creating")
	if metadata, ok := r.body["metadata"].(Object); ok {
		volume["metadata"] = metadata
	}
	c.after(stepTime, func() { setStatus(volume, "available") })
	return http.StatusAccepted, Object{"volume": volume}
}

func setStatus(volume Object, status string) {
	volume["status"], volume["updated_at"] = status, timestamp()
}

func isAttached(volume Object) bool { return len(volume["attachments"].([]Object)) > 0 }

// settle follows cinder/db/sqlalchemy/api.py, volume_update_status_based_on_attachment.
func settle(volume Object) {
	if isAttached(volume) {
		setStatus(volume, "in-use")
	} else {
		setStatus(volume, "available")
	}
}

func attach(volume Object, to Object) {
	maps.Copy(to, Object{"id": volume["id"], "volume_id": volume["id"], "attachment_id": uuid.NewString(), "attached_at": timestamp()})
	volume["attachments"] = []Object{to}
	settle(volume)
}

// deleteVolume follows cinder/volume/api.py, delete. Even force does not delete an attached volume.
func (c *Cloud) deleteVolume(r *request) (int, any) {
	volume := c.find("volumes", r.id)
	if volume == nil {
		return fault(http.StatusNotFound, "Volume %s could not be found.", r.id)
	}
	forced := r.FormValue("force") == "true" && r.minorVersion() >= 23
	if isAttached(volume) || !forced && volume["status"] != "available" && volume["status"] != "error" {
		return fault(http.StatusBadRequest, "Invalid volume: Volume status must be available or error or error_restoring or "+
			"error_extending or error_managing and must not be migrating, attached, belong to a group, have snapshots, "+
			"awaiting a transfer, or be disassociated from snapshots after volume transfer.")
	}
	setStatus(volume, "deleting")
	c.after(stepTime, func() { c.remove("volumes", r.id) })
	return http.StatusAccepted, nil
}

func (c *Cloud) volumeAction(r *request) (int, any) {
	volume := c.find("volumes", r.id)
	if volume == nil {
		return fault(http.StatusNotFound, "Volume %s could not be found.", r.id)
	}
	switch r.key {
	case "os-volume_upload_image":
		return c.uploadVolume(r, volume)
	case "os-reset_status": // cinder/api/contrib/admin_actions.py, VolumeAdminController._reset_status
		if r.body["status"] == "in-use" && !isAttached(volume) {
			return fault(http.StatusBadRequest, "Cannot reset-state to in-use because volume does not have any attachments.")
		}
		setStatus(volume, text(r.body, "status"))
	case "os-attach": // cinder/api/schemas/volume_actions.py, attach; cinder/volume/manager.py, attach_volume
		if text(r.body, "mountpoint") == "" || text(r.body, "host_name")+text(r.body, "instance_uuid") == "" {
			return fault(http.StatusBadRequest, "Invalid input for field/attribute os-attach.")
		}
		attach(volume, Object{"server_id": r.body["instance_uuid"], "host_name": r.body["host_name"], "device": r.body["mountpoint"]})
	case "os-detach": // cinder/volume/api.py, attachment_deletion_allowed; cinder/db/sqlalchemy/api.py, volume_detached
		if isAttached(volume) && c.servers[text(volume["attachments"].([]Object)[0], "server_id")] != nil {
			return fault(http.StatusConflict, "Detach volume from instance using the Compute API")
		}
		volume["attachments"] = []Object{}
		if volume["status"] != "uploading" {
			settle(volume)
		}
	default:
		c.t.Errorf("the stand-in for OpenStack lacks the volume action %s", r.key)
		return fault(http.StatusBadRequest, "There is no such action: %s", r.key)
	}
	return http.StatusAccepted, nil
}

// uploadVolume follows cinder/api/contrib/volume_actions.py, _volume_upload_image, and
// cinder/volume/api.py, copy_volume_to_image. Only the status and Glance's formats are checked at
// once.
func (c *Cloud) uploadVolume(r *request, volume Object) (int, any) {
	allowed, words := []any{"available"}, "available"
	if r.body["force"] == true && c.config.EnableForceUpload {
		allowed, words = append(allowed, "in-use"), "available or in-use"
	}
	if !slices.Contains(allowed, volume["status"]) {
		return fault(http.StatusBadRequest, "Invalid volume: Volume %s status must be %s", r.id, words)
	}
	format := cmp.Or(text(r.body, "disk_format"), "raw")
	if !c.allowsFormat(format) {
		settle(volume)
		return fault(http.StatusBadRequest, "Unable to set 'disk_format' to '%s'.", format)
	}
	setStatus(volume, "uploading")
	metadata, _ := volume["volume_image_metadata"].(Object)
	image := c.createImage(text(r.body, "image_name"), customProperties(metadata))
	image["disk_format"] = format
	requestID := "req-" + uuid.NewString()
	r.sent.Set("X-Openstack-Request-Id", requestID)
	c.copyVolumeToImage(volume, image, requestID, c.tokens[r.Header.Get("X-Auth-Token")])
	return http.StatusAccepted, Object{r.key: Object{
		"id": r.id, "status": "uploading", "image_id": image["id"], "disk_format": format,
	}}
}

// customProperties follows cinder/volume/api.py, _merge_volume_image_meta.
func customProperties(metadata Object) Object {
	custom := maps.Clone(metadata)
	for _, core := range strings.Fields("checksum container_format disk_format image_name image_id min_disk min_ram name size") {
		delete(custom, core)
	}
	return custom
}

// copyVolumeToImage follows cinder/volume/manager.py, copy_volume_to_image. Every failure leaves
// the same message. The image is deleted unless the token has expired, and the volume's status
// changes last.
func (c *Cloud) copyVolumeToImage(volume, image Object, requestID string, tokenExpires bool) {
	finish := func(stored bool) {
		if !stored {
			c.add("messages", Object{
				"event_id": "VOLUME_VOLUME_003_004", "message_level": "ERROR", "created_at": timestamp(),
				"resource_type": "VOLUME", "resource_uuid": volume["id"], "request_id": requestID,
				"user_message": "copy volume to image:Failed to upload volume to image at backend.",
			})
			if !tokenExpires {
				c.remove("images", text(image, "id"))
			}
		}
		c.after(stepTime, func() { settle(volume) })
	}
	// cinder/image/image_utils.py, upload_volume, checks image_conversion_disable, and lets
	// qemu-img guess the volume's format. With bug 2092534, cinder/volume/drivers/rbd.py gives it
	// no path to convert.
	disk, format := c.disks[text(volume, "id")], text(image, "disk_format")
	cannotConvert := c.config.ImageConversionDisable || disk.LUKS1 || c.config.Ceph && c.config.Release == Dalmatian
	if tokenExpires || format != "raw" && cannotConvert {
		c.after(stepTime, func() { finish(false) })
		return
	}
	c.upload(image, disk, format, finish)
}
