package compute_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// volume makes a volume in a project.
func (l *lab) volume(project, kind string, source *cluster.VolumeSource) cluster.VolumeID {
	l.t.Helper()
	id := cluster.VolumeID(rest.NewUUID())
	l.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: id, Project: l.Projs[project], User: l.Users["demo"], Name: "v", SizeGiB: 9, Type: kind, Source: source}})
	return id
}

// settle says as the node that files are made, and that guests have what they shall have.
func (l *lab) settle() {
	l.t.Helper()
	view := l.Local()
	r := &cluster.ReportVolumes{Node: l.Node.ID}
	for v := range view.VolumesOn(l.Node.ID) {
		r.Volumes = append(r.Volumes, cluster.VolumeReport{ID: v.ID, Generation: v.Generation, SizeGiB: v.SizeGiB})
	}
	for v := range view.VolumesMoving() {
		for _, a := range v.Attachments {
			if in, ok := view.Instance(a.Instance); ok {
				r.Attachments = append(r.Attachments, cluster.AttachmentReport{Volume: v.ID, Instance: in.ID, Epoch: in.Epoch,
					Attached: a.State == cluster.Attaching, Detached: a.State == cluster.Detaching})
			}
		}
	}
	l.Must(r)
}

// A volume is attached to a running server and detached from it, in the shapes of Nova at each microversion.
func TestVolumes_AreAttachedAndDetached(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "s", nil)
	v := l.volume("demo", "local", nil)
	path := "/servers/" + string(id) + "/os-volume_attachments"
	made := l.do("demo", "2.89", "POST", path, object{"volumeAttachment": object{"volumeId": v, "device": nil}}).want(200)
	if got := made.text("volumeAttachment", "device"); got != "/dev/vdb" {
		t.Errorf("device %s", got)
	}
	l.settle()
	if got := l.do("demo", "2.1", "GET", path, nil).want(200).text("volumeAttachments", 0, "id"); got != string(v) {
		t.Errorf("id %s", got)
	}
	if got := l.do("demo", "2.92", "GET", path+"/"+string(v), nil).want(200).text("volumeAttachment", "attachment_id"); got == "" {
		t.Error("no attachment_id")
	}
	if n := l.do("demo", "2.92", "GET", "/servers/"+string(id), nil).want(200).count("server", "os-extended-volumes:volumes_attached"); n != 1 {
		t.Errorf("%d volumes", n)
	}
	l.do("demo", "2.85", "PUT", path+"/"+string(v), object{"volumeAttachment": object{"volumeId": v, "delete_on_termination": true}}).want(202)
	if rec, _ := l.Local().Volume(v); !rec.Attachments[0].DeleteOnTermination {
		t.Error("it does not go with its server")
	}
	l.do("demo", "2.89", "POST", path, object{"volumeAttachment": object{"volumeId": v}}).fails(400, "already attached")
	l.do("demo", "2.89", "DELETE", path+"/"+string(v), nil).want(202)
	if n := l.do("demo", "2.1", "GET", path, nil).want(200).count("volumeAttachments"); n != 1 {
		t.Errorf("%d volumes while the guest has not let go of it", n)
	}
	l.settle()
	if n := l.do("demo", "2.1", "GET", path, nil).want(200).count("volumeAttachments"); n != 0 {
		t.Errorf("%d volumes after that", n)
	}
	l.do("demo", "2.89", "DELETE", path+"/"+string(v), nil).fails(404, "is not attached to volume")
	if rec, _ := l.Local().Volume(v); rec.Status != cluster.VolumeAvailable {
		t.Errorf("status %s", rec.Status)
	}
}

// Nova puts another volume in the place of one that a server has for Cinder alone, while that moves it. No volume here ever moves so.
func TestVolumes_AreSwappedForCinderAlone(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "s", nil)
	v, other := l.volume("demo", "local", nil), l.volume("demo", "local", nil)
	path := "/servers/" + string(id) + "/os-volume_attachments"
	l.do("demo", "", "POST", path, object{"volumeAttachment": object{"volumeId": v}}).want(200)
	for version, with := range map[string]cluster.VolumeID{"2.1": v, "2.84": other, "2.85": other, "2.96": other} {
		swap := func(token string) *answer {
			return l.do(token, version, "PUT", path+"/"+string(v), object{"volumeAttachment": object{"volumeId": with}})
		}
		swap("demo").fails(403, "os-volumes-attachments:swap")
		swap("admin").fails(409, "volume "+string(v)+" is not migrating; this API should only be called by Cinder")
	}
}

// Of an attachment only one thing changes. A client may send back the others as they are.
func TestVolumes_AttachmentsStayWhatTheyAre(t *testing.T) {
	l := newLab(t)
	id, v := l.server("demo", "s", nil), l.volume("demo", "local", nil)
	path := "/servers/" + string(id) + "/os-volume_attachments"
	l.do("demo", "2.85", "POST", path, object{"volumeAttachment": object{"volumeId": v, "tag": "data", "delete_on_termination": true}}).want(200)
	update := func(key string, value any) *answer {
		same := object{"volumeId": v, "id": v, "serverId": id, "device": "/dev/vdb", "tag": "data"}
		same[key] = value
		return l.do("demo", "2.85", "PUT", path+"/"+string(v), object{"volumeAttachment": same})
	}
	for key, value := range map[string]any{"id": nobody, "serverId": nobody, "device": "/dev/vdx", "tag": "other"} {
		update(key, value).fails(400, "The "+key+" property is not mutable")
	}
	update("tag", "data").want(202)
	if rec, _ := l.Local().Volume(v); !rec.Attachments[0].DeleteOnTermination {
		t.Error("what was not named has changed")
	}
	update("delete_on_termination", false).want(202)
	if rec, _ := l.Local().Volume(v); rec.Attachments[0].DeleteOnTermination {
		t.Error("it still goes with its server")
	}
}

// What cannot be attached is refused, in Nova's words.
func TestVolumes_BadAttachmentsAreRefused(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "s", nil)
	path := "/servers/" + string(id) + "/os-volume_attachments"
	theirs := l.volume("other", "local", nil)
	many := l.volume("demo", "local-multiattach", nil)
	for _, c := range []struct {
		version string
		body    object
		status  int
		says    string
	}{
		{"", object{"volumeId": nobody}, 404, "could not be found"},
		{"", object{"volumeId": theirs}, 404, "could not be found"},
		{"", object{"volumeId": "x"}, 400, "volumeId"},
		{"", object{}, 400, "'volumeId' is a required property"},
		{"", object{"volumeId": nobody, "tag": "x"}, 400, "('tag' was unexpected)"},
		{"2.59", object{"volumeId": many}, 400, "2.60"},
	} {
		l.do("demo", c.version, "POST", path, object{"volumeAttachment": c.body}).fails(c.status, c.says)
	}
	l.do("other", "", "GET", path, nil).fails(404, "could not be found")
	l.act("demo", "", id, object{"lock": nil}).want(202)
	l.do("other", "", "POST", path, object{"volumeAttachment": object{"volumeId": many}}).fails(404, "could not be found")
}

// A server that boots from a volume is rebuilt: until 2.92 only from the image that the volume was made from, and it stays; from 2.93 on from any, and the
// volume is made anew.
func TestRebuild_OfAServerThatBootsFromAVolume(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "s", object{"imageRef": "", "block_device_mapping_v2": []object{
		{"uuid": l.image, "boot_index": "0", "source_type": "image", "destination_type": "volume", "volume_size": 20}}})
	l.settle()
	l.boot(id)
	l.settle()
	i, _ := l.Local().Image(cluster.ImageID(l.image))
	other := i.Clone()
	other.ID, other.Name, other.Revision = "55555555-5555-4555-8555-555555555555", "another", 0
	l.Must(&cluster.PutImage{Image: *other})
	root := func() *cluster.Volume {
		for v := range l.Local().VolumesOf(id) {
			return v
		}
		return nil
	}
	before := root()
	l.act("demo", "2.92", id, object{"rebuild": object{"imageRef": other.ID}}).fails(400, "Unable to rebuild with a different image for a volume-backed server.")
	l.act("demo", "2.92", id, object{"rebuild": object{"imageRef": i.ID}}).want(202)
	if now := root(); now.File != before.File {
		t.Errorf("the volume is %+v", now)
	}
	l.boot(id)
	l.act("demo", "2.93", id, object{"rebuild": object{"imageRef": other.ID}}).want(202)
	now := root()
	if now.ID != before.ID || now.File.Edition != 1 || now.Source.Image != other.ID {
		t.Errorf("the volume is %+v", now)
	}
	if in, _ := l.Local().Instance(id); in.Spec.Image != "" || !in.Spec.Boot.Volume {
		t.Errorf("the server is %+v", in.Spec)
	}
}

// A server is made with a new volume to boot from and an existing one beside it. It has no image, and takes no room for a root disk.
func TestCreate_FromVolumes(t *testing.T) {
	l := newLab(t)
	v := l.volume("demo", "local", nil)
	id := l.server("demo", "s", object{"imageRef": "", "block_device_mapping_v2": []object{
		{"uuid": v, "source_type": "volume", "destination_type": "volume"},
		{"uuid": l.image, "boot_index": "0", "source_type": "image", "destination_type": "volume", "volume_size": 20, "delete_on_termination": true},
	}})
	in, _ := l.Local().Instance(id)
	if in.Spec.Image != "" || !in.Spec.Boot.Volume || in.Resources().DiskGiB != 0 {
		t.Errorf("got %+v", in.Spec)
	}
	var order []bool
	for _, a := range l.Local().VolumesOf(id) {
		order = append(order, a.Boot)
	}
	if len(order) != 2 || !order[0] || order[1] {
		t.Errorf("boots from %v", order)
	}
	if got := l.do("demo", "", "GET", "/servers/"+string(id), nil).want(200).text("server", "image"); got != "" {
		t.Errorf("image %q", got)
	}
	both := func(image cluster.ImageID) object {
		return object{"imageRef": image, "block_device_mapping_v2": []object{
			{"uuid": l.image, "boot_index": 0, "source_type": "image", "destination_type": "volume", "volume_size": 20}}}
	}
	id = l.server("demo", "t", both(l.image))
	if beside, _ := l.Local().Instance(id); beside.Spec.Image != "" || !beside.Spec.Boot.Volume {
		t.Errorf("with an image beside the volume: %+v", beside.Spec)
	}
	l.do("demo", "2.92", "POST", "/servers", l.request("x", both(nobody))).fails(400, "Can not find requested image")
	l.server("demo", "u", object{"block_device_mapping_v2": []object{ // With an imageRef, the volume need not be bootable.
		{"uuid": l.volume("demo", "local", nil), "boot_index": 0, "source_type": "volume", "destination_type": "volume"}}})
	for _, order := range [][]any{{0, 0}, {0, 2}, {1}, {0, 1, 1}} {
		var devices []object
		for _, index := range order {
			devices = append(devices, object{"source_type": "blank", "destination_type": "volume", "volume_size": 1, "boot_index": index})
		}
		l.do("demo", "2.92", "POST", "/servers", l.request("x", object{"imageRef": "", "block_device_mapping_v2": devices})).fails(400, "Boot sequence for the instance")
	}
	for says, devices := range map[string][]object{
		"non-zero size":           {{"uuid": l.image, "boot_index": 0, "source_type": "image", "destination_type": "volume"}},
		"combination":             {{"uuid": l.image, "boot_index": 0, "source_type": "image"}, {"boot_index": 0, "source_type": "blank", "destination_type": "volume"}},
		"failed to get volume":    {{"uuid": nobody, "boot_index": 0, "source_type": "volume", "destination_type": "volume"}},
		"failed to get snapshot":  {{"uuid": nobody, "boot_index": 0, "source_type": "snapshot", "destination_type": "volume"}},
		"is not bootable":         {{"uuid": v, "boot_index": 0, "source_type": "volume", "destination_type": "volume"}},
		"Missing imageRef":        {{"source_type": "blank", "destination_type": "volume", "volume_size": 1}},
		"(source: 'blank', dest:": {{"source_type": "blank", "destination_type": "volume"}},
	} {
		l.do("demo", "2.92", "POST", "/servers", object{"server": object{"name": "x", "flavorRef": nano, "networks": "none",
			"block_device_mapping_v2": devices}}).fails(400, says)
	}
}

// A server boots from a volume and is saved. The image names a snapshot of the volume; a server is made of it as of any image, and boots
// from a new volume that is a copy of the snapshot. Nova says in the reply what there is: a location, and later the image's ID.
func TestCreateImage_OfVolumesMakesServersAgain(t *testing.T) {
	l := newLab(t)
	v := l.volume("demo", "local", nil)
	yes := true
	l.Must(&cluster.UpdateVolume{ID: v, Bootable: &yes})
	id := string(l.create("demo", "s", object{"imageRef": "", "block_device_mapping_v2": []object{
		{"uuid": v, "source_type": "volume", "destination_type": "volume", "boot_index": 0}}}))
	l.settle()
	l.boot(cluster.InstanceID(id))
	l.settle()
	image := l.do("demo", "2.90", "POST", "/servers/"+id+"/action", object{"createImage": object{"name": "saved"}}).want(202).text("image_id")
	view := l.Local()
	img, ok := view.Image(cluster.ImageID(image))
	if !ok || img.Status != cluster.ImageSaving || img.Properties["base_image_ref"] != "" || img.Properties["bdm_v2"] != "True" {
		t.Fatalf("got %+v", img)
	}
	r := &cluster.ReportVolumes{Node: l.Node.ID}
	for n := range view.SnapshotsOf(v) {
		r.Snapshots = append(r.Snapshots, cluster.SnapshotReport{ID: n.ID, Generation: n.Generation, Format: "qcow2"})
	}
	l.Must(r)
	l.do("demo", "2.90", "POST", "/servers/"+id+"/action", object{"rebuild": object{"imageRef": image}}).fails(400, "with a different image")
	l.do("demo", "2.93", "POST", "/servers/"+id+"/action", object{"rebuild": object{"imageRef": image}}).want(202)
	if root, _ := l.Local().Volume(v); root.Source == nil || root.Source.Snapshot == "" || root.File.Edition != 1 {
		t.Errorf("after the rebuild, the boot volume is %+v", root)
	}
	again := l.create("demo", "t", object{"imageRef": image})
	found := 0
	for vol, a := range l.Local().VolumesOf(again) {
		found++
		if vol.Source == nil || vol.Source.Snapshot == "" || !a.Boot || vol.SizeGiB != 9 {
			t.Errorf("volume %+v, attachment %+v", vol, a)
		}
	}
	if found != 1 {
		t.Errorf("%d volumes", found)
	}
}

// Volumes are a CD-ROM and a disk on a bus of its own to the guest. What no guest could have is refused, also of the server's own disks.
func TestCreate_VolumesAreTheDevicesThatWereAskedFor(t *testing.T) {
	l := newLab(t)
	device := func(bus, kind string) object {
		return object{"source_type": "blank", "destination_type": "volume", "volume_size": 1, "disk_bus": bus, "device_type": kind}
	}
	root := object{"uuid": l.image, "boot_index": 0, "source_type": "image", "destination_type": "local"}
	id := l.server("demo", "s", object{"block_device_mapping_v2": []object{root, device("", "cdrom"), device("scsi", "disk"), device("", "")}})
	var got []string
	for _, a := range l.Local().VolumesOf(id) {
		got = append(got, fmt.Sprintf("%s %s %t", a.Device, a.Bus, a.CDROM))
	}
	if want := []string{"/dev/sr1  true", "/dev/sda scsi false", "/dev/vdb  false"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	local := object{"uuid": l.image, "boot_index": 0, "source_type": "image", "destination_type": "local", "device_type": "cdrom"}
	for says, devices := range map[string][]object{
		"a cdrom cannot have the disk_bus virtio": {root, device("virtio", "cdrom")}, "not xen": {root, device("xen", "")}, "not floppy": {root, device("", "floppy")},
		"a local disk can have the device_type cdrom only": {local},
	} {
		l.do("demo", "2.92", "POST", "/servers", l.request("x", object{"block_device_mapping_v2": devices})).fails(400, says)
	}
}

// A server that boots from a volume is rescued from the microversion on at which Nova began to, and not before.
func TestRescue_OfVolumesSinceItsMicroversion(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "s", object{"imageRef": "", "block_device_mapping_v2": []object{
		{"uuid": l.image, "boot_index": 0, "source_type": "image", "destination_type": "volume", "volume_size": 20}}})
	rescue := object{"rescue": object{"rescue_image_ref": l.image}}
	l.act("demo", "2.86", id, rescue).fails(400, "Instance "+string(id)+" cannot be rescued: Cannot rescue a volume-backed instance")
	l.act("demo", "2.87", id, rescue).want(200)
}

// One request creates a volume and attaches it. Each refusal leaves no volume.
func TestVolumes_AreCreatedAndAttachedOrNeither(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "s", nil)
	add := func(volume object) *answer {
		return l.do("demo", "2.89", "POST", "/servers/"+string(id)+"/os-volume_attachments",
			object{"volumeAttachment": object{"kilonova:volume": volume, "delete_on_termination": true}})
	}
	add(object{"name": "data"}).fails(400, "'size' is a required property")
	add(object{"size": 1, "volume_type": "none"}).fails(400, "could not be found")
	add(object{"size": 5000}).fails(403, "gigabytes")
	add(object{"size": 1, "volume_type": "shared"}).fails(409, "shared") // Only the attachment finds that the host lacks it.
	l.act("demo", "2.1", id, object{"lock": nil}).want(202)
	add(object{"size": 1}).fails(409, "is locked")
	l.act("demo", "2.1", id, object{"unlock": nil}).want(202)
	if a := l.do("demo", "", "GET", "/os-volumes", nil).want(200); a.count("volumes") != 0 {
		t.Fatalf("the refusals have left %s", a.body)
	}

	made := add(object{"name": "data", "size": 2}).want(200).text("volumeAttachment", "volumeId")
	l.settle()
	v, _ := l.Local().Volume(cluster.VolumeID(made))
	if v.Name != "data" || v.SizeGiB != 2 || v.Status != cluster.VolumeInUse || !v.Attachments[0].DeleteOnTermination {
		t.Errorf("the volume is %+v", v)
	}
}
