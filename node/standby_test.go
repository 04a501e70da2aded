package node

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/backup/s3test"
	"github.com/kilonova/kilonova/internal/testenv"
)

// secondSite is a cluster with a standby of the project of a restorer.
type secondSite struct {
	*restorer
	scans int
}

// secondSite starts a cluster that reads the first one's target, which has n backups, at a location.
func (r *restorer) secondSite(location string, n int) *secondSite {
	l := r.lan
	if _, err := Init(l.config(2)); err != nil {
		l.t.Fatal(err)
	}
	at := l.run(l.config(2))
	l.until("the second cluster leads", func() bool { return at.votersUp(1) })
	s := &secondSite{restorer: &restorer{customer: l.customer(at), target: r.target}}
	s.send("POST", "/cluster/v1/backup-targets", fmt.Sprintf(`{"backup_target":{"name":"t",%s,"recovery_key":%q,"read_only":true}}`, location, r.key), nil, 201)
	l.until("all backups are listed", func() bool {
		var list clusterapi.Backups
		s.send("GET", "/cluster/v1/backups?all_projects=true", "", &list, 200)
		return len(list.Backups) == n
	})
	return s
}

// follow changes a setting of the standby, which has its target scanned, and waits until its members are as described.
func (s *secondSite) follow(want ...string) {
	s.t.Helper()
	s.scans++
	s.send("POST", "/cluster/v1/standbys", fmt.Sprintf(`{"standby":{"project":"admin","as":"shop","target":"t","max_age_seconds":%d}}`, 900+s.scans), nil, 201)
	s.await(func(sb clusterapi.Standby) bool {
		var got []string
		for _, m := range sb.Members {
			got = append(got, m.ID+" "+m.Status+" "+m.BackupID)
		}
		return !slices.ContainsFunc(want, func(one string) bool { return !slices.Contains(got, one) })
	})
}

func (s *secondSite) await(check func(clusterapi.Standby) bool) clusterapi.Standby {
	s.t.Helper()
	var res struct{ Standby clusterapi.Standby }
	defer func() {
		if s.t.Failed() {
			s.t.Logf("the standby is %+v", res.Standby)
		}
	}()
	s.lan.until("the standby is as expected", func() bool {
		res.Standby = clusterapi.Standby{}
		s.send("GET", "/cluster/v1/standbys/shop", "", &res, 200)
		return check(res.Standby)
	})
	return res.Standby
}

func (s *secondSite) activate(fields string) clusterapi.Standby {
	s.t.Helper()
	s.send("POST", "/cluster/v1/standbys/shop/activate", `{"activation":{"confirm":true`+fields+`}}`, nil, 202)
	return s.await(func(sb clusterapi.Standby) bool { return sb.Activation.EndedAt != nil })
}

// write changes the beginning of a volume, as a guest would.
func (r *restorer) write(volume string, data []byte) {
	r.t.Helper()
	f, err := os.OpenFile(r.at.diskAt(volume), os.O_WRONLY, 0)
	if err == nil {
		defer f.Close()
		_, err = f.WriteAt(data, 0)
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

// A volume is detached, changed, grown and given to a new server, and its first server is deleted. The standby follows,
// keeps that server, and survives a damaged backup and the loss of all backups.
func TestStandby_FollowsTheProjectAndOutlastsItsBackups(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r, data := l.restorer(l.first()), noise(2<<20)
	old, volume := r.serverWithVolume(data)
	b := r.save("server", old)
	s := r.secondSite(fmt.Sprintf(`"dir":%q`, r.target), 1)
	s.send("POST", "/cluster/v1/standbys", `{"standby":{"project":"admin","target":"t"}}`, nil, 409)
	s.send("POST", "/cluster/v1/standbys", `{"standby":{"project":"nobody","target":"t"}}`, nil, 404)
	s.follow(old+" ready "+b, volume+" ready "+b)
	s.holds(volume, "restoring-backup", data)

	r.send("DELETE", "/compute/v2.1/servers/"+old+"/os-volume_attachments/"+volume, "", nil, 202)
	r.holds(volume, "available", data)
	r.send("POST", "/volume/v3/volumes/"+volume+"/action", `{"os-extend":{"new_size":2}}`, nil, 202)
	r.holds(volume, "available", data)
	data[0]++
	r.write(volume, data)
	r.post("/flavors", `{"flavor":{"name":"m","vcpus":1,"ram":128,"disk":2,"OS-FLV-EXT-DATA:ephemeral":1,"id":"m"}}`, nil, 200)
	r.act(old, `{"resize":{"flavorRef":"m"}}`, 202)
	r.becomes(old, "VERIFY_RESIZE")
	r.act(old, `{"confirmResize":null}`, 204)
	r.becomes(old, "ACTIVE")
	b, own := r.save("server", old), r.save("volume", volume)
	s.follow(old+" ready "+b, volume+" ready "+own)
	s.holds(volume, "restoring-backup", data)
	if size, _ := beginning(t, s.at.diskAt(volume), 1); size != 2<<30 {
		t.Errorf("the copy of the grown volume has %d bytes", size)
	}

	r.send("DELETE", "/compute/v2.1/servers/"+old, "", nil, 204)
	data[1]++
	r.write(volume, data)
	server, added := r.serverWithVolume(data[:1<<20])
	r.post("/servers/"+server+"/os-volume_attachments", fmt.Sprintf(`{"volumeAttachment":{"volumeId":%q}}`, volume), nil, 200)
	r.holds(volume, "in-use", data)
	good := r.save("server", server)
	s.follow(old+" deleted "+b, server+" ready "+good, volume+" ready "+good, added+" ready "+good)

	r.send("DELETE", "/compute/v2.1/servers/"+server+"/os-volume_attachments/"+added, "", nil, 202)
	r.holds(added, "available", data[:1<<20])
	r.write(added, []byte("lost"))
	r.save("server", server)
	r.save("volume", added)
	r.damage()
	s.follow(added + " error " + good)
	if err := os.RemoveAll(filepath.Join(r.target, "backups")); err != nil {
		t.Fatal(err)
	}
	s.follow()
	s.await(func(sb clusterapi.Standby) bool { return strings.Contains(sb.Fault, "no backup of the project") })

	s.send("POST", "/cluster/v1/standbys/shop/activate", `{"activation":{}}`, nil, 409)
	if sb := s.activate(""); sb.Status != "active" || len(sb.Problems) > 0 || len(sb.Members) != 1 {
		t.Fatalf("the standby is %+v", sb)
	}
	s.becomes(server, "ACTIVE")
	s.holds(volume, "in-use", data)
	s.holds(added, "available", data[:1<<20])
	s.activate(`,"servers":["` + old + `"]`)
	s.becomes(old, "ACTIVE")
}

// Two servers have a start order, and the second is on a provider network that has another name at the second site. A
// volume has no backup, and its clone has one. The target is a bucket, to which the second site has a read-only key.
func TestStandby_ActivatesInOrderOnMappedNetworks(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r, s3 := &restorer{customer: l.customer(l.first())}, s3test.New(t)
	s3.Intercept(func(w http.ResponseWriter, req *http.Request) bool {
		writes := strings.Contains(req.Header.Get("Authorization"), "=reader/") && req.Method != http.MethodGet && req.Method != http.MethodHead
		if writes {
			t.Errorf("the second site sends %s %s", req.Method, req.URL)
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied")
		}
		return writes
	})
	bucket := func(key string) string {
		return fmt.Sprintf(`"s3":{"url":"%s/%s","region":"r","access_key":%q,"secret_key":"s"}`, s3.URL, s3test.Bucket, key)
	}
	var added map[string]clusterapi.BackupTarget
	r.send("POST", "/cluster/v1/backup-targets", `{"backup_target":{"name":"t",`+bucket("writer")+`}}`, &added, 201)
	r.key = added["backup_target"].RecoveryKey
	provider := func(r *restorer, name string) string {
		id := r.neutron("networks", "network", fmt.Sprintf(`"name":%q,"shared":true,"provider:network_type":"flat","provider:physical_network":"lan"`, name)).ID
		r.neutron("subnets", "subnet", fmt.Sprintf(`"network_id":%q,"ip_version":4,"cidr":"192.0.2.0/24"`, id))
		return id
	}
	db := r.server(`"metadata":{"kilonova:start_order":"1","kilonova:start_delay":"2"}`)
	web := r.server(`"metadata":{"kilonova:start_order":"2"},"networks":[{"uuid":"` + provider(r, "lan-1") + `"}]`)
	unsaved := r.volume(`"size":1`)
	clone := r.volume(`"size":1,"source_volid":"` + unsaved + `"`)
	r.save("volume", clone)
	first, second := r.save("server", db), r.save("server", web)
	s := r.secondSite(bucket("reader"), 3)
	s.follow(db+" ready "+first, web+" ready "+second)
	sb := s.await(func(sb clusterapi.Standby) bool { return len(sb.Problems) == 1 && sb.Status == "ready" })
	if sb.Problems[0].ID != unsaved || len(sb.Obstacles) != 1 || !strings.Contains(sb.Obstacles[0].Reason, "lan-1") {
		t.Fatalf("the standby is %+v", sb)
	}
	provider(s.restorer, "lan-2")
	sb = s.activate(`,"networks":{"lan-1":"lan-2"}`)
	if took := sb.Activation.EndedAt.Sub(sb.Activation.BeganAt); !slices.Equal(sb.Activation.Started, []string{db, web}) || took < 2*time.Second {
		t.Errorf("in %v, the activation has started %v", took, sb.Activation.Started)
	}
	s.becomes(web, "ACTIVE")
	var shown struct{ Volume map[string]any }
	if s.send("GET", "/volume/v3/volumes/"+clone, "", &shown, 200); shown.Volume["source_volid"] != unsaved {
		t.Errorf("the clone is %v", shown.Volume)
	}
	was, now := r.listed("ports", "device_id="+web)[0], s.listed("ports", "device_id="+web)[0]
	if now.ID != was.ID || now.MAC != was.MAC || now.Addresses[0]["ip_address"] != was.Addresses[0]["ip_address"] {
		t.Errorf("the port is %+v, and was %+v", now, was)
	}
}

// A new server boots from a volume that the standby has. A second standby finds no host until its activation. That site
// then adopts the only target. The first one finds the backups there, keeps its server off, and gets it back with what
// was written meanwhile.
func TestStandby_FailsBackThroughAnAdoptedTarget(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r, data := l.restorer(l.first()), noise(2<<20)
	volume := r.volume(fmt.Sprintf(`"size":1,"imageRef":%q`, r.upload(r.at, data)))
	b := r.save("volume", volume)
	s := r.secondSite(fmt.Sprintf(`"dir":%q`, r.target), 1)
	s.follow(volume + " ready " + b)
	external, network := r.externalNetwork(), r.neutron("networks", "network", `"name":"inside","provider:network_type":"vxlan"`).ID
	subnet := r.neutron("subnets", "subnet", fmt.Sprintf(`"network_id":%q,"ip_version":4,"cidr":"10.9.0.0/24"`, network)).ID
	router := r.neutron("routers", "router", fmt.Sprintf(`"external_gateway_info":{"network_id":%q}`, external)).ID
	r.send("PUT", "/network/v2.0/routers/"+router+"/add_router_interface", fmt.Sprintf(`{"subnet_id":%q}`, subnet), nil, 200)
	port := r.neutron("ports", "port", fmt.Sprintf(`"network_id":%q`, network)).ID
	floating := r.neutron("floatingips", "floatingip", fmt.Sprintf(`"floating_network_id":%q,"port_id":%q,"floating_ip_address":"203.0.113.99"`, external, port))
	answers := func(site *restorer) bool {
		found := site.listed("floatingips", "port_id="+port)
		return len(found) == 1 && found[0].ID == floating.ID && found[0].Floating == floating.Floating
	}
	s.externalNetwork()
	var made struct{ Server struct{ ID string } }
	r.post("/servers", `{"server":{"name":"s","flavorRef":"s","networks":[{"port":"`+port+`"}],"block_device_mapping_v2":[{"boot_index":0,"source_type":"volume",`+
		`"destination_type":"volume","delete_on_termination":true,"uuid":"`+volume+`"}]}}`, &made, 202)
	server := made.Server.ID
	r.becomes(server, "ACTIVE")
	b = r.save("server", server)
	s.follow(server+" ready "+b, volume+" ready "+b)

	s.send("DELETE", "/cluster/v1/standbys/shop", "", nil, 204)
	const service = `{"host":"n2","binary":"nova-compute"}`
	s.send("PUT", "/compute/v2.1/os-services/disable", service, nil, 200)
	s.follow(server + " error ")
	s.await(func(sb clusterapi.Standby) bool { return strings.Contains(sb.Fault, "No valid host") })
	s.send("PUT", "/compute/v2.1/os-services/enable", service, nil, 200)
	s.activate("")
	s.becomes(server, "ACTIVE")
	data[1<<20]++
	s.write(volume, data)
	s.send("PATCH", "/cluster/v1/backup-targets/t", `{"backup_target":{"adopt":true}}`, nil, 200)
	s.save("server", server)

	// What the first site is about to lose goes to another target.
	r.send("POST", "/cluster/v1/backup-targets", fmt.Sprintf(`{"backup_target":{"name":"own","dir":%q}}`, t.TempDir()), nil, 201)
	r.send("POST", "/cluster/v1/standbys", `{"standby":{"project":"admin","target":"t","overwrite":true}}`, nil, 201)
	l.until("only the second site has the floating IP", func() bool { return answers(s.restorer) && !answers(r) })
	r.becomes(server, "SHUTOFF")
	r.act(server, `{"os-start":null}`, 409)
	l.until("the server has become a standby", func() bool {
		var res struct{ Standby clusterapi.Standby }
		r.send("GET", "/cluster/v1/standbys/admin", "", &res, 200)
		return len(res.Standby.Members) == 2 && res.Standby.Members[0].Status == "ready" && res.Standby.Members[0].FetchedBytes < 3<<19
	})
	r.send("POST", "/cluster/v1/standbys/admin/activate", `{"activation":{"confirm":true}}`, nil, 202)
	r.becomes(server, "ACTIVE")
	r.holds(volume, "in-use", data)
	l.until("the floating IP is back", func() bool { return answers(r) })
}

// A site hands its project over, and then stops writing to its target, so it could not withdraw the code
// there. The other site refuses the code until the first renews the handover again.
func TestStandby_TakesOnlyAHandoverThatIsRenewed(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r := l.restorer(l.first())
	network := r.neutron("networks", "network", `"name":"inside","provider:network_type":"vxlan"`).ID
	r.neutron("subnets", "subnet", fmt.Sprintf(`"network_id":%q,"ip_version":4,"cidr":"10.9.0.0/24"`, network))
	server := r.server(`"networks":[{"uuid":"` + network + `"}]`)
	b := r.save("server", server)
	s := r.secondSite(fmt.Sprintf(`"dir":%q`, r.target), 1)
	s.follow(server + " ready " + b)
	var res map[string]clusterapi.HandedOver
	l.until("the handover is complete", func() bool {
		r.send("POST", "/cluster/v1/projects/admin/hand-over", `{"hand_over":{}}`, &res, 202)
		return res["hand_over"].Status == "complete"
	})
	list, before := filepath.Join(r.target, "handovers"), []byte(nil)
	for range 3 { // The first may still be the list of the state before.
		l.until("the handover is renewed", func() bool {
			now, _ := os.ReadFile(list)
			defer func() { before = now }()
			return !bytes.Equal(now, before)
		})
	}
	code := fmt.Sprintf(`,"handover":%q`, res["hand_over"].Code)

	r.at.stop()
	if a := s.activate(code).Activation; len(a.Started) > 0 || !strings.Contains(fmt.Sprint(a.Problems), "no longer renews") {
		t.Fatalf("without a renewal, the activation is %+v", a)
	}
	l.run(l.config(1))
	if a := s.activate(code).Activation; len(a.Started) != 1 {
		t.Errorf("with a renewal, the activation is %+v", a)
	}
}
