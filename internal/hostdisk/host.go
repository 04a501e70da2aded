package hostdisk

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// Host is a machine with disks.
type Host struct {
	// Managed allows more than listing: SMART commands, formatting and watching mirrors.
	Managed bool

	root    string   // precedes the paths in /dev, /etc, /proc, /srv and /sys; only tests set it
	only    []string // the devices to list instead of all disks; only tests set it
	run     func(ctx context.Context, program string, args ...string) ([]byte, error)
	find    func(program string) (string, error)
	writing sync.Mutex
	asked   sync.Map // a semaphore for each device, so that a hung one holds only one smartctl
}

// Local returns this machine.
func Local(managed bool) *Host { return &Host{Managed: managed, run: run, find: exec.LookPath} }

// run returns a program's standard output, also if the program fails.
func run(ctx context.Context, program string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr, cmd.Env = &stderr, []string{"LC_ALL=C.UTF-8", "PATH=" + os.Getenv("PATH")}
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w: %.400s", program, err, strings.Join(strings.Fields(stderr.String()), " "))
	}
	return out, err
}

// attribute reads a file of a block device in sysfs. It returns "" if there is none.
func (h *Host) attribute(device, name string) string {
	text, _ := os.ReadFile(filepath.Join(h.root, "/sys/class/block", filepath.Base(device), name))
	return strings.TrimSpace(string(text))
}

// related returns the "holders" or "slaves" of a block device.
func (h *Host) related(device, relation string) (devices []string) {
	entries, _ := os.ReadDir(filepath.Join(h.root, "/sys/class/block", filepath.Base(device), relation))
	for _, e := range entries {
		devices = append(devices, "/dev/"+e.Name())
	}
	return devices
}
