package compute

import (
	"slices"
	"strings"
	"testing"
)

// extensionParts names what each of Nova's extensions that is served consists of: routes by their
// beginning, server actions, or members of the request that creates a server.
var extensionParts = map[string]string{
	"NMN": "addFixedIp removeFixedIp", "OS-DCF": "OS-DCF:diskConfig", "OS-EXT-AZ": "availability_zone",
	"OS-EXT-IMG-SIZE": "/images", "OS-EXT-IPS": "/servers/{server}/ips", "OS-EXT-IPS-MAC": "/servers/{server}/ips",
	"OS-EXT-SRV-ATTR": "/servers/detail", "OS-EXT-STS": "/servers/detail", "OS-FLV-DISABLED": "/flavors",
	"OS-FLV-EXT-DATA": "/flavors", "OS-SCH-HNT": "os:scheduler_hints", "OS-SRV-USG": "/servers/detail",
	"os-access-ips": "accessIPv4 accessIPv6", "os-admin-actions": "os-resetState resetNetwork injectNetworkInfo",
	"os-admin-password": "changePassword", "os-aggregates": "/os-aggregates",
	"os-attach-interfaces": "/servers/{server}/os-interface", "os-availability-zone": "/os-availability-zone",
	"os-block-device-mapping": "block_device_mapping", "os-block-device-mapping-v2-boot": "block_device_mapping_v2",
	"os-config-drive": "config_drive", "os-console-auth-tokens": "/os-console-auth-tokens",
	"os-console-output": "os-getConsoleOutput",
	"os-consoles":       "os-getVNCConsole os-getSerialConsole os-getSPICEConsole os-getRDPConsole os-getMKSConsole",
	"os-create-backup":  "createBackup", "os-create-server-ext": "networks", "os-deferred-delete": "restore forceDelete",
	"os-evacuate": "evacuate", "os-extended-evacuate-find-host": "evacuate", "os-extended-hypervisors": "/os-hypervisors",
	"os-extended-quotas": "/os-quota-sets", "os-extended-rescue-with-image": "rescue", "os-extended-services": "/os-services",
	"os-extended-services-delete": "/os-services/{service}", "os-extended-status": "/servers/detail",
	"os-extended-volumes": "/servers/detail", "os-flavor-access": "/flavors/{flavor}/os-flavor-access",
	"os-flavor-extra-specs": "/flavors/{flavor}/os-extra_specs", "os-flavor-manage": "/flavors", "os-flavor-rxtx": "/flavors",
	"os-flavor-swap": "/flavors", "os-hosts": "/os-hosts", "os-hypervisor-status": "/os-hypervisors",
	"os-hypervisors": "/os-hypervisors", "os-instance-actions": "/servers/{server}/os-instance-actions",
	"os-instance_usage_audit_log": "/os-instance_usage_audit_log", "os-keypairs": "/os-keypairs key_name",
	"os-lock-server": "lock unlock", "os-migrate-server": "migrate os-migrateLive", "os-migrations": "/os-migrations",
	"os-multiple-create": "min_count max_count", "os-networks": "/os-networks", "os-pause-server": "pause unpause",
	"os-personality": "personality", "os-quota-class-sets": "/os-quota-class-sets", "os-quota-sets": "/os-quota-sets",
	"os-floating-ip-pools": "/os-floating-ip-pools", "os-floating-ips": "/os-floating-ips addFloatingIp removeFloatingIp",
	"os-rescue": "rescue unrescue",
	"os-security-groups": "/os-security-groups /os-security-group-rules /servers/{server}/os-security-groups " +
		"addSecurityGroup removeSecurityGroup",
	"os-server-diagnostics": "/servers/{server}/diagnostics", "os-server-external-events": "/os-server-external-events",
	"os-server-group-quotas": "/os-quota-sets", "os-server-groups": "/os-server-groups",
	"os-server-list-multi-status": "/servers/detail", "os-server-password": "/servers/{server}/os-server-password",
	"os-server-sort-keys": "/servers/detail", "os-server-start-stop": "os-start os-stop", "os-services": "/os-services",
	"os-shelve": "shelve unshelve shelveOffload", "os-simple-tenant-usage": "/os-simple-tenant-usage",
	"os-suspend-server": "suspend resume", "os-tenant-networks": "/os-tenant-networks", "os-used-limits": "/limits",
	"os-used-limits-for-admin": "/limits", "os-user-data": "user_data", "os-user-quotas": "/os-quota-sets",
	"os-volumes": "/os-volumes /os-snapshots /servers/{server}/os-volume_attachments",
}

// coreParts belong to the API itself, and so to no extension. Neither does what a microversion added.
const coreParts = "/extensions /servers/{server}/action /servers/{server}/metadata reboot rebuild resize confirmResize revertResize createImage"

// ownParts are Kilonova's additions, for which Nova has no extension.
const ownParts = " liveResize insertMedium ejectMedium changeInterface createTemplate powerOff /servers/{server}/cdrom-drives /server-checks"

func TestExtensions_AgreeWithTheRoutesAndActions(t *testing.T) {
	served := []string{}
	for _, rt := range routes() {
		if rt.since == 0 && rt.path != "/servers" && rt.path != "/servers/{server}" {
			served = append(served, rt.path)
		}
	}
	for name, a := range serverActions {
		if a.since == 0 {
			served = append(served, name)
		}
	}
	announced := strings.Fields(coreParts + ownParts)
	for _, e := range extensions {
		if extensionParts[e.alias] == "" {
			t.Errorf("%s is announced, and nothing serves it", e.alias)
		}
		announced = append(announced, strings.Fields(extensionParts[e.alias])...)
	}
	if len(extensions) != len(extensionParts) {
		t.Errorf("%d extensions are announced, and %d are served", len(extensions), len(extensionParts))
	}
	covers := func(part, what string) bool { return what == part || part[0] == '/' && strings.HasPrefix(what, part) }
	request := createSchema(oldest).Object.Known
	for _, part := range announced {
		member := request[part] != nil || request["server"].Object.Known[part] != nil
		if !member && !slices.ContainsFunc(served, func(what string) bool { return covers(part, what) }) {
			t.Errorf("%s is announced and not served", part)
		}
	}
	for _, what := range served {
		if !slices.ContainsFunc(announced, func(part string) bool { return covers(part, what) }) {
			t.Errorf("%s is served and not announced", what)
		}
	}
}
