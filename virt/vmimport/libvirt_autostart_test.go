package vmimport

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// This host's libvirt starts the domain web at its boot. Another domain with that name is not affected.
func TestFindLibvirtAutostart_FollowsTheLinkOfTheDomain(t *testing.T) {
	defer func(dir string) { libvirtSettings = dir }(libvirtSettings)
	libvirtSettings = t.TempDir()
	dir := filepath.Join(libvirtSettings, "qemu", "autostart")
	err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(dir+"/../web.xml", []byte("<uuid>1111</uuid>"), 0o600), os.Symlink("../web.xml", dir+"/web.xml"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range [][3]string{{"web", "1111", "virsh autostart"}, {"web", "2222", ""}, {"db", "3333", ""}} {
		m := &Machine{Name: c[0], ID: "libvirt " + c[1]}
		if m.findLibvirtAutostart(); m.Autostart != c[2] {
			t.Errorf("%s with the UUID %s has the autostart %q", c[0], c[1], m.Autostart)
		}
	}
}

// Proxmox's setting is a fact of the machine, and not one that is only passed over.
func TestParseProxmox_ReadsOnboot(t *testing.T) {
	for value, want := range map[string]bool{"0": false, "1": true} {
		m := must(parseProxmox([]byte("onboot: "+value+"\n"), "100.conf", nil))
		if (m.Autostart != "") != want || len(m.PassedOver) > 0 {
			t.Errorf("with onboot %s, the autostart is %q, and %q is passed over", value, m.Autostart, m.PassedOver)
		}
	}
}
