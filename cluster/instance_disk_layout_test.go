package cluster

import (
	"fmt"
	"strings"
	"testing"
)

// withLayout creates a running instance whose image has the given properties.
func (w *testCluster) withLayout(id string, properties map[string]string) {
	w.t.Helper()
	l, err := NewDiskLayout(properties)
	if err != nil {
		w.t.Fatal(err)
	}
	op := create(id, "n1")
	op.Spec.Boot = BootSource{Properties: properties, Layout: l}
	w.do(op)
	w.reports(id, power(PowerRunning))
}

func (w *testCluster) attachNew(volume, instance string) {
	w.t.Helper()
	w.do(someVolume(volume))
	w.do(attach(volume, instance))
	w.made(volume)
}

func (w *testCluster) wantDisks(id, want string) {
	w.t.Helper()
	var got []string
	for _, d := range w.s.View().DisksOf(w.instance(id)) {
		stored := w.instance(id).Spec.Boot.Layout.Find(d.ID).Device
		if d.Volume {
			stored = w.volume(d.ID).Attachments[0].Device
		}
		if stored != d.Device {
			w.t.Errorf("the API reports %s as %s, and the driver gets %s", d.ID, stored, d.Device)
		}
		got = append(got, d.ID+"="+strings.TrimPrefix(d.Device, "/dev/"))
	}
	if text := strings.Join(got, " "); text != want {
		w.t.Errorf("the disks are %q, want %q", text, want)
	}
}

// The config drive is on a bus for which the guest can be expected to have a driver.
func TestNewDiskLayout_ChoosesBuses(t *testing.T) {
	for properties, want := range map[string]string{
		"":                                    "virtio sata scsi",
		"os_type=Windows":                     "virtio sata sata",
		"hw_machine_type=pc":                  "virtio ide ide",
		"hw_disk_bus=SCSI":                    "scsi sata scsi",
		"hw_disk_bus=ide":                     "ide ide ide",
		"hw_disk_bus=ide hw_machine_type=q35": "sata sata sata",
		"hw_cdrom_bus=sata":                   "virtio sata sata",
		"hw_cdrom_bus=virtio":                 "virtio sata scsi",
		"hw_scsi_model=lsilogic":              "virtio sata sata",
	} {
		m := map[string]string{}
		for p := range strings.FieldsSeq(properties) {
			k, v, _ := strings.Cut(p, "=")
			m[k] = v
		}
		l, err := NewDiskLayout(m)
		if err != nil {
			t.Fatal(err)
		}
		if got := l.DiskBus + " " + l.CDROMBus + " " + l.ConfigBus; got != want {
			t.Errorf("%q: disks, CD-ROMs and the config drive are on %s, want %s", properties, got, want)
		}
	}
	if _, err := NewDiskLayout(map[string]string{"hw_disk_bus": "fdc"}); CodeOf(err) != Invalid {
		t.Errorf("an unknown bus gives %v", err)
	}
}

func TestDeviceNumber_InvertsDeviceName(t *testing.T) {
	for n, want := range map[int]string{0: "/dev/sda", 25: "/dev/sdz", 26: "/dev/sdaa", 256: "/dev/sdiw", 702: "/dev/sdaaa"} {
		if back, ok := DeviceNumber(want); deviceName("/dev/sd", n) != want || back != n || !ok {
			t.Errorf("%d is %s, and %s is %d", n, deviceName("/dev/sd", n), want, back)
		}
	}
	for _, name := range []string{"", "/dev/vd", "/dev/vda1", "/dev/srx", "/dev/xvd", "/dev/null"} {
		if _, ok := DeviceNumber(name); ok {
			t.Errorf("%q has a number", name)
		}
	}
}

// A running guest renames nothing and fills gaps. A booting guest closes them.
func TestDiskLayout_NamesFollowTheGuest(t *testing.T) {
	w := newTestCluster(t)
	w.withLayout("a", nil)
	for _, v := range []string{"u", "v", "w"} {
		w.attachNew(v, "a")
		w.guestSays(v, "a", func(r *AttachmentReport) { r.Attached = true })
	}
	for _, v := range []string{"u", "v"} {
		w.do(&DetachVolume{Volume: VolumeID(v), Instance: "a"})
		w.guestSays(v, "a", func(r *AttachmentReport) { r.Detached = true })
	}
	w.attachNew("x", "a")
	w.wantDisks("a", "root=vda w=vdd x=vdb config=sr0")
	w.do(&SetPower{ID: "a", Wanted: WantOn, Reboot: RebootHard})
	w.wantDisks("a", "root=vda w=vdc x=vdb config=sr0")
	w.reports("a", power(PowerRunning))
	w.do(&RescueInstance{ID: "a"})
	w.wantDisks("a", "rescue=vda root=vdb w=vdd x=vdc config=sr0")
	w.reports("a", power(PowerRunning))
	w.do(&RescueInstance{ID: "a", End: true})
	w.wantDisks("a", "root=vda w=vdc x=vdb config=sr0")
}

// A new volume gets the name of one that is being detached. If the guest keeps that one, the new
// volume gets another name.
func TestDiskLayout_ARefusedDetachKeepsItsName(t *testing.T) {
	w := newTestCluster(t)
	w.withLayout("a", map[string]string{"hw_disk_bus": "scsi"})
	w.attachNew("v", "a")
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.attachNew("w", "a")
	w.wantDisks("a", "root=sda w=sdb config=sr0")
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Error = "busy" })
	w.wantDisks("a", "root=sda v=sdb w=sdc config=sr0")
}

// Each bus accepts disks up to its limit, and no more.
func TestDiskLayout_EachBusHasItsLimit(t *testing.T) {
	for hardware, want := range map[string]int{"virtio": 63, "ide": 2, "sata": 24, "scsi lsilogic": 4, "scsi": MaxVolumes + 10} {
		bus, model, _ := strings.Cut(hardware, " ")
		l, err := NewDiskLayout(map[string]string{"hw_disk_bus": bus, "hw_scsi_model": model})
		if err != nil {
			t.Fatal(err)
		}
		in := &Instance{Spec: Spec{Boot: BootSource{Layout: l}}}
		volumes := make([]attachedDisk, want+1)
		for i := range volumes {
			volumes[i].volume = VolumeID(fmt.Sprint("v", i))
		}
		if err := l.checkCapacity(arrangeDisks(listDisks(in, volumes[:want]), true)); err != nil {
			t.Errorf("%s with %d volumes: %v", hardware, want, err)
		}
		if err := l.checkCapacity(arrangeDisks(listDisks(in, volumes), true)); err == nil || err.Code != Forbidden {
			t.Errorf("%s with one more: %v", hardware, err)
		}
	}
}

// An instance of the release keeps having no layout. Its new volumes get the prefix of its bus.
func TestDiskLayout_IsNotGivenToExistingInstances(t *testing.T) {
	w := newTestCluster(t)
	op := create("a", "n1")
	op.Spec.Boot.Properties = map[string]string{"hw_disk_bus": "scsi"}
	w.do(op)
	w.reports("a", power(PowerRunning))
	w.attachNew("v", "a")
	w.do(&SetPower{ID: "a", Wanted: WantOn, Reboot: RebootHard})
	if got := w.volume("v").Attachments[0].Device; got != "/dev/sdb" || w.s.View().DisksOf(w.instance("a")) != nil {
		t.Errorf("the volume is %s, and the layout is %+v", got, w.instance("a").Spec.Boot.Layout)
	}
}
