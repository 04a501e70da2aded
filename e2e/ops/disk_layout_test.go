package ops

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// listSerials prints the name and the serial number of each of the guest's disks and CD-ROMs.
const listSerials = `for d in /sys/block/[vs][dr]*; do echo "${d##*/} $(cat $d/serial $d/device/vpd_pg80 2>/dev/null | tr -cd 'a-z0-9-')"; done`

// guestNames returns the guest's name for each serial number.
func guestNames(l *harness.Guest) map[string]string {
	names := map[string]string{}
	for line := range strings.Lines(l.Command(listSerials)) {
		if f := strings.Fields(line); len(f) == 2 {
			names[f[1]] = "/dev/" + f[0]
		}
	}
	return names
}

// apiNames returns the name that the API reports for the root disk and each volume, by serial number.
func apiNames(l *harness.Guest) map[string]string {
	var list struct {
		VolumeAttachments []struct{ VolumeID, Device string }
	}
	l.Must(l.Get(l.Ctx, l.Via, "/compute/v2.1/servers/"+l.ID+"/os-volume_attachments", &list))
	var shown struct {
		Server struct {
			Root  string `json:"OS-EXT-SRV-ATTR:root_device_name"`
			Image any
		}
	}
	l.Must(l.Do(l.Ctx, l.Via, cloud.Request{Method: http.MethodGet, Path: "/compute/v2.1/servers/" + l.ID,
		Header: map[string]string{"OpenStack-API-Version": harness.ComputeVersion}}, &shown, http.StatusOK))
	names := map[string]string{}
	if shown.Server.Image != "" {
		names[strings.ReplaceAll(l.ID, "-", "")[:20]] = shown.Server.Root
	}
	for _, a := range list.VolumeAttachments {
		names[a.VolumeID[:20]] = a.Device
	}
	return names
}

// namesAgree waits until the guest has every disk under the name that the API reports.
func namesAgree(l *harness.Guest, when string) (names map[string]string) {
	l.T.Helper()
	l.Eventually(when+", the guest has its disks where the API says", harness.ActLimit, func() error {
		names = apiNames(l)
		have := guestNames(l)
		for serial, name := range names {
			if have[serial] != name {
				return fmt.Errorf("the API says %v, and the guest has %v", names, have)
			}
		}
		return nil
	})
	l.T.Logf("%s: %d disks agree", when, len(names))
	return names
}

// namesAgreeInAnyOrder waits until the guest has every disk under one of the names that the API
// reports. Linux probes sd devices in parallel, and on a busy machine it swaps their names.
func namesAgreeInAnyOrder(l *harness.Guest) {
	l.T.Helper()
	l.Eventually("the guest has the disks that the API reports", harness.ActLimit, func() error {
		want, have := apiNames(l), guestNames(l)
		names := slices.Collect(maps.Values(want))
		for serial := range want {
			if !slices.Contains(names, have[serial]) {
				return fmt.Errorf("the API says %v, and the guest has %v", want, have)
			}
		}
		return nil
	})
}

func namesStay(l *harness.Guest, when string, want map[string]string) {
	l.T.Helper()
	if got := namesAgree(l, when); !maps.Equal(got, want) {
		l.T.Errorf("%s, the names are %v, want %v", when, got, want)
	}
}

// attachNew attaches new volumes without waiting in between, and then waits for all of them.
func attachNew(l *harness.Guest, count int) (ids []string) {
	l.T.Helper()
	for range count {
		id := l.MakeVolume("data", nil)
		l.Must(l.Do(l.Ctx, l.Via, cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/servers/" + l.ID + "/os-volume_attachments",
			Body: harness.Object{"volumeAttachment": harness.Object{"volumeId": id, "device": "/dev/vdx"}}}, nil, http.StatusOK))
		ids = append(ids, id)
	}
	for _, id := range ids {
		l.AwaitVolume(id, "in-use")
	}
	return ids
}

func hardReboot(l *harness.Guest) {
	l.T.Helper()
	before := l.Report()
	l.Action("reboot", map[string]string{"type": "HARD"})
	l.AwaitStatus("ACTIVE")
	l.Reboots(before)
}

// uploadWith makes an image of a file, with properties.
func uploadWith(s *harness.Cluster, path, format string, properties harness.Object) string {
	s.T.Helper()
	image := harness.Object{"name": "disks", "disk_format": format, "container_format": "bare"}
	maps.Copy(image, properties)
	var made struct{ ID string }
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPost, Path: "/image/v2/images", Body: image}, &made, http.StatusCreated))
	content, err := os.ReadFile(path)
	s.Must(err)
	s.Must(s.Upload(s.Nodes[0], made.ID, content))
	return made.ID
}

// bootWith creates a server from an image, or from a block device mapping, and waits until it is ready.
func bootWith(s *harness.Cluster, image string, disks ...harness.Disk) *harness.Guest {
	s.T.Helper()
	server := s.PlainServer("disks")
	if server["imageRef"] = image; len(disks) > 0 {
		server["block_device_mapping_v2"] = disks
	}
	v := s.AwaitSettled(s.CreateServer(s.Nodes[0], server))
	if v.Status != "ACTIVE" {
		s.T.Fatalf("the server is %s: %s", v.Status, v.Fault.Message)
	}
	l := &harness.Guest{Cluster: s, Server: v, Via: s.Nodes[0]}
	awaitBoot(l, "")
	return l
}

// awaitBoot waits until the guest is ready in another boot than the given one, and returns the ID of
// that boot. Unlike the harness, it accepts a guest that finds no root file system.
func awaitBoot(l *harness.Guest, earlier string) (id string) {
	l.T.Helper()
	l.Eventually("the guest has booted", harness.BootLimit, func() error {
		text, err := l.Console(l.Via, l.ID)
		c := guest.ReadConsole(text)
		if id = c.Last().ID; err == nil && (!c.Ready || id == earlier) {
			err = fmt.Errorf("its boots are %+v; the console ends with:\n%s", c.Boots, text[max(0, len(text)-10_000):])
		}
		return err
	})
	return id
}

// A guest with virtio disks has its volumes under the names that the API reports, whatever name was
// requested. They keep them through a live migration, and through a resize that adds local disks.
// When a detached volume leaves a gap, the API follows the guest at the next boot.
func TestDiskLayout_NamesStayThroughMoves(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 2, DiskMiB: 16 << 10})
	s.CreateGuestResources(small)
	createRichFlavors(s)
	l := s.BootGuest("named", s.Nodes[1])
	if config := l.Command("blkid /dev/sr0 || dd if=/dev/sr0 bs=2048 skip=16 count=1 | strings"); !strings.Contains(config, "config-2") {
		t.Errorf("the first CD-ROM is not the config drive: %q", config)
	}
	volumes := attachNew(l, 2)
	if got := namesAgree(l, "after attaching")[volumes[0][:20]]; got != "/dev/vdb" {
		t.Errorf("the first volume is %s", got)
	}
	next := l.MakeVolume("next", nil)
	l.Detach(volumes[0])
	l.Attach(next) // without waiting for the guest to release the name
	l.AwaitVolume(volumes[0], "available")
	l.AwaitVolume(next, "in-use")
	names := namesAgree(l, "after replacing a volume")

	before := l.Report()
	l.Action("os-migrateLive", harness.Object{"host": nil, "block_migration": "auto"})
	l.AwaitMigration(before)
	namesStay(l, "after a live migration", names)

	before = l.Report()
	l.Action("resize", map[string]string{"flavorRef": l.Flavor(opsRich)})
	l.AwaitStatus("VERIFY_RESIZE")
	l.Reboots(before)
	namesStay(l, "after a resize", names)
	if have := guestNames(l); have["ephemeral0"] != "/dev/vdd" || have["swap"] != "/dev/vde" {
		t.Errorf("the new local disks are not behind the volumes: %v", have)
	}
	l.Action("confirmResize", nil)
	l.AwaitStatus("ACTIVE")

	l.Detach(next)
	l.AwaitVolume(next, "available")
	hardReboot(l)
	if got := namesAgree(l, "after a boot with a gap")[volumes[1][:20]]; got != "/dev/vdb" {
		t.Errorf("the remaining volume is %s", got)
	}
}

// A running guest accepts more than 26 volumes: on virtio they fill its ports and reach both
// bridges. They have the same names after a hard reboot, and the last one can be detached.
func TestDiskLayout_ManyVolumes(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 1, Flags: []string{"--disk-ratio", "40"}})
	s.CreateGuestResources(small)
	var found struct{ Projects []struct{ ID string } }
	s.Must(s.Get(s.Ctx, s.Nodes[0], "/identity/v3/projects?name=admin", &found))
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPut, Path: "/volume/v3/os-quota-sets/" + found.Projects[0].ID,
		Body: harness.Object{"quota_set": harness.Object{"volumes": -1}}}, nil, http.StatusOK))
	for _, c := range []struct {
		name       string
		properties harness.Object
		volumes    int
		last       string
	}{
		{"virtio", nil, 35, "/dev/vdaj"},
		{"virtio on i440fx", harness.Object{"hw_machine_type": "pc"}, 9, "/dev/vdj"},
		{"scsi", harness.Object{"hw_disk_bus": "scsi"}, 27, "/dev/sdab"},
	} {
		s.Run(c.name, func(s *harness.Cluster) {
			l := bootWith(s, uploadWith(s, small.DiskQcow2, "qcow2", c.properties))
			volumes := attachNew(l, c.volumes)
			names, last := namesAgree(l, "after attaching"), volumes[len(volumes)-1]
			if names[last[:20]] != c.last {
				s.T.Errorf("the last volume is %s, want %s", names[last[:20]], c.last)
			}
			hardReboot(l)
			if c.name == "scsi" { // Linux probes SCSI disks in parallel at boot, and names them in any order.
				l.Eventually("after a hard reboot, the guest has every disk", harness.ActLimit, func() error {
					have := guestNames(l)
					for serial := range names {
						if have[serial] == "" {
							return fmt.Errorf("disk %s is not among %v", serial, have)
						}
					}
					return nil
				})
			} else {
				namesStay(l, "after a hard reboot", names)
			}
			l.Detach(last)
			l.AwaitVolume(last, "available")
			l.Release()
		})
	}
}

// The firmware boots from every bus and SCSI controller. The small guest has drivers only for IDE,
// where it also finds its config drive and a volume under the names that the API reports.
func TestDiskLayout_EveryBusBoots(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 1})
	s.CreateGuestResources(small)
	data := harness.Disk{"source_type": "blank", "destination_type": "volume", "volume_size": 1, "delete_on_termination": true}
	for _, hardware := range []string{"ide", "sata", "scsi lsilogic", "scsi lsisas1068", "scsi lsisas1078", "scsi vmpvscsi"} {
		s.Run(hardware, func(s *harness.Cluster) {
			bus, model, _ := strings.Cut(hardware, " ")
			properties := harness.Object{"hw_disk_bus": bus}
			if model != "" {
				properties["hw_scsi_model"] = model
			}
			l := bootWith(s, uploadWith(s, small.DiskQcow2, "qcow2", properties), data)
			if bus == "ide" {
				namesAgreeInAnyOrder(l)
				l.WaitConsole(l.Via, l.ID, "READY uuid="+l.ID, harness.ActLimit)
			}
			if ids, want := l.Command("cat /sys/bus/pci/devices/*/device"), scsiDeviceIDs[model]; !strings.Contains(ids, want) {
				s.T.Errorf("the guest has no PCI device %s: %q", want, ids)
			}
			l.Release()
		})
	}
}

// scsiDeviceIDs are the PCI device IDs of the controllers.
var scsiDeviceIDs = map[string]string{"lsilogic": "0x0012", "lsisas1068": "0x0054", "lsisas1078": "0x0060", "vmpvscsi": "0x07c0"}
