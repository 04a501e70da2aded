package machine

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A guest of an encrypted host writes a marker to its memory and its disk, and is suspended. No raw disk has the
// marker or a key. The disks then boot with another TPM, are recovered, and boot unattended again.
func TestInstaller_EncryptsTheDisks(t *testing.T) {
	iso, dir, marker := installerImage(t), t.TempDir(), rand.Text()
	pool := filepath.Join(dir, "pool")
	tool(t, "truncate", "--size=3G", pool)
	poolDisk := strings.Fields("-drive if=none,format=raw,cache=unsafe,id=data,file=" + pool + " -device virtio-blk-pci,drive=data,serial=data")
	h := startInstaller(t, 1, newCable(t)[0], "disk: system\npools: {fast: data}\ncluster: new\n", slices.Concat(fromCD(iso), poolDisk, withTPM(t, t.TempDir()))...)
	key := h.shownRecoveryKey(t)
	h.awaitConsole(t, "web UI is at https://"+h.address+":8774/ui/")
	if stored := h.value(t, "the cluster has the recovery key", `await 900 kilonova node recovery-key host1`); stored != key {
		t.Errorf("the cluster has the key %q, and the console has shown %q", stored, key)
	}
	h.step(t, "the node emulates its guests", askForEmulation)
	// The guest agent logs each script, so the marker is in none of them.
	h.step(t, "a guest is suspended", `
		await 600 sh -c 'kilonova pool show fast | grep "host1 .*GiB"'
		printf '`+markingBootSector(marker)+`' >/run/marking.raw; truncate --size=1M /run/marking.raw
		use_token `+h.address+` $(new_token); . /root/openrc
		kilonova image create --disk-format raw --file /run/marking.raw marking
		kilonova flavor create --vcpus 1 --ram 64 --disk 1 tiny
		kilonova server create --image marking --flavor tiny --network none --pool fast $wait web
		await 600 sh -c 'kilonova server console-log web | grep -a @'
		post /servers/$(id_of server web)/action '{"suspend": null}'
		await 600 is server web SUSPENDED`)
	for _, place := range []string{"/var/lib/libvirt/qemu/save", "/srv/kilonova-pools/fast"} {
		search := "find " + place + ` -type f -exec head --quiet --bytes=16M {} + | grep -azoE 'MARK[A-Z2-7]{26}' | tr '\0' '\n' | uniq`
		if found := h.value(t, "the host finds the marker in "+place, search); found != "MARK"+marker {
			t.Errorf("%s has %q", place, found)
		}
	}
	h.try(t, "the status has no gap in the encryption", `await 120 sh -c 'kilonova status | grep "every node are encrypted"'; no_unit_fails`)
	h.try(t, "/tmp is in memory, and nothing is swapped out", `same tmpfs "$(findmnt --noheadings --output FSTYPE /tmp)"; empty swapon --show`)
	secrets := append(strings.Fields(h.step(t, "it has keys", `sed -n 's/^ *password: *//p' $data/clouds.yaml | tr -d \'\"
		grep -rlZ 'BEGIN .*PRIVATE KEY' $data --exclude-dir=raft | xargs -0 grep -haA1 'BEGIN .*PRIVATE KEY' | grep -aE '^[A-Za-z0-9+/]{64}$'`)), marker, key)
	plain := h.value(t, "it has an identity", "cat /etc/machine-id")
	h.switchOff(t)
	system := filepath.Join(h.dir, "disk.qcow2")
	for _, disk := range []string{system, pool} {
		raw, err := os.ReadFile(disk)
		if err != nil || disk == system && !bytes.Contains(raw, []byte(plain)) {
			t.Fatalf("the search does not find plain text in %s: %v", disk, err)
		}
		for _, secret := range secrets {
			if bytes.Contains(raw, []byte(secret)) {
				t.Errorf("%s has %q in plain text", disk, secret)
			}
		}
	}

	h = newHost(1, t.TempDir())
	h.boot(t, system, hostFiles(t, map[string]string{}), "52:54:00:00:00:01", newCable(t)[0], append(withTPM(t, t.TempDir()), poolDisk...)...)
	h.awaitConsole(t, "This host cannot unlock its disk")
	h.step(t, "only SSH runs", `set -x
		await 300 systemctl is-active ssh
		grep 'Its TPM does not open it' /run/motd.d/kilonova-locked
		timeout 60 virsh list && false
		empty pgrep -x 'libvirtd|kilonova'
		empty ls -A $data
		refused 'not the recovery key' kilonova-unlock <<<wrong`)
	const recovered = `
		await 900 sh -c 'kilonova pool show fast | grep "host1 .*GiB"'
		findmnt /srv/kilonova-pools/fast
		test ! -e /run/motd.d/kilonova-locked
		`
	h.step(t, "the recovery key unlocks it", "kilonova-unlock <<<"+strings.ToUpper(key)+" | grep 'will start unattended'"+recovered+`
		post /servers/$(id_of server web)/action '{"resume": null}'
		await 600 is server web ACTIVE
		virsh destroy $(id_of server web)`)
	boot := h.value(t, "it reboots", "systemd-run --quiet --on-active=5 --timer-property=AccuracySec=1 systemctl reboot; cat /proc/sys/kernel/random/boot_id")
	for began := time.Now(); ; time.Sleep(10 * time.Second) {
		if now, err := h.run("cat /proc/sys/kernel/random/boot_id", time.Minute); err == nil && now != boot {
			break
		} else if time.Since(began) > commandLimit {
			t.Fatalf("the host has not rebooted: %v", err)
		}
	}
	h.step(t, "it starts unattended", recovered)
}

// shownRecoveryKey waits for the end of the installation, and returns the key on the console.
func (h *host) shownRecoveryKey(t *testing.T) string {
	t.Helper()
	h.awaitConsole(t, "Kilonova is installed")
	console, _ := os.ReadFile(filepath.Join(h.dir, "console"))
	shown := regexp.MustCompile(`Recovery key: (\S+)`).FindSubmatch(console)
	if shown == nil {
		t.Fatalf("the console shows no recovery key: %s", console)
	}
	return string(shown[1])
}

// markingBootSector returns, for printf, a boot sector that inverts some bytes into its memory, writes those to its
// second sector, and prints an @. So only the guest ever has the marker.
func markingBootSector(marker string) string {
	sector := make([]byte, 512)
	copy(sector, "\x31\xc0\x8e\xd8\x8e\xc0\xfc"+ // xor ax, ax; mov ds, ax; mov es, ax; cld
		"\xbe\x00\x7d\xbf\x00\x80\xb9\x1e\x00"+ // mov si, 0x7d00; mov di, 0x8000; mov cx, 30
		"\xac\xf6\xd0\xaa\xe2\xfa"+ // lodsb; not al; stosb; loop
		"\xb8\x01\x03\xbb\x00\x80\xb9\x02\x00\xb6\x00\xcd\x13"+ // write one sector from 0x8000 with int 0x13
		"\xba\xf8\x03\xb0@\xee\xb0\n\xee"+ // print on the serial port
		"\xfb\xf4\xeb\xfc") // sti; hlt; jmp
	for i, c := range []byte("MARK" + marker) {
		sector[0x100+i] = ^c
	}
	copy(sector[510:], "\x55\xaa")
	var text strings.Builder
	for _, c := range sector {
		fmt.Fprintf(&text, `\x%02x`, c)
	}
	return text.String()
}

// withTPM starts a TPM that keeps its state in a directory, and returns QEMU's arguments for it.
func withTPM(t *testing.T, dir string) []string {
	socket := filepath.Join(dir, "socket")
	tpm := exec.Command("swtpm", "socket", "--tpm2", "--tpmstate", "dir="+dir, "--ctrl", "type=unixio,path="+socket)
	tpm.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := tpm.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = tpm.Process.Kill()
		_ = tpm.Wait()
	})
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if _, err := os.Stat(socket); err == nil {
			return strings.Fields("-chardev socket,id=tpm,path=" + socket + " -tpmdev emulator,id=tpm,chardev=tpm -device tpm-tis,tpmdev=tpm")
		} else if time.Since(began) > time.Minute {
			t.Fatal(err)
		}
	}
}
