package httpapi_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// An image's volume type comes after that of the request, and before the default. A flavor cannot drop
// its encryption.
func TestImage_ChoosesTheVolumeType(t *testing.T) {
	c := newOwnedServer(t)
	mark := func(kind string) {
		c.changeImage(func(i *cluster.Image) { i.Properties = map[string]string{"cinder_img_volume_type": kind} })
	}
	volume := func(more string) string { return fmt.Sprintf(`{"volume":{"size":1,"imageRef":%q%s}}`, c.image, more) }
	server := fmt.Sprintf(`{"server":{"name":"x","flavorRef":"1","block_device_mapping_v2":[
		{"uuid":%q,"source_type":"image","destination_type":"volume","volume_size":1,"boot_index":0}]}}`, c.image)
	c.AllowPlainVolumeKeys()
	encrypted, _ := c.Local().VolumeType("local-encrypted")
	for _, ref := range []string{encrypted.Name, encrypted.ID} {
		mark(ref)
		c.expect("demo", "POST /volume/v3/volumes", volume(""), 202, `"encrypted":true`)
		var types []bool
		id := cluster.InstanceID(c.mine("/compute/v2.1/servers", server))
		for v := range c.Local().VolumesOf(id) {
			types = append(types, v.Traits.Encrypted)
		}
		if len(types) != 1 || !types[0] {
			t.Errorf("the server's volumes are encrypted: %v", types)
		}
	}
	c.expect("demo", "POST /volume/v3/volumes", volume(`,"volume_type":"local"`), 202, `"encrypted":false`)
	c.changeFlavor(func(f *cluster.Flavor) { f.ExtraSpecs = map[string]string{"kilonova:root_volume_type": "local"} })
	c.expect("demo", "POST /compute/v2.1/servers", fmt.Sprintf(`{"server":{"name":"x","flavorRef":"1","imageRef":%q}}`, c.image), 400, "encrypted volume type")
	mark("nothing")
	c.expect("demo", "POST /volume/v3/volumes", volume(""), 400, "cinder_img_volume_type")
	c.expect("demo", "POST /compute/v2.1/servers", server, 400, "cinder_img_volume_type")
}

// An object is listed when the time that it shows is sent back as either bound.
func TestChangesBefore_IsInclusive(t *testing.T) {
	c := newOwnedServer(t)
	server := "/compute/v2.1/servers/" + string(c.id)
	c.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: 1, Expires: 1 << 62}})
	second := c.Node
	second.ID, second.Name, second.Address = cluster.NodeID(rest.NewUUID()), "node-2", "127.0.0.2"
	c.Must(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: second})
	c.Must(&cluster.DeleteServerSnapshot{ID: c.snapshot})
	c.expect("admin", "POST "+server+"/action", `{"migrate":null}`, 202, "")
	for _, list := range []string{"/compute/v2.1/servers/detail?all_tenants=1&name=owned", server + "/os-instance-actions?limit=1", "/compute/v2.1/os-migrations?limit=1"} {
		_, answer := c.send("admin", "GET", list, "", "compute 2.66")
		shown := regexp.MustCompile(`"updated(?:_at)?":"([^"]+)"`).FindStringSubmatch(answer)
		if shown == nil {
			t.Fatalf("%s: %s", list, answer)
		}
		if _, again := c.send("admin", "GET", list+"&changes-before="+shown[1]+"&changes-since="+shown[1], "", "compute 2.66"); !strings.Contains(again, shown[0]) {
			t.Errorf("%s at %s: %s", list, shown[1], again)
		}
		if _, earlier := c.send("admin", "GET", list+"&changes-before=2001-01-01T00:00:00Z", "", "compute 2.66"); strings.Contains(earlier, shown[0]) {
			t.Errorf("%s long ago: %s", list, earlier)
		}
	}
}

// Members and readers see only the extra specs that Cinder shows them, also through a filter.
func TestVolumeType_HidesItsSpecs(t *testing.T) {
	c := newRestoreCloud(t)
	path := "GET /volume/v3/types/" + field(t, c.expect("admin", "POST /volume/v3/types",
		`{"volume_type":{"name":"gold","extra_specs":{"multiattach":"<is> True","volume_backend_name":"local","note":"private"}}}`, 200, ""), "volume_type", "id")
	for _, token := range []string{"demo", "viewer"} {
		for _, request := range []string{path, path + "/extra_specs", "GET /volume/v3/types"} {
			if answer := c.expect(token, request, "", 200, "multiattach"); regexp.MustCompile("note|volume_backend_name|qos_specs_id").MatchString(answer) {
				t.Errorf("%s shows %s", request, answer)
			}
		}
		c.expect(token, path+"/extra_specs/multiattach", "", 200, "True")
		c.expect(token, path+"/extra_specs/note", "", 404, "")
		c.expect(token, path+"/encryption", "", 403, "")
		c.expect(token, path+"/encryption/cipher", "", 403, "")
	}
	c.expect("admin", path, "", 200, "private")
	for token, found := range map[string]bool{"admin": true, "demo": false} {
		if status, answer := c.send(token, "GET", "/volume/v3/types?extra_specs=%7B%22note%22:%22private%22%7D", "", "volume 3.52"); status != 200 || strings.Contains(answer, "gold") != found {
			t.Errorf("the filter gives %s %d %s", token, status, answer)
		}
	}
}

// An administrator's backup belongs to the volume's project.
func TestBackup_ByAnAdministratorIsTheProjects(t *testing.T) {
	c := newRestoreCloud(t)
	volume := c.mine("/volume/v3/volumes", `{"volume":{"size":1}}`)
	made := c.expect("admin", "POST /volume/v3/backups", fmt.Sprintf(`{"backup":{"volume_id":%q}}`, volume), 202, "")
	c.expect("demo", "GET /volume/v3/backups", "", 200, field(t, made, "backup", "id"))
}

// Neutron validates a body before it applies its policy.
func TestNeutron_InvalidBodyComesBeforeThePolicy(t *testing.T) {
	c := newRestoreCloud(t)
	const policies = "/network/v2.0/qos/policies"
	id := field(t, c.expect("admin", "POST "+policies, `{"policy":{"name":"p"}}`, 201, ""), "policy", "id")
	long := fmt.Sprintf(`{"name":%q}}`, strings.Repeat("n", 256))
	c.expect("demo", "POST "+policies, `{"policy":`+long, 400, "")
	c.expect("demo", "PUT "+policies+"/"+id, `{"policy":`+long, 400, "")
	c.expect("demo", "POST /network/v2.0/log/logs", `{"log":`+long, 400, "")
	c.expect("demo", "POST "+policies+"/"+id+"/bandwidth_limit_rules", `{"bandwidth_limit_rule":{"max_kbps":"fast"}}`, 400, "")
	c.expect("demo", "POST "+policies, `{"policy":{"name":"p"}}`, 403, "")
	c.expect("demo", "PUT "+policies+"/"+id, `{"policy":{"name":"p"}}`, 404, "")
}

func TestPort_MulticastMACIsNamed(t *testing.T) {
	c := newRestoreCloud(t)
	port := c.mine("/network/v2.0/ports", fmt.Sprintf(`{"port":{"network_id":%q}}`, c.network("demo")))
	c.expect("admin", "PUT /network/v2.0/ports/"+port, `{"port":{"mac_address":"01:00:5e:00:00:01"}}`, 400, "multicast")
}
