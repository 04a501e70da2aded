package machine

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const usualServer = `disk: system
mirror-disk: mirror
pools: {fast: data}
erase: yes
interface: [52:54:00:00:00:01, 52:54:00:00:01:01]
vlan: 20
mtu: 9000
data-interface: 52:54:00:00:02:01
data-address: 10.0.9.11/24
cluster: new
`

// A host with Secure Boot gets a mirror, a pool, a tagged bond and a second link. It then starts again
// with new firmware variables, without its first disk and its second NIC, and with another first NIC.
func TestInstaller_FitsAUsualServer(t *testing.T) {
	iso, dir := installerImage(t), t.TempDir()
	mirror, data, secondPort := filepath.Join(dir, "mirror"), filepath.Join(dir, "data"), filepath.Join(dir, "ttyS1")
	tool(t, "qemu-img", "create", "-q", "-f", "qcow2", mirror, "41G")
	tool(t, "mkfs.ext4", "-q", data, "2G")
	lasting := strings.Fields("-drive if=none,format=raw,cache=unsafe,id=data,file=" + data + " -device virtio-blk-pci,drive=data,serial=data " +
		"-netdev user,id=link2,restrict=on,ipv6=off -device virtio-net-pci,netdev=link2,romfile=,mac=52:54:00:00:02:01 -serial file:" + secondPort)
	// OVMF deletes the boot entry of a disk that has no boot index.
	lost := strings.Fields("-drive if=none,format=qcow2,cache=unsafe,id=mirror,file=" + mirror + " -device virtio-blk-pci,drive=mirror,serial=mirror,bootindex=3 " +
		"-netdev user,id=member,restrict=on,ipv6=off -device virtio-net-pci,netdev=member,romfile=,mac=52:54:00:00:01:01")
	h := startInstaller(t, 1, newCable(t)[0], usualServer, slices.Concat(secureBoot(t), fromCD(iso), lost, lasting)...)
	for _, text := range []string{"Copying the system", "Kilonova is installed", "Start the installed Kilonova"} {
		h.awaitConsole(t, text)
	}
	h.awaitConsole(t, "web UI is at https://"+h.address+":8774/ui/")
	h.step(t, "the node emulates its guests", askForEmulation)
	const working = `set -x
		grep '\[integrity\]' /sys/kernel/security/lockdown
		ip address show br0.20 | grep ' 192.0.2.11/24 '
		ip link show br0.20 | grep 'mtu 9000'
		ip link show bond0 | grep 'mtu 9000 .*master br0'
		await 900 shows host1 10.0.9.11
		await 600 findmnt /srv/kilonova-pools/fast
		await 600 sh -c 'kilonova pool show fast | grep "host1 .*GiB"'
		findmnt /boot/efi
		`
	h.try(t, "it is set up", working+`
		same 3 "$(grep -c '\[UU\]' /proc/mdstat)"
		same 2 "$(wc -w </sys/class/net/bond0/bonding/slaves)"
		same 2 "$(efibootmgr | grep -c 'Kilonova disk')"
		ls /usr/lib/firmware/intel/ice/ddp /usr/lib/firmware/cxgb4 /usr/bin/guestfish /usr/bin/rbd /usr/sbin/mount.nfs
		no_unit_fails`)
	h.try(t, "the recycle bin is on", `await 90 test ! -e /etc/kilonova/setup || { cat /etc/issue.d/*; false; }`)
	if text, err := os.ReadFile(secondPort); !bytes.Contains(text, []byte("Kilonova is installed")) || !bytes.Contains(text, []byte("host1 login:")) {
		t.Errorf("the second serial port shows %q (%v)", text, err)
	}
	h.switchOff(t)

	cable := newTappedCable(t)
	go io.Copy(io.Discard, cable.ends[1])
	h = newHost(1, t.TempDir())
	h.boot(t, mirror, hostFiles(t, map[string]string{}), "52:54:00:00:03:01", cable.ends[0], append(secureBoot(t), lasting...)...)
	h.awaitConsole(t, "host1 login:")
	h.step(t, "it works with one disk and a new NIC", working+`
		same 3 "$(grep -c '\[_U\]' /proc/mdstat)"
		ip link show br0 | grep 52:54:00:00:03:01`)
	const nic = `$(cat /sys/class/net/bond0/bonding/slaves)`
	h.step(t, "the recipe for a bond runs", "nic="+nic+"\n"+strings.NewReplacer("systemctl enable", `sed -i "s/eno1/$nic/" /etc/systemd/network/*; systemctl enable`,
		"802.3ad", "active-backup").Replace(recipe(t, "### systemd-networkd")))
	frames := cable.capture(func() { h.step(t, "it asks for a neighbour", "sleep 10; ping -c 5 192.0.2.77 || true") })
	if !slices.ContainsFunc(frames, func(f []byte) bool {
		return bytes.Contains(f, []byte{0x81, 0, 0, 20, 8, 6}) && bytes.Contains(f, []byte{192, 0, 2, 11}) // ARP in VLAN 20
	}) {
		t.Errorf("the host's address is not in VLAN 20 on the cable, which has carried %x", frames)
	}
}

// secureBoot returns QEMU's arguments for new firmware that accepts only what Microsoft's keys have signed.
func secureBoot(t *testing.T) []string {
	variables := filepath.Join(t.TempDir(), "variables")
	tool(t, "cp", "/usr/share/OVMF/OVMF_VARS_4M.ms.fd", variables)
	return []string{"-machine", "smm=on", "-global", "driver=cfi.pflash01,property=secure,value=on",
		"-drive", "if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.secboot.fd", "-drive", "if=pflash,format=raw,file=" + variables}
}

// switchOff returns when QEMU has ended, which removes its sockets.
func (h *host) switchOff(t *testing.T) {
	t.Helper()
	h.step(t, "it powers off", "systemd-run --on-active=10 --timer-property=AccuracySec=1 systemctl poweroff")
	for began := time.Now(); ; time.Sleep(time.Second) {
		if _, err := os.Stat(h.agent.socket); err != nil {
			return
		} else if time.Since(began) > commandLimit {
			t.Fatalf("%s is still on", h.name)
		}
	}
}
