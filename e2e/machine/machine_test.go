package machine

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt/virttest"
)

const (
	packageEnv = "KILONOVA_DEB" // names the Debian package under test
	buildLimit = time.Hour
)

// The package is installed on a stock Debian 12 and a stock Debian 13, which form a cluster and share a directory
// over the kernel's NFS. Guests run under KVM, confined by AppArmor, which denies nothing that they
// or the nodes do.
func TestMachine_TwoDebianHostsRunKVMGuests(t *testing.T) {
	testenv.OnlyLong(t)
	deb := builtPackage(t)
	ctx, cancel := context.WithTimeout(t.Context(), buildLimit)
	defer cancel()
	progress := func(step string) { t.Log(step) }
	var images [2]string
	for i, release := range []guest.Release{guest.Debian12, guest.Debian13} {
		var err error
		if images[i], err = guest.BuildHost(ctx, lab.CacheDir(), release, dependencies(t, deb), progress); err != nil {
			t.Fatal(err)
		}
	}
	small, err := guest.BuildSmall(ctx, lab.CacheDir(), progress)
	if err != nil {
		t.Fatal(err)
	}
	files := hostFiles(t, map[string]string{"kilonova.deb": deb, "small.qcow2": small.DiskQcow2})
	buildSwitchTests(t, files)
	cable := newTappedCable(t)
	host1, host2 := bootHosts(t, images, files, cable.ends)
	formCluster(t, host1, host2)
	runScenarios(t, cable, host1, host2)
}

func builtPackage(t *testing.T) string {
	deb := os.Getenv(packageEnv)
	if deb == "" {
		testenv.Missing(t, "set %s to the package that \"make deb\" built", packageEnv)
	}
	return deb
}

// runScenarios runs the subtests. Each creates and deletes its own servers, so -run can select one.
func runScenarios(t *testing.T, cable *tappedCable, host1, host2 *host) {
	t.Run("LiveMigration", func(t *testing.T) { migrateLive(t, host1, host2) })
	t.Run("SeveralCores", func(t *testing.T) { moveSeveralCores(t, host1, host2) })
	t.Run("Replica", func(t *testing.T) { keepReplica(t, host1, host2) })
	t.Run("Trim", func(t *testing.T) { trimReplica(t, host1, host2) })
	t.Run("InstantRestore", func(t *testing.T) { restoreInstantly(t, host1, host2) })
	t.Run("Rebalance", func(t *testing.T) { rebalance(t, host1, host2) })
	t.Run("VLANs", func(t *testing.T) { carryVLANs(t, host2) })
	t.Run("TrunkAndEncryption", func(t *testing.T) { encryptTunnels(t, cable, host1, host2) })
	t.Run("NFSFaults", func(t *testing.T) { breakNFS(t, host1, host2) })
	t.Run("Operations", func(t *testing.T) { operateServers(t, host2) })
	t.Run("UEFIAndTPM", func(t *testing.T) { startUEFIWithTPM(t, host2) })
	t.Run("Standby", func(t *testing.T) { activateStandby(t, host1, host2) }) // It splits the cluster.
	for _, h := range []*host{host1, host2} {
		h.try(t, "AppArmor has denied nothing", `empty denials`)
		if !t.Failed() {
			h.try(t, "nothing is left of the servers and volumes", `await 300 empty leftovers`)
		}
	}
}

// dependencies are the packages that a package cannot be installed without.
func dependencies(t *testing.T, deb string) []string {
	t.Helper()
	out, err := exec.Command("dpkg-deb", "--field", deb, "Depends").Output()
	if err != nil {
		t.Fatalf("read what %s depends on: %v", deb, err)
	}
	return regexp.MustCompile(`[a-z0-9][a-z0-9.+-]+`).FindAllString(string(out), -1)
}

// hostFiles returns a directory with the files that all hosts need, and copies of more by their names.
func hostFiles(t *testing.T, more map[string]string) string {
	t.Helper()
	files := map[string][]byte{"tiny.raw": quietBootSector(t)}
	more["functions.sh"] = "testdata/functions.sh"
	for name, path := range more {
		var err error
		if files[name], err = os.ReadFile(path); err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// quietBootSector prints a line every five seconds instead of two a second. Each character makes
// the guest exit from KVM twice, which is expensive for an emulated host.
func quietBootSector(t *testing.T) []byte {
	t.Helper()
	sleep := func(ticks byte) []byte { return []byte{0xb9, ticks, 0x00, 0xf4} } // mov cx, ticks; hlt
	image := virttest.BootSector()
	if bytes.Count(image, sleep(9)) != 1 {
		t.Fatal("the boot sector has no loop that sleeps for 9 ticks")
	}
	return bytes.Replace(image, sleep(9), sleep(91), 1)
}

// nodeSettings end the command that enrols a host.
// Emulated hosts send about 1 MB/s, so no migration would converge with the default downtime.
// On a busy machine they can also be too slow for the probe behind --virt-type auto.
const nodeSettings = ` --bridge lan=br0 --virt-type kvm --live-migration-downtime 30s --token-life 12h --enrol-only
	systemctl start kilonova`

// formCluster does what docs/operations/install.md says. host1 is also the NFS server.
func formCluster(t *testing.T, host1, host2 *host) {
	both := []*host{host1, host2}
	stepOnAll(t, both, "it has booted", `systemctl is-system-running --wait; configure $name $address`)
	stepOnAll(t, both, "AppArmor confines libvirt", `enforced libvirtd; enforced virt-aa-helper`)
	stepOnAll(t, both, "the package is installed", `dpkg --install /mnt/kilonova.deb`)
	host1.step(t, "it exports a directory", `export_directory no_root_squash`)
	stepOnAll(t, both, "the directory is mounted", `mount_directory`)

	host1.step(t, "a cluster is created", `kilonova node init --bind `+host1.address+` --shared-dir $shared`+nodeSettings)
	join := host1.step(t, "there is a join token", `await 300 kilonova node token create | grep -o 'kn1[^ ]*'`)
	t.Log(host2.step(t, "it lacks nothing to join", `kilonova node check `+host1.address+` --bind `+host2.address+` --bridge lan=br0 --virt-type qemu`))
	host2.step(t, "it has joined", `kilonova node join `+host1.address+` --token `+join+` --bind `+host2.address+` --shared-dir $shared`+nodeSettings)
	stepOnAll(t, both, "the node has KVM and shared volumes", `
		await 600 shows $name '"status": "enabled"'
		await 600 shows $name '"kvm": true'
		await 300 sharing $name`)

	host1.step(t, "root creates a network without giving credentials", `kilonova network create --physical lan --shared lan`)
	token := host1.value(t, "there is an API token", `new_token`)
	stepOnAll(t, both, "its API accepts the token", `use_token $address `+token+`; . /root/openrc; kilonova network show lan`)
	host1.step(t, "there are addresses, an image and flavors", `
		kilonova subnet create --network lan --range 10.0.0.0/24 lan-v4
		kilonova image create --disk-format raw --file /mnt/tiny.raw --public tiny
		kilonova flavor create --vcpus 1 --ram 64 --disk 1 tiny
		kilonova flavor create --vcpus 1 --ram 128 --disk 1 small`)
}
