package vmimport

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func noDisk(string) (Disk, error) { return Disk{Bytes: 1 << 20}, nil }

func domainWith(t *testing.T, elements string) *Machine {
	t.Helper()
	m, err := parseLibvirt([]byte("<domain><name>a</name>"+elements+"</domain>"), func(name, _ string) (Disk, error) { return noDisk(name) })
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func networksOf(m *Machine) (names []string) {
	for _, n := range m.NICs {
		names = append(names, n.Network)
	}
	return names
}

// The names of a machine and of its files are in the code page that its descriptors declare.
func TestReadFile_UsesTheDeclaredEncodings(t *testing.T) {
	dir := newSource(t, `
		mv shop-disk1.vmdk 'Ubuntu 位.vmdk'; mv 'shop data-flat.vmdk' Büro-flat.vmdk
		export LC_ALL=C
		sed -i 's/UTF-8/GBK/; s/"shop"/"Ubuntu \xce\xbb"/; s/shop-disk1/Ubuntu \xce\xbb/; /networkName/d' shop.vmx
		sed -i 's/shop data-flat/B\xfcro-flat/; 2i encoding="windows-1252"' 'shop data.vmdk'`)
	if got, m := summary(t, filepath.Join(dir, "shop.vmx")); m.Name != "Ubuntu 位" || !strings.HasSuffix(got, "A1B1") {
		t.Errorf("it is %s, with the refusals %q", got, m.Refusals)
	}
}

// An editor has saved both descriptors with a byte order mark, and has left their declarations.
func TestReadFile_PrefersTheByteOrderMark(t *testing.T) {
	dir := newSource(t, `
		mv 'shop data-flat.vmdk' Büro-flat.vmdk
		export LC_ALL=C
		sed -i 's/UTF-8/GBK/; s/"shop"/"λ"/; 1s/^/\xef\xbb\xbf/; s/$/\r/' shop.vmx
		sed 's/shop data-flat/Büro-flat/; 2i encoding="windows-1252"' 'shop data.vmdk' | iconv -f UTF-8 -t UTF-16 >wide
		mv wide 'shop data.vmdk'`)
	if got, m := summary(t, filepath.Join(dir, "shop.vmx")); m.Name != "λ" || !strings.HasSuffix(got, "A1B1") {
		t.Errorf("it is %s, with the refusals %q", got, m.Refusals)
	}
}

// A code page that nothing declares is not guessed.
func TestDescriptors_InAnUndeclaredCodePageAreRefused(t *testing.T) {
	_, vmx := newVMXSettings([]byte("displayName = \"B\xfcro\"\n"))
	_, _, vmdk := ParseVMDK([]byte("RW 2048 VMFS \"B\xfcro-flat.vmdk\"\n"))
	_, ovf := parseOVF([]byte("<Envelope><Name>B\xfcro</Name></Envelope>"), nil)
	for _, err := range []error{vmx, vmdk, ovf} {
		if err == nil || !strings.Contains(err.Error(), "UTF-8") {
			t.Errorf("got %v, want an error that names the encoding", err)
		}
	}
}

func TestNetworks_ThatDifferHaveDifferentNames(t *testing.T) {
	nic := func(kind, inner string) string { return "<interface type='" + kind + "'>" + inner + "</interface>" }
	for want, nics := range map[string]string{
		"ovs/dmz|ovs/office": nic("network", "<source network='ovs' portgroup='dmz'/>") + nic("network", "<source network='ovs' portgroup='office'/>"),
		"ovs.10|ovs trunk 10;20|ovs": nic("network", "<source network='ovs'/><vlan><tag id='10'/></vlan>") +
			nic("network", "<source network='ovs'/><vlan><tag id='10'/><tag id='20'/></vlan>") + nic("network", "<source network='ovs'/>"),
		"ovs trunk 1;2 native 1|ovs trunk 1;2 native 2": nic("bridge", "<source bridge='ovs'/><vlan><tag id='1' nativeMode='untagged'/><tag id='2'/></vlan>") +
			nic("bridge", "<source bridge='ovs'/><vlan><tag id='1'/><tag id='2' nativeMode='untagged'/></vlan>"),
		"br-int (a)|br-int (b)": nic("bridge", "<source bridge='br-int'/><virtualport><parameters interfaceid='a'/></virtualport>") +
			nic("bridge", "<source bridge='br-int'/><virtualport><parameters interfaceid='b'/></virtualport>"),
		"lan (network)|lan (bridge)": nic("network", "<source network='lan'/>") + nic("bridge", "<source bridge='lan'/>"),
		"lan|lan":                    nic("network", "<source network='lan'/>") + nic("bridge", "<source network='lan' bridge='br0'/>"),
		"user|mcast 230.0.0.1 5558":  nic("user", "") + nic("mcast", "<source address='230.0.0.1' port='5558'/>"),
	} {
		if got := strings.Join(networksOf(domainWith(t, "<devices>"+nics+"</devices>")), "|"); got != want {
			t.Errorf("libvirt's networks are %s, want %s", got, want)
		}
	}
	var vmx string
	for i, segment := range []string{"52 01", "52 02"} {
		vmx += strings.ReplaceAll("N.present = \"TRUE\"\nN.connectionType = \"pvn\"\nN.pvnID = \""+segment+"\"\n", "N.", fmt.Sprint("ethernet", i, "."))
	}
	if m, err := parseVMX([]byte(vmx), "a.vmx", noDisk); err != nil || !slices.Equal(networksOf(m), []string{"pvn (52 01)", "pvn (52 02)"}) {
		t.Errorf("Workstation's LAN segments are %+v, %v", m, err)
	}
	if n := proxmoxInterface("virtio=BC:24:11:00:00:01,bridge=vmbr0,trunks=10;20"); n.Network != "vmbr0 trunk 10;20" {
		t.Errorf("Proxmox's trunk is %q", n.Network)
	}
	all, err := parseOVF([]byte(`<Envelope><VirtualSystem><VirtualHardwareSection>`+
		strings.Repeat(`<Item><ResourceType>10</ResourceType><Connection>Internal</Connection></Item>`, 2)+`</VirtualHardwareSection>
		<Machine><Hardware><Network>
		<Adapter enabled="true"><DisabledModes><BridgedInterface name="eth0"/></DisabledModes><InternalNetwork name="dmz"/></Adapter>
		<Adapter enabled="true"><InternalNetwork name="office"/></Adapter>
		</Network></Hardware></Machine></VirtualSystem></Envelope>`), noDisk)
	if err != nil || !slices.Equal(networksOf(all[0]), []string{"Internal/dmz", "Internal/office"}) {
		t.Errorf("VirtualBox's networks are %+v, %v", all, err)
	}
}

// A map for the network "ovs" still applies to its only port group, but not to one of two.
func TestNetworkNames_KeepTheShortNameWhileItIsUnambiguous(t *testing.T) {
	const dmz, office = "<interface><source network='ovs' portgroup='dmz'/></interface>", "<interface><source network='ovs' portgroup='office'/></interface>"
	for nics, want := range map[string][]string{dmz + dmz: {"ovs/dmz", "ovs"}, dmz + office: {"ovs/dmz"}} {
		if m := domainWith(t, "<devices>"+nics+"</devices>"); !slices.Equal(m.NetworkNames(m.NICs[0]), want) {
			t.Errorf("the names are %q, want %q", m.NetworkNames(m.NICs[0]), want)
		}
	}
}

func TestLibvirt_KnowsFirmwareAndSystemInEachSpelling(t *testing.T) {
	const vendor, relaxed = "<vendor_id state='on' value='x'/>", "<relaxed state='on'/>"
	hyperv := func(s string) string { return "<features><hyperv>" + s + "</hyperv></features>" }
	system := func(id string) string {
		return "<metadata><libosinfo><os id='http://" + id + "'/></libosinfo></metadata>"
	}
	for elements, want := range map[string][2]bool{ // UEFI and Windows
		"<os><loader type='rom'>/usr/share/ovmf/OVMF.fd</loader></os>":               {true, false},
		"<os><loader>/usr/share/edk2/x64/code.fd</loader></os>":                      {true, false},
		"<commandline><arg value='-bios'/><arg value='/opt/OVMF.fd'/></commandline>": {true, false},
		"<os><loader type='pflash'>/opt/vm-bios.fd</loader><nvram/></os>":            {true, false},
		"<os><loader type='rom'>/usr/share/seabios/bios-256k.bin</loader></os>":      {false, false},
		"<os><loader type='rom'>/usr/lib/xen/boot/hvmloader</loader></os>":           {false, false},
		system("ubuntu.com/ubuntu/22.04") + hyperv(vendor+relaxed):                   {false, false},
		hyperv(vendor):  {false, false},
		hyperv(relaxed): {false, true},
		system("libosinfo.org/unknown") + hyperv(relaxed): {false, true},
		system("microsoft.com/win/11"):                    {false, true},
	} {
		if m := domainWith(t, elements); [2]bool{m.UEFI, m.Windows} != want {
			t.Errorf("%s: UEFI is %t, and Windows %t", elements, m.UEFI, m.Windows)
		}
	}
}

func TestProxmox_KnowsAFirmwareInItsArguments(t *testing.T) {
	for arguments, want := range map[string]bool{"-bios /usr/share/ovmf/OVMF.fd": true, "-bios /usr/share/seabios/bios.bin": false, "-name uefi": false} {
		if m, err := parseProxmox([]byte("args: "+arguments), "1.conf", nil); err != nil || m.UEFI != want {
			t.Errorf("%s: it is %+v, %v", arguments, m, err)
		}
	}
}

func TestOVF_KnowsWindowsInEachSpelling(t *testing.T) {
	for system, want := range map[string]bool{
		`<OperatingSystemSection id="118"/>`: true, `<OperatingSystemSection id="107"/>`: false,
		`<VirtualHardwareSection><VirtualSystemOtherConfigurationData Name="platform"><Value>acpi=1;device_id=0002;</Value>
			</VirtualSystemOtherConfigurationData></VirtualHardwareSection>`: true,
	} {
		if all, err := DescribeOVF([]byte(`<Envelope><VirtualSystem id="a">` + system + `</VirtualSystem></Envelope>`)); err != nil || all[0].Windows != want {
			t.Errorf("%s: it is %+v, %v", system, all, err)
		}
	}
}

func TestOVF_RefusesAParavirtualGuestOfXenCenter(t *testing.T) {
	const policy = `<VirtualSystemOtherConfigurationData Name="HVM_boot_policy"><Value>BIOS order</Value></VirtualSystemOtherConfigurationData>`
	for _, c := range []struct {
		kind, settings string
		refused        bool
	}{{"xen-3.0-unknown", "", true}, {"xen-3.0-unknown", policy, false}, {"hvm-3.0-unknown", "", false}, {"vmx-19", "", false}} {
		all, err := DescribeOVF([]byte(`<Envelope><VirtualSystem id="a"><VirtualHardwareSection><System><VirtualSystemType>` + c.kind +
			`</VirtualSystemType></System>` + c.settings + `</VirtualHardwareSection></VirtualSystem></Envelope>`))
		if err != nil || strings.Contains(fmt.Sprint(*all[0]), "paravirtual") != c.refused {
			t.Errorf("%+v is %+v: %v", c, all[0], err)
		}
	}
}

// XenCenter's disks are storage extents without a controller. The third is on no machine.
func TestOVF_FindsTheDisksOfXenCenter(t *testing.T) {
	all, err := DescribeOVF([]byte(`<Envelope>
		<References><File id="f1" href="a.vhd"/><File id="f2" href="b.vhd"/><File id="f3" href="spare.vhd"/></References>
		<DiskSection><Disk diskId="d1" fileRef="f1"/><Disk diskId="d2" fileRef="f2"/><Disk diskId="d3" fileRef="f3"/></DiskSection>
		<VirtualSystem id="a"><OperatingSystemSection id="103"/><VirtualHardwareSection>
		<System><VirtualSystemType>hvm-3.0-unknown</VirtualSystemType></System>
		<Item><InstanceID>d2</InstanceID><ResourceType>19</ResourceType><AddressOnParent>1</AddressOnParent></Item>
		<Item><InstanceID>7</InstanceID><ResourceType>19</ResourceType><HostResource>ovf:/disk/d1</HostResource><AddressOnParent>0</AddressOnParent></Item>
		</VirtualHardwareSection></VirtualSystem></Envelope>`))
	if err != nil {
		t.Fatal(err)
	}
	m := all[0]
	if len(m.Disks) != 2 || m.Disks[0].Name != "a.vhd" || m.Disks[1].Controller != IDE || !m.Windows {
		t.Errorf("it is %+v", m)
	}
	if len(m.Warnings) != 1 || !strings.HasPrefix(m.Warnings[0], "spare.vhd is not copied") {
		t.Errorf("the notes are %q", m.Warnings)
	}
}

// ESXi gives a machine's first disk on each datastore the same name, and may name a datastore by its UUID.
func TestReadFile_FindsDisksByTheirWholePath(t *testing.T) {
	for _, tc := range []struct{ datastore, diskDir string }{{"ds2", "ds2/web"}, {"ds2", "."}, {"5f3a-01", "ds2/web"}} {
		dir := newSource(t, `mkdir -p ds1/web ds2/web
			qemu-img convert -f raw -O vmdk a ds1/web/web.vmdk; qemu-img convert -f raw -O vmdk vm-100-disk-1 ds2/web/web.vmdk
			sed 's|shop-disk1|web|; s#shop|20data#/vmfs/volumes/`+tc.datastore+`/web/web#' shop.vmx >ds1/web/web.vmx`)
		if got, m := summary(t, filepath.Join(dir, "ds1/web/web.vmx"), filepath.Join(dir, tc.diskDir)); !strings.HasSuffix(got, "A1B1") {
			t.Errorf("%+v: it is %s, with the refusals %q", tc, got, m.Refusals)
		}
	}
	dir := newSource(t, `mkdir old new; mv vm-100-disk-0.qcow2 old/disk; mv vm-100-disk-1 new/disk
		sed -i 's|/nowhere/vm-100-disk-0.qcow2|/srv/old/disk|; s|/nowhere/vm-100-disk-1|/srv/new/disk|' domain.xml`)
	if got, m := summary(t, filepath.Join(dir, "domain.xml")); !strings.HasSuffix(got, "A1B1") {
		t.Errorf("the domain is %s, with the refusals %q", got, m.Refusals)
	}
}

// A file with a disk's name may be an old one, or that of another drive.
func TestReadFile_TakesNoNamesakeForADisk(t *testing.T) {
	const setUp = `mkdir -p ds1/web ds2/web copies; qemu-img convert -f raw -O vmdk a ds1/web/shop-disk1.vmdk
		sed 's#shop|20data#/vmfs/volumes/ds3/web/web#' shop.vmx >ds1/web/web.vmx
		`
	for script, want := range map[string]string{
		`cp shop-disk1.vmdk ds1/web/web.vmdk; cp shop-disk1.vmdk copies/web.vmdk`:                                    "it could be",
		`cp shop-disk1.vmdk ds2/web/web.vmdk; sed -i 's|removed.vmdk|/vmfs/volumes/ds2/web/web.vmdk|' ds1/web/*.vmx`: "is not beside",
	} {
		dir := newSource(t, setUp+script)
		_, m := summary(t, filepath.Join(dir, "ds1/web/web.vmx"), filepath.Join(dir, "copies"), filepath.Join(dir, "ds2/web"))
		if !strings.Contains(fmt.Sprint(m.Refusals), want) {
			t.Errorf("%s: the refusals are %q", script, m.Refusals)
		}
	}
}

func TestReadFile_FindsRelativePathsAndDirectoryStorages(t *testing.T) {
	dir := newSource(t, `mkdir -p copies/base copies/images/100; mv shop-disk1.vmdk copies/base; mv vm-100-disk-0.qcow2 copies/images/100
		sed -i 's|"shop-disk1|"../../base/shop-disk1|' shop.vmx`)
	for _, name := range []string{"shop.vmx", "100.conf"} {
		if got, m := summary(t, filepath.Join(dir, name), filepath.Join(dir, "copies")); !strings.HasSuffix(got, "A1B1") {
			t.Errorf("%s is %s, with the refusals %q", name, got, m.Refusals)
		}
	}
}

func TestReadFile_NamesTheDataThatItLeaves(t *testing.T) {
	dir := newSource(t, `for name in archive.vmdk archive-flat.vmdk lost-flat.vmdk shop-disk1-ctk.vmdk vm-100-disk-8.raw; do cp a $name; done
		tar rf shop.ova archive.vmdk
		sed -i 's|removed.vmdk|/vmfs/volumes/ds2/old.vmdk|' shop.vmx
		sed -i '2i unused7: tank:vm-100-disk-9' 100.conf; printf '[older]\nscsi9: tank:vm-100-disk-7\n' >>100.conf
		sed -i "s|<devices>|&<filesystem><source dir='/srv/share'/></filesystem>|" domain.xml`)
	for name, want := range map[string][]string{
		"shop.vmx":   {"archive.vmdk", "lost-flat.vmdk", "vm-100-disk-0.qcow2", "vm-100-disk-8.raw", "/vmfs/volumes/ds2/old.vmdk"},
		"100.conf":   {"local-lvm:vm-100-disk-5", "tank:vm-100-disk-9", "tank:vm-100-disk-7", "vm-100-disk-8.raw"},
		"domain.xml": {"/srv/share"}, "shop.ova": {"archive.vmdk"}, "vmware.ovf": nil,
	} {
		_, m := summary(t, filepath.Join(dir, name))
		var got []string
		for _, w := range m.Warnings {
			if left, _, found := strings.Cut(w, " is not copied"); found {
				got = append(got, left)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s leaves %q, want %q", name, got, want)
		}
	}
}
