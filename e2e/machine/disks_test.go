package machine

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

// withDisks returns QEMU's arguments for disks of 3 GiB in dir. Each device ends with its serial number.
func withDisks(t *testing.T, dir string, devices ...string) []string {
	args := []string{"-device", "virtio-scsi-pci"}
	for _, device := range devices {
		_, serial, _ := strings.Cut(device, "serial=")
		file := filepath.Join(dir, serial)
		tool(t, "truncate", "--size=3G", file)
		args = append(args, "-device", device+",drive="+serial,
			"-drive", "if=none,format=raw,cache=unsafe,discard=unmap,detect-zeroes=unmap,id="+serial+",file="+file)
	}
	return args
}

// hostWithDiskTools returns the package, and the image of a Debian 13 that can make pools and encrypt them.
func hostWithDiskTools(t *testing.T) (deb, image string) {
	testenv.OnlyLong(t)
	deb = builtPackage(t)
	ctx, cancel := context.WithTimeout(t.Context(), buildLimit)
	defer cancel()
	packages := append(dependencies(t, deb), "xfsprogs", "mdadm", "smartmontools", "cryptsetup-bin", "tpm2-tools", "systemd-cryptsetup")
	image, err := guest.BuildHost(ctx, lab.CacheDir(), guest.Debian13, packages, func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	return deb, image
}

// A host makes pools of its disks. It then boots with one pool's disk failing, another's dead, and half
// of a mirror gone. The steps are in testdata/disks.sh.
func TestMachine_DisksBecomePools(t *testing.T) {
	deb, image := hostWithDiskTools(t)
	files, disks := hostFiles(t, map[string]string{"kilonova.deb": deb, "disks.sh": "testdata/disks.sh"}), t.TempDir()
	h := newHost(1, t.TempDir())
	step := func(what, function string) {
		t.Helper()
		t.Log(h.step(t, what, ". /mnt/disks.sh; "+function))
	}
	h.boot(t, image, files, "52:54:00:00:00:01", newCable(t)[0], withDisks(t, disks,
		"nvme,serial=single", "nvme,serial=doomed", "ide-hd,serial=left", "nvme,serial=right", "scsi-hd,serial=used")...)
	step("a cluster is created", "create_cluster")
	step("its disks are listed", "list_disks")
	step("bad requests change nothing", "refuse_disks")
	step("disks become pools, also after an interruption", "add_pools")
	step("a guest runs on the mirror", "start_guest")
	step("a full pool and a missing mount are reported", "fill_and_unmount")
	h.powerOff(t)

	image, h = filepath.Join(h.dir, "disk.qcow2"), newHost(1, t.TempDir())
	h.boot(t, image, files, "52:54:00:00:00:01", newCable(t)[0], withDisks(t, disks,
		"nvme,smart_critical_warning=4,serial=single", "ide-hd,serial=left", "nvme,serial=spare")...)
	step("the pools and the guest are back, and the faults are reported", "survive_reboot")
	step("a new disk repairs the mirror", "repair_mirror")
	step("a removed pool's disk can be used again", "free_disk")
}
