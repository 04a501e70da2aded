package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// ownedServer is a running server of demo with a key, user data and a start order, and with a snapshot
// and a backup. The project other has a network of another name.
type ownedServer struct {
	*restoreCloud
	id               cluster.InstanceID
	image            cluster.ImageID
	snapshot, backup string
}

func newOwnedServer(t *testing.T) *ownedServer {
	c := &ownedServer{restoreCloud: newRestoreCloud(t)}
	_, first, port := c.savedServer()
	c.image = first.Spec.Image
	c.expect("admin", "PUT /network/v2.0/networks/"+c.network("other"), `{"network":{"name":"theirs"}}`, 200, "")
	c.expect("demo", "POST /compute/v2.1/os-keypairs", `{"keypair":{"name":"red","public_key":
		"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"}}`, 200, "")
	c.id = cluster.InstanceID(c.mine("/compute/v2.1/servers", fmt.Sprintf(`{"server":{"name":"owned","imageRef":%q,"flavorRef":"1",
		"networks":[{"uuid":%q}],"key_name":"red","user_data":"c2VjcmV0"}}`, c.image, port.Network)))
	in := c.server(string(c.id))
	if in.Node == "" {
		c.Must(&cluster.PlaceInstance{ID: c.id, Generation: in.Generation, Epoch: in.Epoch, Node: c.Node.ID})
		in = c.server(string(c.id))
	}
	c.Must(&cluster.ReportInstances{Node: c.Node.ID, Reports: []cluster.InstanceReport{{ID: c.id, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning}}})
	c.expect("admin", "POST /compute/v2.1/servers/"+string(c.id)+"/metadata", `{"metadata":{"kilonova:start_order":"1","kilonova:start_delay":"60"}}`, 200, "")
	c.backup, c.snapshot = c.complete(&cluster.CreateBackup{Server: c.id}), rest.NewUUID()
	c.Must(&cluster.CreateServerSnapshot{ID: c.snapshot, Server: c.id, Name: "before"})
	n, _ := c.Local().ServerSnapshot(c.snapshot)
	c.Must(&cluster.ReportServerSnapshot{ID: n.ID, At: n.Files.At, Started: true})
	c.Must(&cluster.ReportServerSnapshot{ID: n.ID, At: n.Files.At, Done: true, Bytes: []int64{n.Disks[0].Bytes}})
	return c
}

func (c *ownedServer) server(id string) *cluster.Instance {
	in, _ := c.Local().Instance(cluster.InstanceID(id))
	return in
}

// stop shuts the server down, which a move needs because of its user data.
func (c *ownedServer) stop() {
	c.expect("demo", "POST /compute/v2.1/servers/"+string(c.id)+"/action", `{"os-stop":null}`, 202, "")
	in := c.server(string(c.id))
	c.Must(&cluster.ReportInstances{Node: c.Node.ID, Reports: []cluster.InstanceReport{{ID: c.id, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerShutdown}}})
}

// made sends a request for a clone or a restore, and returns the new server.
func (c *ownedServer) made(token, request, body, words string) *cluster.Instance {
	c.t.Helper()
	return c.server(field(c.t, c.expect(token, request, body, 202, words), "restore", "server_id"))
}

func (c *ownedServer) changeFlavor(change func(*cluster.Flavor)) {
	f, _ := c.Local().Flavor("1")
	f = f.Clone()
	change(f)
	c.Must(&cluster.PutFlavor{Flavor: *f})
}

func (c *ownedServer) changeImage(change func(*cluster.Image)) {
	i, _ := c.Local().Image(c.image)
	i = i.Clone()
	change(i)
	c.Must(&cluster.PutImage{Image: *i})
}

// A move is refused for what a creation in the project would be, and its preview says the same.
func TestTransfer_IsCheckedLikeACreation(t *testing.T) {
	c := newOwnedServer(t)
	c.stop()
	path, other := "/cluster/v1/instances/"+string(c.id)+"/transfer", c.Projs["other"]
	refused := func(status int, words string) {
		t.Helper()
		before := c.Local().Index()
		if answer := c.expect("admin", "GET "+path+"?project=other&network=theirs", "", 200, words); !strings.Contains(answer, `"refusal"`) || c.Local().Index() != before {
			t.Errorf("the preview is %s, or has changed the state", answer)
		}
		c.expect("admin", "POST "+path, `{"transfer":{"project":"other","network":"theirs"}}`, status, words)
	}
	c.changeFlavor(func(f *cluster.Flavor) { f.Private, f.Access = true, []cluster.ProjectID{c.Projs["demo"]} })
	refused(409, "cannot use the flavor small")
	c.changeFlavor(func(f *cluster.Flavor) { f.Access = []cluster.ProjectID{other} })
	c.changeImage(func(i *cluster.Image) { i.Owner, i.Visibility = c.Projs["demo"], cluster.Shared })
	refused(409, "cannot use the image")
	c.changeImage(func(i *cluster.Image) { i.Visibility = cluster.Community })
	for _, name := range []cluster.QuotaName{cluster.QuotaMetadataItems, cluster.QuotaCores} {
		c.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: other, Limits: map[cluster.QuotaName]int64{name: 0}}})
		refused(403, "quota for "+string(name))
		c.Must(&cluster.DeleteQuota{Project: other})
	}
	if answer := c.expect("admin", "GET "+path+"?project=other&network=theirs", "", 200, "key pair red, user data"); strings.Contains(answer, `"refusal"`) {
		t.Errorf("the preview is %s", answer)
	}
}

// Neither the moved server nor what is made from its earlier snapshot and backup has the former
// project's key or user data, and all are on the new network.
func TestTransfer_LeavesTheKeyAndUserDataBehind(t *testing.T) {
	c := newOwnedServer(t)
	c.stop()
	c.expect("admin", "POST /cluster/v1/instances/"+string(c.id)+"/transfer", `{"transfer":{"project":"other","network":"theirs"}}`, 200, "key pair red")
	check := func(in *cluster.Instance) {
		t.Helper()
		port, _ := c.Local().Port(in.Ports[0])
		if n, _ := c.Local().Network(port.Network); in.Spec.OwnerData()+in.Spec.PublicKey+in.Spec.AdminPass != "" || n.Name != "theirs" {
			t.Errorf("server %s is on the network %s with %+v", in.Spec.Name, n.Name, in.Spec)
		}
	}
	check(c.server(string(c.id)))
	check(c.made("other", "POST /cluster/v1/server-snapshots/"+c.snapshot+"/clone", `{"clone":{"name":"clone"}}`, ""))
	c.Must(&cluster.DeleteInstance{ID: c.id})
	c.Must(&cluster.ForgetInstance{ID: c.id})
	check(c.made("other", "POST /cluster/v1/backups/"+c.backup+"/restore", `{"restore":{}}`, ""))
	if err := c.Local().Verify(); err != nil {
		t.Error(err)
	}
}

// A restore into another project is checked like a move, apart from what the administrator names.
func TestRestore_ForAnotherProject(t *testing.T) {
	c := newOwnedServer(t)
	request, body := "POST /cluster/v1/backups/"+c.backup+"/restore", `{"restore":{"project":"other","networks":["theirs"]%s}}`
	c.changeFlavor(func(f *cluster.Flavor) { f.Private = true })
	c.expect("admin", request, fmt.Sprintf(body, ""), 403, "may not use the flavor small")
	if in := c.made("admin", request, fmt.Sprintf(body, `,"flavor":"small"`), "key pair red, user data"); in.Spec.OwnerData() != "" || len(in.Spec.Metadata) > 0 {
		t.Errorf("in the other project, the server has %+v", in.Spec)
	}
	if in := c.made("admin", request, `{"restore":{}}`, ""); in.Spec.KeyName != "red" || len(in.Spec.Metadata) != 2 {
		t.Errorf("in its own project, the server has %+v", in.Spec)
	}
}

// A member's clone or restore has no start order, unless it takes the place of a server that has one.
func TestClone_DropsWhatOnlyAdministratorsSet(t *testing.T) {
	c := newOwnedServer(t)
	restore := "POST /cluster/v1/backups/" + c.backup + "/restore"
	for request, body := range map[string]string{
		"POST /cluster/v1/server-snapshots/" + c.snapshot + "/clone": `{"clone":{"name":"clone","networks":["lan"],"flavor":"small"}}`, restore: `{"restore":{}}`,
	} {
		if in := c.made("demo", request, body, cluster.KeyStartOrder); len(in.Spec.Metadata) > 0 || in.Spec.KeyName != "red" {
			t.Errorf("%s gives %+v", request, in.Spec)
		}
	}
	c.expect("demo", "POST /compute/v2.1/servers/"+string(c.id)+"/action", `{"os-stop":null}`, 202, "")
	in := c.server(string(c.id))
	c.Must(&cluster.ReportInstances{Node: c.Node.ID, Reports: []cluster.InstanceReport{{ID: c.id, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerShutdown}}})
	if in := c.made("demo", restore, `{"restore":{"take_place":true}}`, ""); in.Spec.Metadata[cluster.KeyStartOrder] != "1" {
		t.Errorf("the successor has the metadata %v", in.Spec.Metadata)
	}
}

// A volume of a private type cannot be handed to a project that lacks the type.
func TestVolumeTransfer_NeedsTheType(t *testing.T) {
	c := newRestoreCloud(t)
	c.Must(&cluster.PutVolumeType{Type: cluster.VolumeType{ID: rest.NewUUID(), Name: "vip", Private: true, Projects: []cluster.ProjectID{c.Projs["demo"]}}})
	id := c.mine("/volume/v3/volumes", `{"volume":{"size":1,"volume_type":"vip"}}`)
	offer := c.expect("demo", "POST /volume/v3/os-volume-transfer", fmt.Sprintf(`{"transfer":{"volume_id":%q}}`, id), 202, "")
	c.expect("other", "POST /volume/v3/os-volume-transfer/"+field(t, offer, "transfer", "id")+"/accept",
		fmt.Sprintf(`{"accept":{"auth_key":%q}}`, field(t, offer, "transfer", "auth_key")), 403, "cannot use the type")
}

// A member learns neither how full a private pool is, nor the name of a host.
func TestDiskMove_RefusalSuitsItsReader(t *testing.T) {
	c := newOwnedServer(t)
	c.expect("demo", "POST /cluster/v1/disk-moves", `{"server":"vm","pool":"shared"}`, 409, "The host does not have")
	c.expect("admin", "POST /cluster/v1/disk-moves", `{"server":"`+string(c.id)+`","pool":"shared"}`, 409, "The node node-1 does not have")
	c.Must(&cluster.AddStoragePool{Name: "vip", PoolKind: cluster.PoolDir, TypeID: rest.NewUUID(),
		Directories: []cluster.PoolDirectory{{Node: c.Node.ID, Path: "/srv/vip", ID: rest.NewUUID()}}})
	kind, _ := c.Local().VolumeType("vip")
	kind = kind.Clone()
	kind.Private = true
	c.Must(&cluster.PutVolumeType{Type: *kind})
	c.expect("demo", "POST /cluster/v1/disk-moves", `{"server":"vm","pool":"vip"}`, 403, "no volume type that the project may use")
}
