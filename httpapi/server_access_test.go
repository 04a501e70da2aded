package httpapi_test

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/guards"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// The user other is granted one of demo's two servers. No route shows the second, nor anything else of
// the project, and only power and consoles can be used.
func TestGrant_ShowsNoOtherServer(t *testing.T) {
	c := newRestoreCloud(t)
	backup, granted, port := c.savedServer()
	secret := c.mine("/compute/v2.1/servers", fmt.Sprintf(`{"server":{"name":"secret","imageRef":%q,"flavorRef":"1","networks":[{"uuid":%q}]}}`, granted.Spec.Image, port.Network))
	if in, _ := c.Local().Instance(cluster.InstanceID(secret)); in.Node == "" {
		c.Must(&cluster.PlaceInstance{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Node: c.Node.ID})
	}
	in, _ := c.Local().Instance(cluster.InstanceID(secret))
	c.Must(&cluster.ReportInstances{Node: in.Node, Reports: []cluster.InstanceReport{{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning}}})
	for _, id := range []string{secret, string(granted.ID)} {
		c.Must(&cluster.RecordEvents{Events: []cluster.ReportedEvent{{Audit: cluster.Audit{Action: "server.update", ObjectType: "server", Object: id, Project: granted.Project}}}})
	}
	const guest = "other@demo"
	operators, action := "/cluster/v1/instances/"+string(granted.ID)+"/operators", "POST /compute/v2.1/servers/"+string(granted.ID)+"/action"
	c.expect("demo", "POST "+operators, `{"operator":{"user":"other"}}`, 403, "")
	c.expect("admin", "POST "+operators, `{"operator":{"user":"nobody"}}`, 404, "")
	c.expect("admin", "POST "+operators, `{"operator":{}}`, 400, "")
	c.expect("admin", "POST "+operators, `{"operator":{"user":"other"}}`, 200, `"other"`)

	for _, path := range []string{"/compute/v2.1/servers/detail", "/cluster/v1/instances", "/cluster/v1/search?q=10.1", "/cluster/v1/tasks", "/cluster/v1/events",
		"/cluster/v1/server-tree", "/cluster/v1/names?ids=" + secret + "," + string(granted.ID)} {
		c.expect("demo", "GET "+path, "", 200, secret)
		if answer := c.expect(guest, "GET "+path, "", 200, string(granted.ID)); strings.Contains(answer, secret) {
			t.Errorf("%s shows the other server: %s", path, answer)
		}
	}
	c.expect(guest, "GET /cluster/v1/instances", "", 200, `"total":1`)
	versions := strings.NewReplacer("/compute", "/compute/v2.1", "/cluster", "/cluster/v1", "/network", "/network/v2.0", "/volume/", "/volume/v3/")
	for _, route := range guards.Declared() {
		method, pattern, _ := strings.Cut(route, " ")
		path := regexp.MustCompile(`\{[^}]+\}`).ReplaceAllString(pattern, secret)
		service, tail, _ := strings.Cut(path[1:], "/")
		if tail == "" || !slices.Contains([]string{"compute", "cluster", "network", "volume"}, service) {
			continue
		}
		status, answer := c.send(guest, method, versions.Replace("/"+service+"/")+tail, `{"os-stop":null}`, "compute 2.90")
		if status < 300 && (method != "GET" || strings.Contains(answer, secret) || strings.Contains(answer, backup)) || strings.Contains(answer, `"secret"`) {
			t.Errorf("%s: %d %s", route, status, answer)
		}
	}
	c.expect(guest, "GET /compute/v2.1/servers?marker="+secret, "", 400, "")
	c.expect(guest, "GET /compute/v2.1/limits", "", 403, "")
	for _, body := range []string{`{"lock":null}`, `{"shelve":null}`, `{"createImage":{"name":"x"}}`, `{"forceDelete":null}`} {
		c.expect(guest, action, body, 403, "")
	}
	c.expect("viewer", action, `{"os-stop":null}`, 403, "")
	c.expect("demo", action, `{"lock":null}`, 202, "")
	c.expect(guest, action, `{"os-stop":null}`, 409, "locked")
	c.expect("demo", action, `{"unlock":null}`, 202, "")

	console := &cluster.ConsoleToken{Instance: granted.ID, Epoch: granted.Epoch, Project: granted.Project, User: c.Users["other"], Created: c.Local().Time()}
	if err := c.Local().ConsoleSessionAllowed(console, c.Local().Time()); err != nil {
		t.Errorf("the operator's console is refused: %v", err)
	}
	c.expect("admin", "DELETE "+operators+"/"+string(c.Users["other"]), "", 204, "")
	if c.Local().ConsoleSessionAllowed(console, c.Local().Time()) == nil {
		t.Error("the console outlives the grant")
	}
	c.expect(guest, action, `{"os-stop":null}`, 401, "")
}

// A role that an administrator once named operator gives no power. The built-in one does.
func TestOperatorRole_IsOnlyTheBuiltInOne(t *testing.T) {
	c := newRestoreCloud(t)
	_, in, _ := c.savedServer()
	server := "/compute/v2.1/servers/" + string(in.ID)
	assign := &cluster.PutAssignment{Assignment: cluster.Assignment{User: c.Users["other"], Project: in.Project, Role: "op"}}
	c.Must(&cluster.PutRole{Role: cluster.Role{ID: "op", Name: cluster.RoleOperator, Implies: []cluster.RoleID{c.Roles["reader"]}}})
	c.Must(assign)
	c.expect("other@demo", "POST "+server+"/action", `{"os-stop":null}`, 403, "")
	c.Must(&cluster.DeleteRole{ID: "op"})
	c.Must(&cluster.AddOperatorRole{ID: "op"})
	c.Must(assign)
	c.expect("other@demo", "DELETE "+server, "", 403, "")
	c.expect("other@demo", "GET /network/v2.0/networks", "", 200, "lan")
	c.expect("other@demo", "POST "+server+"/action", `{"os-stop":null}`, 202, "")
}

// records returns the part of the state that a move changes.
func (c *restoreCloud) records() string {
	var b bytes.Buffer
	v := c.Local()
	for _, p := range []cluster.ProjectID{c.Projs["demo"], c.Projs["other"]} {
		groups, rules := v.SecurityGroupCount(p)
		fmt.Fprintln(&b, v.Usage(p), v.BackupUsage(p), groups, rules, slices.Collect(v.InstancesOf(p, nil)), slices.Collect(v.PortsIn(p)),
			slices.Collect(v.Backups(cluster.BackupQuery{Project: p})), slices.Collect(v.BackupSchedulesOf(p)))
	}
	return b.String()
}

// A server moves with its floating IP, its firewall and its backups. Without the network or the quota,
// nothing changes.
func TestTransfer_IsWholeOrRefused(t *testing.T) {
	c := newRestoreCloud(t)
	_, in, _ := c.publicServer()
	was, _ := c.Local().Port(in.Ports[0])
	other, move := c.Projs["other"], "POST /cluster/v1/instances/"+string(in.ID)+"/transfer"
	c.mine("/network/v2.0/security-group-rules", fmt.Sprintf(`{"security_group_rule":{"security_group_id":%q,"direction":"ingress","protocol":"tcp"}}`, was.Groups[0]))
	for id, of := range map[string]cluster.ScheduledSources{"own": {Server: in.ID}, "all": {Project: true}} {
		c.Must(&cluster.PutBackupSchedule{Schedule: cluster.BackupSchedule{ID: id, Name: id, Project: in.Project, Target: "t", Of: of, Calendar: "daily", Managed: true}})
		c.complete(&cluster.CreateBackup{Server: in.ID, Schedule: id})
	}
	refused := func(token, body string, status int, words string) {
		t.Helper()
		before := c.records()
		if c.expect(token, move, body, status, words); c.records() != before {
			t.Fatalf("the refusal changed\n%s to\n%s", before, c.records())
		}
	}
	const toOther = `{"transfer":{"project":"other"}}`
	refused("demo", toOther, 403, "")
	refused("admin", `{"transfer":{"project":"demo"}}`, 409, "already")
	refused("admin", `{"transfer":{"project":"nowhere"}}`, 404, "")
	refused("admin", toOther, 409, "cannot use the network lan")
	refused("admin", `{"transfer":{"project":"other","network":"lan"}}`, 404, "no network")
	c.mine("/network/v2.0/rbac-policies", fmt.Sprintf(`{"rbac_policy":{"object_type":"network","object_id":%q,"action":"access_as_shared","target_tenant":%q}}`, was.Network, other))
	for _, name := range []cluster.QuotaName{cluster.QuotaRAM, cluster.QuotaPorts, cluster.QuotaFloatingIP, cluster.QuotaBackups, cluster.QuotaSecurityGroup} {
		c.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: other, Limits: map[cluster.QuotaName]int64{name: 0}}})
		refused("admin", toOther, 403, "quota for "+string(name)+" is 0")
		c.Must(&cluster.DeleteQuota{Project: other})
	}
	busy := cluster.BackupID(rest.NewUUID())
	c.Must(&cluster.CreateBackup{ID: busy, Server: in.ID})
	refused("admin", toOther, 409, "being created")
	c.Must(&cluster.DeleteBackup{ID: busy, Force: true})

	c.expect("admin", move, toOther, 200, "schedule all of project demo no longer saves it")
	c.expect("demo", "GET /compute/v2.1/servers/"+string(in.ID), "", 404, "")
	c.expect("other", "GET /compute/v2.1/servers/detail", "", 200, "10.1.0.77")
	c.expect("other", "GET /network/v2.0/floatingips", "", 200, string(was.ID))
	c.expect("other", "GET /network/v2.0/security-groups?name=web+from+demo", "", 200, `"tcp"`)
	c.expect("other", "GET /cluster/v1/backup-schedules", "", 200, `"own"`)
	v := c.Local()
	if u := v.Usage(in.Project); u.Instances+u.VCPUs+u.FloatingIPs != 0 || v.Usage(other).Instances != 1 || v.UserUsage(other, in.User).Instances != 1 {
		t.Errorf("demo uses %+v, and other %+v", u, v.Usage(other))
	}
	for b := range v.Backups(cluster.BackupQuery{}) {
		if b.Project != other || b.Schedule == "all" {
			t.Errorf("backup %s is in project %s and schedule %q", b.ID, b.Project, b.Schedule)
		}
	}
	c.expect("admin", move, `{"transfer":{"project":"demo"}}`, 200, "")
	if p, _ := c.Local().Port(was.ID); !slices.Equal(p.Groups, was.Groups) {
		t.Errorf("back in demo, the port has the groups %v and not %v", p.Groups, was.Groups)
	}
	if err := c.Local().Verify(); err != nil {
		t.Error(err)
	}
}

// A server whose network stays behind gets a port on the chosen one, with its MAC. Its earlier
// backup can be restored in the new project.
func TestTransfer_ToAnotherNetwork(t *testing.T) {
	c := newRestoreCloud(t)
	backup, in, was := c.savedServer()
	network := c.network("other")
	c.expect("admin", "POST /cluster/v1/instances/vm/transfer", `{"transfer":{"project":"other"}}`, 404, "")
	c.expect("admin", "POST /cluster/v1/instances/"+string(in.ID)+"/transfer", `{"transfer":{"project":"other","network":"lan"}}`, 200, "gets a new address")
	in, _ = c.Local().Instance(in.ID)
	if p, _ := c.Local().Port(in.Ports[0]); p.MAC != was.MAC || string(p.Network) != network || p.Project != c.Projs["other"] || len(p.Groups) != 1 {
		t.Errorf("the port is %+v", p)
	}
	c.expect("other", "POST /cluster/v1/backups/"+backup+"/restore", `{"restore":{"name":"again"}}`, 202, "")
	if err := c.Local().Verify(); err != nil {
		t.Error(err)
	}
}
