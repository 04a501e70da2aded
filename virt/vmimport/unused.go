package vmimport

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// This file names the files with data that an import does not copy.

var (
	isDiskImage = anyOf(`.*\.(vmdk|img|raw|qcow2?|vhdx?|vdi)`)

	// hasNoData matches descriptors, signatures, and what VMware and macOS keep about other files.
	hasNoData = anyOf(`(.*/)?\._.* .*\.(ovf|mf|cert|nvram) .*-(ctk|digest|digest-flat)\.vmdk`)

	// vmdkExtentSuffix ends the name of a file that belongs to a VMDK of another name.
	vmdkExtentSuffix = lazyregexp.New(`(?i)-(flat|delta|sesparse|rdmp?|[sf]\d{3,})(\.vmdk)$`)
)

// leaveData notes a file or a volume with data that is no disk of the machine.
func (m *Machine) leaveData(name string) {
	m.Warn("%.200s is not copied, because the machine does not have it as a disk.", name)
}

// leaveFiles notes files that no machine has opened, unless a note already names them or they have no data.
func leaveFiles(machines []*Machine, names []string) {
	var notes []string
	for _, m := range machines {
		if len(m.Refusals) > 0 { // Its disks may not have been reached.
			return
		}
		notes = append(notes, m.Warnings...)
	}
	left := 0
	for _, name := range names {
		descriptor := vmdkExtentSuffix.ReplaceAllString(name, "$2")
		named := func(note string) bool { return strings.Contains(" "+note, " "+name+" ") }
		if hasNoData(name) || descriptor != name && slices.Contains(names, descriptor) || slices.ContainsFunc(notes, named) {
			continue
		}
		if left++; left > maxDevices {
			machines[0].Warn("Further files are not copied either.")
			return
		}
		machines[0].leaveData(name)
	}
}

// openedFiles has the files that a reader has looked up: their paths, or their names in an archive.
type openedFiles map[string]bool

func (opened openedFiles) record(find func(string) (file, error)) func(string) (file, error) {
	return func(name string) (file, error) {
		p, err := find(name)
		opened[p.path], opened[filepath.Clean(p.member)] = true, true
		return p, err
	}
}

// othersIn returns the names of the files in a folder that match and have not been opened.
func (opened openedFiles) othersIn(dir string, matches func(name string) bool) (names []string) {
	entries, _ := os.ReadDir(dir) // A folder that cannot be listed has no others to name.
	for _, e := range entries {
		if path, found := resolved(filepath.Join(dir, e.Name())); found && !e.IsDir() && !opened[path] && matches(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names
}

// leaveUnusedDisks names the disk images in the machine's folder and on its disconnected drives.
func (s vmxSettings) leaveUnusedDisks(m *Machine, dirs folders, opened openedFiles) {
	names := opened.othersIn(dirs[0], isDiskImage)
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		name := strings.ReplaceAll(s.values[key], `\`, "/")
		if drive, ok := strings.CutSuffix(key, ".filename"); ok && !isOn(s.values[drive+".present"]) && isDiskImage(name) && strings.Contains(name, "/") {
			names = append(names, name)
		}
	}
	leaveFiles([]*Machine{m}, names)
}

// leaveUnusedDisks names the volumes that only snapshots or pending changes have, and the copies of
// volumes that belong to the machine by their names.
func (c proxmoxCopies) leaveUnusedDisks(m *Machine, configuration []byte, vmid string) {
	current, _, _ := proxmoxSettings(configuration) // parseProxmox has accepted it.
	known := map[string]bool{}
	for _, setting := range current {
		v, _ := parseProxmoxVolume(setting)
		known[v.id] = true
	}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(c.volumes)) {
		for _, v := range c.volumes[name] {
			if !known[v.id] {
				names, known[v.id] = append(names, v.id), true
			}
		}
	}
	for _, dir := range c.dirs {
		names = append(names, c.opened.othersIn(dir, func(name string) bool {
			return strings.HasPrefix(name, "vm-"+vmid+"-disk-") && c.volumes[name] == nil && c.volumes[strings.TrimSuffix(name, filepath.Ext(name))] == nil
		})...)
	}
	leaveFiles([]*Machine{m}, names)
}
