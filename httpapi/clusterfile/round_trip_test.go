package clusterfile_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/kilonova/kilonova/httpapi/clusterfile"
)

type keys = map[string]any

// generator writes a random configuration in the spelling of an export. What cannot be changed or pruned
// follows from an object's name, so that any configuration can replace any other.
type generator struct{ *rand.Rand }

func (g generator) one(choices ...any) any { return choices[g.IntN(len(choices))] }

// some returns about half of the keys, together with all of always.
func (g generator) some(optional, always keys) keys {
	out := keys{}
	for _, key := range names(optional) {
		if v := reflect.ValueOf(optional[key]); g.IntN(2) == 0 && (v.Kind() != reflect.Map && v.Kind() != reflect.Slice || v.Len() > 0) {
			out[key] = optional[key]
		}
	}
	for key, value := range always {
		out[key] = value
	}
	return out
}

func names(m keys) (all []string) {
	for name := range m {
		all = append(all, name)
	}
	slices.Sort(all)
	return all
}

func (g generator) subset(all ...string) []string {
	return slices.DeleteFunc(slices.Sorted(slices.Values(all)), func(string) bool { return g.IntN(2) == 0 })
}

func (g generator) each(names []string, value func(name string) any) keys {
	out := keys{}
	for _, name := range names {
		out[name] = value(name)
	}
	return out
}

func (g generator) text() any {
	return g.one("no", "010", "02:30", "null", "~", "1e3", "a: b # c", "zwei\nZeilen\n", " spaces ", "Grüße ☃", "*x", "<<", "[", "true")
}

func (g generator) site() keys {
	f := keys{
		"settings": g.some(keys{
			"placement": "pack", "rebalance": g.one("suggest", "auto"), "guest_overhead_mib": "256M", "custom_sizes": true, "custom_max_disk_gib": "3T",
			"survive": "host", "reserve_nodes": g.one(0, 2), "restarts": 3, "lease_expiry": "poweroff", "cold_start_wait": g.one("0s", "7min"),
			"lease_stop": "20s", "lease_kill": "2s", "lease_dead": "1min", "lease_freeze": "6s", "recycle_bin": g.one("2d", "90min"),
			"replica_builds": 5, "replica_build_mibps": g.one(200, 77), "scrub_days": g.one("off", "9d"), "scrub_mibps": 33, "plain_volume_keys": "allow",
			"network_defaults": "flat", "tunnel_port": 8472, "vni_range": "100-900", "tunnel_key_lifetime": "2h", "api_address": "127.0.0.99",
			"dns_zone": "cloud.example.com",
		}, keys{"tunnel_encryption": "off"}),
		"default_quotas": g.some(keys{"instances": 7, "ram": "64G", "gigabytes": "unlimited", "backups": 0}, nil),
		"domains":        keys{"corp": g.some(keys{"description": g.text()}, nil)},
		"aggregates": g.each(g.subset("gpu", "010"), func(name string) any {
			return g.some(keys{"hosts": g.subset("node-1", "node-2"), "properties": g.some(keys{"ssd": "true", "rack": "no"}, nil)}, nil)
		}),
	}
	g.addCatalog(f)
	g.addPeople(f)
	g.addServices(f)
	g.addBackups(f)
	return f
}

func (g generator) addCatalog(f keys) {
	f["flavors"] = g.each(g.subset("no", "m1.small", "007"), func(name string) any {
		return g.some(keys{"description": "For " + name, "properties": g.some(keys{"hw:cpu_policy": "shared", "x:y": "010"}, nil)},
			keys{"vcpus": len(name), "ram": "1536M", "disk": "2T", "swap": "1G", "ephemeral": "5G", "private": true})
	})
	f["pools"] = g.some(keys{
		"fast": g.some(keys{"replica_sync": "flush"}, keys{"dir": "/srv/fast"}), "nfs": keys{"shared_dir": "/mnt/nfs"},
		"odd": keys{"host_dirs": keys{"node-1": "/a", "node-3": "/b"}}, "local": keys{"replica_sync": "flush"},
	}, nil)
	f["ceph_pools"] = g.some(keys{"rbd": keys{"monitors": []string{"192.0.2.9"}, "pool": "vms", "user": "nova", "key_file": "secrets/ceph_pools/rbd.key"}}, nil)
	f["volume_types"] = g.some(keys{
		"gold":   g.some(keys{"properties": keys{"note": "010"}}, keys{"description": "Gold", "private": true}),
		"secret": keys{"private": true, "encryption": keys{"provider": "luks", "cipher": "aes-xts-plain64", "key_size": 256}},
	}, nil)
}

func (g generator) addPeople(f keys) {
	types := names(f["volume_types"].(keys))
	projects := g.each(append(g.subset("yes", "02:30", "corp/web", "Default/a/b", "a child"), "shop"), func(name string) any {
		p := g.some(keys{
			"description": g.text(), "tags": g.subset("a", "no"), "ha": true, "recycle_bin": false, "disabled": true,
			"flavors": g.subset(names(f["flavors"].(keys))...), "volume_types": g.subset(types...), "default_volume_type": "local",
			"quotas": g.some(keys{
				"instances": g.one(0, 50), "ram": g.one("unlimited", "1T"), "gigabytes": "3T", "networks": 3, "floating_ips": 0, "load_balancers": 2,
				"listeners": 9, "secrets": 5, "secret_containers": 6, "devices": keys{"gpu": 2},
				"volume_types": g.each(g.subset(types...), func(string) any { return keys{"volumes": 4} }),
			}, nil),
		}, nil)
		if name == "a child" {
			p["parent"] = "shop"
			delete(p, "disabled")
		} else if name == "shop" {
			delete(p, "disabled")
		}
		return p
	})
	f["roles"] = g.some(keys{"auditor": g.some(keys{"description": g.text(), "implies": []string{"reader"}}, nil), "corp/clerk": keys{}}, nil)
	roles := func(string) any { return g.one([]string{"member"}, []string{"admin", "reader"}) }
	grants := func(more keys) any {
		return g.some(keys{
			"description": g.text(), "roles": g.each(g.subset(names(projects)...), roles), "system_roles": []string{"reader"},
			"domain_roles": g.each(g.subset("corp", "Default"), roles), "inherited_roles": g.each(g.subset("shop"), roles),
			"inherited_domain_roles": g.each(g.subset("corp"), roles),
		}, more)
	}
	f["groups"] = g.each(g.subset("ops", "corp/off"), func(string) any { return grants(nil) })
	users := g.each(g.subset("a@example.com", "corp/bob", "1e3"), func(string) any {
		return grants(g.some(keys{"email": "x@example.com", "default_project": "shop", "groups": g.subset(names(f["groups"].(keys))...)}, nil))
	})
	f["identity_providers"] = g.some(keys{"idp": g.some(keys{
		"display_name": "Log in", "audiences": []string{"cli"}, "scopes": []string{"email"}, "user_claim": "email", "authorization_ttl": "2h",
		"groups": keys{"cn=ops,dc=x": keys{"roles": keys{"shop": roles("")}}},
	}, keys{"issuer": "https://idp.example.com", "client_id": "007", "disabled": true, "client_secret_file": "secrets/identity_providers/idp.client_secret"})}, nil)
	projects["admin"], users["admin"] = keys{}, keys{"roles": keys{"admin": []string{"admin"}}, "system_roles": []string{"admin"}}
	f["projects"], f["users"] = projects, users
}

func (g generator) addServices(f keys) {
	subnets := g.some(keys{
		"192.0.2.0/24": g.some(keys{"name": "v4", "dns": []string{"192.0.2.2"}, "routes": keys{"10.0.0.0/8": "192.0.2.3"}, "no_dhcp": true},
			keys{"gateway": g.one("192.0.2.1", "none"), "pools": []string{fmt.Sprint("192.0.2.100-192.0.2.", 150+g.IntN(50))}}),
		"2001:db8::/64": keys{"gateway": "2001:db8::1", "pools": []string{"2001:db8::2-2001:db8::ff"}, "ipv6_mode": "dhcpv6-stateful"},
	}, nil)
	f["provider_networks"] = g.some(keys{
		"public":      g.some(keys{"description": "Outside", "shared": true, "subnets": subnets}, keys{"physical": "lan", "vlan": 100, "external": true, "mtu": 1400}),
		"shop/office": g.some(keys{"port_security": false, "disabled": true}, keys{"physical": "lan", "vlan": 20, "unmanaged": true}),
	}, nil)
	f["mail"] = g.some(keys{"alerts": g.some(keys{"actions": []string{"backup"}}, keys{
		"server": "smtps://mail.example.com:465", "to": []string{"a@example.com", "b@example.com"}, "from": "c@example.com",
		"user": "c", "password_file": "secrets/mail/alerts.password",
	})}, nil)
	f["webhooks"] = g.some(keys{
		"chat": g.some(keys{"failed_only": true}, keys{"url_file": "secrets/webhooks/chat.url", "format": "slack"}),
		"siem": g.some(keys{"actions": []string{"server"}}, keys{
			"url": "https://example.com/in", "format": "json", "secret_file": "secrets/webhooks/siem.secret",
			"header_files": keys{"X-Key": "secrets/webhooks/siem.header_files.X-Key"},
		}),
	}, nil)
}

func (g generator) addBackups(f keys) {
	limits := keys{"verify_every": g.one("off", "90d"), "bandwidth": g.one("50MiB/s", "100Mbit/s")}
	f["backup_targets"] = keys{
		"main":   g.some(limits, keys{"dir": "/mnt/main", "added_by": "root", "default": true, "keep_deleted": g.one("off", "7d")}),
		"copies": g.some(limits, keys{"dir": "/mnt/copies", "added_by": "root", "for_copies_of": "main"}),
		"bucket": keys{
			"s3": "https://s3.example.com/b", "region": "eu", "access_key": "010", "secret_key_file": "secrets/backup_targets/bucket.secret_key",
			"proxy_file": "secrets/backup_targets/bucket.proxy", "added_by": "admin",
		},
	}
	schedule := func(optional, always keys) keys {
		always["schedule"], always["keep"] = g.one("02:30", "hourly", "0 3 * * 1"), g.some(keys{"daily": 7, "yearly": 2}, keys{"last": 1 + g.IntN(5)})
		optional["time_zone"], optional["disabled"] = "Europe/Berlin", true
		return g.some(optional, always)
	}
	f["backup_schedules"] = g.some(keys{
		"state":    schedule(keys{}, keys{"cluster": true, "target": "main"}),
		"nightly":  schedule(keys{"protect": "30d", "test_every": "7d", "expire_orphaned": "90d", "skip_freeze": true}, keys{"all_projects": true, "target": g.one("main", "bucket")}),
		"off-site": schedule(keys{}, keys{"copy_from": "main", "target": "copies"}),
		"shop/db":  schedule(keys{"tag": "db", "exclude": []string{"swap"}}, keys{"target": "bucket"}),
	}, nil)
	f["snapshot_schedules"] = g.some(keys{"all": schedule(keys{}, keys{"all_projects": true}), "shop/often": schedule(keys{"tag": "no"}, keys{})}, nil)
}

var secrets = map[string]string{
	"secrets/ceph_pools/rbd.key":                   "AQBSdFhgAAAAABAAS3cr3tS3cr3tS3cr3tS3cg==",
	"secrets/identity_providers/idp.client_secret": "S3cr3t-1",
	"secrets/mail/alerts.password":                 "S3cr3t-2",
	"secrets/webhooks/chat.url":                    "https://hooks.slack.com/services/S3cr3t-3",
	"secrets/webhooks/siem.secret":                 "S3cr3t-4",
	"secrets/webhooks/siem.header_files.X-Key":     "S3cr3t-5",
	"secrets/backup_targets/bucket.secret_key":     "S3cr3t-6",
	"secrets/backup_targets/bucket.proxy":          "http://user:S3cr3t-7@proxy.example.com:3128",
}

// wantExport compares an export with a generated configuration, as the YAML library reads both.
func (s *site) wantExport(config keys) string {
	s.t.Helper()
	config["directories"] = keys{}
	var exported keys
	text := s.export()
	if err := yaml.Unmarshal([]byte(text), &exported); err != nil {
		s.t.Fatal(err)
	}
	for _, section := range names(exported) {
		dropStatedDefaults(exported[section])
		if got, want := toYAML(exported[section]), toYAML(config[section]); got != want {
			s.t.Errorf("the section %s is\n%s\nwant\n%s", section, got, want)
		}
	}
	return text
}

// statedDefaults are in every export, and in no generated configuration.
var statedDefaults = keys{
	"survive": "auto", "reserve_nodes": 1, "lease_expiry": "freeze", "cold_start_wait": "5min", "scrub_days": "30d", "plain_volume_keys": "refuse",
	"network_defaults": "neutron", "replica_sync": "write", "recycle_bin": true, "implies": "[]", "exact_roles": true, "shared": false, "external": false,
	"port_security": true, "actions": "[]", "failed_only": false, "verify_every": "30d", "keep_deleted": "default", "tag": "", "disabled": false,
	"exclude": "[]", "skip_freeze": false, "expire_orphaned": "off",
}

func dropStatedDefaults(v any) {
	m, _ := v.(keys)
	for key, value := range m {
		if usual, ok := statedDefaults[key]; ok && fmt.Sprint(usual) == fmt.Sprint(value) {
			delete(m, key)
		}
		dropStatedDefaults(value)
	}
}

func toYAML(v any) string {
	text, _ := yaml.Marshal(v)
	return string(text)
}

// A random configuration is applied, exported, and applied to an empty cluster. Both exports have all
// of it and no secret, and further applies make no event. Then --prune turns it into another one.
func TestRoundTrip_OfRandomConfigurations(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			g, first, second := generator{rand.New(rand.NewPCG(seed, 0))}, newSite(t), newSite(t)
			config := g.site()
			req := request{File: toYAML(config), Secrets: secrets, Prune: true}
			first.want(first.dryRun(req), "add backup target main", "NOT S3cr3t")
			first.apply(req)
			export := first.wantExport(config)
			first.want(export, "NOT S3cr3t", "NOT argon")
			if file, _ := clusterfile.Parse([]byte(export)); slices.ContainsFunc(file.SecretFiles, func(path string) bool { return secrets[path] == "" }) {
				t.Fatalf("the export names the secrets %q", file.SecretFiles)
			}
			second.apply(request{File: export, Secrets: secrets, Prune: true})
			if again := second.export(); again != export {
				t.Fatalf("the second cluster has\n%s\nwant\n%s", again, export)
			}
			for _, again := range []request{req, {File: export, Secrets: secrets}, {File: export, Prune: true}} {
				second.unchanged(func() {
					if plan := second.apply(again); len(plan.Steps) > 0 {
						t.Errorf("a second apply has the steps %v", plan.Steps)
					}
				})
			}
			config = g.site()
			first.apply(request{File: toYAML(config), Secrets: secrets, Prune: true})
			first.wantExport(config)
		})
	}
}

// The manual's example is applied as it stands, and its user can log in.
func TestManual_ExampleApplies(t *testing.T) {
	_, example, _ := strings.Cut(readFile(t, "../../docs/operations/cluster-file.md"), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	s, req := newSite(t), request{File: example, Secrets: map[string]string{"secrets/alice": password, "secrets/chat-url": "https://example.com/x"}}
	s.apply(req)
	s.want(s.export(), "shop/hourly:", "time_zone: Europe/Berlin")
	if steps := s.dryRun(req); steps != "" {
		t.Error(steps)
	}
	s.logIn("alice", "shop")
}
