package vmimport

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// libvirtSettings is the folder of this host's libvirt. Tests replace it.
var libvirtSettings = "/etc/libvirt"

// findLibvirtAutostart looks for the link by which this host's libvirt starts the domain, because a
// domain's XML does not have that setting. Only root can read the link's target, and so tell the
// domain from another with its name.
func (m *Machine) findLibvirtAutostart() {
	for _, driver := range []string{"qemu", "libxl"} {
		link := filepath.Join(libvirtSettings, driver, "autostart", filepath.Base(m.Name)+".xml")
		if _, err := os.Stat(link); errors.Is(err, fs.ErrPermission) { // The XML may just as well be another host's.
			m.Warn("Only root can see whether libvirt starts it with this host. Turn its autostart off, or it can run twice.")
			return
		} else if err != nil {
			continue
		}
		if text, err := os.ReadFile(link); err != nil || bytes.Contains(text, []byte(strings.TrimPrefix(m.ID, "libvirt "))) {
			m.Autostart = "virsh autostart"
		}
	}
}
