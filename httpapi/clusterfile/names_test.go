package clusterfile_test

import (
	"encoding/json"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// An administrator's project and the whole cluster each have a schedule of one name.
func TestApply_TakesTwoSchedulesOfOneName(t *testing.T) {
	first, second := newSite(t), newSite(t)
	first.apply(request{File: `
snapshot_schedules:
  nightly: {all_projects: true, schedule: "02:30", keep: {last: 2}}
  admin/nightly: {schedule: "03:30", keep: {last: 2}}`})
	second.logIn("admin", "admin")
	second.apply(request{File: first.export()})
	second.want(second.export(), "  nightly:", "  admin/nightly:")
	second.want(second.get("/cluster/v1/snapshot-schedules/nightly"), "Use an ID")
}

// get returns the body of a reply or of a refusal.
func (s *site) get(path string) string {
	var reply json.RawMessage
	refusal := s.send("GET", path, nil, &reply)
	return refusal + string(reply)
}

// Two domains have a project web. Once both are deleted, the name still stands for two.
func TestProjectNames_HaveOneRuleInEveryRoute(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: "domains: {far: {}}\nprojects: {web: {}, far/web: {}, far/Shop: {}}"})
	for _, path := range []string{"statement?project=", "events?project=", "capacity?project=", "templates?project_id="} {
		s.want(s.get("/cluster/v1/"+path+"web"), `2 projects are named \"web\"`)
		s.want(s.get("/cluster/v1/"+path+"shop"), "NOT could not be found")
	}
	s.apply(request{File: "projects: {admin: {}, demo: {}, other: {}}", Prune: true})
	s.want(s.get("/cluster/v1/events?project=web"), `2 projects are named \"web\"`)
	s.want(s.get("/cluster/v1/events?project=shop"), "project.delete")
}

func TestKeystoneNames_IgnoreCaseAfterAnExactMatch(t *testing.T) {
	s := newSite(t)
	s.logIn("Admin", "ADMIN")
	for _, kind := range []string{"role", "group", "domain"} {
		create := func(name string) string {
			return s.send("POST", "/identity/v3/"+kind+"s", keys{kind: keys{"name": name}}, nil)
		}
		s.want(create("staff"), "NOT error")
		s.want(create("Staff"), "409")
		s.want(s.get("/identity/v3/"+kind+"s?name=STAFF"), `"name":"staff"`)
	}
	s.Must(&cluster.PutUser{User: cluster.User{ID: "twin", Name: "Demo", PasswordHash: passwordHash()}})
	s.want(s.get("/identity/v3/users?name=demo"), `"name":"demo"`, "NOT twin")
	s.want(s.get("/identity/v3/users?name=DEMO"), `"name":"demo"`, "twin")
	s.logIn("demo", "demo") // The twin has no role there.
}

// An earlier release has stored the project Demo beside demo.
func TestEventFilters_IgnoreCaseAfterAnExactMatch(t *testing.T) {
	s := newSite(t)
	for _, name := range []string{"Demo", "demo"} {
		audit := cluster.Audit{Action: "project.update", ObjectType: "project", Object: "id-" + name, User: "id-" + cluster.UserID(name), UserName: name}
		s.Must(&cluster.PutProject{Project: cluster.Project{ID: cluster.ProjectID(audit.Object), Name: name + "s"}})
		s.Must(&cluster.RecordEvents{Events: []cluster.ReportedEvent{{Audit: audit}}})
	}
	s.want(s.get("/cluster/v1/events?user=Demo"), "id-Demo", "NOT id-demo")
	s.want(s.get("/cluster/v1/events?user=DEMO"), "id-Demo", "id-demo")
	s.want(s.get("/cluster/v1/events?object=demos"), "id-demo", "NOT id-Demo")
	s.want(s.get("/cluster/v1/events?object=DEMOS"), "id-Demo", "id-demo")
}

// The refusals that the web UI's forms can meet have a plain text without the API's names.
func TestRefusals_OfFormsAreInPeoplesWords(t *testing.T) {
	s := newSite(t)
	s.logIn("admin", "admin")
	var created struct{ Network struct{ ID string } }
	s.send("POST", "/network/v2.0/networks", keys{"network": keys{"name": "inside"}}, &created)
	subnet := func(dns ...string) keys {
		return keys{"subnet": keys{"network_id": created.Network.ID, "ip_version": 4, "cidr": "10.1.0.0/24", "dns_nameservers": dns}}
	}
	for _, c := range []struct {
		method, path string
		body         keys
		want, jargon string
	}{
		{"PUT", "/cluster/v1/settings", keys{"settings": keys{"cold_start_wait": "soon"}}, "Give a duration", "cold_start_wait"},
		{"PUT", "/cluster/v1/settings", keys{"settings": keys{"api_address": "here"}}, "Give an IP address", "api_address"},
		{"GET", "/cluster/v1/events?since=2020-02-01T00:00:00Z&until=2020-01-01T00:00:00Z", nil, "must not end before", "until"},
		{"POST", "/compute/v2.1/os-keypairs", keys{"keypair": keys{"name": "me/home"}}, `the character \"/\"`, "unsafe"},
		{"PUT", "/compute/v2.1/os-quota-sets/" + string(s.Projs["demo"]), keys{"quota_set": keys{"instances": 1 << 40}}, "the maximum", "field/attribute"},
		{"PUT", "/cluster/v1/settings", keys{"settings": keys{"scrub_mibps": 1e20}}, "it cannot be", "field/attribute"},
		{"GET", "/cluster/v1/events?since=0020-01-01T00:00:00Z", nil, "1970 to 2200", "since"},
		{"POST", "/cluster/v1/backup-targets", keys{"backup_target": keys{"name": "t", "dir": "/t", "verify_days": 1 << 20}}, "days between", "verify_days"},
		{"POST", "/network/v2.0/subnets", subnet("fd00::1"), "subnet's IP version", "dns_nameserver"},
		{"POST", "/network/v2.0/subnets", subnet("224.0.0.1"), "address of a host", "dns_nameserver"},
		{"POST", "/network/v2.0/subnets", subnet("0.0.0.0", "10.1.0.2"), "the only one", "dns_nameserver"},
	} {
		s.send(c.method, c.path, c.body, nil)
		s.want(s.advice, c.want, "NOT "+c.jargon)
	}
	s.want(s.send("PUT", "/cluster/v1/settings", keys{"settings": keys{"cold_start_wait": "7 min"}}, nil), "NOT 400")
	s.want(s.get("/cluster/v1/settings"), `"cold_start_wait":"7m`)
}

func TestKeyPairs_RefusalNamesALineBreak(t *testing.T) {
	s := newSite(t)
	s.logIn("demo", "demo")
	const wrapped = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6\nUOoqKLsabgH5C9okWi0dh2l9GKJl me@home\n"
	s.want(s.send("POST", "/compute/v2.1/os-keypairs", keys{"keypair": keys{"name": "a", "public_key": wrapped}}, nil), "broken into several lines")
}
