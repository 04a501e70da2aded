package vmimport

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// expectFacts translates a machine, whose description must have each text between semicolons.
func expectFacts(t *testing.T, m *Machine, want string) {
	t.Helper()
	got := fmt.Sprintf("%v %+v %v %v boots:%s*%d", Translate(m), m.NICs, m.Warnings, m.Refusals, m.Disks[0].Name, m.BootDisks)
	for text := range strings.SplitSeq(want, ";") {
		if !strings.Contains(got, text) {
			t.Errorf("%q is not in %s", text, got)
		}
	}
}

// A text is inserted into a descriptor. What it says is kept, named or refused.
func TestDescriptors_KeepOrNameEachFact(t *testing.T) {
	dir := newSource(t, `sed -i 's|ovf:capacity="3"|ovf:capacity="${gib}"|; s|<Name>|<Property ovf:key="gib" ovf:value="5"/>&|' vmware.ovf`)
	for _, tc := range [][4]string{ // the file, before what, the text, and the facts
		{"100.conf", "[before", "", "from pc to q35;vm-100-disk-9;installer.iso;tries ide2;NIC 1 as a new adapter;11111111-2222;imported: firewall of net0."},
		{"100.conf", "[before", "bios: seabios\nargs: -x\n", "hw_machine_type:pc;imported: args,"},
		{"100.conf", "[before", "boot: order=scsi2;scsi10\ntpmstate0: a:b,version=v1.2\n", "boots:scsi2*2;in place of a:b;version of tpmstate0"},
		{"100.conf", "[before", "smbios1: serial=QUJD,base64=1\n", "serial number (ABC)"},
		{"100.conf", "[before", "ostype: l26\n", "hw_nic_names:ens18;keeps its ID (serial number drive-scsi2)"},
		{"100.conf", "[before", "ostype: l26\nmachine: q35\n", "hw_nic_names:enp6s18;--nic-name bc:24:11:00:00:01=ens18"},
		{"100.conf", "iothread", "serial=a%2Cb,wwn=0x5000c50015ea71ac,", "not keep its ID (serial number a,b);hw_disk_wwn:0x5000c50015ea71ac"},
		{"shop.vmx", "sound", "virtualHW.version = 19\nethernet0.pciSlotNumber = 1184\n", "uuid:01004d56-0302;names it ens161;has no ID"},
		{"shop.vmx", "sound", "virtualHW.version = 11\ndisk.EnableUUID = TRUE\n", "uuid:564d0001-0203;does not keep its ID;mount by UUID"},
		{"100.conf", "tag=", "link_down=1,", "LinkDown:true"},
		{"100.conf", "iothread", "serial=data01,", "serial number data01"},
		{"domain.xml", "<vcpu", "<vcpu>4</vcpu><cpu><topology sockets='1' cores='2' threads='2'/></cpu>", "hw_cpu_cores:2 hw_cpu_threads:2"},
		{"domain.xml", "<vcpu", "<cpu><topology cores='2'/></cpu><cputune/><clock offset='localtime'/>", "topology is not kept;imported: cputune.;to UTC"},
		{"domain.xml", "<vcpu", "<metadata><l:libosinfo><l:os id='http://microsoft.com/win/11'/></l:libosinfo></metadata>", "os_type:windows;time zone of its new host"},
		{"domain.xml", "<boot", "<serial>data01</serial><blockio logical_block_size='4096'/><readonly/>", "hw_disk_serial:data01;a BIOS cannot boot;devices/disk/readonly"},
		{"domain.xml", "<type", "<type machine='xenpv'>xen</type>", "paravirtual"},
		{"domain.xml", "<model", "<link state='down'/><address type='pci' bus='0x00' slot='0x03'/>", "LinkDown:true;hw_nic_names:ens3"},
		{"vmware.ovf", "<Name>", `<BootOrderSection instanceId="4" type="disk"/><BiosType>2</BiosType>`, "[] boots:shop%20data.vmdk*1;uefi;type:q35"},
		{"vmware.ovf", `ovf:diskId="blank"`, `disk-interface="VirtIO" boot="true" `, "[virtio scsi scsi];boots:blank"},
		{"vmware.ovf", "<rasd:Connection>", "<MACAddress>52:54:00:00:00:09</MACAddress><Linked>false</Linked>", "[52:54:00:00:00:09];LinkDown:true"},
		{"vmware.ovf", "<Item>", "<Item><ResourceType>15</ResourceType><HostResource>ovf:/file/file1</HostResource></Item>", "medium shop-disk1.vmdk"},
		{"vmware.ovf", "<Item>", "<Item><ResourceType>35</ResourceType><Caption>sound</Caption></Item>", "sound."},
		{"shop.vmx", "sound", "", "VMware-56 4d 00 01 02 03;hw_nic_names:ens192;setup.iso;440BX to q35;imported: sound.present."},
		{"shop.vmx", "sound", "bios.hddOrder = scsi0:10\nethernet0.startConnected = \"false\" # off\n", "boots:scsi0:10;LinkDown:true"},
		{"shop.vmx", "sound", "checkpoint.vmState = \"a.vmss\"\nscsi0.sharedBus = \"virtual\"\n", "suspended;shared with other"},
	} {
		path := filepath.Join(dir, "changed-"+tc[0])
		text := strings.Replace(string(must(os.ReadFile(filepath.Join(dir, tc[0])))), tc[1], tc[2]+tc[1], 1)
		must(0, os.WriteFile(path, []byte(text), 0o600))
		expectFacts(t, must(ReadFile(t.Context(), path, nil))[0], tc[3])
	}
}

// The disks for which the cluster's controller has no place go to SATA.
func TestTranslate_MovesDisksOffAFullController(t *testing.T) {
	for c, limit := range map[Controller]int{LSI895: 5, LSISAS: 6} {
		m := &Machine{}
		for range limit + 1 {
			m.Disks = append(m.Disks, Disk{Controller: c})
		}
		expectFacts(t, m, "["+strings.Repeat("scsi ", limit)+"sata]")
	}
}
