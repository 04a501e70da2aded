package machine

import (
	"context"
	"encoding/base64"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

// slowGuest is a boot sector that prints "^" and waits for the power button. It then takes 20 s, which
// is longer than a lease, prints "$" and powers off. SeaBIOS puts the ACPI registers at 0x600.
var slowGuest = []byte{
	0xba, 0x02, 0x06, 0xb8, 0x00, 0x01, 0xef, // out PM1_EN, PWRBTN_EN
	0xba, 0xf8, 0x03, 0xb0, '^', 0xee, //        out COM1, '^'
	0xfb, 0xba, 0x00, 0x06, //                   sti; mov dx, PM1_STS
	0xf4, 0xed, 0xf6, 0xc4, 0x01, 0x74, 0xf9, // hlt until PWRBTN_STS
	0xb9, 0x6c, 0x01, 0xf4, 0xe2, 0xfd, //       hlt for 364 ticks
	0xba, 0xf8, 0x03, 0xb0, '$', 0xee, //        out COM1, '$'
	0xba, 0x04, 0x06, 0xb8, 0x00, 0x20, 0xef, // out PM1_CNT, SLP_EN
	0xf4, 0xeb, 0xfd, //                         hlt for ever
}

// withoutAppArmor saves the minutes in which profiles are compiled. See systemd.system-credentials(7).
var withoutAppArmor = []string{"-smbios", "type=11,value=io.systemd.credential.binary:systemd.unit-dropin.apparmor.service=" +
	base64.StdEncoding.EncodeToString([]byte("[Unit]\nConditionPathExists=/nonexistent\n"))}

// Restarting the services stops no guest. At a poweroff, systemd keeps the daemon and libvirt until
// the guest has shut down, and the guest starts again at the next boot.
func TestMachine_PowerOffShutsGuestsDown(t *testing.T) {
	testenv.OnlyLong(t)
	deb := builtPackage(t)
	ctx, cancel := context.WithTimeout(t.Context(), buildLimit)
	defer cancel()
	image, err := guest.BuildHost(ctx, lab.CacheDir(), guest.Debian13, dependencies(t, deb), func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	files, disk := hostFiles(t, map[string]string{"kilonova.deb": deb}), make([]byte, 1<<20)
	copy(disk, slowGuest)
	disk[510], disk[511] = 0x55, 0xaa
	if err := os.WriteFile(filepath.Join(files, "slow.raw"), disk, 0o644); err != nil {
		t.Fatal(err)
	}
	const printed = `printed() { same "$1" "$(kilonova server console-log slow | tr -cd '$^')"; }; `
	h := newHost(1, t.TempDir())
	h.boot(t, image, files, "52:54:00:00:00:01", newCable(t)[0], withoutAppArmor...)
	h.step(t, "a cluster is created", `
		systemctl is-system-running --wait || true; configure host1 `+h.address+`
		mkdir /etc/systemd/system/kilonova.service.d
		printf '[Service]\nTimeoutSec=20min\n' >/etc/systemd/system/kilonova.service.d/emulated.conf
		dpkg --install /mnt/kilonova.deb
		kilonova node init --bind 127.0.0.1 --virt-type kvm --shutdown-timeout 10m --token-life 12h --enrol-only
		systemctl start kilonova
		await 900 shows host1 '"kvm": true'
		use_token 127.0.0.1 $(new_token)`)
	h.step(t, "a guest runs", printed+`
		kilonova image create --disk-format raw --file /mnt/slow.raw slow
		kilonova flavor create --vcpus 1 --ram 64 --disk 1 tiny
		post /servers '{"server": {"name": "slow", "flavorRef": "'$(id_of flavor tiny)'", "imageRef": "'$(id_of image slow)'", "networks": "none"}}'
		await 900 printed '^'`)
	h.step(t, "restarts of the services leave it alone", printed+`
		systemctl is-active kilonova-guests
		systemctl restart kilonova-guests; restart_daemon
		await 300 printed '^'`)
	h.powerOff(t)
	again := newHost(1, t.TempDir())
	again.boot(t, filepath.Join(h.dir, "disk.qcow2"), files, "52:54:00:00:00:01", newCable(t)[0], withoutAppArmor...)
	t.Log(again.step(t, "the daemon outlasted the guest", `
		await 300 journalctl --boot -1 --unit kilonova-guests --grep 'The host may go down'
		journalctl --boot -1 --unit 'kilonova*' --unit 'libvirt*.service' --lines 30`))
	again.step(t, "the guest had shut down cleanly, and runs again", printed+`await 900 printed '^$^'; is server slow ACTIVE`)
}

// powerOff shuts the host down, and waits until its QEMU has ended.
func (h *host) powerOff(t *testing.T) {
	t.Helper()
	h.step(t, "it begins to power off", `systemd-run --on-active=15 --timer-property=AccuracySec=1s poweroff`)
	for deadline := time.Now().Add(commandLimit); ; time.Sleep(time.Second) {
		if _, err := os.Stat(h.agent.socket); err != nil { // QEMU removes it when it exits.
			break
		} else if time.Now().After(deadline) {
			t.Fatalf("the host is still on:\n%s", h.logs())
		}
	}
}
