package node

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// firstWatchdog is the device of watchdog0, or of a driver that is older than the watchdog class.
const firstWatchdog = "/dev/watchdog"

// watchdogDevice is a device that resets the host unless it is fed.
type watchdogDevice struct {
	path       string // "": the host has none
	hardware   bool   // it also resets a host whose kernel hangs
	minSeconds int    // its shortest timeout; 0 if that is not known
}

// findWatchdog chooses among the devices that reset the host and can be disarmed: hardware first, and
// then by the shortest timeout. root is "/" except in tests. It reads only sysfs
// (Documentation/ABI/testing/sysfs-class-watchdog), because opening a device arms it.
func findWatchdog(root string) watchdogDevice {
	var found []watchdogDevice
	dirs, _ := filepath.Glob(filepath.Join(root, "sys/class/watchdog/watchdog*")) // The pattern is valid.
	firstIsTaken := false
	for _, dir := range dirs {
		d := watchdogDevice{path: "/dev/" + filepath.Base(dir)}
		if filepath.Base(dir) == "watchdog0" {
			d.path, firstIsTaken = firstWatchdog, true
		}
		identity := attribute(dir, "identity")
		d.hardware = identity != "" && !strings.HasPrefix(identity, "Software")
		d.minSeconds, _ = strconv.Atoi(attribute(dir, "min_timeout"))
		options, _ := strconv.ParseUint(attribute(dir, "options"), 0, 32)
		// Older kernels show no options, so Intel AMT's device is also known by its name.
		if alarmOnly := options&unix.WDIOF_ALARMONLY != 0 || identity == "iamt_wdt"; !alarmOnly && disarms(dir) {
			found = append(found, d)
		}
	}
	if _, err := os.Stat(filepath.Join(root, firstWatchdog)); err == nil && !firstIsTaken {
		ipmi := filepath.Join(root, "sys/module/ipmi_watchdog/parameters")
		if action := attribute(ipmi, "action"); action != "none" && disarms(ipmi) {
			found = append(found, watchdogDevice{path: firstWatchdog, hardware: action != ""})
		}
	}
	if len(found) == 0 {
		return watchdogDevice{}
	}
	rank := map[bool]int{true: 0, false: 1}
	return slices.MinFunc(found, func(a, b watchdogDevice) int {
		return cmp.Or(rank[a.hardware]-rank[b.hardware], a.minSeconds-b.minSeconds)
	})
}

// attribute returns the text of a file in sysfs, or "" if it cannot be read.
func attribute(dir, name string) string {
	text, _ := os.ReadFile(filepath.Join(dir, name))
	return strings.TrimSpace(string(text))
}

// disarms reports whether a watchdog can be disarmed. One that cannot would reset the host when its last
// HA-protected guest is gone. A driver without the file nowayout is older than that file.
func disarms(dir string) bool {
	text, err := os.ReadFile(filepath.Join(dir, "nowayout"))
	return errors.Is(err, fs.ErrNotExist) || err == nil && !strings.ContainsAny(string(text), "1Y")
}
