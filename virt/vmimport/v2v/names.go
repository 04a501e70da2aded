package v2v

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/virt/vmimport"
)

const (
	// rulesFile comes after the guest's own rules for names, and before systemd's choice of one.
	rulesFile = "/etc/udev/rules.d/79-kilonova-import.rules"

	// settingsFiles are where a guest names its NICs and disks.
	settingsFiles = `/etc/fstab /etc/crypttab /etc/network/interfaces /etc/network/interfaces.d/* /etc/netplan/*.yaml
		/etc/systemd/network/*.network /etc/NetworkManager/system-connections/*
		/etc/sysconfig/network-scripts/ifcfg-* /etc/sysconfig/network/ifcfg-*`

	endOfSettings    = "end-of-settings"
	maxSettingsBytes = 4 << 20
)

// keepNames reads the guest's settings, and adds udev rules for the names in them. virt-v2v does not.
func (s *sandbox) keepNames(o Options) (notes []string, err error) {
	args := []string{"guestfish", "--rw", "--inspector", "--format=qcow2"}
	for i := range o.Disks {
		args = append(args, "--add", overlayName(i))
	}
	settings, err := s.create("settings")
	if err != nil {
		return nil, err
	}
	defer settings.Close()
	script := "-glob echo /etc/sysconfig/network/ifcfg-* | cat >>settings\n" // SUSE has the name only in that of the file.
	for pattern := range strings.FieldsSeq(settingsFiles) {
		script += fmt.Sprintf("-glob cat %s | head -c %d >>settings\n", pattern, maxSettingsBytes)
	}
	unread := errors.New("guestfish has not read the guest's settings")
	err = s.talk(args, func(in io.WriteCloser, lines *bufio.Scanner) {
		fmt.Fprintln(in, script+"echo", endOfSettings) // If a write fails, the program's exit says why.
		for lines.Scan() {
			if lines.Text() != endOfSettings {
				continue
			}
			var text []byte
			var rules string
			text, unread = io.ReadAll(io.LimitReader(settings, maxSettingsBytes))
			if rules, notes = nameRules(o, string(text)); rules != "" {
				fmt.Fprintf(in, "mkdir-p /etc/udev/rules.d\nwrite %s %q\n", rulesFile, rules)
			}
			return
		}
	})
	if err != nil {
		return nil, err
	}
	return notes, unread
}

// nameRules returns udev rules for the names that a guest's settings use, and what to tell the user.
func nameRules(o Options, settings string) (rules string, notes []string) {
	settings = regexp.MustCompile(`(?m)#.*$`).ReplaceAllString(settings, "")
	used := func(pattern string) []string {
		return slices.Compact(slices.Sorted(slices.Values(regexp.MustCompile(pattern).FindAllString(settings, 1000))))
	}
	names, unknown := matchNICs(o.NICs, used(`\b(en[opsX]\d[a-z\d]{0,11}|eth\d{1,3}|em\d{1,3})\b`))
	for i, name := range names {
		if name != "" { // A VLAN or a bond has the same address, but no driver.
			rules += fmt.Sprintf(`SUBSYSTEM=="net", ACTION=="add", DRIVERS=="?*", ATTR{address}=="%s", NAME=="", NAME="%s"`+"\n", o.MACs[i], name)
			notes = append(notes, fmt.Sprintf("NIC %d keeps the name %s.", i+1, name))
		}
	}
	if len(unknown) > 0 && slices.Contains(names, "") {
		notes = append(notes, fmt.Sprintf("The guest configures %.200s, which match no NIC. Check its network on the console.", strings.Join(unknown, ", ")))
	}
	for _, path := range used(`/dev/disk/by-(id/(scsi|wwn|ata|nvme)-|path/)[\w.:+-]{1,200}`) {
		link := regexp.MustCompile(`-part\d+$`).ReplaceAllString(strings.TrimPrefix(path, "/dev/"), "")
		i := matchDisk(o.Disks, link)
		if i < 0 || strings.ContainsAny(o.Serials[i], `"\`) {
			notes = append(notes, "The guest mounts "+path+", which may no longer exist. If its boot stops, correct that on the console.")
			continue
		}
		disk := fmt.Sprintf(`SUBSYSTEM=="block", KERNEL=="vd*", ATTRS{serial}=="%.20s"`, o.Serials[i]) // virtio has room for no more.
		rules += fmt.Sprintf("%s, ENV{DEVTYPE}==\"disk\", SYMLINK+=\"%s\"\n%[1]s, ENV{DEVTYPE}==\"partition\", SYMLINK+=\"%[2]s-part%%n\"\n", disk, link)
		notes = append(notes, fmt.Sprintf("Disk %s keeps the name %s.", o.Disks[i].Name, path))
	}
	return rules, notes
}

// matchNICs returns for each NIC which of the used names it had, or "" if that is not certain.
func matchNICs(nics []vmimport.NIC, used []string) (names, unknown []string) {
	names, unknown = make([]string, len(nics)), slices.Clone(used)
	numbered := !slices.ContainsFunc(used, func(name string) bool { return !strings.HasPrefix(name, "eth") && !strings.HasPrefix(name, "enX") })
	for i, n := range nics {
		if at := slices.IndexFunc(unknown, func(name string) bool {
			return name == n.Name || name == n.OtherName || len(nics) == 1 && len(used) == 1 || numbered && name[3:] == fmt.Sprint(i)
		}); at >= 0 {
			names[i] = unknown[at]
			unknown = slices.Delete(unknown, at, at+1)
		}
	}
	return names, unknown
}

// matchDisk returns the only disk whose serial number or WWN ends a link's name, or -1.
func matchDisk(disks []vmimport.Disk, link string) int {
	matches := func(d vmimport.Disk) bool {
		wwn := strings.NewReplacer("0x", "", "-", "", " ", "").Replace(strings.ToLower(d.WWN))
		return wwn != "" && strings.HasSuffix(link, wwn) || d.Serial != "" && strings.HasSuffix(link, "_"+d.Serial)
	}
	if i := slices.IndexFunc(disks, matches); !slices.ContainsFunc(disks[i+1:], matches) {
		return i
	}
	return -1
}
