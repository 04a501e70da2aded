package san

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// Host finds LUNs. The zero value is this host.
type Host struct {
	Sys string // where sysfs is mounted; "": /sys
	Etc string // where the settings of open-iscsi and multipath are; "": /etc
	Lib string // where newer versions of open-iscsi keep their records; "": /var/lib
}

// LUN is a disk with a world-wide identifier, over all of its paths.
type LUN struct {
	WWID  string // as multipath or the NVMe driver writes it
	Model string
	Bytes int64
	Paths []Path

	Device string // for I/O; empty for a SCSI disk that has no multipath map yet
	NVMe   bool

	Timeout time.Duration // after which the kernel aborts a command
}

// Path is one way to a LUN.
type Path struct {
	Device string // such as sdb, or nvme0 for a controller
	Via    string // the transport and its address; empty for a local disk
	Up     bool   // it takes commands, though perhaps no reads and writes

	// State is the path's ALUA or ANA state, as the kernel names it, if that permits no reads and writes.
	State string
}

// Active reports whether the path takes reads and writes.
func (p Path) Active() bool { return p.Up && p.State == "" }

// newPath gives a path the state that its array reports, which is "" without ALUA and ANA. A healthy array
// may have paths that wait for a takeover. In every other state, a path refuses reservations too.
func newPath(device, via string, connected bool, state string) Path {
	switch state {
	case "", "active/optimized", "active/non-optimized", "lba-dependent", "optimized", "non-optimized":
		return Path{Device: device, Via: via, Up: connected}
	}
	return Path{Device: device, Via: via, Up: connected && (state == "standby" || state == "inaccessible"), State: state}
}

// Devices returns the LUN's Device, or while it has none, those of its paths with the active ones first.
func (l *LUN) Devices() []string {
	if l.Device != "" {
		return []string{l.Device}
	}
	var active, others []string
	for _, p := range l.Paths {
		if p.Active() {
			active = append(active, "/dev/"+p.Device)
		} else {
			others = append(others, "/dev/"+p.Device)
		}
	}
	return append(active, others...)
}

// ErrNoLUN means that the host does not see a LUN.
var ErrNoLUN = errors.New("the host does not see the LUN")

var (
	iscsiSession = lazyregexp.New(`/session(\d+)/`)
	fcPort       = lazyregexp.New(`/(rport-[\d:-]+)/`)
	nvmeDisk     = lazyregexp.New(`^nvme\d+n\d+$`)
)

func (h Host) glob(pattern string) []string {
	all, _ := filepath.Glob(filepath.Join(cmp.Or(h.Sys, "/sys"), pattern)) // The patterns are valid.
	return all
}

func (h Host) attribute(path ...string) string {
	return attribute(cmp.Or(h.Sys, "/sys"), filepath.Join(path...))
}

// attribute returns "" for one that is missing, as after a device was removed.
func attribute(dir, name string) string {
	text, _ := os.ReadFile(filepath.Join(dir, name))
	return strings.TrimSpace(string(text))
}

func number(dir, name string) int64 {
	n, _ := strconv.ParseInt(attribute(dir, name), 10, 64)
	return n
}

// scsiWWID turns the kernel's form of an identifier into multipath's, or returns "" if it has none.
func scsiWWID(id string) string {
	if hex, ok := strings.CutPrefix(id, "naa."); ok {
		return "3" + hex
	}
	if hex, ok := strings.CutPrefix(id, "eui."); ok {
		return "2" + hex
	}
	return ""
}

// Is reports whether text names the LUN, also in the forms of ESXi, of lsblk and of an array's console.
func (l *LUN) Is(text string) bool {
	text = strings.ToLower(strings.ReplaceAll(strings.TrimSpace(text), ":", ""))
	bare := strings.TrimPrefix(text, "0x")
	return l.WWID == text || !l.NVMe && (l.WWID == scsiWWID(text) || l.WWID[1:] == bare) || l.WWID == "eui."+bare
}

// LUNs lists the disks by WWID. It reads only sysfs.
func (h Host) LUNs() []*LUN {
	all := map[string]*LUN{}
	for _, dir := range h.glob("block/*") {
		name := filepath.Base(dir)
		if id := scsiWWID(attribute(dir, "device/wwid")); id != "" && strings.HasPrefix(name, "sd") {
			l := cmp.Or(all[id], &LUN{WWID: id, Model: strings.TrimSpace(attribute(dir, "device/vendor") + " " + attribute(dir, "device/model"))})
			l.Paths = append(l.Paths, newPath(name, h.transport(dir), attribute(dir, "device/state") == "running", attribute(dir, "device/access_state")))
			l.Bytes, l.Timeout = max(l.Bytes, number(dir, "size")*512), max(l.Timeout, time.Duration(number(dir, "device/timeout"))*time.Second)
			all[id] = l
		} else if id := attribute(dir, "wwid"); id != "" && nvmeDisk.MatchString(name) {
			all[id] = &LUN{WWID: id, Model: attribute(dir, "device/model"), Bytes: number(dir, "size") * 512,
				Device: "/dev/" + name, NVMe: true, Paths: nvmePaths(dir)}
		}
	}
	for _, file := range h.glob("block/dm-*/dm/uuid") {
		if id, ok := strings.CutPrefix(attribute(file, ""), "mpath-"); ok {
			dir := filepath.Dir(filepath.Dir(file))
			all[id] = cmp.Or(all[id], &LUN{WWID: id}) // It has lost all paths.
			all[id].Device = "/dev/" + filepath.Base(dir)
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b *LUN) int { return cmp.Compare(a.WWID, b.WWID) })
}

func (h Host) transport(disk string) string {
	real, _ := filepath.EvalSymlinks(disk)
	if m := iscsiSession.FindStringSubmatch(real); m != nil {
		return "iSCSI " + h.portalOf("connection"+m[1]+":0")
	}
	if m := fcPort.FindStringSubmatch(real); m != nil {
		return "Fibre Channel " + h.attribute("class/fc_remote_ports", m[1], "port_name")
	}
	return ""
}

func (h Host) portalOf(connection string) string {
	const class = "class/iscsi_connection"
	return net.JoinHostPort(h.attribute(class, connection, "persistent_address"), h.attribute(class, connection, "persistent_port"))
}

// nvmePaths lists the controllers of a namespace, whose device is a subsystem or a single controller.
func nvmePaths(namespace string) (paths []Path) {
	states, _ := filepath.Glob(filepath.Join(namespace, "device/nvme*/transport"))
	if len(states) == 0 {
		states = []string{filepath.Join(namespace, "device/transport")}
	}
	for _, file := range states {
		dir, _ := filepath.EvalSymlinks(filepath.Dir(file))
		var via, state string
		if transport := attribute(file, ""); transport != "pcie" {
			via = "NVMe over " + transport + " " + attribute(dir, "address")
		}
		// The namespace nvme0n2 is nvme0c1n2 on the controller nvme1.
		name := filepath.Base(namespace)
		if own, _ := filepath.Glob(filepath.Join(dir, "nvme*c*"+name[strings.LastIndex(name, "n"):])); len(own) > 0 {
			state = attribute(own[0], "ana_state")
		}
		paths = append(paths, newPath(filepath.Base(dir), via, attribute(dir, "state") == "live", state))
	}
	return paths
}

// Find returns the LUN that text names. It has no side effect.
func (h Host) Find(text string) (*LUN, error) {
	all := h.LUNs()
	if i := slices.IndexFunc(all, func(l *LUN) bool { return l.Is(text) }); i >= 0 {
		return all[i], nil
	}
	return nil, ErrNoLUN
}

// Scan asks the iSCSI, Fibre Channel and SAS adapters for new LUNs.
func (h Host) Scan() {
	for _, adapter := range slices.Concat(h.glob("class/iscsi_host/*"), h.glob("class/fc_host/*"), h.glob("class/sas_host/*")) {
		_ = h.write("- - -", "class/scsi_host", filepath.Base(adapter), "scan") // One without a link has no LUN.
	}
}

func (h Host) write(text string, path ...string) error {
	f, err := os.OpenFile(filepath.Join(cmp.Or(h.Sys, "/sys"), filepath.Join(path...)), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

// Resize has the kernel and multipath notice that the array has extended a LUN. NVMe announces that itself.
func (h Host) Resize(ctx context.Context, l *LUN) error {
	if l.NVMe {
		return nil
	}
	for _, p := range l.Paths {
		if !p.Up {
			return fmt.Errorf("its path %s over %s is down", p.Device, p.Via)
		}
		if err := h.write("1", "block", p.Device, "device/rescan"); err != nil {
			return fmt.Errorf("rescan %s: %w", p.Device, err)
		}
	}
	_, err := run(ctx, Guard{}, "multipathd", "resize", "map", h.mapName(l))
	return err
}
