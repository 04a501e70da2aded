package shareddir

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// location says where a directory really is, whatever symbolic links and bind mounts lead to it.
type location struct {
	path    string // without symbolic links
	device  string // of its file system, as MAJOR:MINOR
	inside  string // its path from the root of that file system
	source  string // what is mounted, such as a device or SERVER:/EXPORT
	mounted bool   // it is the mount point itself
}

func locate(dir string) (location, error) {
	path, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return location{}, err
	}
	table, err := os.ReadFile("/proc/self/mountinfo")
	return locateIn(string(table), path), err
}

var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// locateIn finds a path in a table of mounts (proc_pid_mountinfo(5)).
func locateIn(table, path string) location {
	const deviceField, rootField, pointField = 2, 3, 4
	found, longest := location{path: path}, 0
	for line := range strings.Lines(table) {
		fields := strings.Split(line, " ")
		if len(fields) <= pointField {
			continue
		}
		if point := mountEscapes.Replace(fields[pointField]); within(path, point) && len(point) >= longest {
			found.device, found.mounted, longest = fields[deviceField], point == path, len(point)
			found.inside = filepath.Join(mountEscapes.Replace(fields[rootField]), strings.TrimPrefix(path, point))
			if _, rest, _ := strings.Cut(line, " - "); len(strings.Fields(rest)) > 1 {
				found.source = strings.Fields(rest)[1]
			}
		}
	}
	return found
}

// within reports whether path is dir or below it.
func within(path, dir string) bool {
	return dir != "" && strings.HasPrefix(path+"/", strings.TrimSuffix(dir, "/")+"/")
}

// overlaps reports whether one of the directories is, or contains, the other.
func (l location) overlaps(other location) bool {
	nested := func(a, b string) bool { return within(a, b) || within(b, a) }
	return nested(l.path, other.path) || l.device == other.device && nested(l.inside, other.inside)
}

// fileServer finds the server in the source of an NFS or an SMB mount.
var fileServer = lazyregexp.New(`^(?://([^/]+)/|([^/]+):/)`)

// DiskOf returns a text that is the same for the directories of one file server, or of one disk of a node.
// It is empty if dir is no directory.
func DiskOf(node cluster.NodeID, dir string) string {
	l, err := locate(dir)
	if err != nil || dir == "" {
		return ""
	}
	return l.disk(node)
}

func (l location) disk(node cluster.NodeID) string {
	if m := fileServer.FindStringSubmatch(l.source); m != nil {
		return m[1] + m[2]
	}
	if whole, err := os.ReadFile("/sys/dev/block/" + l.device + "/../dev"); err == nil { // It is a partition.
		l.device = strings.TrimSpace(string(whole))
	}
	return string(node) + "/" + l.device
}
