package machine

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"
)

const (
	isoEnv       = "KILONOVA_ISO" // names the installer's image
	rootPassword = "correct horse"

	// askForEmulation makes a host take servers even if its machine is too slow for the probe of KVM.
	// That restarts the daemon, which begins to format the installer's pools as soon as it runs.
	askForEmulation = `await 900 systemctl is-active kilonova
		await 600 empty grep -s '^pool add' /etc/kilonova/setup
		set_virt_type qemu`
)

// One host with a BIOS installs from a CD and creates a cluster. Another with UEFI installs from a USB
// stick, encrypts its disk and joins. Nobody types anything, the media stay in, and a guest boots on the result.
func TestInstaller_TwoUnattendedHostsFormACluster(t *testing.T) {
	iso, cable := installerImage(t), newCable(t)
	host1 := startInstaller(t, 1, cable[0], "disk: system\ncluster: new\n", fromCD(iso)...)
	host1.awaitConsole(t, "web UI is at https://"+host1.address+":8774/ui/")
	token := host1.step(t, "there is a join token", `await 600 kilonova node token create | grep -o 'kn1[^ ]*'`)

	variables := filepath.Join(t.TempDir(), "variables")
	tool(t, "cp", "/usr/share/OVMF/OVMF_VARS_4M.fd", variables)
	host2 := startInstaller(t, 2, cable[1], "disk: /dev/disk/by-id/virtio-system\nencrypt: yes\ncluster: "+host1.address+"\ntoken: "+token+"\n", append(withTPM(t, t.TempDir()),
		"-drive", "if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd", "-drive", "if=pflash,format=raw,file="+variables,
		"-drive", "if=none,id=medium,format=raw,readonly=on,file="+iso, "-device", "qemu-xhci", "-device", "usb-storage,drive=medium,bootindex=2")...)
	host2.awaitConsole(t, "web UI is at https://"+host2.address+":8774/ui/")

	stepOnAll(t, []*host{host1, host2}, "the node emulates its guests", askForEmulation)
	stepOnAll(t, []*host{host1, host2}, "it is set up", `set -x
		systemctl is-system-running --wait || { systemctl --failed; false; }
		xfs_info $data | grep reflink=1
		ip address show br0 | grep " $address/24 "
		chronyc -n sources | grep 192.0.2.1
		grep root=UUID= /proc/cmdline
		test -c /dev/watchdog -a ! -e /etc/kilonova/enrol
		enforced libvirtd
		await 600 curl -sSf -o /dev/null --cacert $data/ca.pem https://$address:8774/ui/
		await 600 shows $name '"status": "enabled"'
		await 120 shows $name tunnel_address`)
	const identity = `cat /etc/machine-id; cut -d' ' -f2 /etc/ssh/ssh_host_*.pub; findmnt -no UUID /`
	second := host2.step(t, "it has an identity", identity)
	for _, part := range strings.Fields(host1.step(t, "it has an identity", identity)) {
		if strings.Contains(second, part) {
			t.Errorf("both hosts have %s", part)
		}
	}
	if stored, shown := host1.value(t, "it has the other's recovery key", `await 900 kilonova node recovery-key host2`), host2.shownRecoveryKey(t); stored != shown {
		t.Errorf("the first host has the key %q, and the second has shown %q", stored, shown)
	}
	host1.try(t, "the status names the plain host", `await 120 sh -c 'kilonova status | grep "plain text on the disks of .*host1"'`)
	host1.step(t, "a guest boots on the second host", `
		use_token `+host1.address+` $(new_token); . /root/openrc
		kilonova network create private
		kilonova subnet create --network private --range 10.0.0.0/24 private-v4
		kilonova image create --disk-format raw --file /mnt/tiny.raw tiny
		kilonova flavor create --vcpus 1 --ram 64 --disk 1 tiny
		kilonova server create --image tiny --flavor tiny --network private --host host2 $wait web
		counts web`)
}

// An answer file names a disk with data, and is refused. A user then answers on the serial console,
// with a separate NIC for guests and no token, and logs in to the installed system.
func TestInstaller_AsksOnTheConsole(t *testing.T) {
	more := append(fromCD(installerImage(t)), "-netdev", "user,id=guests,restrict=on,ipv6=off", "-device", "virtio-net-pci,netdev=guests,romfile=,mac=52:54:00:00:01:01")
	h := startInstaller(t, 1, newCable(t)[0], "disk: other\ninterface: 52:54:00:00:00:01\ncluster: new\n", more...)
	serial, err := net.Dial("unix", filepath.Join(h.dir, "serial"))
	if err != nil {
		t.Fatal(err)
	}
	defer serial.Close()
	go io.Copy(io.Discard, serial)
	h.awaitConsole(t, `has data, and is erased only with "erase: yes"`)
	for _, exchange := range [][2]string{
		{"Disk to erase", "system"}, {"as its mirror", ""}, {"for pools", ""}, {"Host name", "host1"}, {"NIC of the host", "52:54:00:00:00:01"},
		{"VLAN of", ""}, {"MTU", ""}, {"Address with", h.address + "/24"}, {"Gateway", ""}, {"NICs for guests", "52:54:00:00:01:01"},
		{"DNS servers", ""}, {"Time servers", "192.0.2.1"}, {"new cluster", "192.0.2.99"},
		{"Join token", ""}, {"Password for root", rootPassword}, {"Repeat the password", rootPassword}, {`Type "erase"`, "erase"},
	} {
		h.awaitConsole(t, exchange[0])
		fmt.Fprintln(serial, exchange[1])
	}
	h.awaitConsole(t, `"kilonova-enrol TOKEN"`)
	h.step(t, "a login may take longer than a minute", `systemctl is-system-running --wait || true
		sed -i '/^LOGIN_TIMEOUT/d' /etc/login.defs && echo 'LOGIN_TIMEOUT 900' >>/etc/login.defs`)
	for _, exchange := range [][2]string{{"host1 login:", "root"}, {"Password:", rootPassword}, {"root@host1", "exit"}} {
		h.awaitConsole(t, exchange[0])
		fmt.Fprintln(serial, exchange[1])
	}
	h.step(t, "the bridge is for guests only, and root may use SSH", `set -x
		ip link show master br0 | grep 52:54:00:00:01:01
		empty ip -oneline address show br0
		ip address | grep ' `+h.address+`/24 '
		sshd -T | grep -x 'permitrootlogin yes'`)
}

func installerImage(t *testing.T) string {
	testenv.OnlyLong(t)
	if os.Getenv(isoEnv) == "" {
		testenv.Missing(t, "set %s to the image that \"make installer\" built", isoEnv)
	}
	return os.Getenv(isoEnv)
}

// fromCD returns QEMU's arguments for a CD that boots before the disk.
func fromCD(iso string) []string {
	return []string{"-drive", "if=none,id=medium,media=cdrom,format=raw,file=" + iso, "-device", "ide-cd,drive=medium,bootindex=0"}
}

// startInstaller boots a host with an answer file, the empty disk "system" and the disk "other". That
// one has a file system that needs recovery, and the test fails if anything is written to it.
func startInstaller(t *testing.T, number int, cable *os.File, answers string, more ...string) *host {
	h := newHost(number, t.TempDir())
	in := func(name string) string { return filepath.Join(h.dir, name) }
	answers += fmt.Sprintf("hostname: %s\naddress: %s/24\nntp: 192.0.2.1\nroot-password: %s\n", h.name, h.address, rootPassword)
	if err := os.WriteFile(in("kilonova.yaml"), []byte(answers), 0o600); err != nil {
		t.Fatal(err)
	}
	if number == 1 {
		tool(t, "genisoimage", "-quiet", "-rock", "-volid", "KN-ANSWERS", "-o", in("answers"), in("kilonova.yaml"))
	} else {
		tool(t, "mkfs.vfat", "-C", "-n", "KN-ANSWERS", in("answers"), "1024")
		tool(t, "mcopy", "-i", in("answers"), in("kilonova.yaml"), "::")
	}
	tool(t, "qemu-img", "create", "-q", "-f", "qcow2", in("empty"), "40G")
	tool(t, "mkfs.ext4", "-q", in("other"), "64M")
	tool(t, "debugfs", "-w", "-R", "feature needs_recovery", in("other"))
	tool(t, "truncate", "--size=40G", in("other"))
	before, err := os.Stat(in("other"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if after, err := os.Stat(in("other")); err != nil || !after.ModTime().Equal(before.ModTime()) {
			t.Errorf("%s: the disk that was not named has been written to (%v)", h.name, err)
		}
	})
	for _, name := range []string{"other", "answers"} {
		more = append(more, "-drive", "if=none,format=raw,discard=on,id="+name+",file="+in(name), "-device", "virtio-blk-pci,drive="+name+",serial="+name)
	}
	h.boot(t, in("empty"), hostFiles(t, map[string]string{}), fmt.Sprintf("52:54:00:00:00:%02x", number), cable, append(more, "-device", "VGA")...)
	return h
}

// awaitConsole waits until the serial console has shown a text.
func (h *host) awaitConsole(t *testing.T, text string) {
	t.Helper()
	for began := time.Now(); ; time.Sleep(time.Second) {
		console, _ := os.ReadFile(filepath.Join(h.dir, "console"))
		if strings.Contains(string(console), text) {
			t.Logf("%s: ok the console shows %q (%s)", h.name, text, time.Since(began).Round(time.Second))
			return
		}
		if time.Since(began) > commandLimit || strings.Contains(string(console), "was not installed: write") {
			t.Fatalf("%s: the console does not show %q; it ends with:\n%s", h.name, text, console[max(0, len(console)-4000):])
		}
	}
}
