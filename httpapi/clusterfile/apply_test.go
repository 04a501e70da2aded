package clusterfile_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterfile"
	"github.com/kilonova/kilonova/httpapi/rest"
)

func TestParse_NamesMistakesWithTheirLines(t *testing.T) {
	bomb := "flavors:\n  a0: &a0 [xxxxxxxx, xxxxxxxx]\n"
	for i := range 40 {
		bomb += fmt.Sprintf("  a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	merges := "users: " + strings.Repeat("{<<: ", 17) + "{}" + strings.Repeat("}", 17)
	for text, want := range map[string]string{
		merges:                                                         `1 Merge keys are nested more than 16 levels deep.`,
		"project:\n  a: {}":                                            `1 There is no section "project". Did you mean "projects"?`,
		"projects:\n  a:\n    qoutas: {}":                              `3 Project a has no key "qoutas". Did you mean "quotas"?`,
		"projects:\n  a:\n  a:":                                        `3 "a" is already in line 2.`,
		"projects:\n  - a":                                             `2 projects needs lines`,
		"settings:\n  placement: pak":                                  `2 placement: "pak" is not one of spread, pack. Did you mean "pack"?`,
		"flavors:\n  a:\n    ram: 2X":                                  `3 ram: "2X" is not a size`,
		"flavors:\n  a: {disk: +5}":                                    `2 disk: nothing is added`,
		"flavors:\n  a: {vcpus: [1]}":                                  `2 vcpus takes one value.`,
		"users:\n  a: {password: hunter2}":                             `2 User a has no key "password". Put the secret into a file`,
		"users:\n  a: {email: !secret x}":                              `2 email begins with a YAML tag.`,
		"backup_schedules:\n  a:\n    protect: 6m":                     `3 protect: write 6min or 6months.`,
		"backup_schedules:\n  a:\n    keep:\n      last:":              `4 last has no value.`,
		"users: {}\n---\nusers: {}":                                    `0 The file cannot be read: line 3 begins a second`,
		"projects: {p: {tags: [" + strings.Repeat("a,", 4<<20) + "]}}": `0 The file has more than 500000 words.`,
		"a: &a [" + strings.Repeat("a,", 1000) + "]\nb: [" + strings.Repeat("*a,", 1000) + "]": `0 The file has more than 500000 values once`,
		"flavors:\n  a:\n    properties: {alias: gpu:1,nic:1}":                                 `3 properties: "nic:1" has no value.`,
		"default_quotas:\n  gigabytes: 10.000":                                                 `2 gigabytes: "10.000" is ambiguous: write 10000 or 10.`,
		"default_quotas: {servers: 1}":                                                         `1 Default quotas has no key "servers". Did you mean "instances"?`,
		"provider_networks:\n  a:\n    subnets:\n      10.0.0.0/8:\n        gateway:":          `5 gateway has no value.`,
		"provider_networks: {a: {subnets: {10.0.0.0/8: {},\n  10.0.0.1/8: {}}}}":               `2 "10.0.0.0/8" is already in line 1.`,
		"flavors:\n  a:\n    ram: 1\n  b:\n    ram: 1\n   vcpus: 1\n  c: {}":                   `0 The file cannot be read: line 6: did not find expected key`,
		"users:\n  a: {}\n  b: *c":                                                             `0 The file cannot be read: line 3: a value begins with *`,
		"# nothing":                                                                            `0 The file is empty.`,
		"users: &a {b: *a}":                                                                    `0 The file's aliases expand to more than 16 MiB.`,
		bomb:                                                                                   `0 The file's aliases expand to more than 16 MiB.`,
		strings.Repeat("#", clusterfile.MaxSize+1):                                             `0 The file is larger than 16 MiB.`,
	} {
		file, mistakes := clusterfile.Parse([]byte(text))
		if file != nil || len(mistakes) != 1 || !strings.HasPrefix(fmt.Sprint(mistakes[0].Line, " ", mistakes[0].Text), want) {
			t.Errorf("%.60q gives %v, want %s", text, mistakes, want)
		}
	}
}

func FuzzParseClusterFile(f *testing.F) {
	f.Add("projects: {a: &x {quotas: {ram: 2G}}, b: {<<: [*x], tags: a}}\nprovider_networks: {n: {subnets: {10.0.0.0/8: {dns: [1.1.1.1]}}}}")
	f.Fuzz(func(t *testing.T, text string) {
		if file, mistakes := clusterfile.Parse([]byte(text)); (file == nil) == (len(mistakes) == 0) {
			t.Errorf("the file is %v, and the mistakes are %v", file, mistakes)
		}
	})
}

func TestApply_ValuesMeanWhatWasTyped(t *testing.T) {
	s := newSite(t)
	req := request{File: `
projects:
  010: &usual {description: no, recycle_bin: no, quotas: {instances: 010, cores: 0100, ram: 1.5g}}
  no: {<<: *usual, description: 02:30}
snapshot_schedules:
  010/1e3: {schedule: 2:30, time_zone: europe/berlin, keep: {last: 08}}
mail:
  ops: {server: Mail.Example.com, to: Ops <ops@example.com>}`}
	s.apply(req)
	s.want(s.export(), "\"010\":\n    description: \"no\"\n    recycle_bin: false\n    quotas:\n      instances: 10\n      cores: 100\n      ram: 1536M\n",
		"\"no\":\n    description: \"02:30\"\n    recycle_bin: false", "010/1e3:", "last: 8", "Europe/Berlin")
	s.unchanged(func() { s.apply(req) })
}

// The first object is fine, and each further one has a mistake that only the cluster can find.
func TestApply_FindsMistakesBeforeAnythingChanges(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: "flavors: {small: {vcpus: 1, ram: 1G}}"})
	req := request{File: `projects:
  shop: {}
  loop: {parent: loop}
  nowhere/web: {}
users:
  alice:
    roles:
      shpo: [membr]
  bob: {roles: {loop: member}, password_file: gone}
flavors:
  small: {vcpus: 2}
snapshot_schedules:
  shop/a: {schedule: "25:00", keep: {last: 1}}
  sohp/a: {schedule: daily}
pools:
  lun: {san: 3600a}`}
	s.want(s.dryRun(req), "3 blocked project loop: Project loop refers to itself", `4 blocked project nowhere/web: There is no domain "nowhere"`,
		`8 blocked user alice: There is no project "shpo". Did you mean "shop"?`, `There is no role "membr". Did you mean "member"?`,
		"9 blocked user bob: password_file: the file gone does not exist.", `NOT no project "loop"`, "11 blocked flavor small: vcpus is 1 and cannot be changed",
		"13 blocked snapshot schedule shop/a: Invalid backup schedule", `There is no project "sohp". Did you mean "shop"?`, "A file formats no LUN")
	before := s.export()
	if _, refusal := s.try(req); !strings.Contains(refusal, "Nothing was changed") || s.export() != before {
		t.Errorf("the refusal is %q, and the cluster has\n%s", refusal, s.export())
	}
}

func TestApply_ContinuesAfterAFailure(t *testing.T) {
	s := newSite(t)
	req := request{File: "projects: {shop: }\nbackup_targets: {main: {dir: /full}}\nbackup_schedules: {shop/all: {schedule: daily}}"}
	s.broken = "/full"
	_, refusal := s.try(req)
	s.want(refusal, "1 of 3 changes were made", "backup target main failed: The disk is full.")
	s.broken = ""
	if plan := s.apply(req); plan.Changes != 2 || s.dryRun(req) != "" {
		t.Errorf("the second plan is %v", plan)
	}
}

// The caller goes away while a repository is created. Its target is still added, so the next apply finds no strange one.
func TestApply_InterruptionEndsBetweenSteps(t *testing.T) {
	s := newSite(t)
	req := request{File: stateBackups}
	s.ctx, s.interrupt = context.WithCancel(t.Context())
	_, refusal := s.try(req)
	s.want(refusal, "1 of 2 changes were made")
	s.ctx = t.Context()
	s.want(s.dryRun(req), "add backup schedule state", "NOT backup target")
}

func TestApply_MakesTheUsualEventsAsItsCaller(t *testing.T) {
	for _, who := range []string{"root", "admin"} {
		s := newSite(t)
		if who == "admin" {
			s.logIn("admin", "admin")
		}
		last := s.Local().LastEventID()
		s.apply(request{File: "projects: {shop: {quotas: {cores: 5}}}\nusers: {demo: {roles: {demo: reader}}}"})
		var got []string
		for e := range s.Local().Events("", last) {
			got = append(got, e.Action+" by "+e.UserName)
		}
		want := strings.ReplaceAll("project.create by X,project.update_quota by X,project.grant_role by X,project.revoke_role by X,cluster.apply by X", "X", who)
		if strings.Join(got, ",") != want {
			t.Errorf("the events are %q", got)
		}
	}
}

// backUp adds a backup of the cluster's state by each schedule.
func (s *site) backUp() {
	for schedule := range s.Local().BackupSchedules() {
		s.Must(&cluster.BeginScheduledRun{ID: schedule.ID})
		schedule, _ = s.Local().BackupSchedule(schedule.ID)
		pending := s.Local().PendingSources(schedule)
		pending[0].ID = cluster.BackupID(rest.NewUUID())
		s.Must(&cluster.AdvanceScheduledRun{ID: schedule.ID, Revision: schedule.Revision, Number: schedule.Run.Number, Name: "run", Backups: pending, Done: true})
	}
	for b := range s.Local().BackupsCreating() {
		s.Must(&cluster.StartBackup{ID: b.ID, Node: b.Run.Node, Manifest: string(b.ID)})
		done := &cluster.ReportBackup{ID: b.ID, Manifest: string(b.ID), Done: true}
		for _, d := range s.Local().PlanBackup(b).Disks {
			done.Disks = append(done.Disks, cluster.BackupDisk{Name: d.Name, Bytes: d.Bytes})
		}
		s.Must(done)
	}
}

const stateBackups = "backup_targets: {main: {dir: /main}}\nbackup_schedules: {state: {cluster: true, schedule: daily, keep: {last: 5}}}\n"

func TestApply_ShorterRetentionNeedsConsent(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: stateBackups})
	for range 5 {
		s.backUp()
	}
	req := request{File: "backup_schedules: {state: {keep: {last: 2}}}", DeleteBackups: 2}
	s.want(s.dryRun(req), "keep.last: 5 -> 2. The new retention deletes 3 of its backups at the next run.")
	_, refusal := s.try(req)
	s.want(refusal, "would delete 3 backups")
	s.want(s.export(), "last: 5")
	req.DeleteBackups = 3
	s.apply(req)
	s.want(s.export(), "last: 2")
}

func TestApply_WhatIsOmittedStaysUnlessPruned(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: stateBackups + "domains: {corp: }\nflavors: {a: {vcpus: 1, ram: 1G}}\n" +
		"projects: {shop: {description: Shop, quotas: {cores: 5}}, empty: , empty2: {parent: empty}, corp/vault: , busy: }\n" +
		"provider_networks: {busy/lan: {physical: lan, shared: true}}"})
	s.backUp()
	for p := range s.Local().Projects() {
		if p.Name == "vault" {
			s.Must(&cluster.CreateSecret{Secret: cluster.Secret{ID: "key", Project: p.ID, SecretHeader: cluster.SecretHeader{Type: "opaque"}, Payload: []byte("x")}})
		}
	}
	req := request{File: "projects: {admin: , shop: }\ndomains:\nbackup_targets:\nbackup_schedules:"}
	s.unchanged(func() { s.apply(req) })
	req.Prune = true
	s.want(s.dryRun(req), "description: Shop -> (none); quotas.cores: 5 -> (default)", "delete project empty:", "delete project empty2",
		"keep project corp/vault", "keep project busy", "keep domain corp", "keep backup target main", "delete backup schedule state", "NOT flavor")
	s.apply(req)
	s.want(s.export(), "corp/vault:", "busy/lan:", "  main:", "  a:", "NOT empty", "NOT state:")
	if n := len(slices.Collect(s.Local().Backups(cluster.BackupQuery{}))); n != 1 {
		t.Errorf("%d backups are left", n)
	}
	s.unchanged(func() { s.apply(req) })
	s.want(s.dryRun(request{File: "projects: {admin: }\nusers: {admin: {default_project: shop}}", Prune: true}), "--prune would delete it")
}

// Somebody adds a project while the plan waits for its confirmation.
func TestApply_RunsOnlyThePlanThatWasShown(t *testing.T) {
	s := newSite(t)
	req := request{File: "projects: {admin: , demo: }", Prune: true, DryRun: true}
	req.Digest, req.DryRun = s.apply(req).Digest, false
	s.apply(request{File: "projects: {new: }"})
	_, refusal := s.try(req)
	s.want(refusal+s.export(), "has changed since the plan was shown", "  new:\n", "  other:\n    description")
}

func TestApply_RootsThingsStayRoots(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: "backup_targets: {main: {dir: /main}}\nusers: {other: {system_roles: admin, roles: {other: admin}}}"})
	s.logIn("admin", "admin")
	s.want(s.dryRun(request{File: "backup_targets: {new: {dir: /new, added_by: root}}"}), "Only root can add this target")
	s.want(s.dryRun(request{File: "backup_targets: {main: {added_by: admin}}"}), "added_by is root and cannot be changed")
	s.want(s.dryRun(request{File: "backup_targets:", Prune: true}), "keep backup target main", "Root has added it")
	s.want(s.dryRun(request{File: strings.Replace(stateBackups, "main: {dir: /main}", "mine: {dir: /mine, default: true}", 1)}),
		"added_by: admin", "blocked backup schedule state")
	s.want(s.dryRun(request{File: "users: {other: {system_roles: admin}}", Prune: true}), "blocked user admin", "end your own access")
	s.logIn("demo", "demo")
	_, refusal := s.try(request{File: "projects: {mine: }"})
	s.want(refusal+s.send("GET", "/cluster/v1/file", nil, nil), `403,"message":"You are not authorized`, "NOT projects")
}

func TestApply_StoredSecretsGoOnlyToTheirReceiver(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: "webhooks: {a: {url: https://example.com, header_files: {x-key: key}}}", Secrets: map[string]string{"key": "S3cr3t"}})
	s.want(s.dryRun(request{File: "webhooks: {a: {url: https://example.org}}"}), "blocked", "the files of its secrets are needed")
	before, _ := s.Local().Webhook("a")
	s.Must(&cluster.RecordEvents{Events: []cluster.ReportedEvent{{Failed: true, Audit: cluster.Audit{Action: "node.down"}}}})
	s.apply(request{File: "webhooks: {a: {failed_only: true}}"})
	if w, _ := s.Local().Webhook("a"); !w.FailedOnly || w.Headers["X-Key"] != "S3cr3t" || w.Cursor != before.Cursor {
		t.Errorf("the webhook is %+v", w)
	}
	moved := request{File: "webhooks: {a: {url: https://example.org, header_files: {x-key: key}}}", Secrets: map[string]string{"key": "S3cr3t"}}
	s.want(s.dryRun(moved), "change webhook a: url: https://example.com -> https://example.org.")
	s.unchanged(func() {
		s.apply(request{File: "users: {demo: {password_file: p}}", Secrets: map[string]string{"p": "another"}})
	})
}
