package libvirt

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/smallguest"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt"
)

// agentScript is a guest agent for the small guest, as far as it is needed: it answers line by line in the protocol of
// QEMU's (docs/interop/qemu-ga-ref), and says on the console what it was told. A read of the port ends at once as long as
// nobody listens at its other end, which libvirt does only after the port was opened here.
const agentScript = `#!/bin/sh
for port in /sys/class/virtio-ports/*; do
	[ "$(cat "$port/name")" = org.qemu.guest_agent.0 ] && dev=/dev/${port##*/}
done
serve() {
	exec 3<>"$dev"
	while :; do
		read -r line <&3 || { sleep 0.1; continue; }
		case $line in
		*guest-sync*) id=$(echo "$line" | sed 's/.*"id": *\([0-9]*\).*/\1/'); echo "{\"return\": $id}" >&3 ;;
		*get-time*) echo '{"return": 1}' >&3 ;;
		*set-time*) echo "AGENT time $(echo "$line" | sed 's/.*"time": *\([0-9]*\).*/\1/')" >/dev/console; echo '{"return": {}}' >&3 ;;
		*fsfreeze-freeze*) echo "AGENT froze" >/dev/console; echo '{"return": 1}' >&3 ;;
		*fsfreeze-thaw*) echo "AGENT thawed" >/dev/console; echo '{"return": 1}' >&3 ;;
		*set-user-password*) echo "AGENT set ${line#*username}" >/dev/console; echo '{"return": {}}' >&3 ;;
		*) echo '{"error": {"class": "CommandNotFound", "desc": "no such command"}}' >&3 ;;
		esac
	done
}
serve &
echo "AGENT at $dev" >/dev/console
`

// newAgentBench starts the small guest with a script as its agent.
func newAgentBench(t *testing.T, script string) *bench {
	needQEMU(t)
	small, err := smallguest.Build(t)
	if err != nil {
		testenv.Missing(t, "the small guest cannot be built here: %v", err)
	}
	b := newBench(t, func(g *virt.Guest) {
		g.MemoryMiB = 128
		g.Root = virt.RootDisk{Base: small.RootDisk, BaseFormat: "raw"}
		g.Kernel = virt.Kernel{Path: small.Kernel, Ramdisk: small.Ramdisk, Cmdline: smallguest.CommandLine}
		g.ConfigDrive = map[string][]byte{"openstack/latest/meta_data.json": []byte("{}"), "openstack/latest/user_data": []byte(script)}
	})
	b.must("start", b.driver.Start(b.ctx, b.id))
	t.Cleanup(func() { t.Log(b.console()[max(0, len(b.console())-1500):]) })
	b.eventually("the agent listens", func() bool {
		v, err := b.driver.look(b.ctx, b.dom(), 0)
		return err == nil && v.agent() && strings.Contains(b.console(), "AGENT at /dev/")
	})
	return b
}

// A guest with an agent is asked to hold still for a capture and goes on after it, and gets a password.
func TestQEMU_AgentFreezesThawsAndSetsPasswords(t *testing.T) {
	b := newAgentBench(t, agentScript)
	path := filepath.Join(b.config.DataDir, "capture")
	b.must("capture quietly", b.driver.Capture(b.ctx, b.id, []virt.Copy{{Disk: virt.DiskRoot, Path: path, Quiesced: true}}, true, nil))
	b.eventually("it was frozen and thawed", func() bool {
		text := b.console()
		froze, thawed := strings.Index(text, "AGENT froze"), strings.Index(text, "AGENT thawed")
		return froze >= 0 && thawed > froze
	})

	f, err := b.driver.fit(b.ctx, b.id)
	b.must("look", err)
	thawed := func() int { return strings.Count(b.console(), "AGENT thawed") }
	before := thawed()
	_, err = b.driver.freeze(b.ctx, b.id, f) // and then the program is killed
	b.must("freeze", err)
	b.must("close", b.driver.Close())
	b.driver, err = New(b.config)
	b.must("start anew", err)
	t.Cleanup(func() { b.driver.Close() })
	b.eventually("the guest is thawed after all", func() bool { return thawed() > before })
	b.must("set password", b.driver.SetPassword(b.ctx, b.id, "root", "secret"))
	b.eventually("it was set", func() bool { return strings.Contains(b.console(), "AGENT set") })
}

// A busy guest needs 12 s to freeze. It is captured quiesced all the same.
func TestQEMU_AGuestThatFreezesSlowlyIsQuiesced(t *testing.T) {
	testenv.Slow(t)
	b := newAgentBench(t, strings.Replace(agentScript, `echo "AGENT froze"`, `sleep 12; echo "AGENT froze"`, 1))
	path := filepath.Join(b.config.DataDir, "capture")
	b.must("capture", b.driver.Capture(b.ctx, b.id, []virt.Copy{{Disk: virt.DiskRoot, Path: path, Quiesced: true}}, true, nil))
	b.eventually("it was frozen and thawed", func() bool {
		_, after, froze := strings.Cut(b.console(), "AGENT froze")
		return froze && strings.Contains(after, "AGENT thawed")
	})
}

// A guest's clock stands still while it is paused or suspended. Its agent is told the time afterwards.
func TestQEMU_AGuestIsToldTheTimeWhenItResumes(t *testing.T) {
	testenv.Slow(t)
	b := newAgentBench(t, agentScript)
	told := regexp.MustCompile(`AGENT time (\d{19})`)
	isTold := func(when string, since time.Time) {
		b.eventually("the guest is told the time after "+when, func() bool {
			for _, m := range told.FindAllStringSubmatch(b.console(), -1) {
				if ns, _ := strconv.ParseInt(m[1], 10, 64); ns >= since.UnixNano() && ns <= time.Now().UnixNano() {
					return true
				}
			}
			return false
		})
	}
	b.must("pause", b.driver.Pause(b.ctx, b.id))
	paused := time.Now()
	b.must("unpause", b.driver.Unpause(b.ctx, b.id))
	isTold("a pause", paused)
	b.must("save", b.driver.Save(b.ctx, b.id))
	saved := time.Now()
	b.must("resume", b.driver.Start(b.ctx, b.id))
	isTold("a suspend", saved)
}
