package compute_test

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A template keeps each NIC's groups and the UEFI variables, but not the TPM or the user data. It
// cannot be used before it is complete, or by another project.
func TestTemplate_KeepsTheHardwareButNotTheIdentity(t *testing.T) {
	l := newLab(t)
	front, _ := l.addNetwork("front", "demo", "10.7.0.0/24")
	back, _ := l.addNetwork("back", "demo", "10.8.0.0/24")
	group := cluster.SecurityGroupID(l.securityGroup("demo", "db"))
	id := l.server("demo", "gold", object{
		"networks": []object{{"uuid": front}, {"uuid": back}}, "user_data": "c2VjcmV0", "metadata": object{"role": "db", cluster.KeyShutdownTimeout: "5"},
		"kilonova:image_properties": object{"hw_firmware_type": "uefi"},
	})
	in := l.instance(id)
	port, _ := l.Local().Port(in.Ports[1])
	port = port.Clone()
	port.SetSecurityGroups([]cluster.SecurityGroupID{group})
	l.Must(&cluster.PutPort{Port: *port})
	l.Must(&cluster.SaveFirmwareState{ID: id, Node: in.Node, Epoch: in.Epoch,
		State: cluster.FirmwareState{Loader: "/ovmf", Variables: []byte("boot entries"), TPM: []byte("keys")}})

	template := l.act("demo", "2.90", id, object{"createTemplate": object{"name": "base"}}).want(202).text("image_id")
	request := object{"kilonova:template": template, "imageRef": nil, "flavorRef": nil, "networks": nil}
	l.do("demo", "2.90", "POST", "/servers", l.request("early", request)).fails(409, "not ready")
	base, _ := l.Local().Image(l.image)
	l.change(cluster.ImageID(template), func(i *cluster.Image) { i.Status, i.Data = cluster.ImageActive, base.Data })
	l.do("other", "2.90", "POST", "/servers", l.request("foreign", request)).fails(400, "could not be found")
	l.do("demo", "2.90", "POST", "/servers", l.request("both", object{"kilonova:template": template})).fails(400, "takes no imageRef")

	made := l.instance(l.create("demo", "copy", request))
	if len(made.Ports) != 2 || made.Spec.UserData != nil || len(made.Spec.Metadata) != 1 || made.Spec.Flavor.ID != in.Spec.Flavor.ID {
		t.Fatalf("the server is %+v", made)
	}
	if p, _ := l.Local().Port(made.Ports[1]); p.Network != back || p.MAC == port.MAC || !p.AutoDelete || p.SecurityGroups()[0] != group {
		t.Errorf("its second port is %+v", p)
	}
	if f, _ := l.Local().FirmwareState(made.ID); string(f.Variables) != "boot entries" || f.TPM != nil {
		t.Errorf("its firmware state is %+v", f)
	}

	request["security_groups"] = []object{{"name": "db"}}
	made = l.instance(l.create("demo", "filtered", request))
	if p, _ := l.Local().Port(made.Ports[0]); p.SecurityGroups()[0] != group {
		t.Errorf("with a group that is named, the first port is %+v", p)
	}
}

// The snapshots of a template's volumes stay in its project when the saved server moves to another.
func TestTemplate_OutlastsAMoveOfItsServer(t *testing.T) {
	l := newLab(t)
	volume := l.volume("demo", "local", nil)
	id := l.create("demo", "gold", object{"networks": "none", "block_device_mapping_v2": []object{
		{"uuid": l.image, "source_type": "image", "destination_type": "local", "boot_index": 0},
		{"uuid": volume, "source_type": "volume", "destination_type": "volume"},
	}})
	l.settle()
	l.boot(id)
	l.settle()
	l.shutOff(id)
	template := l.act("demo", "2.90", id, object{"createTemplate": object{"name": "base"}}).want(202).text("image_id")
	report := &cluster.ReportVolumes{Node: l.Node.ID}
	for n := range l.Local().SnapshotsOf(volume) {
		report.Snapshots = append(report.Snapshots, cluster.SnapshotReport{ID: n.ID, Generation: n.Generation, Format: "qcow2"})
	}
	l.Must(report)
	l.carryOn(id, nil)

	other, _ := l.Local().Project(l.Projs["other"])
	if notes := strings.Join(l.Local().TransferNotes(l.instance(id), other), " "); !strings.Contains(notes, "The template base stays in project demo") {
		t.Errorf("the notes are %q", notes)
	}
	l.Must(&cluster.TransferInstance{ID: id, Project: l.Projs["other"]})
	if v, _ := l.Local().Volume(volume); v.Project != l.Projs["other"] {
		t.Errorf("the volume is in project %s", v.Project)
	}
	if n, _ := l.Local().Snapshot(report.Snapshots[0].ID); n.Project != l.Projs["demo"] {
		t.Errorf("the template's snapshot is in project %s", n.Project)
	}
	l.create("demo", "copy", object{"kilonova:template": template, "imageRef": nil, "flavorRef": nil, "networks": nil})
}

// A server that is installed on a volume has its installer in a drive, from which it can be ejected.
func TestCreate_InstallerOfAVolumeIsInADrive(t *testing.T) {
	l := newLab(t)
	iso := l.addISO()
	request := func(image cluster.ImageID) object {
		return object{"imageRef": "", "block_device_mapping_v2": []object{
			{"source_type": "blank", "destination_type": "volume", "volume_size": 2, "boot_index": 0},
			{"source_type": "image", "destination_type": "local", "device_type": "cdrom", "boot_index": 1, "uuid": image},
		}}
	}
	l.do("demo", "2.90", "POST", "/servers", l.request("bad", request(l.image))).fails(400, "disk format iso")
	id := l.create("demo", "new", request(iso))
	l.settle()
	l.boot(id)
	if drives := l.instance(id).Drives(); len(drives) != 1 || drives[0].Medium.Image != iso {
		t.Errorf("the drives are %+v", drives)
	}
	if disks := l.Local().DisksOf(l.instance(id)); !disks[0].Volume || disks[1].Volume || !disks[1].CDROM || disks[1].BootOrder != 2 {
		t.Errorf("the disks are %+v", disks)
	}
	l.act("demo", "2.90", id, object{"ejectMedium": object{}}).want(202)
}
