package compute_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// wantDisks compares a server's disks, each as name:bus:boot order, with the tag if it has one.
func (l *lab) wantDisks(id cluster.InstanceID, want string) {
	l.t.Helper()
	var got []string
	for _, d := range l.Local().DisksOf(l.instance(id)) {
		got = append(got, strings.TrimSuffix(fmt.Sprintf("%s:%s:%d:%s", strings.TrimPrefix(d.Device, "/dev/"), d.Bus, d.BootOrder, d.Tag), ":"))
	}
	if text := strings.Join(got, " "); text != want {
		l.t.Errorf("the disks are %q, want %q", text, want)
	}
}

func (l *lab) addISO() cluster.ImageID {
	id := l.addImage("installer", l.Projs["admin"], cluster.Public)
	l.change(id, func(i *cluster.Image) { i.Format.Disk = "iso" })
	return id
}

// The API reports the name that Linux gives a disk on each bus, whatever name was requested.
func TestAttachVolume_ReportsTheGuestsName(t *testing.T) {
	l := newLab(t)
	for bus, prefix := range map[string]string{"virtio": "/dev/vd", "scsi": "/dev/sd", "sata": "/dev/sd", "ide": "/dev/sd"} {
		l.change(l.image, func(i *cluster.Image) { i.Properties = map[string]string{"hw_disk_bus": bus} })
		path := "/servers/" + string(l.server("demo", bus, nil))
		attached := l.do("demo", "", "POST", path+"/os-volume_attachments",
			object{"volumeAttachment": object{"volumeId": l.volume("demo", "local", nil), "device": "/dev/vdc"}}).want(200)
		root := l.do("admin", "2.3", "GET", path, nil).want(200).text("server", "OS-EXT-SRV-ATTR:root_device_name")
		if got := attached.text("volumeAttachment", "device"); root != prefix+"a" || got != prefix+"b" {
			t.Errorf("%s: the root disk is %s, and the volume is %s", bus, root, got)
		}
	}
}

// An ISO image is a CD-ROM behind an empty root disk, until a rebuild from another image. As a
// rescue image it is a CD-ROM too.
func TestCreate_AnISOImageIsACDROM(t *testing.T) {
	l := newLab(t)
	iso := l.addISO()
	id := l.server("demo", "s", object{"imageRef": iso})
	l.wantDisks(id, "vda:virtio:1 sr1:sata:2 sr0:scsi:0")
	if images := l.instance(id).Images; len(images) != 1 || images[0].Part != cluster.BootCDROM {
		t.Errorf("its images are %+v", images)
	}
	l.act("demo", "", id, object{"rebuild": object{"imageRef": l.image}}).want(202)
	l.obey(id)
	l.wantDisks(id, "vda:virtio:1 sr0:scsi:0")
	l.act("demo", "", id, object{"rescue": object{"rescue_image_ref": iso}}).want(200)
	l.wantDisks(id, "vda:virtio:0 sr0:scsi:0 sr1:sata:1")
}

// A system is installed from an ISO image onto a blank volume. The server has the hardware that the
// image asks for, and the volume keeps it for the next server that boots from it.
func TestCreate_ABlankBootVolumeTakesItsInstallersHardware(t *testing.T) {
	l := newLab(t)
	iso := l.addISO()
	l.change(iso, func(i *cluster.Image) { i.Properties = map[string]string{"hw_disk_bus": "sata"} })
	id := l.server("demo", "s", object{"imageRef": "", "block_device_mapping_v2": []object{
		{"source_type": "blank", "destination_type": "volume", "volume_size": 2, "boot_index": 0},
		{"source_type": "image", "destination_type": "volume", "volume_size": 1, "boot_index": 1, "uuid": iso},
	}})
	l.wantDisks(id, "sda:sata:1 sr0:sata:3 sr1:sata:0")
	for v, a := range l.Local().VolumesOf(id) {
		if a.Boot && (!v.Traits.Bootable || len(v.ImageMetadata) != 1 || v.ImageMetadata["hw_disk_bus"] != "sata") {
			t.Errorf("the boot volume is %+v", v)
		}
	}
}

// Every field of a mapping takes effect on local disks and volumes, or is refused by name.
func TestCreate_MappingFieldsTakeEffect(t *testing.T) {
	l := newLab(t)
	flavor := l.do("admin", "", "POST", "/flavors", object{"flavor": object{"name": "roomy", "ram": 64, "vcpus": 1, "disk": 1,
		"OS-FLV-EXT-DATA:ephemeral": 1, "swap": 64}}).want(200).text("flavor", "id")
	id := l.create("demo", "s", object{"flavorRef": flavor, "block_device_mapping_v2": []object{
		{"source_type": "image", "destination_type": "local", "uuid": l.image, "boot_index": 0, "disk_bus": "scsi", "tag": "os"},
		{"source_type": "blank", "destination_type": "local", "boot_index": 2, "tag": "scratch"},
		{"source_type": "image", "destination_type": "volume", "uuid": l.addISO(), "volume_size": 1, "boot_index": 1},
		{"source_type": "blank", "destination_type": "volume", "volume_size": 1, "device_name": "vdb", "tag": "data"},
	}})
	l.wantDisks(id, "sda:scsi:1:os vda:virtio:4:scratch vdb:virtio:0 sr1:sata:3 vdc:virtio:0:data sr0:scsi:0")
	for says, device := range map[string]object{
		"guest_format":      {"source_type": "blank", "destination_type": "volume", "volume_size": 1, "guest_format": "ext4"},
		"volume_type":       {"source_type": "volume", "uuid": l.volume("demo", "local", nil), "volume_type": "local"},
		"encrypted":         {"source_type": "blank", "destination_type": "local", "encrypted": true},
		"device_type cdrom": {"source_type": "blank", "destination_type": "local", "device_type": "cdrom"},
	} {
		l.do("demo", "2.92", "POST", "/servers", l.request("x", object{"flavorRef": flavor, "block_device_mapping_v2": []object{device}})).fails(400, says)
	}
	l.change(l.image, func(i *cluster.Image) {
		i.Properties = map[string]string{"hw_disk_bus": "scsi", "hw_scsi_model": "ibmvscsi"}
	})
	l.do("demo", "2.92", "POST", "/servers", l.request("x", nil)).fails(400, "hw_scsi_model=ibmvscsi")
}

// The image of a volume-backed server makes a boot volume of another size. The new server has the
// same disks, and the hardware that the image's properties ask for.
func TestCreate_BootVolumeFromTheImageOfVolumes(t *testing.T) {
	l := newLab(t)
	id := l.create("demo", "s", object{"imageRef": "", "block_device_mapping_v2": []object{
		{"source_type": "blank", "destination_type": "volume", "volume_size": 1, "boot_index": 0},
		{"source_type": "image", "destination_type": "volume", "uuid": l.addISO(), "volume_size": 1, "boot_index": 1, "disk_bus": "scsi"},
	}})
	l.settle()
	l.boot(id)
	l.settle()
	image := l.act("demo", "2.90", id, object{"createImage": object{"name": "saved"}}).want(202).text("image_id")
	r := &cluster.ReportVolumes{Node: l.Node.ID}
	for n := range l.Local().SnapshotsIn("") {
		r.Snapshots = append(r.Snapshots, cluster.SnapshotReport{ID: n.ID, Generation: n.Generation, Format: "qcow2"})
	}
	l.Must(r)
	l.change(cluster.ImageID(image), func(i *cluster.Image) { i.Properties["hw_disk_bus"] = "scsi" })
	again := l.create("demo", "t", object{"imageRef": "", "block_device_mapping_v2": []object{
		{"source_type": "image", "destination_type": "volume", "uuid": image, "volume_size": 2, "boot_index": 0}}})
	l.wantDisks(again, "sda:scsi:1 sr0:scsi:3 sr1:scsi:0")
	for v, a := range l.Local().VolumesOf(again) {
		if v.Source.Snapshot == "" || a.Boot && v.SizeGiB != 2 {
			t.Errorf("%s has %d GiB and the source %+v", a.Device, v.SizeGiB, v.Source)
		}
	}
	l.act("demo", "", l.server("demo", "local", nil), object{"rebuild": object{"imageRef": image}}).fails(400, "volume-backed servers")
}

// A Windows server on SATA gets a volume on virtio, for which Windows then installs its driver.
func TestAttachVolume_CanChooseItsBus(t *testing.T) {
	l := newLab(t)
	l.change(l.image, func(i *cluster.Image) { i.Properties = map[string]string{"hw_disk_bus": "sata"} })
	path, volume := "/servers/"+string(l.server("demo", "s", nil))+"/os-volume_attachments", l.volume("demo", "local", nil)
	l.do("demo", "", "POST", path, object{"volumeAttachment": object{"volumeId": volume, "kilonova:disk_bus": "nvme"}}).want(400)
	attached := l.do("demo", "", "POST", path, object{"volumeAttachment": object{"volumeId": volume, "kilonova:disk_bus": "virtio"}})
	if got := attached.want(200).text("volumeAttachment", "device"); got != "/dev/vda" {
		t.Errorf("the volume is %s", got)
	}
}
