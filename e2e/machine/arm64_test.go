package machine

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

// The package for arm64 is installed on an emulated host whose CPU has the virtualization extensions.
// The node finds KVM by itself. A Debian image without any properties boots there with UEFI, and
// cloud-init sets up its name, its network and its user data.
func TestArm64_DebianBootsWithCloudInit(t *testing.T) {
	testenv.OnlyLong(t)
	deb := os.Getenv(packageEnv)
	if !strings.HasSuffix(deb, "_arm64.deb") {
		testenv.Missing(t, "set %s to the package that \"make deb ARCH=arm64\" built", packageEnv)
	}
	ctx, cancel := context.WithTimeout(t.Context(), buildLimit)
	defer cancel()
	progress := func(step string) { t.Log(step) }
	image, err := guest.BuildArm64Host(ctx, lab.CacheDir(), dependencies(t, deb), progress)
	if err != nil {
		t.Fatal(err)
	}
	debian, err := guest.BuildArm64(ctx, lab.CacheDir(), progress)
	if err != nil {
		t.Fatal(err)
	}
	h := newHost(1, t.TempDir())
	// The host's clock follows its instructions. With the real clock, timer interrupts take most of a
	// nested guest's time, and its services time out.
	h.machine = strings.Fields(`qemu-system-aarch64 -machine virt,accel=tcg,virtualization=on,gic-version=3 -cpu neoverse-n1
		-icount shift=1 -bios /usr/share/qemu-efi-aarch64/QEMU_EFI.fd`)
	h.boot(t, image, hostFiles(t, map[string]string{"kilonova.deb": deb, "debian.qcow2": debian}), "52:54:00:00:00:01", newCable(t)[0])
	h.step(t, "it has booted", `systemctl is-system-running --wait || true; configure host1 `+h.address)
	h.step(t, "a cluster is created", `
		dpkg --install /mnt/kilonova.deb
		kilonova node init --bind `+h.address+` --bridge lan=br0 --token-life 12h --enrol-only
		systemctl start kilonova`)
	h.step(t, "the probe finds KVM", `await 900 shows host1 '"kvm": true'; shows host1 aarch64; use_token `+h.address+` $(new_token)`)
	h.step(t, "there are a network, a flavor and images", `
		kilonova network create --physical lan --shared lan
		kilonova subnet create --network lan --range 10.0.0.0/24 lan-v4
		kilonova flavor create --vcpus 1 --ram 768 --disk 2 small
		kilonova image create --disk-format raw --file /mnt/tiny.raw --property architecture=x86_64 pc
		kilonova image create --disk-format qcow2 --file /mnt/debian.qcow2 debian`)
	h.step(t, "an image for PCs finds no host", `
		if kilonova server create --image pc --flavor small --network none $wait pc; then exit 1; fi
		kilonova server why pc | grep 'runs aarch64, not x86_64'`)
	h.step(t, "a server starts under KVM", `
		echo '#!/bin/sh
			echo GUEST $(hostname) $(uname -m) $(cat /sys/class/dmi/id/product_name) $(ls -d /sys/firmware/efi) $(hostname -I) >/dev/console' >/tmp/data
		kilonova server create --image debian --flavor small --network lan --user-data /tmp/data $wait web
		accelerated $(id_of server web)`)
	h.step(t, "cloud-init has set it up", `
		await 1500 grep -a GUEST $data/instances/$(id_of server web)/console.log || true
		kilonova server console-log web | tee /tmp/console | tail -n 50
		grep -a 'GUEST web aarch64 OpenStack Compute /sys/firmware/efi 10\.0\.0\.' /tmp/console`)
	h.step(t, "nothing is left of it", `kilonova server delete $wait web pc; mkdir -p $shared $data/volumes; await 300 empty leftovers`)
}
