package compute_test

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

func (l *lab) wantMedia(id cluster.InstanceID, want ...cluster.ImageID) {
	l.t.Helper()
	a := l.do("demo", "", "GET", "/servers/"+string(id)+"/cdrom-drives", nil).want(200)
	if a.count("cdrom_drives") != len(want) {
		l.t.Fatalf("want %d drives, got %s", len(want), a.body)
	}
	for i, image := range want {
		if got, _ := a.at("cdrom_drives", i, "image_id").(string); got != string(image) {
			l.t.Errorf("want %q in drive %d, got %s", image, i+1, a.body)
		}
	}
}

func TestMedium_IsInsertedAndEjected(t *testing.T) {
	l := newLab(t)
	iso, id := l.addISO(), l.server("demo", "s", nil)
	act := func(name string, body any) *answer { return l.act("demo", "2.1", id, object{name: body}) }
	done := func() { l.report(id, cluster.InstanceReport{Power: cluster.PowerRunning}) }
	act("ejectMedium", nil).fails(409, "No CD-ROM drive has a medium")
	act("insertMedium", object{"imageRef": l.image}).fails(400, "is not a CD-ROM")
	act("insertMedium", object{"imageRef": iso, "drive": 3}).want(400)
	act("insertMedium", object{"imageRef": l.addImage("private", l.Projs["admin"], cluster.Private)}).fails(400, "Can not find")

	act("insertMedium", object{"imageRef": iso}).want(202)
	act("insertMedium", object{"imageRef": iso}).fails(409, "task_state changing_medium")
	done()
	act("insertMedium", object{"imageRef": iso}).want(202)
	done()
	l.wantDisks(id, "vda:virtio:1 sr1:scsi:0 sr2:scsi:0 sr0:scsi:0")
	act("ejectMedium", nil).fails(409, "Name the drive")
	act("ejectMedium", object{"drive": 1}).want(202)
	done()
	l.wantMedia(id, "", iso)
}

// If the node fails, the server stays active and has what it had.
func TestMedium_AFailedChangeIsUndone(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "s", nil)
	l.act("demo", "2.1", id, object{"insertMedium": object{"imageRef": l.addISO()}}).want(202)
	l.Must(&cluster.DeclineMedium{Node: l.Node.ID, ID: id, Generation: l.instance(id).Generation, Reason: "no space"})
	l.wantMedia(id)
	if in := l.instance(id); in.Status.VM != cluster.VMActive || in.Status.Task != cluster.TaskNone || in.Mode.FormerMedia != nil {
		t.Errorf("the server is %+v, in the mode %+v", in.Status, in.Mode)
	}
	if got := l.do("demo", "", "GET", "/servers/"+string(id)+"/os-instance-actions", nil).text("instanceActions", 0, "message"); got != "Error" {
		t.Errorf("the action's message is %q", got)
	}
}

// No drive can be added to the SATA bus of a running guest, so Windows has both from the start.
func TestMedium_WindowsHasTwoDrives(t *testing.T) {
	l := newLab(t)
	iso := l.addISO()
	linux := l.server("demo", "linux", object{"imageRef": iso})
	l.act("demo", "2.1", linux, object{"insertMedium": object{"imageRef": iso}}).fails(409, "Stop the server")
	l.change(iso, func(i *cluster.Image) { i.Properties = map[string]string{"os_type": "windows"} })
	windows := l.server("demo", "windows", object{"imageRef": iso})
	l.wantMedia(windows, iso, "")
	l.act("demo", "2.1", windows, object{"insertMedium": object{"imageRef": iso}}).want(202)
	l.wantMedia(windows, iso, iso)
}

func TestCreate_PutsTheDriversIntoTheSecondDrive(t *testing.T) {
	l := newLab(t)
	iso := l.addISO()
	l.do("demo", "", "POST", "/servers", object{"server": object{"name": "s", "imageRef": l.image, "flavorRef": nano, "kilonova:drivers": l.image}}).
		fails(400, "is not a CD-ROM")
	l.wantMedia(l.server("demo", "s", object{"kilonova:drivers": iso}), "", iso)
}
