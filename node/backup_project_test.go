package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

// networkObject has the fields of Neutron's objects that the restore of a project must keep.
type networkObject struct {
	ID, Name  string
	MAC       string              `json:"mac_address"`
	Floating  string              `json:"floating_ip_address"`
	Fixed     string              `json:"fixed_ip_address"`
	Owner     string              `json:"device_owner"`
	Type      string              `json:"provider:network_type"`
	Groups    []string            `json:"security_groups"`
	Gateway   map[string]any      `json:"external_gateway_info"`
	Routes    []map[string]string `json:"routes"`
	Addresses []map[string]string `json:"fixed_ips"`
	Rules     []map[string]any    `json:"security_group_rules"`
}

func (r *restorer) neutron(collection, key, fields string) networkObject {
	r.t.Helper()
	var made map[string]networkObject
	r.send("POST", "/network/v2.0/"+collection, fmt.Sprintf(`{%q:{%s}}`, key, fields), &made, 201)
	return made[key]
}

func (r *restorer) listed(collection, query string) []networkObject {
	r.t.Helper()
	var all map[string][]networkObject
	r.send("GET", "/network/v2.0/"+collection+"?"+query, "", &all, 200)
	return all[strings.ReplaceAll(collection, "-", "_")]
}

func (r *restorer) externalNetwork() string {
	external := r.neutron("networks", "network", `"name":"public","router:external":true,"provider:network_type":"vxlan"`).ID
	r.neutron("subnets", "subnet", fmt.Sprintf(`"network_id":%q,"ip_version":4,"cidr":"203.0.113.0/24"`, external))
	return external
}

// restoreProject repeats the request until all is restored.
func (r *restorer) restoreProject(fields string) (result clusterapi.ProjectRestore) {
	r.t.Helper()
	r.lan.until("the project is restored", func() bool {
		var res map[string]clusterapi.ProjectRestore
		r.send("POST", "/cluster/v1/backup-targets/t/restore-project", `{"project_restore":{"confirm":true,`+fields+`}}`, &res, 202)
		result = res["project_restore"]
		return !strings.Contains(fmt.Sprint(result.Items), "restoring") && !strings.Contains(fmt.Sprint(result.Items), "waiting")
	})
	if len(result.Items) != 2 || result.Items[0].Status != "restored" || result.Items[1].Status != "restored" {
		r.t.Fatalf("the result is %+v", result)
	}
	for _, item := range result.Items {
		if !item.Existed || item.BackupID == "" || item.Saved == nil {
			r.t.Fatalf("a repeated request does not say where the disks come from: %+v", item)
		}
	}
	return result
}

// A project has a server behind a router with a floating IP, a group that admits only its members, a
// virtual address and a detached volume. A second cluster restores it as a drill, and then for real.
func TestRestoreProject_InASecondCluster(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r, data := l.restorer(l.first()), noise(1<<20)
	external, network := r.externalNetwork(), r.neutron("networks", "network", `"name":"inside","provider:network_type":"vxlan"`).ID
	subnet := r.neutron("subnets", "subnet", fmt.Sprintf(`"network_id":%q,"ip_version":4,"cidr":"10.9.0.0/24"`, network)).ID
	router := r.neutron("routers", "router", fmt.Sprintf(`"name":"edge","external_gateway_info":{"network_id":%q}`, external)).ID
	r.send("PUT", "/network/v2.0/routers/"+router+"/add_router_interface", fmt.Sprintf(`{"subnet_id":%q}`, subnet), nil, 200)
	r.send("PUT", "/network/v2.0/routers/"+router, `{"router":{"routes":[{"destination":"10.8.0.0/24","nexthop":"10.9.0.77"}]}}`, nil, 200)
	group := r.neutron("security-groups", "security_group", `"name":"members"`)
	r.send("DELETE", fmt.Sprint("/network/v2.0/security-group-rules/", group.Rules[0]["id"]), "", nil, 204)
	r.neutron("security-group-rules", "security_group_rule", fmt.Sprintf(`"security_group_id":%q,"direction":"ingress","remote_group_id":%[1]q`, group.ID))
	r.neutron("ports", "port", fmt.Sprintf(`"name":"vip","network_id":%q,"fixed_ips":[{"ip_address":"10.9.0.200"}]`, network))
	port := r.neutron("ports", "port", fmt.Sprintf(`"network_id":%q,"fixed_ips":[{"ip_address":"10.9.0.77"}],"security_groups":[%q]`, network, group.ID))
	r.neutron("floatingips", "floatingip", fmt.Sprintf(`"floating_network_id":%q,"port_id":%q,"floating_ip_address":"203.0.113.99"`, external, port.ID))
	gone := r.server(`"networks":[{"uuid":"` + network + `"}]`)
	r.save("server", gone)
	r.send("DELETE", "/compute/v2.1/servers/"+gone, "", nil, 204)
	server, volume := r.server(fmt.Sprintf(`"networks":[{"port":%q}]`, port.ID)), r.volume(fmt.Sprintf(`"size":1,"imageRef":%q`, r.upload(r.at, data)))
	r.save("volume", volume)
	r.save("server", server)

	if _, err := Init(l.config(2)); err != nil {
		t.Fatal(err)
	}
	r.at = l.run(l.config(2))
	l.until("the second cluster leads", func() bool { return r.at.votersUp(1) })
	r.administrator = newAdministrator(t, r.at, r.at)
	r.send("POST", "/cluster/v1/backup-targets", fmt.Sprintf(`{"backup_target":{"name":"t","dir":%q,"recovery_key":%q,"read_only":true}}`, r.target, r.key), nil, 201)
	l.until("all backups are listed", func() bool {
		var list clusterapi.Backups
		r.send("GET", "/cluster/v1/backups?all_projects=true", "", &list, 200)
		return len(list.Backups) == 3
	})
	r.externalNetwork()
	r.send("POST", "/cluster/v1/backup-targets/t/restore-project", `{"project_restore":{"project":"admin","confirm":true}}`, nil, 409)
	r.send("POST", "/cluster/v1/backup-targets/t/restore-project", `{"project_restore":{"project":"admin","as":"unconfirmed"}}`, nil, 409)

	for _, drill := range []bool{true, false} {
		result := r.restoreProject(map[bool]string{true: `"project":"admin","drill":true`, false: `"project":"admin","as":"shop"`}[drill])
		r.send("GET", "/identity/v3/projects/"+result.ProjectID+"/tags/"+cluster.DrillTag, "", nil, map[bool]int{true: 204, false: 404}[drill])
		own := "project_id=" + result.ProjectID
		r.holds(result.Items[1].ID, "available", data)
		ports, routers, floating := r.listed("ports", "device_id="+result.Items[0].ID), r.listed("routers", own), r.listed("floatingips", own)
		if ports[0].MAC != port.MAC || ports[0].Addresses[0]["ip_address"] != "10.9.0.77" || len(r.listed("ports", own+"&name=vip")) != 1 {
			t.Errorf("the server has the ports %+v", ports)
		}
		g := r.listed("security-groups", own+"&name=members")[0]
		if ports[0].Groups[0] != g.ID || len(g.Rules) != 2 || !strings.Contains(fmt.Sprint(g.Rules), "remote_group_id:"+g.ID) {
			t.Errorf("the security group is %+v", g)
		}
		if len(routers) != 1 || len(routers[0].Routes) != 1 || (routers[0].Gateway == nil) != drill || (len(floating) == 0) != drill ||
			!drill && (floating[0].Floating != "203.0.113.99" || floating[0].Fixed != "10.9.0.77") {
			t.Errorf("with drill %t, the routers are %+v and the floating IPs %+v. %s", drill, routers, floating, result.Notes)
		}
		if drill {
			r.checkAndEndDrill(result)
		}
	}
}

// Two servers share a volume, and each one's backup has it. The restored servers share one volume too.
func TestRestoreProject_RestoresASharedVolumeOnce(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r, data := l.restorer(l.first()), noise(1<<20)
	r.send("POST", "/volume/v3/types", `{"volume_type":{"name":"both","extra_specs":{"multiattach":"<is> True"}}}`, nil, 200)
	volume := r.volume(fmt.Sprintf(`"size":1,"volume_type":"both","imageRef":%q`, r.upload(r.at, data)))
	servers := []string{r.server(`"config_drive":true`), r.server(`"config_drive":true`)}
	r.microversion = "compute 2.60"
	for _, server := range servers {
		r.post("/servers/"+server+"/os-volume_attachments", fmt.Sprintf(`{"volumeAttachment":{"volumeId":%q}}`, volume), nil, 200)
		r.holds(volume, "in-use", data)
	}
	r.post("/servers/"+servers[0]+"/action", `{"os-stop":null}`, nil, 202)
	r.post("/servers/"+servers[1]+"/action", `{"os-stop":null}`, nil, 202)
	r.becomes(servers[0], "SHUTOFF")
	r.becomes(servers[1], "SHUTOFF")
	for _, server := range servers {
		r.save("server", server)
	}
	result := r.restoreProject(`"project":"admin","as":"shop"`)
	var list struct {
		Volumes []struct {
			ID          string
			Attachments []any
		}
	}
	r.becomes(result.Items[0].ID, "ACTIVE")
	r.becomes(result.Items[1].ID, "ACTIVE")
	r.send("GET", "/volume/v3/volumes/detail?all_tenants=true&project_id="+result.ProjectID, "", &list, 200)
	if len(list.Volumes) != 1 || len(list.Volumes[0].Attachments) != 2 {
		t.Fatalf("the restored volumes are %+v", list.Volumes)
	}
	r.holds(list.Volumes[0].ID, "in-use", data)
}

// The test of an intact backup passes, and that of a damaged one fails. Neither leaves anything behind.
func TestRestoreTest_RecordsItsResultAndCleansUp(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r := l.restorer(l.first())
	r.call(r.at, "PATCH", "/image/v2/images/"+r.image, "application/openstack-images-v2.1-json-patch",
		[]byte(`[{"op":"add","path":"/hw_qemu_guest_agent","value":"yes"}]`), nil)
	server, _ := r.serverWithVolume(noise(1 << 20))
	backup := "/cluster/v1/backups/" + r.save("server", server)
	for _, want := range []string{"passed", "failed"} {
		l.until("the test is accepted", func() bool { return r.call(r.at, "POST", backup+"/test", "", nil, nil) == 202 })
		var shown struct{ Backup clusterapi.Backup }
		l.until("the test has ended and its server, volume and network are gone", func() bool {
			r.send("GET", backup, "", &shown, 200)
			var volumes struct{ Volumes []struct{ ID string } }
			r.send("GET", "/volume/v3/volumes?all_tenants=true", "", &volumes, 200)
			return shown.Backup.RestoreTest.Finished != nil && len(volumes.Volumes) == 1 &&
				len(r.listed("networks", "project_id="+string(cluster.RestoreTestProject))) == 0
		})
		if got := shown.Backup.RestoreTest; got.Status != want {
			t.Fatalf("the test is %+v, want %s", got, want)
		}
		r.damage()
	}
}

// A project is restored as it was before its second server had a backup.
func TestRestoreProject_NamesWhatHadNoBackupYet(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r := l.restorer(l.first())
	r.save("server", r.server(`"config_drive":true`))
	before := time.Now().Format(time.RFC3339Nano)
	r.save("server", r.server(`"config_drive":true`))
	var res map[string]clusterapi.ProjectRestore
	r.send("POST", "/cluster/v1/backup-targets/t/restore-project", `{"project_restore":{"project":"admin","drill":true,"before":"`+before+`"}}`, &res, 202)
	if got := res["project_restore"]; len(got.Items) != 1 || strings.Count(fmt.Sprint(got.Notes), "has no backup from before that time") != 1 {
		t.Errorf("the result is %+v", got)
	}
}

// A second cluster adopts the target and restores the project, while the first one is down. The
// restore needs a confirmation, and the first cluster keeps its own server off when it returns.
func TestRestoreProject_FromAnAdoptedTargetStopsTheOriginals(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r := l.restorer(l.first())
	network := r.neutron("networks", "network", `"name":"inside","provider:network_type":"vxlan"`).ID
	r.neutron("subnets", "subnet", fmt.Sprintf(`"network_id":%q,"ip_version":4,"cidr":"10.9.0.0/24"`, network))
	server, volume := r.server(`"networks":[{"uuid":"`+network+`"}]`), r.volume(`"size":1`)
	r.save("volume", volume)
	r.save("server", server)
	r.at.stop()
	s := r.secondSite(fmt.Sprintf(`"dir":%q`, r.target), 2)
	s.send("PATCH", "/cluster/v1/backup-targets/t", `{"backup_target":{"adopt":true}}`, nil, 200)
	s.send("POST", "/cluster/v1/backup-targets/t/restore-project", `{"project_restore":{"project":"admin","as":"shop"}}`, nil, 409)
	s.restoreProject(`"project":"admin","as":"shop"`)

	r.at = l.run(l.config(1))
	l.until("the first cluster leads", func() bool { return r.at.votersUp(1) })
	r.administrator = newAdministrator(t, r.at, r.at)
	r.becomes(server, "SHUTOFF")
	r.act(server, `{"os-start":null}`, 409)
}

// The newest backup's manifest is damaged before a second cluster reads the target.
func TestRestoreProject_NamesABackupThatCannotBeRead(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r := l.restorer(l.first())
	volume, manifests := r.volume(`"size":1`), filepath.Join(r.target, "backups", "*")
	r.save("volume", volume)
	older, _ := filepath.Glob(manifests)
	r.save("volume", volume)
	all, _ := filepath.Glob(manifests)
	newest := slices.DeleteFunc(all, func(path string) bool { return slices.Contains(older, path) })[0]
	l.must(os.WriteFile(newest, []byte("damaged"), 0o600))
	var res map[string]clusterapi.ProjectRestore
	r.secondSite(fmt.Sprintf(`"dir":%q`, r.target), 1).send("POST", "/cluster/v1/backup-targets/t/restore-project",
		`{"project_restore":{"project":"admin","drill":true}}`, &res, 202)
	if notes := fmt.Sprint(res["project_restore"].Notes); !strings.Contains(notes, "may lack newer data") {
		t.Errorf("the notes are %s", notes)
	}
}
