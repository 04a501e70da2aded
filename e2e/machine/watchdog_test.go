package machine

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node/lease"
)

const (
	deviceTime = 6 * time.Second  // that a machine may hang: half a lease
	resetLimit = 10 * time.Minute // for a machine to come to its end, where much else is done
)

// underWatch is what the machine does. $HOW comes from the kernel's command line.
const underWatch = `
device=/sys/class/watchdog/watchdog0
say() { echo "SAID $* ($(cut -d ' ' -f 1 /proc/uptime) s after the boot)"; }
guard() {
	cp /guarded /board/lease.json
	kilonova node watchdog /board & watchdog=$!
	until [ "$(cat $device/state)" = active ]; do sleep 0.1; done
	say "guards"
}
mkdir /board
say "device: $(cat $device/identity)"
guard
if [ $HOW = STOP ]; then
	sleep 9
	say "fed: $(cat $device/state), $(cat $device/timeout) s"
	cp /unguarded /board/new && mv /board/new /board/lease.json
	wait $watchdog
	say "nothing to guard: status $?, $(cat $device/state)"
	sleep 9
	guard
fi
kill -$HOW $watchdog
say "nobody feeds it"
sleep 10
say "it was not restarted in time"
poweroff -f
`

// A guarded guest is on a machine with a watchdog of the kernel's, and then on one with a watchdog in hardware. While our watchdog feeds the device, the machine runs on, and also
// when there is nothing to guard any more. When our watchdog hangs, or is killed, while it guards, the machine is restarted.
func TestWatchdog_RestartsAMachineOnWhichNobodyFeedsIt(t *testing.T) {
	binary := testenv.Binary(t)
	accel := accelerator(t)
	for _, device := range []struct {
		module string
		args   []string // of QEMU
		says   string   // the console, when it restarts the machine
	}{
		{module: "softdog", says: "Initiating system reboot"},
		{module: "i6300esb", args: []string{"-device", "i6300esb", "-action", "watchdog=reset"}},
	} {
		t.Run(device.module, func(t *testing.T) {
			dir := t.TempDir()
			kernel, ramdisk, err := guest.BuildBare(t.Context(), lab.CacheDir(), dir, guest.Bare{Modules: []string{device.module}, Script: underWatch, Files: map[string]string{
				"bin/kilonova": binary, "guarded": notice(t, "a guest"), "unguarded": notice(t)}})
			if errors.Is(err, guest.ErrNoKernel) && device.module != "softdog" { // which the kernel has that make deps brings
				t.Skip(err)
			}
			if err != nil {
				t.Fatal(err)
			}
			for _, how := range []string{"STOP", "KILL"} {
				t.Run(how, func(t *testing.T) {
					t.Parallel()
					args := append([]string{"-kernel", kernel, "-initrd", ramdisk, "-append", guest.CommandLine + " HOW=" + how}, device.args...)
					console, took := untilReset(t, accel, args)
					t.Logf("it took %s:\n%s", took.Round(time.Second), strings.Join(regexp.MustCompile(`SAID .*`).FindAllString(console, -1), "\n"))
					wants := []string{"SAID nobody feeds it", device.says}
					if how == "STOP" {
						wants = append(wants, "SAID fed: active, 6 s", "SAID nothing to guard: status 0, inactive")
					}
					for _, want := range wants {
						if !strings.Contains(console, want) {
							t.Errorf("the console lacks %q", want)
						}
					}
					if strings.Contains(console, "it was not restarted in time") || strings.Contains(console, "Kernel panic") {
						t.Error("it was not the watchdog that ended the machine")
					}
					if t.Failed() {
						t.Log(console)
					}
				})
			}
		})
	}
}

// notice writes what a node's daemon tells its watchdog, and gives the file.
func notice(t *testing.T, guarded ...cluster.InstanceID) string {
	t.Helper()
	b, err := lease.OpenStore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Post(lease.Notice{Until: time.Hour, Stop: 2 * deviceTime, Device: "/dev/watchdog", Instances: guarded}); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(b.Dir(), "lease.json")
}

// untilReset runs a machine until it is restarted or powered off, and gives what stood on its console.
func untilReset(t *testing.T, accel string, args []string) (string, time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), resetLimit)
	defer cancel()
	began := time.Now()
	// The memory holds the binary twice, and the unpacked ramdisk may take only half of it.
	cmd := exec.CommandContext(ctx, "qemu-system-x86_64", append([]string{
		"-machine", "pc,accel=" + accel, "-m", "512", "-display", "none", "-no-reboot", "-nic", "none", "-serial", "stdio"}, args...)...)
	var console, complaint bytes.Buffer
	cmd.Stdout, cmd.Stderr = &console, &complaint
	if err := cmd.Run(); err != nil {
		t.Errorf("QEMU: %v: %s", err, complaint.String())
	}
	return console.String(), time.Since(began)
}
