package ha

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// stockKernelLimits are the defaults of the limits that guests use up. The lab's hosts share them with the machine.
// The neighbour tables are left out: a daemon raises them, but cannot in a namespace.
var stockKernelLimits = map[string]string{
	"fs/aio-max-nr":                 "65536",
	"fs/inotify/max_user_instances": "128",
	"kernel/pty/max":                "4096",
	"vm/max_map_count":              "65530",
}

// useStockKernelLimits sets those limits until the test ends.
func useStockKernelLimits(t *testing.T) {
	for name, value := range stockKernelLimits {
		path := "/proc/sys/" + name
		before, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, []byte(value), 0)
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = os.WriteFile(path, before, 0) })
	}
}

// useUnitLimits gives each daemon and libvirtd the open files that systemd would, or this machine's most if that
// is less. Their children inherit that. The units limit tasks to no fewer than 32,768.
func (s fullHost) useUnitLimits() {
	var most unix.Rlimit
	s.Must(unix.Getrlimit(unix.RLIMIT_NOFILE, &most))
	for _, n := range s.Nodes {
		for unit, pid := range map[string]int{"../../packaging/kilonova.service": n.Daemon.PID(), "/lib/systemd/system/libvirtd.service": n.Libvirt.PID()} {
			text, err := os.ReadFile(unit)
			s.Must(err)
			// Debian 13's libvirtd has a soft limit before the hard one, and raises it itself.
			found := regexp.MustCompile(`(?m)^LimitNOFILE=(?:\d+:)?(\d+)$`).FindSubmatch(text)
			if found == nil {
				s.T.Fatalf("%s has no limit of open files", unit)
			}
			files, err := strconv.ParseUint(string(found[1]), 10, 64)
			s.Must(err)
			limit := unix.Rlimit{Cur: min(files, most.Max), Max: min(files, most.Max)}
			s.Must(unix.Prlimit(pid, unix.RLIMIT_NOFILE, &limit, nil))
		}
	}
}
