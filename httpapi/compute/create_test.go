package compute_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const nobody = "11111111-2222-3333-4444-555555555555"

// The mistakes that the web UI's form lets through have a plain text without Nova's names.
func TestCreate_RefusalsAreInPeoplesWords(t *testing.T) {
	l := newLab(t)
	l.securityGroup("demo", "web")
	shared, _ := l.addNetwork("lan", "admin", "10.79.0.0/24")
	l.changeNetwork(shared, func(n *cluster.Network) { n.Shared, n.PortSecurity = true, false })
	for want, change := range map[string]object{
		"Check the tags: 'a/b' is not allowed.":     {"tags": []string{"a/b"}},
		"Check the hostname: 'a_b' is not allowed.": {"hostname": "a_b"},
		"Check the metadata: 'a!' is not allowed.":  {"metadata": object{"a!": "b"}},
		"Check the fixed ip: 'x' is not allowed.":   {"networks": []object{{"uuid": l.network, "fixed_ip": "x"}}},
		"At most 1000 servers":                      {"max_count": 1001},
		"Only the owner of the network":             {"networks": []object{{"uuid": shared, "fixed_ip": "10.79.0.9"}}},
		"Security groups need a network":            {"networks": []object{{"uuid": shared}}, "security_groups": []object{{"name": "web"}}},
	} {
		a := l.do("demo", "2.90", "POST", "/servers", l.request("x", change))
		if advice := a.Header.Get(rest.AdviceHeader); !strings.Contains(advice, want) {
			t.Errorf("want %q, got %s with %s", want, a.body, advice)
		}
	}
}

// Each way to ask wrongly for a server is refused in Nova's words, and nothing is made.
func TestCreate_BadRequestsAreRefused(t *testing.T) {
	l := newLab(t)
	l.addNetwork("second", "demo", "10.79.0.0/24")
	foreign, _ := l.addNetwork("foreign", "other", "10.80.0.0/24")
	private := l.addImage("private", l.Projs["other"], cluster.Private)
	queued := cluster.ImageID(rest.NewUUID())
	l.Must(&cluster.PutImage{Image: cluster.Image{ID: queued, Owner: l.Projs["demo"], Name: "q", Status: cluster.ImageQueued, Visibility: cluster.Private}})
	l.Must(&cluster.PutFlavor{Flavor: cluster.Flavor{ID: "none", Name: "none", VCPUs: 1, MemoryMiB: 64, RxTxFactor: 1}})
	docker := cluster.ImageID(rest.NewUUID())
	l.Must(&cluster.PutImage{Image: cluster.Image{ID: docker, Owner: l.Projs["demo"], Name: "v", Status: cluster.ImageActive, Visibility: cluster.Private,
		Format: cluster.ImageFormat{Disk: "raw", Container: "docker"},
		Data:   &cluster.ImageData{Root: cluster.Hash{1}, Size: 1, MD5: strings.Repeat("0", 32), SHA512: strings.Repeat("0", 128)}}})
	for name, tc := range map[string]struct {
		version string
		change  object
		status  int
		message string
	}{
		"unknown field":       {"2.79", object{"zzz": 1}, 400, "Additional properties are not allowed ('zzz' was unexpected)"},
		"no flavor":           {"2.79", object{"flavorRef": nil}, 400, "'flavorRef' is a required property"},
		"name is a number":    {"2.79", object{"name": 5}, 400, "Invalid input for field/attribute name. Value: 5. 5 is not of type 'string'"},
		"empty name":          {"2.79", object{"name": ""}, 400, "Invalid input for field/attribute name. Value: . '' is too short"},
		"long name":           {"2.79", object{"name": strings.Repeat("x", 256)}, 400, "is too long"},
		"NUL in name":         {"2.79", object{"name": "a\x00b"}, 400, "An invalid 'name' value was provided."},
		"space around name":   {"2.79", object{"name": " a"}, 400, "Can not start or end with whitespace."},
		"unknown flavor":      {"2.79", object{"flavorRef": "nope"}, 400, "Flavor nope could not be found."},
		"unknown image":       {"2.79", object{"imageRef": nobody}, 400, "Can not find requested image"},
		"image is no UUID":    {"2.79", object{"imageRef": "tiny"}, 400, "'tiny' is not a 'image_id_or_empty_string'"},
		"no image":            {"2.79", object{"imageRef": nil}, 400, "Missing imageRef attribute"},
		"another's image":     {"2.79", object{"imageRef": private}, 400, "Can not find requested image"},
		"image of Docker":     {"2.79", object{"imageRef": docker}, 400, "container format docker does not hold a disk"},
		"image without data":  {"2.79", object{"imageRef": queued}, 400, "is not active."},
		"no networks at 2.37": {"2.79", object{"networks": nil}, 400, "'networks' is a required property"},
		"unknown network":     {"2.79", object{"networks": []object{{"uuid": nobody}}}, 400, "Network " + nobody + " could not be found."},
		"another's network":   {"2.79", object{"networks": []object{{"uuid": foreign}}}, 400, "could not be found."},
		"several networks":    {"2.79", object{"networks": "auto"}, 409, "Multiple possible networks found"},
		"several, implicitly": {"", object{"networks": nil}, 409, "Multiple possible networks found, use a Network ID to be more specific."},
		"none at 2.1":         {"", object{}, 400, "'none' is not of type 'array'"},
		"unknown port":        {"2.79", object{"networks": []object{{"port": nobody}}}, 400, "Port id " + nobody + " could not be found."},
		"address elsewhere":   {"2.79", object{"networks": []object{{"uuid": l.network, "fixed_ip": "192.0.2.1"}}}, 400, "is not a valid ip address for network"},
		"address is none":     {"2.79", object{"networks": []object{{"uuid": l.network, "fixed_ip": "x"}}}, 400, "is not valid under any of the given schemas"},
		"unknown key":         {"2.79", object{"key_name": "nope"}, 400, "Invalid key_name provided."},
		"unknown zone":        {"2.79", object{"availability_zone": "nope"}, 400, "The requested availability zone is not available"},
		"host by zone":        {"2.79", object{"availability_zone": "nova:node-1"}, 403, "Policy doesn't allow os_compute_api:servers:create:forced_host to be performed."},
		"host":                {"2.79", object{"host": "node-1"}, 403, "Policy doesn't allow compute:servers:create:requested_destination to be performed."},
		"host before 2.74":    {"2.73", object{"host": "node-1"}, 400, "('host' was unexpected)"},
		"user_data":           {"2.79", object{"user_data": "!!!A"}, 400, "Invalid input for field/attribute user_data."},
		"plain user_data":     {"2.79", object{"user_data": "#cloud-config\npackages: [nginx]\n"}, 400, "Invalid input for field/attribute user_data."},
		"long user_data":      {"2.79", object{"user_data": strings.Repeat("QUFB", 20000)}, 400, "is too long"},
		"too much metadata":   {"2.79", object{"metadata": manyKeys(129)}, 403, "Maximum number of metadata items exceeds 128"},
		"long metadata":       {"2.79", object{"metadata": object{"k": strings.Repeat("v", 256)}}, 400, "Invalid input for field/attribute k. Value: vvv"},
		"min over max":        {"2.79", object{"min_count": 3, "max_count": 2}, 400, "min_count must be <= max_count"},
		"none wanted":         {"2.79", object{"min_count": 0}, 400, "0 is less than the minimum of 1"},
		"far too many":        {"2.79", object{"max_count": 100000}, 400, "is greater than the maximum of 1000"},
		"quota":               {"2.79", object{"min_count": 11}, 403, "Quota exceeded for instances: Requested 11, but already used 0 of 10 instances"},
		"personality":         {"2.56", object{"personality": []object{{"path": "/x"}}}, 400, "'contents' is a required property"},
		"personality at 2.57": {"2.57", object{"personality": []object{}}, 400, "('personality' was unexpected)"},
		"volume":              {"2.79", object{"block_device_mapping_v2": []object{{"boot_index": 0, "source_type": "volume", "uuid": nobody}}}, 400, "failed to get volume"},
		"security group":      {"2.79", object{"security_groups": []object{{"name": "web"}}}, 400, "Security group web not found."},
		"tags before 2.52":    {"2.51", object{"tags": []string{"x"}}, 400, "('tags' was unexpected)"},
		"tag with comma":      {"2.79", object{"tags": []string{"a,b"}}, 400, "does not match"},
		"one host name":       {"2.90", object{"hostname": "ada", "max_count": 2}, 400, "Unable to allocate a single hostname to multiple instances"},
		"no disk":             {"2.79", object{"flavorRef": "none"}, 403, "Only volume-backed servers are allowed for flavors with zero disk."},
		"bad host name":       {"2.90", object{"hostname": "a_b"}, 400, "does not match"},
		"address of access":   {"2.79", object{"accessIPv6": "10.0.0.1"}, 400, "is not a 'ipv6'"},
	} {
		t.Run(name, func(t *testing.T) {
			l.do("demo", tc.version, "POST", "/servers", l.request("x", tc.change)).fails(tc.status, tc.message)
		})
	}
	for range l.Local().Instances() {
		t.Error("a server was made")
	}
	for p := range l.Local().Ports() {
		t.Errorf("port %s was made", p.ID)
	}
}

// TestNames_AreJustText gives servers and flavors names that mean something elsewhere. They come back as they were, and what is made of a server's name, its
// host's own, has nothing of that in it.
func TestNames_AreJustText(t *testing.T) {
	l := newLab(t)
	for i, name := range []string{"../../etc/passwd", "<a href='x'>&amp;]]>", "%00", "a/b?c=d&e#f", "名前", `"quoted"`, "'; DROP TABLE servers; --"} {
		id := l.create("demo", name, nil)
		if got := l.do("demo", "", "GET", "/servers/"+string(id), nil).want(200).text("server", "name"); got != name {
			t.Errorf("the server %q came back as %q", name, got)
		}
		host := l.do("admin", "2.90", "GET", "/servers/"+string(id), nil).want(200).text("server", "OS-EXT-SRV-ATTR:hostname")
		if !regexp.MustCompile("^[a-z0-9-]+$").MatchString(host) {
			t.Errorf("the server %q has the host name %q", name, host)
		}
		flavor := "f" + itoa(i)
		l.do("admin", "", "POST", "/flavors", flavorBody(object{"id": flavor, "name": name})).want(200)
		if got := l.do("demo", "", "GET", "/flavors/"+flavor, nil).want(200).text("flavor", "name"); got != name {
			t.Errorf("the flavor %q came back as %q", name, got)
		}
	}
	for _, path := range []string{"/servers/..%2f..%2fetc", "/servers/%00", "/flavors/..%2f..%2fetc", "/flavors/%00"} {
		l.do("demo", "", "GET", path, nil).want(404)
	}
}

func manyKeys(n int) object {
	m := object{}
	for i := range n {
		m["k"+itoa(i)] = "v"
	}
	return m
}

// Bodies that are no JSON, too deep, too long or of another kind are refused before anything is looked at.
func TestCreate_BadBodiesAreRefused(t *testing.T) {
	l := newLab(t)
	l.golden("488-error-400-bad-json", l.do("demo", "", "POST", "/servers", "{bad"))
	l.do("demo", "", "POST", "/servers", "{bad").fails(400, "Malformed request body")
	l.do("demo", "", "POST", "/servers", "").fails(400, "None is not of type 'object'")
	l.do("demo", "", "POST", "/servers", "[]").fails(400, "[] is not of type 'object'")
	l.do("demo", "", "POST", "/servers", "{}").fails(400, "'server' is a required property")
	l.do("demo", "", "POST", "/servers", `{"server":{"min_count":0},"server":{}}`).fails(400, "'server' is given twice")
	l.do("demo", "", "POST", "/servers", `{"server":{}} {}`).fails(400, "Malformed request body")
	l.do("demo", "", "POST", "/servers", `{"server":`+strings.Repeat("[", 10000)+strings.Repeat("]", 10000)+"}").fails(400, "nests deeper")
	l.do("demo", "", "POST", "/servers", "{\"server\":{\"name\":\"\xff\"}}").fails(400, "Malformed request body")
	l.golden("528-error-415-content-type", l.send(ask{token: "demo", method: "POST", path: "/compute/v2.1/servers", body: "<x/>",
		header: http.Header{"Content-Type": {"application/xml"}}}))
	l.golden("721-error-413-overlarge-body-full", l.do("demo", "2.79", "POST", "/servers", l.request("x", object{"user_data": strings.Repeat("A", 200000)})))
}

// A password must not come back in an error, even to the one who sent it.
func TestCreate_ErrorsDoNotRepeatSecrets(t *testing.T) {
	l := newLab(t)
	a := l.do("demo", "2.79", "POST", "/servers", l.request("x", object{"adminPass": "hunter2", "user_data": "c2VjcmV0", "zzz": 1}))
	a.fails(400, "'adminPass': '***'")
	if strings.Contains(string(a.body), "hunter2") || strings.Contains(string(a.body), "c2VjcmV0") {
		t.Errorf("%s", a.body)
	}
	b := l.do("demo", "2.79", "POST", "/servers", l.request("x", object{"adminPass": strings.Repeat("hunter2", 50)}))
	b.fails(400, "is too long")
	if strings.Contains(string(b.body), "hunter2") {
		t.Errorf("%s", b.body)
	}
}

// A flavor may say anything. Whoever uses one whose words would do nothing here is told which, when a server is made and when it is resized.
func TestFlavors_WhatHasNoEffectIsRefusedInUse(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "s", nil)
	tune := func(specs object) {
		l.do("admin", "", "POST", "/flavors/"+micro+"/os-extra_specs", object{"extra_specs": specs}).want(200)
	}
	tune(object{"quota:cpu_shares": "512", "hw:sound_model": "ich9"})
	const refusal = "Flavor m1.micro cannot be used: The extra spec hw:sound_model=ich9 is not supported."
	l.do("demo", "2.79", "POST", "/servers", l.request("x", object{"flavorRef": micro})).fails(400, refusal)
	l.act("demo", "", id, object{"resize": object{"flavorRef": micro}}).fails(400, refusal)
	l.do("admin", "", "DELETE", "/flavors/"+micro+"/os-extra_specs/hw:sound_model", nil).want(200)
	l.do("demo", "2.79", "POST", "/servers", l.request("x", object{"flavorRef": micro})).want(202)
}

// What the user asked for is what the cluster is told.
func TestCreate_SaysWhatWasAskedFor(t *testing.T) {
	l := newLab(t)
	kernel := l.addImage("kernel", l.Projs["admin"], cluster.Public)
	image := l.addImage("ami", l.Projs["admin"], cluster.Public)
	l.change(image, func(i *cluster.Image) {
		i.Properties = map[string]string{"kernel_id": string(kernel), "os_command_line": "console=ttyS0", "hw_disk_bus": "scsi"}
		i.Format.MinDiskGiB, i.Format.MinRAMMiB = 1, 64
	})
	a := l.do("admin", "2.96", "POST", "/servers", object{
		"server": object{"name": "Web Server_1", "imageRef": image, "flavorRef": nano, "networks": "none", "user_data": "aGk=\n",
			"adminPass": "given", "availability_zone": "nova:node-1", "min_count": "2", "max_count": 2, "config_drive": "True"},
		"os:scheduler_hints": object{"same_host": []string{nobody, "11111111-1111-4111-8111-111111111111"}},
	}).want(202)
	if a.text("server", "adminPass") != "given" {
		t.Errorf("%s", a.body)
	}
	in, ok := l.Local().Instance(cluster.InstanceID(a.text("server", "id")))
	if !ok {
		t.Fatal("it is not there")
	}
	s := in.Spec
	switch {
	case s.Name != "Web Server_1-1" || s.Hostname != "web-server-1-1":
		t.Errorf("name %q, host name %q", s.Name, s.Hostname)
	case string(s.UserData) != "hi" || s.AdminPass != "given" || !s.Boot.ConfigDrv:
		t.Errorf("%+v", s)
	case s.Boot.Kernel != kernel || s.Boot.Properties["os_command_line"] != "console=ttyS0" || s.Boot.MinDiskGiB != 1:
		t.Errorf("boots %+v", s.Boot)
	case s.Scheduling.Host != "node-1" || !s.Scheduling.Forced || s.Scheduling.Zone != "nova" || s.Scheduling.Hints["same_host"] != nobody+",11111111-1111-4111-8111-111111111111":
		t.Errorf("scheduled %+v", s.Scheduling)
	case s.Flavor.Name != "m1.nano" || len(s.Reservation) != 10:
		t.Errorf("%+v", s)
	}
	var indexes []int
	for other := range l.Local().Instances() {
		if other.Spec.Reservation == s.Reservation {
			indexes = append(indexes, other.LaunchIndex)
		}
	}
	if len(indexes) != 2 || indexes[0]+indexes[1] != 1 {
		t.Errorf("launch indexes %v", indexes)
	}
}

// Clients that know of no descriptions give a server its name as one. The others see it, and find the server by it.
func TestCreate_BeforeThereWereDescriptions(t *testing.T) {
	l := newLab(t)
	for version, want := range map[string]string{"": "web", "2.18": "web", "2.19": ""} {
		id := l.do("demo", version, "POST", "/servers", object{"server": object{"name": "web", "imageRef": l.image, "flavorRef": nano}}).want(202).text("server", "id")
		if got, _ := l.do("demo", "2.19", "GET", "/servers/"+id, nil).want(200).at("server", "description").(string); got != want {
			t.Errorf("%s: the description is %q, not %q", version, got, want)
		}
	}
}

// change changes an image.
func (l *lab) change(id cluster.ImageID, how func(*cluster.Image)) {
	l.t.Helper()
	i, ok := l.Local().Image(id)
	if !ok {
		l.t.Fatalf("no image %s", id)
	}
	c := i.Clone()
	how(c)
	l.Must(&cluster.PutImage{Image: *c})
}

// An image that does not fit the flavor is refused before anything is placed.
func TestCreate_ImageMustFitTheFlavor(t *testing.T) {
	l := newLab(t)
	l.change(l.image, func(i *cluster.Image) { i.Format.MinRAMMiB = 65 })
	l.do("demo", "2.79", "POST", "/servers", l.request("x", nil)).fails(400, "Flavor's memory is too small for requested image.")
	l.change(l.image, func(i *cluster.Image) { i.Format.MinRAMMiB, i.Format.MinDiskGiB = 0, 2 })
	l.do("demo", "2.79", "POST", "/servers", l.request("x", nil)).fails(400, "minimum size is 2147483648 bytes.")
	l.change(l.image, func(i *cluster.Image) { i.Format.MinDiskGiB, i.Data.VirtualSize = 0, 3<<30 })
	l.do("demo", "2.79", "POST", "/servers", l.request("x", nil)).fails(400, "image is 3221225472 bytes.")
}

// A flavor without a disk gives one as large as the image makes it. That is the room that is counted, whatever the file's size and its owner's min_disk say.
func TestCreate_AnImageWithoutAFlavorsDiskCountsWhole(t *testing.T) {
	l := newLab(t)
	l.Must(&cluster.PutFlavor{Flavor: cluster.Flavor{ID: "none", Name: "none", VCPUs: 1, MemoryMiB: 64, RxTxFactor: 1}})
	l.change(l.image, func(i *cluster.Image) { i.Format.MinDiskGiB, i.Data.VirtualSize = 1, 3<<30+1 })
	id := l.create("admin", "x", object{"flavorRef": "none"})
	if got := l.instance(id).Resources().DiskGiB; got != 4 {
		t.Errorf("%d GiB are counted", got)
	}
}

// Ports are made for the server, or given to it; addresses are as asked for.
func TestCreate_Networks(t *testing.T) {
	l := newLab(t)
	ports := func(id cluster.InstanceID) []*cluster.Port {
		var all []*cluster.Port
		in, _ := l.Local().Instance(id)
		for _, p := range in.Ports {
			port, _ := l.Local().Port(p)
			all = append(all, port)
		}
		return all
	}
	fixed := ports(l.create("demo", "fixed", object{"networks": []object{{"uuid": strings.ToUpper(string(l.network)), "fixed_ip": "10.78.0.77"}}}))
	if len(fixed) != 1 || fixed[0].FixedIPs[0].Address != "10.78.0.77" || !strings.HasPrefix(fixed[0].MAC, "fa:") || !fixed[0].AutoDelete {
		t.Errorf("%+v", fixed)
	}
	l.do("demo", "2.90", "POST", "/servers", l.request("x", object{"networks": []object{{"uuid": l.network, "fixed_ip": "10.78.0.77"}}})).
		fails(400, "already in use")
	given := cluster.PortID(rest.NewUUID())
	l.Must(&cluster.PutPort{Port: cluster.Port{ID: given, Project: l.Projs["demo"], Network: l.network, MAC: "fa:00:00:00:00:01"}})
	if p := ports(l.create("demo", "given", object{"networks": []object{{"port": given}}})); len(p) != 1 || p[0].ID != given {
		t.Errorf("%+v", p)
	}
	l.do("demo", "2.90", "POST", "/servers", l.request("x", object{"networks": []object{{"port": given}}})).fails(409, "is still in use.")
	l.do("demo", "2.90", "POST", "/servers", l.request("x", object{"networks": []object{{"port": given, "fixed_ip": "10.78.0.9"}}})).
		fails(400, "the two cannot be specified together")
	if p := ports(l.create("demo", "auto", object{"networks": "auto"})); len(p) != 1 {
		t.Errorf("auto: %+v", p)
	}
	if p := ports(l.create("demo", "none", nil)); len(p) != 0 {
		t.Errorf("none: %+v", p)
	}
	a := l.do("demo", "", "POST", "/servers", l.request("implicit", object{"networks": nil})).want(202)
	if p := ports(cluster.InstanceID(a.text("server", "id"))); len(p) != 1 {
		t.Errorf("implicit: %+v", p)
	}
	l.do("demo", "2.90", "POST", "/servers", l.request("x", object{"min_count": 2, "networks": []object{{"uuid": l.network, "fixed_ip": "10.78.0.99"}}})).
		fails(400, "max_count cannot be greater than 1")
}

func (l *lab) changeNetwork(id cluster.NetworkID, change func(*cluster.Network)) {
	l.t.Helper()
	now, _ := l.Local().Network(id)
	next := *now
	change(&next)
	l.Must(&cluster.PutNetwork{Network: next})
}

// Whoever owns a network says who has which address on it. Others could take the gateway's, and with it everybody's traffic.
func TestCreate_NobodyChoosesAddressesOnAnothersNetwork(t *testing.T) {
	l := newLab(t)
	n, _ := l.addNetwork("lan", "admin", "10.79.0.0/24")
	l.changeNetwork(n, func(n *cluster.Network) { n.Shared = true })
	id := l.server("demo", "s", object{"networks": []object{{"uuid": n}}})
	for _, address := range []string{"10.79.0.1", "10.79.0.9"} {
		l.do("demo", "2.90", "POST", "/servers", l.request("x", object{"networks": []object{{"uuid": n, "fixed_ip": address}}})).fails(403, "disallowed by policy")
		l.do("demo", "", "POST", "/servers/"+string(id)+"/os-interface",
			object{"interfaceAttachment": object{"net_id": n, "fixed_ips": []object{{"ip_address": address}}}}).fails(403, "disallowed by policy")
	}
	l.create("admin", "router", object{"networks": []object{{"uuid": n, "fixed_ip": "10.79.0.9"}}})
}

// An external network is for administrators to put servers on. A port that a member made there is no way around that.
func TestCreate_NoMembersPortOnAnExternalNetwork(t *testing.T) {
	l := newLab(t)
	n, _ := l.addNetwork("uplink", "admin", "10.79.0.0/24")
	l.changeNetwork(n, func(n *cluster.Network) { n.External = true })
	port := cluster.PortID(rest.NewUUID())
	l.Must(&cluster.PutPort{Port: cluster.Port{ID: port, Project: l.Projs["demo"], Network: n, MAC: "fa:00:00:00:00:01", PortSecurity: true}})
	id := l.server("demo", "s", nil)
	card := object{"interfaceAttachment": object{"port_id": port}}
	l.do("demo", "2.90", "POST", "/servers", l.request("x", object{"networks": []object{{"port": port}}})).fails(403, "external network")
	l.do("demo", "", "POST", "/servers/"+string(id)+"/os-interface", card).fails(403, "external network")
	l.do("admin", "", "POST", "/servers/"+string(id)+"/os-interface", card).want(200)
}

// Several are made at once: as many as the quota has room for, between the least and the most that were asked for.
func TestCreate_SeveralAtOnce(t *testing.T) {
	l := newLab(t)
	a := l.do("demo", "2.79", "POST", "/servers", l.request("m", object{"min_count": 2, "max_count": 50, "return_reservation_id": true})).want(202)
	if !strings.HasPrefix(a.text("reservation_id"), "r-") {
		t.Errorf("%s", a.body)
	}
	if n := l.do("demo", "", "GET", "/servers?reservation_id="+a.text("reservation_id"), nil).count("servers"); n != 10 {
		t.Errorf("%d servers", n)
	}
	l.golden("532-error-403-quota-exceeded", l.do("demo", "2.79", "POST", "/servers", l.request("one", nil)))
}

// A client that repeats a request under its Idempotency-Key gets the same server with the same password, not a second one.
func TestCreate_RepeatedUnderAKeyIsTheSameServer(t *testing.T) {
	l := newLab(t)
	key := http.Header{"Idempotency-Key": {"k1"}}
	body := l.request("once", object{"networks": []object{{"uuid": l.network, "fixed_ip": "10.78.0.50"}}})
	send := func(body any) *answer {
		return l.send(ask{token: "demo", version: "2.90", method: "POST", path: "/compute/v2.1/servers", body: body, header: key})
	}
	first, second := send(body).want(202), send(body).want(202)
	if string(first.body) != string(second.body) || first.Header.Get("Location") != second.Header.Get("Location") {
		t.Errorf("%s\n%s", first.body, second.body)
	}
	if n := l.do("demo", "", "GET", "/servers", nil).count("servers"); n != 1 {
		t.Errorf("%d servers", n)
	}
	send(l.request("other", nil)).want(http.StatusConflict)

	path := "/compute/v2.1/servers/" + first.text("server", "id")
	for range 2 { // the second finds a server that is gone, and must not say that it never was
		l.send(ask{token: "demo", method: "DELETE", path: path, header: http.Header{"Idempotency-Key": {"k2"}}}).want(204)
	}
	l.send(ask{token: "demo", method: "DELETE", path: path}).fails(404, "could not be found")
}

// Without a quorum nothing is promised: 503, and the client may try again.
func TestCreate_WithoutQuorumIs503(t *testing.T) {
	l := newLab(t)
	l.LoseQuorum(true)
	a := l.do("demo", "", "POST", "/servers", l.request("x", nil))
	if a.StatusCode != http.StatusServiceUnavailable || a.Header.Get("Retry-After") == "" {
		t.Errorf("%d %v %s", a.StatusCode, a.Header, a.body)
	}
	stale := l.send(ask{token: "demo", method: "GET", path: "/compute/v2.1/servers", header: http.Header{"X-Kilonova-Consistency": {"stale"}}})
	stale.want(200)
}
