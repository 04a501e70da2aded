package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/usertext"
)

const (
	minDiskGiB = 32
	minPoolGiB = 1

	// installedLabel is the name that write-disk gives the data partition when it has finished.
	installedLabel = "kilonova-data"

	// settleTime lets NICs negotiate their links, and USB disks appear.
	settleTime = 5 * time.Second
)

// poolLabel matches the labels that the package hostdisk gives a pool's disk, or the disks of its mirror.
var poolLabel = regexp.MustCompile(`^(kilonovapool|(.*:)?kilonova-[0-9a-f]{8})$`)

// serialPorts have a console. Serial-over-LAN is the first port on some servers, and the second on others.
var serialPorts = []string{"ttyS0", "ttyS1"}

// machine is the hardware that the answers refer to.
type machine struct {
	disks   []disk
	nics    []nic
	console string // the serial port on which the dialog runs, if any
	hasTPM  bool   // of version 2.0
}

// disk is a block device as lsblk describes it.
type disk struct {
	Path, Type, Model, Serial string
	Size                      int64
	RO                        bool
	FSType, PTType            string
	Label, PartLabel          string
	MountPoint                string
	IDLink                    string `json:"id-link"` // its name in /dev/disk/by-id
	Children                  []disk
}

type nic struct {
	name, mac string
	carrier   bool
}

func probeMachine() (m machine, err error) {
	devices, _ := filepath.Glob("/sys/class/net/*/device")
	for _, device := range devices { // A NIC that cannot be set up is listed without a link.
		_ = exec.Command("ip", "link", "set", "dev", filepath.Base(filepath.Dir(device)), "up").Run()
	}
	time.Sleep(settleTime)
	if err := exec.Command("udevadm", "settle", "--timeout=600").Run(); err != nil {
		return m, fmt.Errorf("wait for devices: %w", err)
	}
	_, err = os.Stat("/dev/tpmrm0")
	m.hasTPM = err == nil
	links, err := net.Interfaces()
	if err != nil {
		return m, err
	}
	for _, l := range links {
		if _, err := os.Stat("/sys/class/net/" + l.Name + "/device"); err == nil && len(l.HardwareAddr) == 6 {
			m.nics = append(m.nics, nic{l.Name, l.HardwareAddr.String(), l.Flags&net.FlagRunning != 0})
		}
	}
	m.disks, err = listDisks()
	return m, err
}

func listDisks() ([]disk, error) {
	const columns = "PATH,TYPE,MODEL,SERIAL,SIZE,RO,FSTYPE,PTTYPE,LABEL,PARTLABEL,MOUNTPOINT,ID-LINK"
	var list struct{ BlockDevices []disk }
	text, err := exec.Command("lsblk", "--json", "--bytes", "--tree", "--output", columns).Output()
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err != nil {
		return nil, fmt.Errorf("list disks: %w", err)
	}
	return list.BlockDevices, nil
}

// has reports whether the disk or one of its partitions matches.
func (d disk) has(match func(disk) bool) bool {
	return match(d) || slices.ContainsFunc(d.Children, func(part disk) bool { return part.has(match) })
}

func (d disk) hasData() bool { return d.FSType != "" || d.PTType != "" || len(d.Children) > 0 }
func (d disk) hasKilonova() bool {
	return poolLabel.MatchString(d.Label) || d.has(func(p disk) bool { return p.PartLabel == installedLabel })
}

// unusable says why the disk cannot serve where it needs the given size, or returns "".
func (d disk) unusable(leastGiB int64) string {
	switch {
	case d.Type != "disk" || d.RO:
		return "is not a writable disk"
	case d.has(func(p disk) bool { return p.MountPoint != "" || strings.EqualFold(p.Label, answersLabel) }):
		return "is in use by the installer"
	case d.Size>>30 < leastGiB:
		return fmt.Sprintf("is smaller than %d GiB", leastGiB)
	}
	return ""
}

func (d disk) String() string {
	content := "no partitions"
	if d.hasKilonova() {
		content = "HAS KILONOVA AND ITS SERVERS"
	} else if d.hasData() {
		content = "HAS DATA"
	}
	return fmt.Sprintf("%s, %d GiB, model %q, serial %q, %s", d.Path, d.Size>>30, d.Model, d.Serial, cmp.Or(d.unusable(minPoolGiB), content))
}

func (n nic) String() string {
	if n.carrier {
		return n.name + ", " + n.mac + ", connected"
	}
	return n.name + ", " + n.mac + ", no link"
}

func (m machine) volumesLabelled(label string) (paths []string) {
	for _, d := range m.disks {
		if strings.EqualFold(d.Label, label) {
			paths = append(paths, d.Path)
		} else {
			paths = append(paths, machine{disks: d.Children}.volumesLabelled(label)...)
		}
	}
	return paths
}

// findDisk returns the one usable disk that has this device name, link in /dev/disk or serial number.
func (m machine) findDisk(name string, leastGiB int64) (disk, error) {
	path := "/dev/" + strings.TrimPrefix(name, "/dev/")
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	found := slices.DeleteFunc(slices.Clone(m.disks), func(d disk) bool { return d.Path != path && d.Serial != name })
	switch {
	case name == "" || len(found) == 0:
		return disk{}, fmt.Errorf("this host has no disk %q", name)
	case len(found) > 1:
		return disk{}, fmt.Errorf("%q matches both %s and %s", name, found[0].Path, found[1].Path)
	case found[0].unusable(leastGiB) != "":
		return disk{}, fmt.Errorf("%s %s", found[0].Path, found[0].unusable(leastGiB))
	}
	return found[0], nil
}

// findNIC returns the NIC with this name or MAC address.
func (m machine) findNIC(name string) (nic, error) {
	mac, _ := usertext.MAC(name)
	if i := slices.IndexFunc(m.nics, func(n nic) bool { return n.name == name || n.mac == mac.String() }); i >= 0 {
		return m.nics[i], nil
	}
	return nic{}, fmt.Errorf("this host has no NIC %q", name)
}

// defaultNIC returns the name of the only NIC, or of the only one with a link, or else "".
func (m machine) defaultNIC() string {
	candidates := slices.DeleteFunc(slices.Clone(m.nics), func(n nic) bool { return !n.carrier && len(m.nics) > 1 })
	if len(candidates) != 1 {
		return ""
	}
	return candidates[0].name
}
