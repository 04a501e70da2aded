package machine

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/virt/libvirt"
)

const (
	// commandLimit bounds one command on a host. It is generous, because hosts are emulated.
	commandLimit = 30 * time.Minute
	// emulatedCPU does not claim fast string instructions. Linux would copy memory with them, which
	// QEMU 7.2 emulates byte by byte, in twice the time.
	emulatedCPU = "max,-erms,-fsrm"
	// prelude precedes every command. The files of the test are mounted at /mnt.
	prelude = `set -euo pipefail
[ -e /mnt/functions.sh ] || udevadm wait /dev/disk/by-id/virtio-files
[ -e /mnt/functions.sh ] || mount -t iso9660 -o ro /dev/disk/by-id/virtio-files /mnt
. /mnt/functions.sh
`
)

// host is a whole Debian in QEMU.
type host struct {
	name, address string
	dir           string // holds its disk, its console's log and its agent's socket
	agent         *agent
	machine       []string // QEMU's program, and its arguments for the board and the CPU

	site *lab.Host // where QEMU runs, with the tap device of its name for a cable; nil: on this machine
	qemu *os.Process
}

func newHost(number int, dir string) *host {
	return &host{
		name: fmt.Sprint("host", number), address: fmt.Sprint("192.0.2.1", number),
		dir: dir, agent: &agent{socket: filepath.Join(dir, "agent")},
		machine: strings.Fields("qemu-system-x86_64 -machine q35,accel=tcg -cpu " + emulatedCPU),
	}
}

// accelerator is kvm where it works, which the device alone does not tell.
func accelerator(t *testing.T) string {
	if err := libvirt.NewProber().Usable(t.Context()); err != nil {
		t.Logf("the machine is emulated: %v", err)
		return "tcg"
	}
	return "kvm"
}

// bootHosts starts two hosts from copies of their images. Their only network is the cable between
// them. They can read the directory files.
func bootHosts(t *testing.T, images [2]string, files string, cable [2]*os.File) (host1, host2 *host) {
	t.Helper()
	var hosts [2]*host
	for i, end := range cable {
		hosts[i] = newHost(i+1, t.TempDir())
		hosts[i].boot(t, images[i], files, fmt.Sprintf("52:54:00:00:00:%02x", i+1), end)
	}
	return hosts[0], hosts[1]
}

// newCable returns the two ends of a network between two hosts.
func newCable(t *testing.T) (ends [2]*os.File) {
	t.Helper()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	for i, fd := range pair {
		ends[i] = os.NewFile(uintptr(fd), "cable")
		t.Cleanup(func() { ends[i].Close() })
	}
	return ends
}

// tool runs a program on this machine.
func tool(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v: %s", name, args, err, out)
	}
}

// boot starts a QEMU that ends with the test. It always emulates, because the emulated CPU "max" has
// AMD's virtualization extensions on every machine, also on one that has no nested KVM. more are
// further arguments for QEMU.
func (h *host) boot(t *testing.T, image, files, mac string, cable *os.File, more ...string) {
	t.Helper()
	disk, shared := filepath.Join(h.dir, "disk.qcow2"), filepath.Join(h.dir, "files.iso")
	tool(t, "qemu-img", "create", "-q", "-f", "qcow2", "-F", "qcow2", "-b", image, disk)
	tool(t, "genisoimage", "-quiet", "-rock", "-follow-links", "-o", shared, files)
	netdev, start := "socket,id=lan,fd=3", (*exec.Cmd).Start
	if h.site != nil {
		netdev, start = "tap,id=lan,script=no,downscript=no,ifname="+h.name, h.site.StartCommand
	}
	cmd := exec.Command(h.machine[0], "-name", h.name, "-nodefaults", "-display", "none", "-smp", "1", "-m", "2560",
		"-uuid", uuid.NewString(), // libvirt does not migrate between hosts with the same UUID
		"-drive", "file="+disk+",format=qcow2,if=none,id=system,cache=unsafe", "-device", "virtio-blk-pci,drive=system,serial=system,bootindex=1",
		"-chardev", "socket,id=serial,server=on,wait=off,path="+filepath.Join(h.dir, "serial")+",logfile="+filepath.Join(h.dir, "console"),
		"-serial", "chardev:serial", "-device", "virtio-rng-pci",
		"-netdev", netdev, "-device", "virtio-net-pci,netdev=lan,romfile=,mac="+mac,
		"-drive", "file="+shared+",format=raw,if=none,id=files,readonly=on", "-device", "virtio-blk-pci,drive=files,serial=files",
		"-chardev", "socket,id=agent,path="+h.agent.socket+",server=on,wait=off",
		"-device", "virtio-serial-pci", "-device", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0")
	cmd.Args = slices.Concat(cmd.Args, h.machine[1:], more)
	cmd.ExtraFiles, cmd.Stderr = []*os.File{cable}, os.Stderr
	// Linux shares processors by session. The signal ends QEMU if the test is killed.
	if h.site == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	}
	if err := start(cmd); err != nil {
		t.Fatal(err)
	}
	h.qemu = cmd.Process
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		if _, err := os.Stat(h.agent.socket); err == nil {
			return
		} else if time.Now().After(deadline) {
			t.Fatalf("the QEMU of %s did not start: %v", h.name, err)
		}
	}
}

// run runs a script with the functions of testdata/functions.sh, and stops at its first error.
func (h *host) run(script string, limit time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	out, err := h.agent.shell(ctx, prelude+script)
	return strings.TrimSpace(out), err
}

// try runs a script and returns its output. what says what is true if the script succeeds. If it
// fails, the test fails and prints the host's logs.
func (h *host) try(t *testing.T, what, script string) (output string, ok bool) {
	t.Helper()
	began := time.Now()
	output, err := h.run(script, commandLimit)
	if err != nil {
		t.Errorf("%s: FAILED %s: %v\n%s\n%s", h.name, what, err, output, h.logs())
		return output, false
	}
	t.Logf("%s: ok %s (%s)", h.name, what, time.Since(began).Round(time.Second))
	return output, true
}

// step is try for a script that the rest of the test depends on.
func (h *host) step(t *testing.T, what, script string) string {
	t.Helper()
	output, ok := h.try(t, what, script)
	if !ok {
		t.FailNow()
	}
	return output
}

// value is step for a script that prints one line. It leaves out the warnings that the command line
// prints before it when the cluster is slow.
func (h *host) value(t *testing.T, what, script string) string {
	t.Helper()
	output := h.step(t, what, script)
	return output[strings.LastIndexByte(output, '\n')+1:]
}

// stepOnAll runs a step on several hosts at once. The script has $name and $address.
func stepOnAll(t *testing.T, hosts []*host, what, script string) {
	t.Helper()
	var steps sync.WaitGroup
	passed := make([]bool, len(hosts))
	for i, h := range hosts {
		steps.Go(func() { _, passed[i] = h.try(t, what, "name="+h.name+" address="+h.address+"\n"+script) })
	}
	steps.Wait()
	for _, ok := range passed {
		if !ok {
			t.FailNow()
		}
	}
}

// logs returns the end of the journal, or of the console if the host does not answer.
func (h *host) logs() string {
	journal, err := h.run("journalctl --unit kilonova --unit libvirtd --lines 40 --output cat", 2*time.Minute)
	if err == nil {
		return journal
	}
	console, _ := os.ReadFile(filepath.Join(h.dir, "console"))
	return fmt.Sprintf("read the journal: %v; the console ends with:\n%s", err, console[max(0, len(console)-4000):])
}
