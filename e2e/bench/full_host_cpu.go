package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	usageGoalGuests = 100

	// A node samples its guests' usage at each multiple of usageInterval on the wall clock.
	usageInterval = 30 * time.Second
)

// usagePrograms are the processes whose CPU time is counted, by the start of their names.
var usagePrograms = []string{"kilonova", "libvirtd", "qemu"}

// programsOf adds up the CPU time of the processes that share the PID namespace of init.
func programsOf(init int) (map[string]time.Duration, error) {
	host, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", init))
	if err != nil {
		return nil, err
	}
	used := map[string]time.Duration{}
	dirs, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, dir := range dirs {
		if ns, _ := os.Readlink(dir + "/ns/pid"); ns != host {
			continue
		}
		name, _ := os.ReadFile(dir + "/comm") // the process may have exited
		pid, _ := strconv.Atoi(filepath.Base(dir))
		// This is the clock that clock_getcpuclockid(3) returns. /proc counts only ticks of 10 ms.
		var t unix.Timespec
		if unix.ClockGettime(int32(^pid<<3|2), &t) != nil {
			continue
		}
		for _, p := range usagePrograms {
			if strings.HasPrefix(string(name), p) {
				used[p] += time.Duration(t.Nano())
			}
		}
	}
	return used, nil
}
