package rest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/kilonova/kilonova/cluster"
)

// routeAction is what the event of a route says.
type routeAction struct {
	action     string // for example "server.reboot"
	objectType string
	param      string // the path parameter that names the object
	create     bool
	others     []pathPart
}

// pathPart is a path parameter that does not name the object, and what it stands for.
type pathPart struct{ noun, param string }

const loginAction = cluster.ActionLogin

// readOnlyActions are POST and PUT requests that change nothing. They make no event.
var readOnlyActions = map[string]bool{
	"server.get_console_output": true, "volume.show_image_metadata": true, "ec2token.create": true, "s3token.create": true,
	"token.renew": true, "dry_run.create": true, "first_server.create": true, // Its steps make their own events.
}

// failureOnlyActions make an event only if they fail. A login must call AuditLogin, and the cluster
// records a recovery itself once it has a quorum again. A host's shutdown is polled.
var failureOnlyActions = map[string]bool{loginAction: true, "cluster.recover": true, "cluster.shut_down_host": true}

// collectionTypes are the object types that do not follow from the name of their collection. A key
// may begin with the service.
var collectionTypes = map[string]string{
	"os-volumes_boot": "server", "os-keypairs": "keypair", "os-quota-class-sets": "quota_class", "snapshots": "volume_snapshot",
	"os-snapshots": "volume_snapshot", "os-tenant-networks": "network", "compute/os-services": "compute_service",
	"volume/os-services": "volume_service", "os-hosts": "node", "floatingips": "floating_ip", "subnetpools": "subnet_pool",
	"loadbalancers": "load_balancer", "healthmonitors": "health_monitor", "types": "volume_type", "group_types": "volume_group_type",
	"volume/groups": "volume_group", "attachments": "volume_attachment", "os-volume-transfer": "volume_transfer",
	"messages": "volume_message", "namespaces": "metadata_namespace", "tasks": "image_task", "stores": "image_store",
	"volume/clusters": "volume_cluster",
	"cluster/tokens":  "join_token", "cluster/instances": "server", "load-balancer/flavors": "load_balancer_flavor",
	"key-manager/containers": "secret_container", "network/policies": "qos_policy",
	"snapshot-schedules": "backup_schedule",
}

// pathRewrites give routes the shape "collection/{id}/part". Each applies to the start of a route.
var pathRewrites = [][2]string{
	{"os-quota-sets/{project}", "projects/{project}/quota"},
	{"project-quotas/{project}", "projects/{project}/quota"},
	{"quotas/{project}", "projects/{project}/quota"},
	{"default-types/{project}", "projects/{project}/default_volume_type"},
	{"auto-allocated-topology/{project}", "projects/{project}/network_topology"},
	{"users/{user}/application_credentials", "application_credentials"},
	{"users/{user}/credentials", "users/{user}/ec2_credentials"},
	{"pools/{pool}/members/", "pool_members/"},
	{"qos/policies", "qos_policies"},
	{"log/logs", "network_logs"},
	{"groups/action", "groups"},
	{"instances/{instance}/secure-boot-certificates", "instances/{instance}/certificates"},
	{"nodes/{node}/bmc/check", "nodes/{node}/check_bmc"},
	{"nodes/{node}/check-updates", "nodes/{node}/check_for_update"},
	{"settings", "clusters/settings"},
	{"certificate", "clusters/certificate"},
	{"protect", "clusters/protect"},
	{"file/apply", "clusters/apply"},
	{"confirm-restore", "clusters/confirm-restore"},
	{"failover/pause", "clusters/pause_failover"},
	{"failover/resume", "clusters/resume_failover"},
	{"shutdown", "clusters/shut_down"},
	{"start", "clusters/start"},
	{"host-shutdown", "clusters/shut_down_host"},
	{"roll/package", "clusters/roll_package"},
	{"roll/pause", "clusters/pause_roll"},
	{"roll/resume", "clusters/resume_roll"},
	{"roll/cancel", "clusters/cancel_roll"},
	{"roll", "clusters/roll"},
	{"verification/cancel", "clusters/cancel_verification"},
	{"verification", "clusters/verify"},
	{"rebalance/stop", "clusters/stop_rebalance"},
	{"rebalance", "clusters/rebalance"},
	{"devices/offer", "clusters/offer_devices"},
	{"devices/release", "clusters/release_devices"},
	{"devices/withdraw", "clusters/withdraw_devices"},
	{"recovery", "clusters/recover"},
	{"backup", "clusters/backup"},
	{"support-bundle", "clusters/download_support_bundle"},
	{"keys/{keys}/rotate", "clusters/rotate_keys/{keys}"},
	{"network-grants/revoke-kept", "clusters/revoke_kept_grants"},
	{"system", "systems"},
	{"ldap/directories", "directories"},
	{"sso/providers", "identity_providers"},
	{"sso/{idp}/finish", "tokens"},
	{"identity_providers/{idp}/protocols/{protocol}", "tokens"},
}

// actionRenames replace generated actions by the words that people use for them.
var actionRenames = map[string]string{
	"token.create":                    loginAction,
	"token.delete":                    "token.revoke",
	"user.add_recovery_code":          "user.replace_recovery_codes",
	"user.add_password":               "user.change_password",
	"server.add_interface":            "server.attach_interface",
	"server.remove_interface":         "server.detach_interface",
	"server.add_volume_attachment":    "server.attach_volume",
	"server.remove_volume_attachment": "server.detach_volume",
	"server.set_volume_attachment":    "server.update_volume_attachment",
	"server.add_remote_console":       "server.create_console",
	"server.remove_copy":              "server.discard_copy",
	"volume.remove_copy":              "volume.discard_copy",
	"server.remove_migration":         "server.abort_migration",
	"server.remove_server_password":   "server.clear_password",
	"volume.data":                     "volume.import",
	"image.file":                      "image.upload",
	"aggregate.add_image":             "aggregate.cache_images",
	"project.remove_quota":            "project.reset_quota",
	"project.add_network_topology":    "project.allocate_network_topology",
	"group.set_user":                  "group.add_user",
	"role.set_imply":                  "role.add_implied_role",
	"role.remove_imply":               "role.remove_implied_role",
	"backup_target.recovery_key":      "backup_target.read_recovery_key",
	"backup.add_file":                 "backup.list_files",
	"backup.download_link":            "backup.create_download_link",
	"secret.payload":                  "secret.read_payload",
	"node.delete":                     "node.remove",
}

// readRenames name the audited GET requests that share their path with a change.
var readRenames = map[string]string{
	"image.file":              "image.download",
	"credential.create":       "credential.read_secret",
	"credential.update":       "credential.read_secret",
	"user.add_ec2_credential": "user.read_ec2_credential",
	"user.set_ec2_credential": "user.read_ec2_credential",
}

// bodyActions are the actions that the body of a request to ".../action" can name. A value replaces
// the name. Other names are used only once the service has accepted them.
var bodyActions = func() map[string]string {
	all := map[string]string{
		"os-migrateLive": "live_migrate", "os-getVNCConsole": "create_console", "os-getSerialConsole": "create_console",
		"os-getSPICEConsole": "create_console", "os-getRDPConsole": "create_console", "os-getMKSConsole": "create_console",
		"force_complete": "force_complete_migration", "os-volume_upload_image": "upload_image", "os-migrate_volume": "migrate",
	}
	for name := range strings.FieldsSeq(`os-start os-stop reboot rebuild resize liveResize insertMedium ejectMedium confirmResize revertResize migrate evacuate
		rescue unrescue shelve unshelve shelveOffload pause unpause suspend resume lock unlock restore forceDelete
		createImage createBackup changeInterface changePassword trigger_crash_dump os-resetState resetNetwork injectNetworkInfo
		createTemplate powerOff
		addFixedIp removeFixedIp addFloatingIp removeFloatingIp addSecurityGroup removeSecurityGroup os-getConsoleOutput
		addTenantAccess removeTenantAccess addProjectAccess removeProjectAccess add_host remove_host set_metadata
		os-attach os-detach os-force_detach os-begin_detaching os-roll_detaching os-reserve os-unreserve os-complete
		os-extend os-retype os-reimage revert os-reset_status os-force_delete os-unmanage os-set_bootable
		os-update_readonly_flag os-set_image_metadata os-unset_image_metadata os-show_image_metadata
		os-initialize_connection os-terminate_connection os-update_snapshot_status delete reset_status`) {
		all[name] = ""
	}
	return all
}()

// novaActions are the kinds of Nova's actions whose requests have events with another verb.
var novaActions = map[string]string{
	"live-migration": "live_migrate", "live_migration_cancel": "abort_migration", "live_migration_force_complete": "force_complete_migration",
	"change_project": "transfer", "changeDevices": "update_devices", "enrollCertificates": "add_certificate", "rollbackSnapshot": "roll_back",
}

// ServerActionOf returns the action of an event for the kind of one of Nova's actions.
func ServerActionOf(kind string) string {
	return "server." + cmp.Or(novaActions[kind], snakeCase(kind))
}

// firstMember returns the name of the first member of a JSON object, or "".
func firstMember(body []byte) string {
	d := json.NewDecoder(bytes.NewReader(body))
	if open, err := d.Token(); err != nil || open != json.Delim('{') {
		return ""
	}
	token, _ := d.Token()
	name, _ := token.(string)
	return name
}

// actionOf derives the event of a route from its method and its pattern, so that a new route has
// one without further work: "DELETE /volume/v3/volumes/{id}" gives "volume.delete". verb is the
// action that the body names, if any. It returns false for a pattern that matches no single route.
func actionOf(method, pattern, verb string) (routeAction, bool) {
	service, parts := routeParts(pattern)
	if len(parts) == 0 || strings.HasSuffix(pattern, "*") {
		return routeAction{}, false
	}
	if method == http.MethodPost && slices.Equal(parts, []string{"pools", "{pool}", "members"}) {
		parts = []string{"pool_members"}
	}
	a := routeAction{objectType: cmp.Or(collectionTypes[service+"/"+parts[0]], collectionTypes[parts[0]])}
	if a.objectType == "" {
		a.objectType = singular(snakeCase(parts[0]))
	}
	if parts = parts[1:]; len(parts) > 0 && isParam(parts[0]) {
		a.param, parts = strings.Trim(parts[0], "{}"), parts[1:]
	}
	var noun string // the last word of the path
	for _, part := range parts {
		switch {
		case !isParam(part):
			noun = snakeCase(part)
		case part != "{access}": // that is half of an EC2 credential
			a.others = append(a.others, pathPart{singular(noun), strings.Trim(part, "{}")})
		}
	}
	switch {
	case noun == "action":
		verb = cmp.Or(bodyActions[verb], snakeCase(verb), "action")
	case noun == "role" || noun == "roles" || noun == "inherited_to_projects":
		verb = map[bool]string{true: "revoke_role", false: "grant_role"}[method == http.MethodDelete]
	case noun != "":
		verb = partVerb(method, noun, isParam(parts[len(parts)-1]))
	case method == http.MethodDelete:
		verb = "delete"
	case a.param == "":
		verb, a.create = "create", true
	default:
		verb = "update"
	}
	a.action = a.objectType + "." + verb
	if renamed, ok := readRenames[a.action]; ok && (method == http.MethodGet || method == http.MethodHead) {
		a.action, a.create = renamed, false
	} else if renamed, ok := actionRenames[a.action]; ok {
		a.action = renamed
	}
	if a.action == loginAction {
		a.objectType, a.create = "", false
	}
	return a, true
}

// routeParts splits a pattern, and drops the service, versions and the prefixes of extensions.
func routeParts(pattern string) (service string, parts []string) {
	service, path, _ := strings.Cut(strings.Trim(pattern, "/"), "/")
	parts = slices.DeleteFunc(strings.Split(path, "/"), func(p string) bool {
		version := len(p) > 1 && p[0] == 'v' && p[1] >= '0' && p[1] <= '9'
		return version || p == "" || p == "lbaas" || p == "metadefs" || p == "auth" || p == "actions" || strings.HasPrefix(p, "OS-")
	})
	path = strings.Join(parts, "/")
	for _, r := range pathRewrites {
		rest, ok := strings.CutPrefix(path, r[0])
		if ok && (rest == "" || rest[0] == '/' || strings.HasSuffix(r[0], "/")) {
			return service, strings.Split(r[1]+rest, "/")
		}
	}
	return service, parts
}

// singularNouns are the parts of objects whose names do not end in "s". Other such words are verbs.
var singularNouns = []string{
	"metadata", "password", "server_password", "interface", "encryption", "quota", "default_volume_type", "network_topology", "acl", "bmc",
	"protection", "certificate",
}

// partVerb names a request for a part of an object, such as its tags. item says whether the path
// names one item of the part.
func partVerb(method, noun string, item bool) string {
	first, _, _ := strings.Cut(noun, "_")
	isVerb := slices.Contains([]string{"add", "remove", "delete", "rotate", "onboard", "offer", "withdraw", "release", "revoke"}, first)
	switch {
	case isVerb, !strings.HasSuffix(noun, "s") && !slices.Contains(singularNouns, noun):
		return noun
	case method == http.MethodDelete && item:
		return "remove_" + singular(noun)
	case method == http.MethodDelete:
		return "remove_" + noun
	case item:
		return "set_" + singular(noun)
	case method == http.MethodPut, method == http.MethodPatch:
		return "update_" + noun
	}
	return "add_" + singular(noun)
}

func isParam(part string) bool { return strings.HasPrefix(part, "{") }

func singular(noun string) string {
	if stem, ok := strings.CutSuffix(noun, "ies"); ok {
		return stem + "y"
	}
	return strings.TrimSuffix(noun, "s")
}

// snakeCase turns "os-resetState" into "reset_state".
func snakeCase(name string) string {
	var b strings.Builder
	lower := false
	for _, c := range strings.TrimPrefix(name, "os-") {
		if c == '-' || lower && unicode.IsUpper(c) {
			b.WriteByte('_')
		}
		if lower = unicode.IsLower(c); c != '-' {
			b.WriteRune(unicode.ToLower(c))
		}
	}
	return b.String()
}
