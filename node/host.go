package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// incarnationFile holds the incarnation of the host in which every instance that should run was seen running.
const incarnationFile = "incarnation"

// incarnation names this boot of the host: the kernel's boot ID, and the start time of PID 1, which differs also
// between two lives of a container on one kernel. A domain that is off although it ran before went down with the host
// when the incarnation has changed, and by its guest's own doing when it has not.
func incarnation() string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%s %s", strings.TrimSpace(string(boot)), startOfInit())
}

// boot names this boot of the machine.
func (c *Config) boot() string {
	if c.machine != nil {
		return c.machine.Boot()
	}
	return incarnation()
}

// startField is the number of starttime in /proc/[pid]/stat.
const startField = 22

// startOfInit is field 22 of /proc/1/stat, in clock ticks since boot (proc(5)).
func startOfInit() string {
	b, err := os.ReadFile("/proc/1/stat")
	if err != nil {
		return ""
	}
	// The second field is the command in parentheses and may hold spaces.
	_, rest, ok := strings.Cut(string(b), ") ")
	fields := strings.Fields(rest)
	if ok && len(fields) > startField-3 {
		return fields[startField-3] // rest begins with field 3
	}
	return ""
}

// lastIncarnation returns "" at the first start. A file that cannot be read is an error, because a
// supposed reboot would start the guests that have shut themselves down.
func (d *dataDir) lastIncarnation() (string, error) {
	b, err := os.ReadFile(d.file(incarnationFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("find out whether the host has rebooted: %w", err)
	}
	return string(b), nil
}
