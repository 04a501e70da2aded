package volume

import (
	"slices"
	"strings"
	"testing"
)

// extensionParts names what each of Cinder's extensions consists of: routes by their beginning,
// or an action. Those that only add attributes name the route that shows them.
var extensionParts = map[string][]string{
	"OS-SCH-HNT": {"/volumes"}, "capabilities": {"/capabilities"}, "encryption": {"/types/{id}/encryption"},
	"os-admin-actions":     {"os-reset_status", "os-force_delete", "os-force_detach", "os-migrate_volume"},
	"os-availability-zone": {"/os-availability-zone"}, "os-extended-services": {"/os-services"},
	"os-extended-snapshot-attributes": {"/snapshots"}, "os-hosts": {"/os-hosts"},
	"os-quota-class-sets": {"/os-quota-class-sets"}, "os-quota-sets": {"/os-quota-sets"}, "os-services": {"/os-services"},
	"os-snapshot-actions": {"/snapshots/{id}/action"}, "os-types-extra-specs": {"/types/{id}/extra_specs"},
	"os-types-manage": {"/types"}, "os-used-limits": {"/limits"}, "os-vol-host-attr": {"/volumes"},
	"os-vol-image-meta":      {"os-set_image_metadata", "os-unset_image_metadata", "os-show_image_metadata"},
	"os-vol-mig-status-attr": {"/volumes"}, "os-vol-tenant-attr": {"/volumes"},
	"os-volume-actions":             {"os-attach", "os-detach", "os-extend", "os-retype", "os-volume_upload_image", "os-set_bootable"},
	"os-volume-encryption-metadata": {"/volumes/{id}/encryption"}, "os-volume-transfer": {"/os-volume-transfer"},
	"os-volume-type-access": {"/types/{id}/os-volume-type-access"}, "qos-specs": {"/qos-specs"},
	"scheduler-stats": {"/scheduler-stats"}, "backups": {"/backups"}, "kilonova-guest-identity": {"os-set_image_metadata"},
}

// coreRoutes belong to the API itself or to a microversion, and so to no extension.
var coreRoutes = []string{"/extensions", "/attachments", "/messages", "/group_types", "/groups", "/group_snapshots", "/default-types", "/resource_filters", "/volume-transfers"}

func TestExtensions_AgreeWithTheRoutes(t *testing.T) {
	var served []string
	for _, rt := range routes() {
		if !slices.ContainsFunc(absentRoutes(), func(absent route) bool { return absent.path == rt.path }) {
			served = append(served, rt.path)
		}
	}
	announced := slices.Clone(coreRoutes)
	for _, e := range extensions {
		if len(extensionParts[e.alias]) == 0 {
			t.Errorf("%s is announced, and nothing serves it", e.alias)
		}
		announced = append(announced, extensionParts[e.alias]...)
	}
	if len(extensions) != len(extensionParts) {
		t.Errorf("%d extensions are announced, and %d are served", len(extensions), len(extensionParts))
	}
	for _, part := range announced {
		if actions[part] == nil && !slices.ContainsFunc(served, func(path string) bool { return strings.HasPrefix(path, part) }) {
			t.Errorf("%s is announced and not served", part)
		}
	}
	for _, path := range served {
		if !slices.ContainsFunc(announced, func(part string) bool { return strings.HasPrefix(path, part) }) {
			t.Errorf("%s is served and not announced", path)
		}
	}
}
