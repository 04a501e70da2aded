package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// A clone of an imported server has volumes with names of their own, and does not count as the import.
func TestCLI_ACloneIsNotTakenForItsOriginal(t *testing.T) {
	testenv.Slow(t)
	ova, c := newOVA(t), startNode(t)
	c.furnish()
	out, notes, err := c.run("import", "run", ova, "--ha")
	c.contains(fmt.Sprint(out, notes, err), "cannot have HA", "cannot be imported")
	c.must("import run %s", ova)
	c.must("server clone shop twin")
	c.has(c.one("volume show shop-disk2"), "status", "in-use")
	c.contains(c.names("volume list"), "twin-shop-disk2")
	c.must("server delete shop --wait")
	out, _, err = c.run("import", "plan", ova)
	c.contains(fmt.Sprint(out, err), "Server shop gets", "<nil>")
}

// A machine is imported twice onto one network, the second time with a new MAC and a named NIC.
func TestCLI_ImportsWithNewMACs(t *testing.T) {
	testenv.Slow(t)
	ova, c := newOVA(t), startNode(t)
	c.furnish()
	c.must("import run %s", ova)
	for flags, want := range map[string]string{
		"":                                    "is in use",
		"--nic-name 00:50:56:aa:00:01=eth0":   "needs one name",
		"--nic-name 00:50:56:aa:00:99=ens192": "of a selected machine",
		"--nic-name 00:50:56:AA:00:01=ens192 --new-macs": "Linux names it ens192",
	} {
		out, _, err := c.run(append([]string{"import", "plan", ova, "--name", "twin"}, strings.Fields(flags)...)...)
		c.contains(fmt.Sprint(out, err), want)
	}
	c.must("import run %s --name twin --new-macs", ova)
	c.has(c.one("server show twin"), "status", "ACTIVE")
}

// A disk with sectors of 4096 bytes is imported, and its server cannot be switched to SATA.
func TestCLI_ImportsLargeSectors(t *testing.T) {
	testenv.Slow(t)
	dir, c := t.TempDir(), startNode(t)
	c.furnish()
	err := errors.Join(os.WriteFile(dir+"/disk", make([]byte, 1<<20), 0o600), os.WriteFile(dir+"/nas.xml", []byte(`<domain type='kvm'>
		<name>nas</name><memory>131072</memory><vcpu>1</vcpu><os firmware='efi'><type machine='q35'>hvm</type></os><devices>
		<disk><source file='disk'/><target dev='vda' bus='virtio'/><blockio logical_block_size='4096'/></disk></devices></domain>`), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	c.must("import run %s/nas.xml --no-start", dir)
	_, _, err = c.run("server", "devices", "nas", "--disk-bus", "sata")
	c.contains(fmt.Sprint(err), "sectors of 4096 bytes need")
	c.must("server devices nas --disk-bus scsi")
}

// Two port groups of one switch get one network only if the user chooses that, and with a warning, also if they are imported one by one.
func TestCLI_ImportKeepsNetworksApart(t *testing.T) {
	dir, c := t.TempDir(), startNode(t)
	c.furnish()
	for name, groups := range map[string][]string{"firewall": {"dmz", "office"}, "web": {"dmz"}} {
		text := "<domain><name>" + name + "</name><memory>131072</memory><devices><disk><source file='" + name + "'/><target dev='vda' bus='virtio'/></disk>"
		for _, group := range groups {
			text += "<interface type='network'><source network='ovs' portgroup='" + group + "'/></interface>"
		}
		err := errors.Join(os.WriteFile(dir+"/"+name, make([]byte, 1<<20), 0o600), os.WriteFile(dir+"/"+name+".xml", []byte(text+"</devices></domain>"), 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}
	if out, _, _ := c.run("import", "plan", dir+"/firewall.xml"); !strings.Contains(out, "would join the machines of") {
		t.Errorf("with one network and no choice, the plan says %s", out)
	}
	c.must("network create inside")
	for arguments, warns := range map[string]bool{
		"@firewall.xml --network lan": true,
		"@firewall.xml --network-map ovs/dmz=lan --network-map ovs/office=inside": false,
		"@web.xml --network-map ovs=lan":                                          true,
		"@web.xml --network-map ovs/dmz=lan":                                      false,
	} {
		out, _, err := c.run(strings.Fields("import plan " + strings.ReplaceAll(arguments, "@", dir+"/"))...)
		if strings.Contains(out, "keep them apart") != warns || strings.Contains(out, "Choose one") || !strings.Contains(out, "lan") {
			t.Errorf("%s: %s, %v", arguments, out, err)
		}
	}
}
