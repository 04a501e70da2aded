package vmimport

import (
	"bytes"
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
		if _, err := os.Stat(link); err != nil {
			continue
		}
		if text, err := os.ReadFile(link); err != nil || bytes.Contains(text, []byte(strings.TrimPrefix(m.ID, "libvirt "))) {
			m.Autostart = "virsh autostart"
		}
	}
}
