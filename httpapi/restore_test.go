package httpapi_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/compute"
	"github.com/kilonova/kilonova/httpapi/network"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/httpapi/volume"
)

// restoreCloud serves restores, and stands in for the nodes and for the target.
type restoreCloud struct {
	*estate
	manifests map[string]cluster.Backup
}

func (*restoreCloud) Members() map[cluster.NodeID]clusterapi.Member { return nil }

func (c *restoreCloud) Describe(_ context.Context, _ *cluster.BackupTarget, manifest string) (*cluster.Backup, error) {
	if b, ok := c.manifests[manifest]; ok {
		return &b, nil
	}
	return nil, cluster.Errorf(cluster.Invalid, "no such manifest")
}

func newRestoreCloud(t *testing.T) *restoreCloud {
	b := resttest.NewCloud(t)
	c := &restoreCloud{estate: &estate{Cloud: b, t: t}, manifests: map[string]cluster.Backup{}}
	c.handler = httpapi.New(httpapi.Config{
		Compute: compute.Router(compute.Config{Backend: b, Verifier: b, Log: quiet()}),
		Network: network.Router(network.Config{Backend: b, Verifier: b}),
		Volume:  volume.Router(volume.Config{Backend: b, Verifier: b, Node: b.Node.ID, Manifests: c}),
		Cluster: clusterapi.Router(clusterapi.Config{Backend: b, Verifier: b, Members: c}), Log: quiet(),
	})
	c.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{
		ID: "t", Name: "t", Dir: "/srv/t", RecoveryKey: "the-recovery-key", Repository: "repository", Home: b.Node.ID,
	}})
	return c
}

// expect sends a request whose answer must have the status and contain the words.
func (c *restoreCloud) expect(token, request, body string, status int, words string) string {
	c.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	code, answer := c.send(token, method, path, body, "volume 3.47")
	if code != status || !strings.Contains(answer, words) {
		c.t.Fatalf("%s %s as %s: %d %s, want %d and %q", request, body, token, code, answer, status, words)
	}
	return answer
}

// complete creates a backup, and reports it complete as its node would.
func (c *restoreCloud) complete(o *cluster.CreateBackup) string {
	o.ID = cluster.BackupID(rest.NewUUID())
	c.Must(o)
	c.Must(&cluster.StartBackup{ID: o.ID, Node: c.Node.ID, Manifest: string(o.ID)})
	b, _ := c.Local().Backup(o.ID)
	done := &cluster.ReportBackup{ID: o.ID, Manifest: string(o.ID), Done: true}
	for _, d := range c.Local().PlanBackup(b).Disks {
		done.Disks = append(done.Disks, cluster.BackupDisk{Name: d.Name, Bytes: d.Bytes})
	}
	c.Must(done)
	b, _ = c.Local().Backup(o.ID)
	c.manifests[done.Manifest] = *b
	return string(o.ID)
}

func (c *restoreCloud) endRestores(report cluster.ReportBackupRestore) {
	for _, r := range slices.Collect(c.Local().BackupRestoresOn(c.Node.ID)) {
		if !r.Abandoned {
			o := report
			o.ID, o.Node = r.ID, r.Node
			c.Must(&o)
		}
	}
}

// field returns a string in a JSON object of objects.
func field(t *testing.T, answer, object, name string) string {
	t.Helper()
	var all map[string]map[string]any
	if err := json.Unmarshal([]byte(answer), &all); err != nil {
		t.Fatal(err)
	}
	text, _ := all[object][name].(string)
	return text
}

func TestRestoreVolume_FollowsCinder(t *testing.T) {
	c := newRestoreCloud(t)
	c.AllowPlainVolumeKeys()
	saved := c.mine("/volume/v3/volumes", `{"volume":{"size":2,"name":"data","metadata":{"a":"saved"},"volume_type":"local-encrypted"}}`)
	c.Must(&cluster.UpdateVolume{ID: cluster.VolumeID(saved), Bootable: new(true)})
	backup := c.complete(&cluster.CreateBackup{Volume: cluster.VolumeID(saved)})
	restore := "POST /volume/v3/backups/" + backup + "/restore"
	into := func(id string) string { return fmt.Sprintf(`{"restore":{"volume_id":%q}}`, id) }

	made := field(t, c.expect("demo", restore, `{"restore":{}}`, 202, `"data"`), "restore", "volume_id")
	c.expect("demo", "GET /volume/v3/volumes/"+made, "", 200, "restoring-backup")
	c.expect("demo", "DELETE /cluster/v1/backups/"+backup, "", 400, "being restored")
	c.expect("demo", restore, into(made), 400, "must be available")
	c.expect("demo", restore, into(c.mine("/volume/v3/volumes", `{"volume":{"size":1}}`)), 400, "too small")
	existing := c.mine("/volume/v3/volumes", `{"volume":{"size":3,"metadata":{"b":"replaced"}}}`)
	c.expect("demo", restore, into(existing), 202, existing)
	created := field(t, c.expect("demo", "POST /volume/v3/volumes", fmt.Sprintf(`{"volume":{"backup_id":%q}}`, backup), 202, ""), "volume", "id")
	c.endRestores(cluster.ReportBackupRestore{Done: true})
	for id, encrypted := range map[string]bool{made: true, existing: false, created: true} {
		v, _ := c.Local().Volume(cluster.VolumeID(id))
		if v.Status != cluster.VolumeAvailable || !v.Traits.Bootable || v.Metadata["a"] != "saved" || v.Metadata["b"] != "" || v.Traits.Encrypted != encrypted {
			t.Errorf("volume %s is %s, with %+v and the metadata %v", id, v.Status, v.Traits, v.Metadata)
		}
	}

	reset := "POST /volume/v3/volumes/" + existing + "/action"
	c.expect("demo", restore, into(existing), 202, "")
	c.endRestores(cluster.ReportBackupRestore{Error: "the backup is damaged", Detail: "/srv/t/chunks/1"})
	c.expect("demo", "GET /volume/v3/messages/"+existing, "", 200, "keeps its earlier data: the backup is damaged")
	c.expect("demo", reset, `{"os-reset_status":{"status":"error"}}`, 403, "")
	c.expect("demo", reset, `{"os-reset_status":{"status":"available"}}`, 202, "")
	c.expect("demo", reset, `{"os-reset_status":{"status":"available"}}`, 403, "")
}

// Neither another project nor a reader can use a backup, and a member cannot write it into another project.
func TestRestore_StaysInItsProject(t *testing.T) {
	c := newRestoreCloud(t)
	backup := c.complete(&cluster.CreateBackup{Volume: cluster.VolumeID(c.mine("/volume/v3/volumes", `{"volume":{"size":1}}`))})
	theirs := field(t, c.expect("other", "POST /volume/v3/volumes", `{"volume":{"size":1}}`, 202, ""), "volume", "id")
	for _, api := range []string{"/volume/v3", "/cluster/v1"} {
		c.expect("other", "POST "+api+"/backups/"+backup+"/restore", `{"restore":{}}`, 404, "")
		c.expect("viewer", "POST "+api+"/backups/"+backup+"/restore", `{"restore":{}}`, 403, "")
	}
	c.expect("other", "POST /volume/v3/volumes", fmt.Sprintf(`{"volume":{"backup_id":%q}}`, backup), 404, "")
	c.expect("demo", "POST /volume/v3/backups/"+backup+"/restore", fmt.Sprintf(`{"restore":{"volume_id":%q}}`, theirs), 404, "")
	c.expect("demo", "POST /cluster/v1/backups/"+backup+"/restore", `{"restore":{"project":"other"}}`, 404, "")
	c.expect("demo", "GET /volume/v3/backups/"+backup+"/export_record", "", 403, "")
	c.expect("demo", "POST /volume/v3/backups/import_record", `{}`, 403, "")
	made := c.expect("admin", "POST /cluster/v1/backups/"+backup+"/restore", `{"restore":{"project":"other"}}`, 202, "")
	c.expect("other", "GET /volume/v3/volumes/"+field(t, made, "restore", "volume_id"), "", 200, "")
}

// As in Tempest, an exported record is imported under another ID.
func TestImportRecord_UnderAnotherID(t *testing.T) {
	c := newRestoreCloud(t)
	backup := c.complete(&cluster.CreateBackup{Volume: cluster.VolumeID(c.mine("/volume/v3/volumes", `{"volume":{"size":1}}`))})
	exported := c.expect("admin", "GET /volume/v3/backups/"+backup+"/export_record", "", 200, "cinder.backup.drivers")
	record, _ := base64.StdEncoding.DecodeString(field(t, exported, "backup-record", "backup_url"))
	if strings.Contains(string(record), "the-recovery-key") {
		t.Errorf("the record holds the key: %s", record)
	}
	changed := func(old, new string) string {
		url := base64.StdEncoding.EncodeToString([]byte(strings.Replace(string(record), old, new, 1)))
		return fmt.Sprintf(`{"backup-record":{"backup_service":%q,"backup_url":%q}}`, field(t, exported, "backup-record", "backup_service"), url)
	}
	const request = "POST /volume/v3/backups/import_record"
	id := rest.NewUUID()
	c.expect("admin", request, exported, 400, "already exists")
	c.expect("admin", request, changed("{", "["), 400, "decode")
	c.expect("admin", request, changed(backup, id), 201, id)
	c.expect("demo", "GET /cluster/v1/backups/"+id, "", 404, "")
	c.expect("admin", "POST /volume/v3/backups/"+id+"/restore", `{"restore":{}}`, 202, id)
}

// savedServer backs up a running server of demo on the network lan, with the security group web.
func (c *restoreCloud) savedServer() (backup string, in *cluster.Instance, port *cluster.Port) {
	settings := c.Local().Settings()
	settings.NeutronDefaults = true // Networks are private, so their subnets may overlap.
	c.Must(&cluster.PutSettings{Settings: settings})
	lan := c.network("demo")
	c.mine("/network/v2.0/security-groups", `{"security_group":{"name":"web"}}`)
	image := cluster.ImageID(rest.NewUUID())
	c.Must(&cluster.PutImage{Image: cluster.Image{ID: image, Status: cluster.ImageActive, Visibility: cluster.Public,
		Format: cluster.ImageFormat{Disk: "raw", Container: "bare"}, Data: &cluster.ImageData{Root: cluster.Hash{1}, Size: 1}}})
	c.Must(&cluster.PutFlavor{Flavor: cluster.Flavor{ID: "1", Name: "small", VCPUs: 1, MemoryMiB: 64, DiskGiB: 2, RxTxFactor: 1}})
	c.Must(&cluster.PutFlavor{Flavor: cluster.Flavor{ID: "2", Name: "tiny", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1, RxTxFactor: 1}})
	id := cluster.InstanceID(c.mine("/compute/v2.1/servers", fmt.Sprintf(`{"server":{"name":"vm","imageRef":%q,"flavorRef":"1",
		"networks":[{"uuid":%q,"fixed_ip":"10.1.0.77"}],"security_groups":[{"name":"web"}]}}`, image, lan)))
	if in, _ = c.Local().Instance(id); in.Node == "" {
		c.Must(&cluster.PlaceInstance{ID: id, Generation: in.Generation, Epoch: in.Epoch, Node: c.Node.ID})
		in, _ = c.Local().Instance(id)
	}
	c.Must(&cluster.ReportInstances{Node: c.Node.ID, Reports: []cluster.InstanceReport{{ID: id, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning}}})
	port, _ = c.Local().Port(in.Ports[0])
	return c.complete(&cluster.CreateBackup{Server: id}), in, port
}

func (c *restoreCloud) network(token string) string {
	id := field(c.t, c.expect(token, "POST /network/v2.0/networks", `{"network":{"name":"lan"}}`, 201, ""), "network", "id")
	c.expect(token, "POST /network/v2.0/subnets", fmt.Sprintf(`{"subnet":{"network_id":%q,"ip_version":4,"cidr":"10.1.0.0/24"}}`, id), 201, "")
	return id
}

// A restored server gets the saved MAC and address only where they are free. In another project, its
// network and security group are found by their names.
func TestRestoreServer_FindsItsNetworks(t *testing.T) {
	c := newRestoreCloud(t)
	backup, original, was := c.savedServer()
	request := "POST /cluster/v1/backups/" + backup + "/restore"
	restored := func(token, how string) *cluster.Port {
		t.Helper()
		id := field(t, c.expect(token, request, `{"restore":{`+how+`}}`, http.StatusAccepted, ""), "restore", "server_id")
		in, _ := c.Local().Instance(cluster.InstanceID(id))
		p, _ := c.Local().Port(in.Ports[0])
		return p
	}
	if p := restored("demo", ""); p.MAC == was.MAC || p.FixedIPs[0] == was.FixedIPs[0] || !slices.Equal(p.Groups, was.Groups) {
		t.Errorf("beside the original, the port is %+v", p)
	}
	c.expect("demo", request, `{"restore":{"flavor":"tiny"}}`, 400, "needs 2 GiB")
	c.expect("demo", request, `{"restore":{"networks":[7]}}`, 400, "Each entry")
	c.expect("demo", request, `{"restore":{"replace":true,"name":"x"}}`, 400, "keeps its name")
	c.Must(&cluster.UpdateInstance{ID: original.ID, Locked: new("owner")})
	c.expect("demo", request, `{"restore":{"replace":true}}`, 409, "locked")

	c.Must(&cluster.DeleteInstance{ID: original.ID})
	c.Must(&cluster.ForgetInstance{ID: original.ID})
	c.expect("demo", request, `{"restore":{"replace":true}}`, 409, "no longer exists")
	if p := restored("demo", ""); p.MAC != was.MAC || p.FixedIPs[0] != was.FixedIPs[0] {
		t.Errorf("after the original is gone, the port is %+v", p)
	}
	c.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: c.Projs["demo"], Limits: map[cluster.QuotaName]int64{cluster.QuotaInstances: 2}}})
	c.expect("demo", request, `{"restore":{}}`, 403, "Quota exceeded")

	c.expect("admin", request, `{"restore":{"project":"other"}}`, 400, "Create a network with that name")
	theirs := c.network("other")
	c.expect("admin", request, `{"restore":{"project":"other"}}`, 400, "security groups named")
	c.expect("demo", request, fmt.Sprintf(`{"restore":{"networks":[%q]}}`, theirs), 400, "could not be found")
	p := restored("admin", `"project":"other","security_groups":["default"]`)
	if string(p.Network) != theirs || p.Project != c.Projs["other"] || p.FixedIPs[0].Address != "10.1.0.77" {
		t.Errorf("in the other project, the port is %+v", p)
	}
}
