package clusterfile_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// create sends a POST request, and returns the ID of the new object.
func (s *site) create(path, member, fields string) string {
	s.t.Helper()
	var reply map[string]struct{ ID string }
	if refusal := s.send("POST", path, json.RawMessage(`{"`+member+`":{`+fields+`}}`), &reply); refusal != "" {
		s.t.Fatal(refusal)
	}
	return reply[member].ID
}

func TestPrune_KeepsAProjectWithABackupThatCanBeRecovered(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: "backup_targets: {main: {dir: /main}}"})
	s.logIn("demo", "demo")
	volume := cluster.VolumeID(s.create("/volume/v3/volumes", "volume", `"size":1`))
	s.Must(&cluster.CreateBackup{ID: "last", Volume: volume})
	s.backUp()
	s.Must(&cluster.DeleteBackup{ID: "last", Keep: time.Hour})
	s.Must(&cluster.DeleteVolume{ID: volume})
	s.token = ""
	s.want(s.dryRun(request{File: "projects: {admin: }", Prune: true}), "keep project demo", "deleted backups that can be recovered")
}

func TestPrune_KeepsTheProjectOfAScheduleThatStays(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: "projects: {shop: }\nsnapshot_schedules: {shop/often: {schedule: hourly, keep: {last: 1}}}"})
	s.want(s.dryRun(request{File: "projects: {admin: }", Prune: true}), "keep project shop", "schedule often")
	s.want(s.dryRun(request{File: "projects: {admin: }\nsnapshot_schedules:", Prune: true}), "delete project shop")
}

func TestPrune_TakesNoAddressFromAPort(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: `provider_networks: {lan: {physical: lan, subnets: {"2001:db8::/64": {ipv6_mode: slaac}}}}`})
	s.logIn("admin", "admin")
	for n := range s.Local().Networks() {
		s.create("/network/v2.0/ports", "port", fmt.Sprintf(`"network_id":%q`, n.ID))
	}
	s.want(s.dryRun(request{File: "provider_networks: {lan: }", Prune: true}), "blocked network lan", "2001:db8::/64")
}

// The API shows the whole URL of a webhook in the format json.
func TestApply_RevealsNoStoredURL(t *testing.T) {
	s := newSite(t)
	url := map[string]string{"url": "https://hooks.slack.com/services/S3cr3t"}
	s.apply(request{File: "webhooks: {chat: {url_file: url}}", Secrets: url})
	s.want(s.dryRun(request{File: "webhooks: {chat: {format: json}}"}), "blocked", "NOT S3cr3t")
	s.want(s.dryRun(request{File: "webhooks: {chat: {failed_only: true}}"}), "change webhook chat")
	s.want(s.dryRun(request{File: "webhooks: {chat: {format: json, url_file: url}}", Secrets: url}), "change webhook chat")
}

func TestApply_RefusesWhatWouldNotTakeEffect(t *testing.T) {
	s := newSite(t)
	secrets := map[string]string{"key": "S3cr3t", "proxy": "http://user:S3cr3t@proxy.example.com"}
	s.apply(request{Secrets: secrets, File: `backup_targets:
  a: {s3: https://b.example.com, virtual_hosted: true, region: eu, access_key: k, secret_key_file: key}
  b: {dir: /b}`})
	for file, want := range map[string]string{
		"backup_targets: {a: {default: false}}":                                   "default would be true, and not false",
		"backup_targets: {a: {virtual_hosted: false}}":                            "virtual_hosted would be true, and not false",
		"backup_targets: {a: {region: }}":                                         "region would be eu, and not (none)",
		"backup_targets: {b: {default: true}, a: {default: true}}":                "default would be false, and not true",
		"backup_targets: {a: {default: true}, b: {default: true}}":                "default would be false, and not true",
		"backup_targets: {a: {proxy: http://example.com, proxy_file: proxy}}":     "either proxy or proxy_file",
		"aggregates: {rack: {hosts: node-2, properties: {availability_zone: b}}}": "Use the key zone",
	} {
		s.want(s.dryRun(request{File: file, Secrets: secrets}), "blocked", want)
	}
	s.apply(request{File: "backup_targets: {a: {default: false}, b: {default: true}}"})
}

// Somebody weakens the protection after an export. A dry run without --prune finds it, and the export undoes it.
func TestExport_FindsWeakenedProtection(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: `{projects: {shop: }, groups: {admins: {system_roles: admin}}, users: {alice: {roles: {shop: member}}},
		backup_targets: {main: {dir: /main}}, backup_schedules: {shop/all: {schedule: daily}}, webhooks: {alerts: {url: "https://example.com"}}}`})
	export := s.export()
	for change, want := range map[string]string{
		"settings: {reserve_nodes: 0}":                        "reserve_nodes: 0 -> 1",
		"projects: {shop: {recycle_bin: false}}":              "recycle_bin: false -> true",
		"users: {alice: {roles: {admin: admin}}}":             "roles.admin: [admin] -> []",
		"users: {alice: {system_roles: admin}}":               "system_roles: [admin] -> []",
		"users: {alice: {groups: admins}}":                    "groups: [admins] -> []",
		"backup_targets: {main: {keep_deleted: off}}":         "keep_deleted: off -> (default)",
		"backup_schedules: {shop/all: {disabled: true}}":      "disabled: true -> false",
		"backup_schedules: {shop/all: {keep: {last: 1}}}":     "keep.last: 1 -> 0",
		"backup_schedules: {shop/all: {tag: db}}":             "tag: db -> (none)",
		"backup_schedules: {shop/all: {expire_orphaned: 1d}}": "expire_orphaned: 1d -> off",
		"webhooks: {alerts: {actions: [image]}}":              "actions: [image] -> []",
	} {
		s.apply(request{File: change})
		s.want(s.dryRun(request{File: export}), want)
		if s.apply(request{File: export}); s.export() != export {
			t.Fatalf("after %s, the export leaves\n%s", change, s.export())
		}
	}
}

// A rehearsal keeps all that it creates in memory, so it ends after 20,000 changes.
func TestApply_RefusesTooManyChanges(t *testing.T) {
	s := newSite(t)
	file := []byte("flavors:\n")
	for i := range 20_005 {
		file = fmt.Appendf(file, "  f%d: {vcpus: 1, ram: 64}\n", i)
	}
	if _, refusal := s.try(request{File: string(file)}); !strings.Contains(refusal, "more than 20000 changes") {
		t.Errorf("the refusal is %.200q", refusal)
	}
}
