package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// OnPlainMirror reports whether the file system of a path is on an md RAID 1 or 10 without encryption
// in between. With direct I/O, each half of such an array reads the writer's buffer by itself, so a
// page that a guest changes meanwhile is stored in two versions.
func OnPlainMirror(path string) bool {
	var s unix.Stat_t
	for unix.Stat(path, &s) == unix.ENOENT && path != filepath.Dir(path) {
		path = filepath.Dir(path)
	}
	return isPlainMirror(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(s.Dev), unix.Minor(s.Dev)))
}

// isPlainMirror follows a block device's directory in sysfs to the devices below it.
func isPlainMirror(dir string) bool {
	read := func(name string) string {
		text, _ := os.ReadFile(dir + "/" + name) // Only devices of that kind have the file.
		return strings.TrimSpace(string(text))
	}
	switch level := read("md/level"); {
	case level == "raid1" || level == "raid10":
		return true
	case strings.HasPrefix(read("dm/uuid"), "CRYPT-"): // It encrypts into pages of its own.
		return false
	case read("partition") != "":
		return isPlainMirror(dir + "/..") // Linux resolves the link first, which filepath.Join would not.
	}
	below, _ := os.ReadDir(dir + "/slaves")
	return slices.ContainsFunc(below, func(e os.DirEntry) bool { return isPlainMirror(dir + "/slaves/" + e.Name()) })
}
