package libvirt

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/guestid"
	"github.com/kilonova/kilonova/virt"
)

func numberedNIC(n int, model string) virt.NIC {
	return virt.NIC{Port: cluster.PortID(uuid.NewString()), MAC: fmt.Sprintf("fa:16:3e:00:02:%02x", n), Tap: freeTap(), Model: model}
}

// record does what a node does, and returns the slots.
func (b *bench) record() slotRecord {
	b.Helper()
	text, _, err := b.driver.Slots(b.ctx, b.id)
	b.must("read the slots", err)
	r, err := parseSlots(text)
	b.must("parse the slots", err)
	b.guest.Platform.Slots = text
	return r
}

// A guest loses its first NIC and its first volume, and gets other NICs and another volume. Nothing
// else moves, whether it is defined again on its host or from the record alone.
func TestQEMU_DevicesKeepTheirSlots(t *testing.T) {
	needQEMU(t)
	for _, c := range [][3]string{{"q35", "virtio", ""}, {"q35", "scsi", "enp6s18,ens192"}, {"pc", "virtio", "ens18,ens19"}, {"q35"}, {"pc"}} {
		t.Run(strings.Join(c[:], " "), func(t *testing.T) {
			b := newBench(t, func(g *virt.Guest) {
				g.Properties = map[string]string{propMachineType: c[0], guestid.NICNames: c[2], "hw_pointer_model": "usbtablet", "hw_cdrom_bus": "sata"}
				g.NICs = []virt.NIC{numberedNIC(1, ""), numberedNIC(2, "")}
				if c[1] != "" {
					g.Layout = guestWithLayout(c[1], 2).Layout
				}
			})
			volume := func(id virt.DiskID, n int) virt.Disk {
				return virt.Disk{ID: id, Path: b.volume("raw"), Format: "raw", Device: targetName(cmp.Or(c[1], "virtio"), n), Bus: c[1], Placed: c[1] != ""}
			}
			g, before := &b.guest, b.record()
			keeps := func(act string, err error) {
				t.Helper()
				b.must(act, err)
				now := b.record()
				for key, s := range now.devices {
					if was, had := before.devices[key]; had && was != s {
						t.Errorf("%s: %s moved from %v to %v", act, key, was, s)
					}
				}
				if len(now.devices) < 8 || !slices.Equal(now.buses[:len(before.buses)], before.buses) {
					t.Errorf("%s: the slots were %s, and are %s", act, before, now)
				}
				before = now
			}
			g.Disks = []virt.Disk{volume("v1", 1), volume("v2", 2)}
			keeps("add volumes", b.driver.Build(b.ctx, *g))
			if g.NICs, g.Disks = g.NICs[1:], g.Disks[1:]; g.Layout != nil { // The second volume gets the first one's name.
				g.Layout.Disks[2].ID, g.Layout.Disks[3].ID = "v3", "v2"
			}
			keeps("remove devices", b.driver.Build(b.ctx, *g))
			g.NICs[0].Slot = virt.NICSlot(g.Platform.Slots, g.NICs[0].MAC)
			b.must("unplug", b.driver.DetachNIC(b.ctx, b.id, g.NICs[0].MAC))
			keeps("replace a NIC", b.driver.AttachNIC(b.ctx, b.id, g.NICs[0]))
			b.must("unplug", b.driver.DetachNIC(b.ctx, b.id, g.NICs[0].MAC))
			keeps("start in the middle of a replacement", b.driver.Build(b.ctx, *g))
			g.NICs = append(g.NICs, numberedNIC(3, "e1000"), numberedNIC(4, ""))
			keeps("add NICs", b.driver.Build(b.ctx, *g))
			if g.Layout != nil {
				g.Disks = append(g.Disks, volume("v3", 2))
				keeps("attach a volume", b.driver.AttachDisk(b.ctx, b.id, g.Disks[1]))
			}
			b.must("remove", b.driver.Remove(b.ctx, b.id))
			g.NICs[0].Model = "rtl8139"
			keeps("define from the record", b.driver.Build(b.ctx, *g))
			keeps("start", b.driver.Start(b.ctx, b.id))
		})
	}
}

// A disk is at the end of its bus. It moves up just enough for a later one to come behind it.
func TestKeepDisks_MakesRoomAtTheEndOfABus(t *testing.T) {
	g, p := guestWithLayout("scsi", 2), testPlatforms["qemu"]
	g.Layout.SCSIModel = "lsisas1068"
	p.slots, _ = parseSlots("bus/pcie-root-port=0:2.0*24#0 scsi/root=0:0.0 scsi/v1=0:7.0")
	text, err := domainXML(g, p, testPlace)
	if r, _, _ := slotsIn(text); err != nil || !strings.HasSuffix(r.String(), "scsi/root=0:0.0 scsi/v1=0:6.0 scsi/v2=0:7.0") {
		t.Errorf("the slots are %s: %v", r, err)
	}
}

// A chosen UUID does not become the domain's, and a value that is more than an identifier is refused.
func TestDomainXML_IdentifiersReachOnlyTheGuest(t *testing.T) {
	g, chosen := testGuest(), uuid.NewString()
	g.Properties = map[string]string{guestid.SystemUUID: chosen}
	text, err := domainXML(g, testPlatforms["qemu"], testPlace)
	if err != nil || strings.Count(text, chosen) != 1 || !strings.Contains(text, `"type=1,uuid=`+chosen+`"`) {
		t.Errorf("the definition is %s: %v", text, err)
	}
	for name, value := range map[string]string{
		guestid.SystemUUID: chosen + ",sku=x", guestid.SystemSerial: "a\n", guestid.DiskSerial: "a,b", guestid.DiskWWN: "0x1", guestid.LogicalSector: "4096",
	} {
		g.Properties = map[string]string{name: value, "hw_disk_bus": "sata"}
		if _, err := domainXML(g, testPlatforms["qemu"], testPlace); err == nil {
			t.Errorf("%s=%q is accepted", name, value)
		}
	}
}

// A record may come from a backup. Whatever it says, it can be written again and gives a definition.
func FuzzParseSlots(f *testing.F) {
	f.Add("bus/pcie-root-port=0:2.0*1#192 bus/pcie-root-port=0:2.1*30#0 virtio/root=25:0.0 nic/"+ownMAC+"=1:0.0", "")
	f.Add("", "enp6s18,enp20s0")
	f.Fuzz(func(t *testing.T, text, names string) {
		g, p := guestWithLayout("virtio", 2), testPlatforms["qemu"]
		g.Properties = map[string]string{guestid.NICNames: names}
		r, err := parseSlots(text)
		if err != nil || guestid.Check(g.Properties) != nil {
			return
		}
		if p.slots, err = parseSlots(r.String()); err != nil || !reflect.DeepEqual(p.slots, r) {
			t.Errorf("%s becomes %s: %v", r, p.slots, err)
		}
		if _, err := domainXML(g, p, testPlace); err != nil {
			t.Error(err)
		}
	})
}
